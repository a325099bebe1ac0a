//! Loading an nginx configuration must not panic.
#![no_main]

use squall_host::launch::SourceFile;
use squall_host::{Files, ProcessSpec};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let file = SourceFile { shown_as: "nginx.conf".into(), content: text.into() };
    let _ = squall_nginx::load(&ProcessSpec {
        args: vec!["-c".into(), "/nginx.conf".into()],
        files: Files::mounted([("/nginx.conf".into(), file)].into()),
        ..ProcessSpec::default()
    });
});
