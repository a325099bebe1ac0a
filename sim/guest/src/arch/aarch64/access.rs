//! Bounds the memory that an instruction may write. See the Arm Architecture Reference Manual,
//! "Loads and Stores".

use std::ops::Range;

use crate::sys::arch::native::instruction_at;
use crate::tracee::Registers;

/// Returns address ranges that include every byte that the next single step writes, or `None` if
/// they are unknown. Loads are not distinguished from stores, so the range of a load-exclusive
/// includes its store.
pub(crate) fn written_ranges(tid: i32, regs: &Registers) -> Option<Vec<Range<u64>>> {
    let instruction = instruction_at(tid, regs.pc);
    let field = |shift: u32, bits: u32| instruction >> shift & ((1 << bits) - 1);
    let has = |mask: u32, bits: u32| instruction & mask == bits;
    let base = regs.base(field(5, 5));
    let scale = if has(0x0480_0000, 0x0480_0000) { 4 } else { field(30, 2) };
    let (address, radius_bytes) = if has(0xffff_ffe0, 0xd50b_7420) {
        (regs.operand(instruction), 2048) // `dc zva`
    } else if has(0xfa00_0000, 0xe000_0000) || has(0x3b00_0000, 0x1900_0000) && field(10, 2) != 0 {
        return None; // SVE and SME stores, and the instructions that copy and set memory
    } else if !has(0x0a00_0000, 0x0800_0000) || has(0x3b00_0000, 0x1800_0000) {
        return Some(Vec::new()); // no access, or the load of a literal
    } else if has(0x3b00_0000, 0x3900_0000) {
        (base.wrapping_add(u64::from(field(10, 12)) << scale), 16)
    } else if has(0x3b20_0c00, 0x3820_0800) {
        let index = regs.operand(field(16, 5));
        let index = match field(13, 3) {
            0b010 => u64::from(index as u32),
            0b110 => index as i32 as u64,
            _ => index,
        };
        (base.wrapping_add(index << (scale * field(12, 1))), 16)
    } else {
        (base, 1040) // a pair of vector registers has the largest offset
    };
    let address = address << 8 >> 8; // the top byte is a tag
    let range = address.saturating_sub(radius_bytes)..address + radius_bytes;
    Some(vec![range])
}
