//! Container ids, and the host names that derive from them.
//!
//! A container keeps its id when it restarts, and gets a new one when it is recreated.

use squall_fault::SeededRandom;
use squall_host::ProcessSpec;

use super::container::SupervisedContainer;
use super::{ComposeState, DOCKER_HOST, namespace};

const SHORT_ID_DIGITS: usize = 12;

impl SupervisedContainer {
    /// Gives a container that is not running a new id. Docker's DNS server resolves its short form.
    pub(super) fn assign_id(&mut self, ids: &mut SeededRandom) {
        let previous = std::mem::replace(&mut self.id, generate_id(ids));
        let names = &mut self.container.names;
        if self.container.service.implementation.is_real() && !names.is_empty() {
            names.retain(|name| Some(name.as_str()) != previous.get(..SHORT_ID_DIGITS));
            names.push(self.id[..SHORT_ID_DIGITS].to_owned());
        }
    }
}

impl ComposeState {
    /// Returns the result of `gethostname(2)` in a container.
    pub(super) fn hostname<'a>(&'a self, member: &'a SupervisedContainer) -> &'a str {
        let container = &member.container;
        if !container.service.has_generated_hostname() {
            &container.hostname
        } else if let Some(owner) = namespace::owner(&self.members, container) {
            self.hostname(owner)
        } else if container.service.host_network {
            DOCKER_HOST
        } else {
            &member.id[..SHORT_ID_DIGITS]
        }
    }

    /// Returns the specification of a container's process, with its current host name.
    pub(super) fn process_spec(&self, member: &SupervisedContainer) -> ProcessSpec {
        let (mut spec, name) = (member.container.launch.clone(), self.hostname(member));
        spec.env.entry("HOSTNAME".to_owned()).or_insert_with(|| name.to_owned());
        spec.container.hostname = Some(name.to_owned());
        spec
    }
}

/// Returns 64 hexadecimal digits, the form of Docker's ids.
pub(super) fn random_id(random: &mut SeededRandom) -> String {
    [(); 4].map(|()| format!("{:016x}", random.next())).concat()
}

/// Returns a container id. As in Docker, the short form is never a decimal number.
fn generate_id(random: &mut SeededRandom) -> String {
    loop {
        let id = random_id(random);
        if id[..SHORT_ID_DIGITS].contains(char::is_alphabetic) {
            return id;
        }
    }
}
