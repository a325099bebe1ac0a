//! Redirects syscall wrappers to `fast_syscall.s` in `squall-tracer`; see `syscalls::fast_path`.
//! Only the wrappers of glibc, musl and Go are recognized.

use super::GUEST_CODE_ADDRESS;
use crate::clock::inject_from_scratch;
use crate::sys::arch::native::code::fast_syscall_offset;
use crate::sys::page_bytes;
use crate::{proc, tracee};

pub(crate) const HAS_FAST_PATH: bool = true;

/// Number of bytes of code on each side of a `syscall` instruction that a short jump can reach.
const REACH: usize = 120;

/// Redirects the code before the `syscall` instruction at `site` to the fast path.
pub(crate) fn patch_syscall_site(tid: i32, site: u64, number: u32) -> Option<()> {
    let start = site.checked_sub(REACH as u64)? & !7;
    let original = tracee::read(tid, start, 2 * REACH);
    let index = (site - start) as usize;
    let replaced = index - preceding_instruction_len(&original, index, number)?;
    let trampoline = free_page_below(tid, site)?;
    let mut code = original.clone();
    insert_jump(&mut code, replaced..index, i32::try_from(trampoline as i64 - start as i64).ok()?)?;

    let protection = (libc::PROT_READ | libc::PROT_EXEC) as u64;
    let flags = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE) as u64;
    let args = [trampoline, page_bytes(), protection, flags, u64::MAX, 0];
    inject_from_scratch(tid, libc::SYS_mmap, args, &[]).filter(|it| *it == trampoline)?;
    let mut stub = [
        &original[replaced..index],
        &[0x49, 0xbb], // movabs r11
        &site.to_le_bytes(),
        &[0x48, 0xb9], // movabs rcx
        &(GUEST_CODE_ADDRESS + fast_syscall_offset()).to_le_bytes(),
        &[0xff, 0xe1], // jmp rcx
    ]
    .concat();
    stub.resize(stub.len().next_multiple_of(8), 0xcc);
    tracee::poke(tid, trampoline, &stub).ok()?;
    let words = code.chunks(8).zip(original.chunks(8)).zip((start..).step_by(8));
    let mut changed = words.filter(|((new, old), _)| new != old);
    changed.try_for_each(|((new, _), address)| tracee::poke(tid, address, new)).ok()
}

/// Returns the length of the instruction before the `syscall` at `index`, if the code is a known
/// syscall wrapper. That instruction does not depend on its address.
fn preceding_instruction_len(code: &[u8], index: usize, number: u32) -> Option<usize> {
    let (before, after) = code.split_at_checked(index)?;
    let is_rex_prefix = |byte: u8| byte >> 4 == 4;
    match (before, after.strip_prefix(&[0x0f, 0x05])?) {
        // `mov eax, NUMBER`.
        (&[.., last, 0xb8, a, b, c, d], _)
            if [a, b, c, d] == number.to_le_bytes() && !is_rex_prefix(last) =>
        {
            Some(5)
        }
        // glibc's `read`: `xor eax, eax`, and then `cmp rax, -4096`.
        (&[.., last, 0x31, 0xc0], [0x48, 0x3d, ..]) if number == 0 && !is_rex_prefix(last) => {
            Some(2)
        }
        // Go: `mov rsi, rcx; mov rdi, rbx`.
        ([.., 0x48, 0x89, 0xce, 0x48, 0x89, 0xdf], _) => Some(3),
        // Cancellation points in musl and newer glibc: `mov [rsp + 8], r11` or `mov r9, [rsp + 8]`,
        // and then `ret`.
        ([.., 0x4c, 0x89, 0x5c, 0x24, 8] | [.., 0x4c, 0x8b, 0x4c, 0x24, 8], [0xc3, ..]) => Some(5),
        _ => None,
    }
}

/// Replaces an instruction with a jump to `target`, which is relative to the start of `code`. If
/// the instruction is too short, it jumps to nearby padding, which jumps to the target.
fn insert_jump(code: &mut [u8], instruction: std::ops::Range<usize>, target: i32) -> Option<()> {
    const SHORT_JUMP: u8 = 0xeb;
    const NEAR_JUMP: u8 = 0xe9;
    // The 7-byte and 8-byte `nop`, and `int3`.
    const PADDINGS: [&[u8]; 3] =
        [&[0x0f, 0x1f, 0x80, 0, 0, 0, 0], &[0x0f, 0x1f, 0x84, 0, 0, 0, 0, 0], &[0xcc; 8]];
    let mut jump = instruction.start;
    if instruction.len() < 5 {
        // Padding ends at an aligned address.
        let mut ends = (8..=code.len()).step_by(8);
        let (end, padding) = ends.find_map(|end| {
            Some((end, PADDINGS.into_iter().find(|padding| code[..end].ends_with(padding))?))
        })?;
        // A `nop` may be executed, so it must skip the new jump.
        let start = end - padding.len();
        code[start..start + 2].copy_from_slice(&[SHORT_JUMP, padding.len() as u8 - 2]);
        jump = start + 2;
        let distance = i8::try_from(jump as isize - (instruction.start + 2) as isize).ok()?;
        code[instruction.start..][..2].copy_from_slice(&[SHORT_JUMP, distance as u8]);
    }
    code[jump] = NEAR_JUMP;
    code[jump + 1..][..4].copy_from_slice(&target.checked_sub(jump as i32 + 5)?.to_le_bytes());
    Some(())
}

/// Returns the highest unmapped page below an address.
fn free_page_below(tid: i32, address: u64) -> Option<u64> {
    let mut used = address;
    for mapping in proc::mappings(tid).iter().rev().filter(|it| it.start <= address) {
        if mapping.end < used {
            break;
        }
        used = mapping.start;
    }
    used.checked_sub(page_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYSCALL_AND_CHECK: [u8; 8] = [0x0f, 0x05, 0x48, 0x3d, 0, 0xf0, 0xff, 0xff];

    #[test]
    fn only_known_wrappers_are_patched() {
        let len = |before: &[u8], number| {
            preceding_instruction_len(&[before, &SYSCALL_AND_CHECK].concat(), before.len(), number)
        };
        assert_eq!(len(&[0xc0, 0xb8, 45, 0, 0, 0], 45), Some(5));
        assert_eq!(len(&[0xc0, 0xb8, 45, 0, 0, 0], 0), None);
        assert_eq!(len(&[0x41, 0xb8, 0, 0, 0, 0], 0), None, "mov r8d, 0");
        assert_eq!(len(&[0x74, 0x17, 0x31, 0xc0], 0), Some(2));
        assert_eq!(len(&[0x45, 0x31, 0xc0], 0), None, "xor r8d, r8d");
        let musl = [0x4c, 0x89, 0x5c, 0x24, 8, 0x0f, 0x05, 0xc3];
        assert_eq!(preceding_instruction_len(&musl, 5, 0), Some(5));
        assert_eq!(preceding_instruction_len(&[0x17, 0x31, 0xc0, 0x0f, 0x05, 0xc3], 3, 0), None);
    }

    #[test]
    fn short_instruction_jumps_through_padding_that_stays_executable() {
        let nop = [0x0f, 0x1f, 0x80, 0, 0, 0, 0];
        let mut code = [&[0x31, 0xc0][..], &[0x90; 7], &nop].concat();
        assert_eq!(insert_jump(&mut code[..15], 0..2, 0x110), None);
        insert_jump(&mut code, 0..2, 0x110).unwrap();
        assert_eq!(code, [&[0xeb, 9][..], &[0x90; 7], &[0xeb, 5, 0xe9, 0, 1, 0, 0]].concat());
    }
}
