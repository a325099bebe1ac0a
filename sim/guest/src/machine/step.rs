//! One thread from one stop to the next.

use super::{
    CallOutcome, EXEC_NS, FORK_NS, GuestMachine, GuestThread, STOP_NS, THREAD_NS, ThreadId,
    ThreadStatus,
};
use crate::calls;
use crate::tracee::{self, Registers, RunUntil, SystemCall, ThreadStop};

impl GuestMachine {
    /// Decides the call at which a thread stands, if it stands at one, and lets it run to its next stop.
    pub(super) fn step(&mut self, thread: ThreadId) {
        if std::mem::take(&mut self.threads[thread].is_in_loop) {
            match self.still_spins(thread) {
                Ok(true) => return,
                Ok(false) => {}
                Err(stop) => {
                    self.runs += 1;
                    if !self.stopped(thread, stop) {
                        self.wait_for(thread);
                    }
                    return;
                }
            }
        }
        self.runs += 1;
        let mut until = RunUntil::PlayedCall;
        let call = self.threads[thread].call.take();
        let decided = self.threads[thread].decided.take();
        let decided = decided.or_else(|| Some(calls::play(self, thread, &call?)));
        let mut is_between_calls = true;
        if let Some(step) = decided {
            match step {
                CallOutcome::Kernel => is_between_calls = false,
                CallOutcome::Then(after) => {
                    self.threads[thread].after = Some(after);
                    until = RunUntil::AnyCall;
                }
                CallOutcome::Return(value) => self.answer(thread, value),
                CallOutcome::ReturnAsKernel(value) => {
                    is_between_calls = false;
                    self.skip_call(thread, value);
                }
                CallOutcome::Wait(wait) => {
                    self.threads[thread].call = call;
                    self.wait(thread, wait);
                    return;
                }
                CallOutcome::Later => {
                    self.threads[thread].call = call;
                    return;
                }
                CallOutcome::Gone => return,
            }
            let thread = &mut self.threads[thread];
            thread.is_woken = false;
            if until == RunUntil::PlayedCall {
                thread.until_ns = None;
            }
        }
        if until == RunUntil::PlayedCall {
            self.may_search(thread, is_between_calls);
        }
        self.go_on(thread, until, 0);
        self.wait_for(thread);
    }

    /// The call is not made; the guest sees this result.
    pub(super) fn answer(&mut self, thread: ThreadId, value: i64) {
        self.note_result(thread, value);
        self.skip_call(thread, value);
    }

    fn skip_call(&self, thread: ThreadId, value: i64) {
        let thread = &self.threads[thread];
        let answered = Registers { orig_rax: u64::MAX, rax: value as u64, ..thread.registers };
        tracee::set_registers(thread.tid, &answered);
    }

    /// The guest makes its call once more.
    pub(super) fn make_again(&mut self, thread: ThreadId) {
        let thread = &mut self.threads[thread];
        tracee::make_again(thread.tid, &thread.registers);
        (thread.call, thread.decided, thread.written) = (None, None, None);
    }

    /// Changes the call that the kernel is about to make.
    pub(crate) fn change_call(&self, thread: ThreadId, change: impl FnOnce(&mut Registers)) {
        let thread = &self.threads[thread];
        let mut registers = thread.registers;
        change(&mut registers);
        tracee::set_registers(thread.tid, &registers);
    }

    /// Has a thread that waits make a call of ours: its result.
    pub(crate) fn call_for<const N: usize>(
        &self,
        thread: ThreadId,
        number: i64,
        args: [u64; N],
    ) -> i64 {
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let gate = registers.rip - 2; // `syscall` has two bytes
        // A thread that has been killed needs no answer.
        tracee::inject(*tid, gate, number, args).unwrap_or(-i64::from(libc::EAGAIN))
    }

    /// Gives the guest another result than the kernel's, which has been looked at.
    pub(crate) fn change_result(&self, thread: ThreadId, value: i64) {
        let tid = self.threads[thread].tid;
        if let Ok(mut registers) = tracee::registers(tid) {
            registers.rax = value as u64;
            tracee::set_registers(tid, &registers);
        }
    }

    /// Waits for the next stop of the one thread that runs.
    pub(super) fn wait_for(&mut self, thread: ThreadId) {
        self.guard.begin(self.threads[thread].loop_length > 0);
        loop {
            let stop = tracee::wait(self.threads[thread].tid, false);
            let stop = stop.or_else(|| self.look_after(thread));
            if self.threads[thread].status != ThreadStatus::Ready {
                return; // it is left to itself
            }
            let Some(stop) = stop else { continue };
            let first = self.process(thread).pid;
            if stop == ThreadStop::Vanished && self.threads[thread].tid != first {
                // It has become another program, and has the number of the first thread now.
                self.threads[thread].tid = first;
                continue;
            }
            if self.stopped(thread, stop) {
                return;
            }
        }
    }

    /// What a stop means. True if the scheduler is to take over, false if the thread goes on by itself.
    pub(super) fn stopped(&mut self, thread: ThreadId, stop: ThreadStop) -> bool {
        self.clock.take_back();
        if stop == ThreadStop::Other {
            // It may come from a look of ours, and real time decides when we look.
            tracee::go_on(self.threads[thread].tid, self.until(thread), 0);
            return false;
        }
        if let Some(is_over) = self.search(thread, stop) {
            return is_over;
        }
        self.clock.advance(STOP_NS);
        let (tid, process) = (self.threads[thread].tid, self.threads[thread].process);
        match stop {
            ThreadStop::PlayedCall if self.is_at_call(thread, |_, _| true) => return true,
            ThreadStop::PlayedCall | ThreadStop::Other => {}
            ThreadStop::AnyCall => match self.threads[thread].after.take() {
                Some(after) => {
                    if let Some(wait) = self.look_at_result(thread, after) {
                        self.wait(thread, wait);
                        return true;
                    }
                    self.may_search(thread, true);
                }
                None if self.is_at_call(thread, Self::is_played_now) => return true,
                None => {}
            },
            ThreadStop::Clone { child, is_vfork } => {
                let child = self.born(thread, child);
                self.clock.advance(match child {
                    Some(child) if child == process => THREAD_NS,
                    _ => FORK_NS,
                });
                if let Some(child) = child.filter(|_| is_vfork) {
                    self.threads[thread].status = ThreadStatus::Vfork(child);
                    return true;
                }
            }
            ThreadStop::Exec => {
                self.clock.advance(EXEC_NS);
                self.become_program(thread);
            }
            ThreadStop::Halted => {
                tracee::halt(tid);
                self.threads[thread].status = ThreadStatus::Halted;
                self.tell_parent(process);
                return true;
            }
            ThreadStop::Signal(libc::SIGSEGV) if self.read_processor_clock(tid) => {}
            ThreadStop::Signal(signal) => {
                if let Some((number, architecture)) = tracee::refused_call(tid, signal) {
                    let objection = calls::objection(number, architecture);
                    let program = &self.process(thread).program;
                    self.object(format!("`{program}` has made {objection}"));
                }
                return self.deliver(thread, signal);
            }
            ThreadStop::Ended { status, by_signal } => {
                self.last_status = status;
                self.bury(thread);
                if by_signal {
                    self.reap(process);
                }
                return true;
            }
            ThreadStop::Vanished => {
                self.bury(thread);
                return true;
            }
        }
        self.go_on(thread, RunUntil::PlayedCall, 0);
        false
    }

    /// Lets a thread go on with a signal. True if that ends its process.
    fn deliver(&mut self, thread: ThreadId, signal: i32) -> bool {
        self.give_back(thread); // the kernel writes to its stack
        let process = self.threads[thread].process;
        let signal = match signal {
            libc::SIGSTOP if !self.is_halted_by(process, signal) => 0,
            signal => signal,
        };
        let is_end = self.ends_process(thread, signal);
        if is_end && process == 0 {
            self.kill_all(128 + signal);
            return true;
        }
        self.go_on(thread, RunUntil::PlayedCall, signal);
        if signal == libc::SIGCONT {
            self.tell_parent(process);
        }
        if is_end {
            self.reap(process);
        }
        is_end
    }

    /// Notes the call at whose entry a thread stands, if it is one that `is_wanted`.
    fn is_at_call(&mut self, thread: ThreadId, is_wanted: fn(&Self, &Registers) -> bool) -> bool {
        let registers = tracee::registers(self.threads[thread].tid);
        let Some(registers) = registers.ok().filter(|at| is_wanted(self, at)) else {
            return false;
        };
        let call = SystemCall::at(&registers);
        self.note(thread, &call);
        let thread = &mut self.threads[thread];
        (thread.registers, thread.call) = (registers, Some(call));
        true
    }

    /// Whether a thread stands at the entry of a call that is played only at times, and now is one.
    pub(super) fn is_played_now(&self, registers: &Registers) -> bool {
        let number = registers.orig_rax as i64;
        is_at_entry(registers)
            && (self.is_disk_disturbed && calls::concerns_files(number)
                || self.is_crowded() && calls::makes_threads(number))
    }

    /// The kernel has made a call that was to be looked at.
    fn look_at_result(
        &mut self,
        thread: ThreadId,
        after: super::ResultHook,
    ) -> Option<super::ThreadWait> {
        let GuestThread { tid, registers, .. } = &self.threads[thread];
        let result = tracee::registers(*tid).ok()?;
        // The guest's own arguments, and the kernel's result.
        let restored = Registers {
            rdi: registers.rdi,
            rsi: registers.rsi,
            rdx: registers.rdx,
            r10: registers.r10,
            ..result
        };
        tracee::set_registers(*tid, &restored);
        let wait = after(self, thread, result.rax as i64);
        if wait.is_none() {
            self.threads[thread].until_ns = None;
            let result = tracee::registers(self.threads[thread].tid).ok()?;
            self.note_result(thread, result.rax as i64);
        }
        wait
    }

    /// `rdtsc` faults here, and counts nanoseconds. False if it was another fault.
    fn read_processor_clock(&mut self, tid: i32) -> bool {
        let Ok(mut registers) = tracee::registers(tid) else {
            return false;
        };
        let length = match tracee::read(tid, registers.rip, 3)[..] {
            [0x0f, 0x31, ..] => 2,
            [0x0f, 0x01, 0xf9] => 3, // rdtscp, which also tells the processor
            _ => return false,
        };
        let count = self.clock.now_ns;
        registers.rip += length;
        (registers.rax, registers.rdx) = (count & 0xffff_ffff, count >> 32);
        if length == 3 {
            registers.rcx = 0;
        }
        tracee::set_registers(tid, &registers);
        true
    }
}

/// Whether a call stands at its entry, where the kernel shows this error.
pub(super) fn is_at_entry(registers: &Registers) -> bool {
    registers.rax as i64 == -i64::from(libc::ENOSYS)
}
