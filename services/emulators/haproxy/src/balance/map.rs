//! The static server map for `static-rr` and `source`. Each server has entries in proportion to its
//! weight, interleaved as in HAProxy's `recalc_server_map`, which gives the first entry to the
//! first server.

use super::{ServerSlot, ServersInUse};
use crate::config::HashFunction;

#[derive(Debug, Default)]
pub(super) struct ServerMap {
    entries: Vec<usize>,
    next: usize,
}

/// Divides the weights by their greatest common divisor to minimize the size of the server lookup
/// table.
pub(super) fn scale(slots: &mut [ServerSlot]) {
    let divisor = slots.iter().fold(0, |divisor, slot| gcd(divisor, slot.weight));
    for slot in slots {
        slot.effective = slot.weight / divisor.max(1);
    }
}

fn gcd(a: u32, b: u32) -> u32 {
    if b == 0 { a } else { gcd(b, a % b) }
}

impl ServerMap {
    /// Rebuilds the server lookup table. Must be called when the set of servers in use changes.
    pub(super) fn rebuild(&mut self, group: ServersInUse, slots: &[ServerSlot]) {
        self.entries.clear();
        let members: Vec<usize> = match group {
            ServersInUse::NoServer => return,
            ServersInUse::OneBackup(index) => vec![index],
            ServersInUse::Active | ServersInUse::Backup => {
                (0..slots.len()).filter(|index| super::in_group(group, &slots[*index])).collect()
            }
        };
        let total: i64 = members.iter().map(|index| i64::from(slots[*index].effective)).sum();
        let mut scores = vec![0_i64; members.len()];
        for _ in 0..total {
            let mut best: Option<(i64, usize)> = None;
            for (member, score) in scores.iter_mut().enumerate() {
                *score += i64::from(slots[members[member]].effective);
                let rank = (*score + total) / total;
                if best.is_none_or(|(rank_best, _)| rank > rank_best) {
                    best = Some((rank, member));
                }
            }
            let Some((_, member)) = best else { return };
            scores[member] -= total;
            self.entries.push(members[member]);
        }
    }

    /// Returns the next server in the map that has spare capacity.
    pub(super) fn next(&mut self, slots: &[ServerSlot], avoid: Option<usize>) -> Option<usize> {
        let count = self.entries.len();
        if count == 0 {
            return None;
        }
        let start = if self.next < count { self.next } else { 0 };
        let mut avoided = None;
        for step in 0..count {
            let place = (start + step) % count;
            let server = self.entries[place];
            if slots[server].has_capacity() {
                avoided = Some((server, place + 1));
                if Some(server) != avoid {
                    break;
                }
            }
        }
        let (server, next) = avoided?;
        self.next = next;
        Some(server)
    }

    pub(super) fn by_hash(&self, hash: u32, function: HashFunction) -> Option<usize> {
        let hash = match function {
            // Skip the hash if the map has a single entry.
            HashFunction::Avalanche if self.entries.len() > 1 => avalanche(hash),
            _ => hash,
        };
        let count = u32::try_from(self.entries.len()).ok().filter(|count| *count > 0)?;
        self.entries.get((hash % count) as usize).copied()
    }
}

/// Bob Jenkins' 32-bit full-avalanche integer hash, followed by HAProxy's multiplier.
fn avalanche(mut a: u32) -> u32 {
    a = a.wrapping_add(0x7ed5_5d16).wrapping_add(a << 12);
    a = (a ^ 0xc761_c23c) ^ (a >> 19);
    a = a.wrapping_add(0x1656_67b1).wrapping_add(a << 5);
    a = a.wrapping_add(0xd3a2_646c) ^ (a << 9);
    a = a.wrapping_add(0xfd70_46c5).wrapping_add(a << 3);
    a = (a ^ 0xb55a_4f09) ^ (a >> 16);
    a.wrapping_mul(3_221_225_473)
}
