//! Loading an HAProxy configuration must not panic.
#![no_main]

use squall_host::launch::SourceFile;
use squall_host::{Files, ProcessSpec};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let file = SourceFile { shown_as: "haproxy.cfg".into(), content: text.into() };
    let _ = squall_haproxy::load(&ProcessSpec {
        args: vec!["-f".into(), "/haproxy.cfg".into()],
        files: Files::mounted([("/haproxy.cfg".into(), file)].into()),
        ..ProcessSpec::default()
    });
});
