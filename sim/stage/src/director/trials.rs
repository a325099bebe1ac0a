//! Whether anybody could notice what was broken: a fault of something that nobody uses is not survived, it shows nothing.
//!
//! A machine is used if others ask it for something shortly before the fault or since. One that asks others, as a standby
//! and a consumer do, is used if it had answers shortly before. Links, disks, HTTP faults and names know what they met.

use std::time::Duration;

use squall_cluster::machine::NodeId;
use squall_record::Unnoticed;

use super::force::ActiveFault;
use crate::world::WorldControl;

/// How long before a fault somebody may have been of use last.
const SHORTLY: Duration = Duration::from_secs(10);

/// The number of what no event ends; events count from 1.
pub(super) const AT_ONCE: usize = 0;

pub(super) struct FaultTrials {
    may_miss: bool,
    all: Vec<Trial>,
}

struct Trial {
    id: usize,
    from: Duration,
    /// `None` while it lasts.
    to: Option<Duration>,
    of: Tried,
}

enum Tried {
    Force(Box<ActiveFault>),
    Machines {
        name: String,
        nodes: Vec<NodeId>,
        /// Whether one of them worked without being asked.
        is_busy: bool,
    },
    /// A target that had no process when its fault came.
    Nothing(Unnoticed),
}

impl FaultTrials {
    /// Nothing so far; a run that `may_miss` shows something all the same.
    pub(super) fn new(may_miss: bool) -> Self {
        Self { may_miss, all: Vec::new() }
    }

    pub(super) fn force(&mut self, fault: &ActiveFault, from: Duration) {
        let of = Tried::Force(Box::new(fault.clone()));
        self.begin(fault.id, from, of);
    }

    /// A target's machines are not what they were from now on.
    pub(super) fn machines(
        &mut self,
        id: usize,
        name: &str,
        nodes: Vec<NodeId>,
        world: &dyn WorldControl,
    ) {
        let from = world.now();
        let is_busy = |node: &NodeId| is_since(world.used(*node).answered, from);
        let of =
            Tried::Machines { name: name.to_owned(), is_busy: nodes.iter().any(is_busy), nodes };
        self.begin(id, from, of);
    }

    /// A fault finds no process of its target, for this reason.
    pub(super) fn missed(&mut self, name: &str, why: &str, now: Duration) {
        let of = Tried::Nothing(Unnoticed { what: name.to_owned(), why: why.to_owned() });
        self.all.push(Trial { id: AT_ONCE, from: now, to: Some(now), of });
    }

    fn begin(&mut self, id: usize, from: Duration, of: Tried) {
        self.all.push(Trial { id, from, to: None, of });
    }

    /// What these faults befall may have changed.
    pub(super) fn follow(&mut self, in_force: &[ActiveFault]) {
        for fault in in_force {
            for trial in self.all.iter_mut().filter(|trial| trial.id == fault.id) {
                if let Tried::Force(known) = &mut trial.of {
                    **known = fault.clone();
                }
            }
        }
    }

    /// What an event has broken is mended.
    pub(super) fn end(&mut self, id: usize, now: Duration) {
        self.end_if(now, |trial| trial.id == id);
    }

    /// A target's machines work again.
    pub(super) fn mended(&mut self, target: &str, now: Duration) {
        self.end_if(now, |trial| match &trial.of {
            Tried::Machines { name, .. } => name == target,
            Tried::Force(_) | Tried::Nothing(_) => false,
        });
    }

    fn end_if(&mut self, now: Duration, is_meant: impl Fn(&Trial) -> bool) {
        let open = self.all.iter_mut().filter(|trial| trial.to.is_none());
        for trial in open.filter(|trial| is_meant(trial)) {
            trial.to = Some(now);
        }
    }

    /// What nobody could notice of all that was wrong between two times of the run; and whether there was nothing else.
    pub(super) fn unnoticed(
        &self,
        from: Duration,
        to: Duration,
        world: &dyn WorldControl,
    ) -> (Vec<Unnoticed>, bool) {
        let (mut unnoticed, mut is_all) = (Vec::new(), true);
        if !world.knows_what_is_met() {
            return (unnoticed, false);
        }
        let then = self.all.iter().filter(|trial| {
            trial.from < to && trial.to.is_none_or(|end| end > from || trial.from >= from)
        });
        for trial in then {
            match trial.unnoticed(world) {
                Some(one) if unnoticed.contains(&one) => {}
                Some(one) => unnoticed.push(one),
                None => is_all = false,
            }
        }
        is_all &= !unnoticed.is_empty() && !self.may_miss;
        (unnoticed, is_all)
    }
}

impl Trial {
    fn unnoticed(&self, world: &dyn WorldControl) -> Option<Unnoticed> {
        match &self.of {
            Tried::Force(fault) => fault.misses(world),
            Tried::Machines { name, nodes, is_busy } => {
                let is_asked = |node: &NodeId| is_since(world.used(*node).asked, self.from);
                let is_used = *is_busy || nodes.iter().any(is_asked);
                (!is_used).then(|| Unnoticed {
                    what: name.clone(),
                    why: "nobody asked it for anything".to_owned(),
                })
            }
            Tried::Nothing(unnoticed) => Some(unnoticed.clone()),
        }
    }
}

/// Whether the last time was shortly before the fault or later.
fn is_since(last: Option<Duration>, fault: Duration) -> bool {
    last.is_some_and(|last| last + SHORTLY >= fault)
}
