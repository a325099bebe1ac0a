//! Parsing YAML in any dialect, and serializing the result, must not panic.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    let _ = squall_yaml::parse_1_1("fuzz.yaml", text);
    let _ = squall_yaml::parse_all("fuzz.yaml", text);
    if let Ok(node) = squall_yaml::parse("fuzz.yaml", text) {
        squall_yaml::text(&node);
    }
});
