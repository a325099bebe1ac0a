//! Simple instructions that write, which we make for a thread.
//!
//! If the thread makes one itself, its page must be opened before and closed afterwards. That takes three more stops. Four of five
//! writes only move a number to memory, or add or subtract one there, and a debugger may write where a thread may not. The encoding
//! is that of Intel's manual, volume 2, "Instruction Format".

use super::rights::PAGE;
use crate::tracee::{self, Registers};

/// No instruction has more bytes.
const LENGTH_MAX: usize = 15;

/// Makes the instruction with which a thread has tried to write to `address`. `None` if the thread has to make it itself.
pub(super) fn make(tid: i32, at: &Registers, address: u64) -> Option<()> {
    // At the edge of a page the write may touch another one. And a thread that faults where it stands has not tried to write,
    // but has jumped into data.
    if !(1..=PAGE - 8).contains(&(address % PAGE)) || address == at.rip {
        return None;
    }
    let write = SimpleWrite::decode(&tracee::read(tid, at.rip, LENGTH_MAX), at)?;
    let is_replaced = write.operation == Operation::Move && write.bits == u64::BITS;
    let old = if is_replaced { 0 } else { tracee::read_words::<1>(tid, address)[0] };
    let (new, eflags) = write.applied(old, at.eflags);
    tracee::poke(tid, address, &new.to_le_bytes()).ok()?; // fails for memory that processes share
    tracee::set_registers(tid, &Registers { rip: at.rip + write.length, eflags, ..*at });
    Some(())
}

struct SimpleWrite {
    operation: Operation,
    /// What is moved, added or subtracted. Only its lowest `bits` count.
    operand: u64,
    bits: u32,
    /// Of the instruction, in bytes.
    length: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Move,
    Add,
    Subtract,
}

// Prefixes. The processor has found the address already, and nobody else runs, so the last two change nothing.
const HALF_SIZE: u8 = 0x66;
const LOCK: u8 = 0xf0;
const THREAD_LOCAL: u8 = 0x64;
// Bits of the prefix REX.
const WIDE: u8 = 0b1000;
const HIGH_REGISTER: u8 = 0b0100;

impl SimpleWrite {
    fn decode(code: &[u8], at: &Registers) -> Option<Self> {
        let is_prefix = |byte: &&u8| [HALF_SIZE, LOCK, THREAD_LOCAL].contains(byte);
        let (prefixes, rest) = code.split_at(code.iter().take_while(is_prefix).count());
        let (rex, rest) = match rest {
            [rex @ 0x40..=0x4f, rest @ ..] => (*rex, rest),
            rest => (0, rest),
        };
        let (&[opcode, mod_rm], rest) = rest.split_first_chunk()?;
        let field = mod_rm >> 3 & 7; // a register, or more of the opcode
        let operation = match (opcode, field) {
            (0x88 | 0x89, _) | (0xc6 | 0xc7, 0) => Operation::Move,
            (0x00 | 0x01, _) | (0x80 | 0x81 | 0x83, 0) => Operation::Add,
            (0x28 | 0x29, _) | (0x80 | 0x81 | 0x83, 5) => Operation::Subtract,
            _ => return None,
        };
        let bits = match opcode & 1 {
            0 => 8,
            _ if rex & WIDE != 0 => 64,
            _ if prefixes.contains(&HALF_SIZE) => 16,
            _ => 32,
        };
        let constant_bytes = match opcode {
            0x83 => 1,
            0x80 | 0x81 | 0xc6 | 0xc7 => bits.min(32) as usize / 8,
            _ => 0,
        };
        let (constant, rest) = behind_address(mod_rm, rest)?.split_at_checked(constant_bytes)?;
        let operand = match constant {
            [] if bits == 8 && rex == 0 && field >= 4 => register(at, field - 4) >> 8, // `ah` and its like
            [] => register(at, field + 2 * (rex & HIGH_REGISTER)),
            [lower @ .., highest] => {
                let signed = i64::from(*highest as i8) as u64;
                lower.iter().rfold(signed, |higher, byte| higher << 8 | u64::from(*byte))
            }
        };
        Some(Self { operation, operand, bits, length: (code.len() - rest.len()) as u64 })
    }

    /// What becomes of the word at its address, and of the flags.
    fn applied(&self, word: u64, flags: u64) -> (u64, u64) {
        let mask = u64::MAX >> (u64::BITS - self.bits);
        let (old, operand) = (word & mask, self.operand & mask);
        let stored = |new: u64| word & !mask | new & mask;
        let (new, carries, signs) = match self.operation {
            Operation::Move => return (stored(operand), flags),
            Operation::Add => (old.wrapping_add(operand), operand > mask - old, !(old ^ operand)),
            Operation::Subtract => (old.wrapping_sub(operand), operand > old, old ^ operand),
        };
        let is_negative = |number: u64| number >> (self.bits - 1) & 1 == 1;
        // Volume 1, "EFLAGS Register": carry, parity, auxiliary carry, zero, sign and overflow.
        let status = [
            (0, carries),
            (2, (new as u8).count_ones().is_multiple_of(2)),
            (4, (old ^ operand ^ new) & 0x10 != 0),
            (6, new & mask == 0),
            (7, is_negative(new)),
            (11, is_negative(signs & (old ^ new))),
        ];
        let set =
            |flags: u64, (bit, is_set): (u32, bool)| flags & !(1 << bit) | u64::from(is_set) << bit;
        (stored(new), status.into_iter().fold(flags, set))
    }
}

/// What is left of `rest` behind the bytes that name a place in memory. `None` if the instruction names a register.
fn behind_address(mod_rm: u8, rest: &[u8]) -> Option<&[u8]> {
    const HAS_INDEX: u8 = 4;
    const NO_BASE: u8 = 5;
    let (base, rest) = match mod_rm & 7 {
        HAS_INDEX => (rest.first()? & 7, &rest[1..]),
        base => (base, rest),
    };
    match (mod_rm >> 6, base) {
        (0, NO_BASE) | (2, _) => rest.get(4..),
        (1, _) => rest.get(1..),
        (0, _) => Some(rest),
        _ => None,
    }
}

fn register(at: &Registers, number: u8) -> u64 {
    let low = [at.rax, at.rcx, at.rdx, at.rbx, at.rsp, at.rbp, at.rsi, at.rdi];
    let high = [at.r8, at.r9, at.r10, at.r11, at.r12, at.r13, at.r14, at.r15];
    [low, high].as_flattened()[usize::from(number)]
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use squall_fault::SeededRandom;

    use super::*;
    use crate::proc;

    /// The flags that arithmetic sets.
    const STATUS: u64 = 0x8d5;

    /// A real process in which instructions are tried.
    struct Bench {
        child: Child,
        tid: i32,
        /// `rdi` has the address of some memory.
        at: Registers,
    }

    impl Bench {
        fn new() -> Self {
            let child = Command::new("sleep").arg("600").spawn().unwrap();
            let tid = child.id() as i32;
            while proc::state(tid) != Some('S') {
                std::thread::yield_now();
            }
            tracee::seize(tid).unwrap();
            tracee::interrupt(tid);
            let own = proc::mappings(tid);
            let start = |rights| own.iter().find(|one| one.rights == rights).unwrap().start;
            let (rip, rdi) = (start("r-xp"), start("rw-p") + 64);
            let at = Registers { rip, rdi, orig_rax: u64::MAX, ..tracee::registers(tid).unwrap() };
            Self { child, tid, at }
        }

        fn load(&self, code: &[u8]) {
            let mut words = code.to_vec();
            words.resize(24, 0);
            tracee::poke(self.tid, self.at.rip, &words).unwrap();
        }

        /// The registers and the memory after `act`.
        fn after(&self, at: &Registers, memory: [u64; 2], act: impl FnOnce()) -> Vec<u64> {
            tracee::set_registers(self.tid, at);
            tracee::write_words(self.tid, at.rdi, &memory);
            act();
            let now = tracee::registers(self.tid).unwrap();
            let now = tracee::words(&Registers { eflags: now.eflags & STATUS, ..now });
            [&now[..], &tracee::read_words::<2>(self.tid, at.rdi)].concat()
        }
    }

    impl Drop for Bench {
        fn drop(&mut self) {
            let _ = (self.child.kill(), self.child.wait());
        }
    }

    /// Often one at which a flag changes.
    fn number(random: &mut SeededRandom) -> u64 {
        let edge = 1_u64 << random.choose(&[0, 4, 7, 8, 15, 16, 31, 32, 63]);
        let any = random.next();
        random.choose(&[0, edge, edge - 1, edge.wrapping_neg(), any, any])
    }

    fn registers(mut at: Registers, random: &mut SeededRandom) -> Registers {
        let mut numbers = || std::array::from_fn(|_| number(random));
        [at.rax, at.rcx, at.rdx, at.rbx, at.rsp, at.rbp, at.rsi] = numbers();
        [at.r8, at.r9, at.r10, at.r11, at.r12, at.r13, at.r14] = numbers();
        Registers { r15: number(random), eflags: at.eflags ^ random.next() & STATUS, ..at }
    }

    /// Any opcode with any prefixes and constant, which names the place in `rdi` in one of the ways that there are.
    fn instruction(at: &Registers, random: &mut SeededRandom) -> Vec<u8> {
        const PLACES: [&[u8]; 8] = [
            &[0x07],
            &[0x47, 0],
            &[0x87, 0, 0, 0, 0],
            &[0x04, 0x27],
            &[0x44, 0x27, 0],
            &[0x84, 0x27, 0, 0, 0, 0],
            &[0x04, 0x3d, 0, 0, 0, 0],
            &[0x05, 0, 0, 0, 0],
        ];
        let prefix = random.choose::<&[u8]>(&[&[], &[HALF_SIZE], &[LOCK], &[HALF_SIZE, LOCK]]);
        let rex = random.choose::<&[u8]>(&[&[], &[], &[0x40], &[0x44], &[0x48], &[0x4c]]);
        let is_opcode = |byte: &u8| !matches!(*byte, HALF_SIZE | LOCK | THREAD_LOCAL | 0x40..=0x4f);
        let opcode = random.choose(&Vec::from_iter((0..=u8::MAX).filter(is_opcode)));
        let place = random.choose(&PLACES);
        let mut code = [prefix, rex, &[opcode], place, &number(random).to_le_bytes()].concat();
        let mod_rm = prefix.len() + rex.len() + 1;
        code[mod_rm] |= random.next() as u8 & 0b0011_1000;
        if let ([0x05, ..], Some(write)) = (place, SimpleWrite::decode(&code, at)) {
            let from_end = (at.rdi - at.rip - write.length) as u32;
            code[mod_rm + 1..][..4].copy_from_slice(&from_end.to_le_bytes());
        }
        code
    }

    #[test]
    fn what_is_made_for_a_thread_is_what_the_processor_makes() {
        let (bench, mut random) = (Bench::new(), SeededRandom::new(1, "test"));
        let mut left = 3_000;
        while left > 0 {
            let at = registers(bench.at, &mut random);
            let code = instruction(&at, &mut random);
            // With a lock a move is not an instruction.
            let is_valid = |write: SimpleWrite| {
                write.operation != Operation::Move || !code[..2].contains(&LOCK)
            };
            if !SimpleWrite::decode(&code, &at).is_some_and(is_valid) {
                continue;
            }
            bench.load(&code);
            let memory = [number(&mut random), random.next()];
            let real = bench.after(&at, memory, || assert_eq!(tracee::step(bench.tid), None));
            let ours = bench.after(&at, memory, || make(bench.tid, &at, at.rdi).unwrap());
            assert_eq!(ours, real, "{code:02x?} on {memory:x?}");
            left -= 1;
        }
    }

    #[test]
    fn what_may_touch_another_page_or_is_not_a_write_is_left_to_the_thread() {
        let bench = Bench::new();
        bench.load(&[0x48, 0x89, 0x07]); // mov [rdi], rax
        let (page, at) = (bench.at.rdi / PAGE * PAGE, &bench.at);
        let is_made = |address| make(bench.tid, at, address).is_some();
        let made = [0, 1, PAGE - 8, PAGE - 7].map(|offset| is_made(page + offset));
        assert_eq!(made, [false, true, true, false]);
        bench.load(&[]); // add [rax], al
        assert_eq!(make(bench.tid, &Registers { rip: at.rip + 8, ..*at }, at.rip + 8), None);
    }
}
