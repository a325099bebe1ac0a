//! Unpacking an image layer must not panic or create files next to the image store.
//!
//! The input is an uncompressed tar archive. It is applied twice, so that its entries also
//! encounter the symlinks and directories of a lower layer.
#![no_main]

use std::fs;

use sha2::{Digest, Sha256};
use squall_image::{ImageFinder, ImageStore};

const MANIFEST: &str =
    r#"[{"Config": "config.json", "RepoTags": ["fuzz:1"], "Layers": ["layer.tar", "layer.tar"]}]"#;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let layer = fix_checksums(data);
    let hash: String = Sha256::digest(&layer).iter().map(|byte| format!("{byte:02x}")).collect();
    let config = format!(
        r#"{{"architecture": "amd64", "os": "linux", "config": {{}},
            "rootfs": {{"type": "layers", "diff_ids": ["sha256:{hash}", "sha256:{hash}"]}}}}"#
    );
    let directory = tempfile::tempdir().unwrap();
    let source = directory.path().join("source");
    fs::create_dir(&source).unwrap();
    fs::write(source.join("manifest.json"), MANIFEST).unwrap();
    fs::write(source.join("config.json"), config).unwrap();
    fs::write(source.join("layer.tar"), layer).unwrap();

    let open_store = || ImageStore::open(directory.path().join("store"), 1 << 24).unwrap();
    let finder = ImageFinder::new(open_store(), vec![source]).with_engines(Vec::new());
    assert!(!matches!(finder.find("fuzz:1"), Ok(None)), "the image was not found");
    drop(finder);

    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2, "a file escaped the store");
    open_store().clean().unwrap();
});

/// Recomputes the checksum of each tar header. Otherwise almost every mutation would be rejected.
fn fix_checksums(data: &[u8]) -> Vec<u8> {
    let mut layer = data.to_vec();
    for block in layer.chunks_exact_mut(512).filter(|block| block[257..].starts_with(b"ustar")) {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        block.copy_from_slice(header.as_bytes());
    }
    layer
}
