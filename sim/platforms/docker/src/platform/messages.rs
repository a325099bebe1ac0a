//! Copies SDK messages from the containers' message directories to the journal.

use std::time::Duration;

use squall_runner::platform::Platform;
use tokio::time::sleep;

use super::DockerPlatform;

const MESSAGE_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl DockerPlatform {
    /// Collects messages until the run ends.
    pub(super) async fn poll_messages(self) {
        loop {
            self.collect_messages();
            sleep(MESSAGE_POLL_INTERVAL).await;
        }
    }

    /// Records the new messages. They get the same timestamp, because their order is unknown.
    pub(super) fn collect_messages(&self) {
        let Some(sdk) = &self.0.stack.sdk else { return };
        let messages = sdk.read(|service| self.message_host(service));
        let now = self.now();
        for message in messages {
            self.0.journal.record_message(
                now,
                &message.host,
                message.command_id,
                &message.json,
                None,
            );
        }
    }

    /// Adds a note for each service that has several containers.
    pub(super) fn note_shared_directories(&self) {
        for service in self.0.services.iter().filter(|_| self.0.stack.sdk.is_some()) {
            if self.matching(&service.name).len() > 1 {
                self.0.journal.add_note(format!(
                    "the replicas of {} share a message directory on Docker: their assertions are \
                     attributed to the service, and are lost if one replica overwrites another's file",
                    service.name
                ));
            }
        }
    }

    /// Returns the name of a service's only container, or the service name if it has several.
    /// Returns `None` until its containers are known.
    fn message_host(&self, service: &str) -> Option<String> {
        let state = self.lock();
        let mut containers = state.containers.values().filter(|it| it.service == service);
        match (containers.next(), containers.next()) {
            (Some(only), None) => Some(only.name.clone()),
            _ => (!state.containers.is_empty()).then(|| service.to_owned()),
        }
    }
}
