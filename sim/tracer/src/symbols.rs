//! Resolves code addresses in a guest to function names.

use object::{Object, ObjectSegment, ObjectSymbol, SymbolKind};

use crate::proc::{self, Mapping};

/// Maximum size of a file whose symbols are read. A guest can map a sparse file of any size.
const FILE_MAX_BYTES: u64 = 1 << 30;

/// Describes a code address for a message, by its function or else by its file and offset.
pub fn describe_address(pid: i32, address: u64) -> Option<String> {
    let code = mapping_at(pid, address)?;
    let Some((_, file)) = code.path.rsplit_once('/') else {
        return Some("generated code".to_owned());
    };
    Some(match function_name(pid, address) {
        Some(name) => format!("`{name}` of {file}"),
        None => format!("{file}+{:#x}", address - code.start + code.offset),
    })
}

/// Returns the demangled name of the function at an address, if its ELF file has a symbol for it.
pub fn function_name(pid: i32, address: u64) -> Option<String> {
    let code = mapping_at(pid, address)?;
    let file = read_file(&format!("/proc/{pid}/root{}", code.path))?;
    let file = object::File::parse(&*file).ok()?;
    function_at(&file, link_address(&file, &code, address)?)
}

/// Translates an address in a mapping of `file` to the address that its symbols use.
pub(crate) fn link_address(file: &object::File<'_>, code: &Mapping, address: u64) -> Option<u64> {
    let at = address - code.start + code.offset;
    file.segments().find_map(|segment| {
        let (start, length) = segment.file_range();
        (start..start + length).contains(&at).then(|| at - start + segment.address())
    })
}

/// Returns the demangled name of the function at a [`link_address`].
pub(crate) fn function_at(file: &object::File<'_>, address: u64) -> Option<String> {
    let contains_address = |symbol: &object::Symbol<'_, '_>| {
        let start = symbol.address();
        symbol.kind() == SymbolKind::Text && (start..start + symbol.size()).contains(&address)
    };
    let symbol = file.symbols().chain(file.dynamic_symbols()).find(contains_address)?;
    Some(format!("{:#}", rustc_demangle::demangle(symbol.name().ok()?)))
}

/// Reads a regular file that is not too large.
pub(crate) fn read_file(path: &str) -> Option<Vec<u8>> {
    std::fs::metadata(path).ok().filter(|it| it.is_file() && it.len() <= FILE_MAX_BYTES)?;
    std::fs::read(path).ok()
}

fn mapping_at(pid: i32, address: u64) -> Option<Mapping> {
    proc::mappings(pid).into_iter().find(|one| (one.start..one.end).contains(&address))
}
