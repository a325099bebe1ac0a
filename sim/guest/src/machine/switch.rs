//! Threads that lose the processor while they compute.
//!
//! Otherwise a thread stops only where a played call stands, and a race between plain instructions would never show: one that
//! reads a number, computes, and writes it back. On a real machine others run in between, on other processors or because its
//! time is up. Here the seed says when, in terms that do not depend on how fast the machine is. There are two:
//!
//! - Just before it **writes** for the N-th time. For that, its process loses the right to write to its memory, and each write
//!   stops it. Kernels do not ask: all is given back before any call, and before any signal.
//! - When it **looks** for the N-th time whether another one wants to run. Many runtimes have one thread run at a time, as
//!   Python has, and those who wait write a word when they have lost patience. We see which word that is, and have the
//!   processor watch it (ptrace(2), `u_debugreg`). So a thread comes far into a loop that makes no call.
//!
//! There it stands aside while the others have some time.
//!
//! | file | idea |
//! |---|---|
//! | here | the way of a thread to that place: a *search* |
//! | `schedule` | which threads are searched, and how far |
//! | `rights` | how memory is taken from a process, and given back |
//! | `instruction` | writes that we make for a thread |
//! | `passing` | writes that need not be counted one by one |
//! | `ledger` | the switches of a whole run, by their numbers |

mod instruction;
mod ledger;
mod passing;
mod rights;
mod schedule;

use std::collections::BTreeMap;

use squall_fault::SeededRandom;

use super::step::is_at_entry;
use super::{GuestMachine, GuestProcess, GuestThread, ProcessId, ThreadId, ThreadStatus};
use crate::clock::S;
use crate::symbols;
use crate::tracee::{self, Registers, RunUntil, ThreadStop, WATCHED_MAX};
pub use ledger::{choose_switches, switches_by_host};
use passing::PassingWrites;
use rights::TakenMemory;
use schedule::SwitchSchedule;

const MS: u64 = S / 1_000;
/// For how long a thread stands aside: longer than the time after which runtimes have another one run, 5 ms for Python and up
/// to 20 for Go.
const ASIDE_NS: u64 = 25 * MS;
/// Busy loops cause a switch at most once in this time. With more, a server that has little to do would fall behind, and a real one
/// does not.
const CONTENDED_EVERY_NS: u64 = 3 * ASIDE_NS;
/// A search is given up after so many calls: around each, all memory is given back and taken again.
const CALLS_MAX: u32 = 32;
/// The last writes of a search are counted one by one, so that it can end before any of them.
const EXACT_WRITES: u64 = 16;
/// More writes are not there to ask for a turn, those to the lock around it included.
const REQUEST_MAX: u64 = 64;

/// What a machine knows of its searches.
pub(super) struct SwitchSearch {
    schedule: SwitchSchedule,
    /// The words by which threads of a process ask for their turn.
    requests: BTreeMap<ProcessId, Vec<u64>>,
    passing: PassingWrites,
    now: Option<OneSearch>,
    /// When the last switch was.
    last_ns: u64,
}

/// What a thread has before it.
#[derive(Default)]
pub(super) enum NextSearch {
    #[default]
    None,
    /// It is new, or has made a new one, and was chosen for that.
    Beginning,
    /// What was left of a search when a played call came in between.
    Rest(SearchGoal),
}

/// The way of one thread to the place where it stands aside.
struct OneSearch {
    thread: ThreadId,
    goal: SearchGoal,
    /// Memory to which it cannot write right now.
    taken: Option<TakenMemory>,
}

pub(super) struct SearchGoal {
    end: SearchEnd,
    calls_left: u32,
}

enum SearchEnd {
    /// So many writes are left.
    Write(u64),
    Look(u64),
    /// The next call of a thread that has lost patience: what it writes until then asks others for their turn. So many more
    /// writes, and it does something else.
    Request(Vec<u64>, u64),
    /// A look at one of these words before the next call, by the thread that stood aside when they were written. Without it they
    /// meant something else: the JVM's threads lose patience, too, and nobody cares.
    Proof(Vec<u64>),
}

impl SearchEnd {
    /// Whether the processor watches words for it. Otherwise memory is taken.
    fn is_watched(&self) -> bool {
        matches!(self, Self::Look(_) | Self::Proof(_))
    }
}

impl From<SearchEnd> for SearchGoal {
    fn from(end: SearchEnd) -> Self {
        Self { end, calls_left: CALLS_MAX }
    }
}

impl SwitchSearch {
    pub(super) fn new(random: SeededRandom) -> Self {
        Self {
            schedule: SwitchSchedule::new(random),
            requests: BTreeMap::new(),
            passing: PassingWrites::default(),
            now: None,
            last_ns: 0,
        }
    }

    pub(super) fn thread_ends(&mut self) {
        self.schedule.death();
    }

    /// A process has become another program.
    pub(super) fn forget(&mut self, process: ProcessId) {
        self.requests.remove(&process);
        self.passing.forget(process);
    }

    /// Whether a thread has to stop at each of its calls.
    pub(super) fn follows(&self, thread: ThreadId) -> bool {
        self.now.as_ref().is_some_and(|search| search.thread == thread)
    }
}

impl GuestMachine {
    /// A thread has made another one in its process.
    pub(super) fn plan_searches(&mut self, maker: ThreadId, child: ThreadId) {
        ledger::has_threads(self.host.name());
        for (thread, is_chosen) in [maker, child].into_iter().zip(self.switches.schedule.birth()) {
            if is_chosen {
                self.threads[thread].next_search = NextSearch::Beginning;
            }
        }
    }

    /// May begin a search, now that a thread is let go. Unless it `is_between_calls`, the kernel makes one for it first.
    pub(super) fn may_search(&mut self, thread: ThreadId, is_between_calls: bool) {
        let is_busy =
            self.switches.now.as_ref().is_some_and(|other| self.living.contains(&other.thread));
        let is_alone = self.living.len() < 2; // most programs are, at most of their calls
        if is_alone || is_busy || ledger::is_complete() || !self.has_rivals(thread) {
            return;
        }
        let Some(goal) = self.next_goal(thread) else { return };
        let GuestThread { tid, process, .. } = self.threads[thread];
        match &goal.end {
            SearchEnd::Look(_) => tracee::watch(tid, &self.switches.requests[&process]),
            SearchEnd::Proof(words) => tracee::watch(tid, words),
            SearchEnd::Write(_) | SearchEnd::Request(..) => {}
        }
        self.switches.now = Some(OneSearch { thread, goal, taken: None });
        if is_between_calls {
            self.take_memory(thread);
        }
    }

    /// Whether another thread of the process could do something meanwhile.
    fn has_rivals(&self, thread: ThreadId) -> bool {
        let others = self.threads_of(self.threads[thread].process).into_iter();
        let mut others = others.filter(|other| *other != thread).map(|it| &self.threads[it]);
        let back_ns = self.clock.now_ns + ASIDE_NS;
        let is_rival = |other: &GuestThread| match other.status {
            ThreadStatus::Ready | ThreadStatus::Aside(_) => true,
            // On a busy machine a thread loses the processor anyway, and a request may come meanwhile.
            ThreadStatus::Waits if self.is_contended() => true,
            ThreadStatus::Waits => other.wait.until_ns.is_some_and(|until_ns| until_ns <= back_ns),
            _ => false,
        };
        others.any(is_rival)
    }

    fn next_goal(&mut self, thread: ThreadId) -> Option<SearchGoal> {
        let GuestThread { tid, process, .. } = self.threads[thread];
        let can_look = self.switches.requests.contains_key(&process);
        let is_one_aside = !self.aside(process).is_empty();
        let is_late = |at: Registers| at.rax as i64 == -i64::from(libc::ETIMEDOUT);
        if is_one_aside && !can_look && tracee::registers(tid).is_ok_and(is_late) {
            return Some(SearchEnd::Request(Vec::new(), REQUEST_MAX).into());
        }
        let is_contended = self.is_contended();
        let schedule = &mut self.switches.schedule;
        match std::mem::take(&mut self.threads[thread].next_search) {
            NextSearch::Rest(goal) => Some(goal),
            NextSearch::Beginning => Some(schedule.at_beginning(can_look).into()),
            NextSearch::None if is_one_aside => None, // the others go on meanwhile
            NextSearch::None => schedule.at_call(can_look, is_contended).map(Into::into),
        }
    }

    /// Whether busy loops are about to take the processor from a thread.
    fn is_contended(&self) -> bool {
        self.host.cpu.is_contended()
            && self.clock.now_ns >= self.switches.last_ns + CONTENDED_EVERY_NS
    }

    /// The threads of a process that stand aside now.
    fn aside(&self, process: ProcessId) -> Vec<ThreadId> {
        let mut threads = self.threads_of(process);
        threads.retain(|thread| matches!(self.threads[*thread].status, ThreadStatus::Aside(_)));
        threads
    }

    /// What a stop means for the search that is on. `Some` if it means nothing else: whether the scheduler takes over, or the
    /// thread goes on by itself.
    pub(super) fn search(&mut self, thread: ThreadId, stop: ThreadStop) -> Option<bool> {
        let search = self.switches.now.as_mut().filter(|search| search.thread == thread)?;
        let is_taken = search.taken.is_some();
        match (stop, &mut search.goal.end) {
            (ThreadStop::Signal(libc::SIGSEGV), _) if is_taken => self.writes(thread),
            (ThreadStop::Signal(libc::SIGTRAP), SearchEnd::Look(looks)) => {
                *looks -= 1;
                if *looks == 0 { Some(self.stand_aside(thread)) } else { self.goes_on(thread) }
            }
            (ThreadStop::Signal(libc::SIGTRAP), SearchEnd::Proof(words)) => {
                let words = std::mem::take(words);
                self.switches.requests.insert(self.threads[thread].process, words);
                self.end_search(thread);
                self.goes_on(thread)
            }
            (ThreadStop::Signal(_), SearchEnd::Write(_)) => None, // it goes on after the handler
            (ThreadStop::AnyCall | ThreadStop::PlayedCall, _) if is_taken => self.calls(thread),
            (ThreadStop::AnyCall, _) => {
                let registers = tracee::registers(self.threads[thread].tid).ok()?;
                if self.is_played_now(&registers) {
                    self.put_off(thread);
                    return None;
                }
                if !is_at_entry(&registers) {
                    self.take_memory(thread);
                }
                self.goes_on(thread)
            }
            _ => {
                self.put_off(thread);
                None
            }
        }
    }

    /// A thread is about to make a call, and the kernel reads and writes as it likes.
    fn calls(&mut self, thread: ThreadId) -> Option<bool> {
        let GuestThread { tid, process, .. } = self.threads[thread];
        let registers = tracee::registers(tid).ok()?;
        self.give_back(thread);
        let is_over = |search: &mut OneSearch| matches!(search.goal.end, SearchEnd::Request(..));
        if let Some(search) = self.switches.now.take_if(is_over)
            && let SearchEnd::Request(words, _) = search.goal.end
            && !words.is_empty()
        {
            for asked in self.aside(process) {
                let proof = SearchEnd::Proof(words.clone());
                self.threads[asked].next_search = NextSearch::Rest(proof.into());
            }
        }
        tracee::make_again(tid, &registers);
        self.goes_on(thread)
    }

    /// A thread is about to write where it cannot. `None` if that is its own mistake.
    fn writes(&mut self, thread: ThreadId) -> Option<bool> {
        let GuestThread { tid, process, .. } = self.threads[thread];
        let (address, at) = (tracee::fault_address(tid)?, tracee::registers(tid).ok()?);
        let OneSearch { goal, taken, .. } = self.switches.now.as_mut()?;
        let taken = taken.as_mut()?;
        let page = taken.page(address)?;
        if page.is_stack(at.rsp) {
            taken.open(tid, page); // Go has its stacks among the rest
            return self.goes_on(thread);
        }
        match &mut goal.end {
            SearchEnd::Write(0) => return Some(self.stand_aside(thread)),
            SearchEnd::Write(writes) => {
                *writes -= 1;
                if self.switches.passing.writes(process, at.rip, page) && *writes > EXACT_WRITES {
                    taken.lend(tid, page);
                    return self.goes_on(thread);
                }
            }
            SearchEnd::Look(_) | SearchEnd::Proof(_) => {} // for which it can write
            SearchEnd::Request(words, left) => {
                *left -= 1;
                let word = address & !7;
                if !words.contains(&word) && !taken.is_in_libc(at.rip) {
                    words.push(word);
                }
                if *left == 0 || words.len() > WATCHED_MAX {
                    self.end_search(thread);
                    return self.goes_on(thread);
                }
            }
        }
        if instruction::make(tid, &at, address).is_some() {
            taken.close_lent(tid);
            return self.goes_on(thread);
        }
        taken.open(tid, page);
        if let Some(stop) = tracee::step(tid) {
            return Some(self.stopped(thread, stop));
        }
        page.close(tid);
        self.goes_on(thread)
    }

    #[allow(clippy::unnecessary_wraps)] // what `search` answers
    fn goes_on(&mut self, thread: ThreadId) -> Option<bool> {
        self.guard.begin(self.threads[thread].loop_length > 0); // it has come back
        self.go_on(thread, RunUntil::PlayedCall, 0);
        Some(false)
    }

    /// The thread's search, if there is one, goes on after its next played call.
    pub(super) fn put_off(&mut self, thread: ThreadId) {
        if let Some(goal) = self.end_search(thread)
            && matches!(goal.end, SearchEnd::Write(_) | SearchEnd::Look(_))
        {
            self.threads[thread].next_search = NextSearch::Rest(goal);
        }
    }

    /// The thread leaves the processor to others. False if it goes on instead.
    fn stand_aside(&mut self, thread: ThreadId) -> bool {
        self.end_search(thread);
        let Some(switch) = ledger::next_switch(self.host.name()) else {
            self.may_search(thread, true);
            self.goes_on(thread);
            return false;
        };
        self.note(thread, &format_args!("stands aside for {} ms", ASIDE_NS / MS));
        if switch.is_chosen {
            self.report_switch(thread, switch.number);
        }
        self.switches.last_ns = self.clock.now_ns;
        self.threads[thread].status = ThreadStatus::Aside(self.clock.now_ns + ASIDE_NS);
        true
    }

    /// Says in the log of the machine which thread has lost the processor where.
    fn report_switch(&self, thread: ThreadId, number: u32) {
        let GuestThread { tid, .. } = self.threads[thread];
        let GuestProcess { pid, program, .. } = self.process(thread);
        let at = tracee::registers(tid).map_or(0, |at| at.rip);
        let place = symbols::function(*pid, at).map(|name| format!(" in `{name}`"));
        self.host.out.line(&format!(
            "squall: thread {} of `{program}` stands aside{} while the others run (switch {number})",
            self.inner_tid(thread),
            place.unwrap_or_default()
        ));
    }

    /// Has the thread stop at its writes until its next call, if these count.
    fn take_memory(&mut self, thread: ThreadId) {
        let GuestThread { tid, process, .. } = self.threads[thread];
        // A thread that sleeps in the kernel may wake up at any time, and needs its memory then.
        let sleeps = |other: &ThreadId| self.threads[*other].status == ThreadStatus::Sleeps;
        let is_needed = self.threads_of(process).iter().any(sleeps);
        let Some(search) = &mut self.switches.now else { return };
        search.goal.calls_left -= 1;
        if search.goal.calls_left == 0 {
            self.end_search(thread);
        } else if !search.goal.end.is_watched() && !is_needed {
            self.switches.passing.interrupt();
            search.taken = TakenMemory::take(&self.processes[process], tid);
        }
    }

    fn end_search(&mut self, thread: ThreadId) -> Option<SearchGoal> {
        self.give_back(thread);
        let OneSearch { goal, .. } = self.switches.now.take_if(|search| search.thread == thread)?;
        if goal.end.is_watched() {
            tracee::watch(self.threads[thread].tid, &[]);
        }
        Some(goal)
    }

    /// Gives a thread all of its memory, until it comes back from its next call.
    pub(super) fn give_back(&mut self, thread: ThreadId) {
        let search = self.switches.now.as_mut().filter(|search| search.thread == thread);
        if let Some(taken) = search.and_then(|search| search.taken.take()) {
            taken.give_back(self.threads[thread].tid);
        }
    }
}
