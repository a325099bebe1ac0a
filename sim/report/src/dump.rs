//! The state of guest processes, as plain text without control characters.

use std::path::Path;

use squall_record::dump::{CoreFile, LanguageRuntime};
use squall_record::shell_quote;

use crate::evidence::LINE_CHARS_MAX;
use crate::untrusted::one_line;

/// Returns a heading, followed by the commands that open a core file.
pub fn core_lines(core: &CoreFile) -> Vec<String> {
    let quote = |path: &Path| shell_quote(&path.to_string_lossy());
    let (file, executable) = (quote(&core.path), quote(&core.executable));
    let with_sysroot =
        |option: &dyn Fn(&Path) -> String| core.sysroot.as_deref().map(option).unwrap_or_default();
    let sysroot = with_sysroot(&|root| {
        format!("-iex {} ", shell_quote(&format!("set sysroot {}", root.display())))
    });
    let heading = format!("{}, process {} ({})", core.container, core.pid, core.program);
    let mut lines =
        vec![one_line(&heading, LINE_CHARS_MAX), format!("  gdb {sysroot}{executable} {file}")];
    lines.extend(core.runtime.map(|runtime| match runtime {
        LanguageRuntime::Go => format!("  dlv core {executable} {file}"),
        LanguageRuntime::Java => {
            let sysroot = with_sysroot(&|root| format!("SA_ALTROOT={} ", quote(root)));
            format!("  {sysroot}jhsdb jstack --exe {executable} --core {file}")
        }
        LanguageRuntime::Python => {
            let sysroot = with_sysroot(&|root| format!(" --lib-search-root {}", quote(root)));
            format!("  pystack core {file} {executable}{sysroot}")
        }
    }));
    lines
}
