//! Requests from the REST API, which are queued immediately and executed between HA cycles.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::config::Event;
use crate::ha::act::STOP_WAIT;
use crate::ha::agent::PatroniAgent;
use crate::ha::decide::find_clone_source;
use crate::postgres::{StartOutcome, StopMode};
use crate::view::{AgentRequest, ApiReply, State};

impl PatroniAgent {
    /// Queues a REST API request for the HA loop. A `POST /failsafe` is applied immediately
    /// instead.
    pub(super) fn enqueue_request(&self, request: AgentRequest) {
        match request {
            AgentRequest::Wake => self.wake.notify_one(),
            AgentRequest::Failsafe(leader) => {
                self.memory(|m| m.last_failsafe_call = Some((leader, Instant::now())));
                self.view.update(|seen| seen.failsafe_active = true);
            }
            other => {
                self.memory(|m| m.requests.push_back(other));
                self.wake.notify_one();
            }
        }
    }

    /// Executes the queued requests.
    pub(super) async fn process_requests(self: &Arc<Self>) {
        while let Some(request) = self.memory(|m| m.requests.pop_front()) {
            match request {
                AgentRequest::Wake | AgentRequest::Failsafe(_) => {}
                AgentRequest::Restart(reply) => self.restart(reply),
                AgentRequest::Reload(reply) => {
                    self.memory(|m| m.reloads = true);
                    send_reply(reply, 202, "reload scheduled");
                }
                AgentRequest::Reinitialize { force, reply } => {
                    self.reinitialize(force, reply).await
                }
            }
        }
    }

    fn restart(self: &Arc<Self>, reply: oneshot::Sender<ApiReply>) {
        if let Some(action) = self.job_name() {
            return send_reply(reply, 503, &format!("{action} already in progress"));
        }
        self.memory(|m| m.is_recovering = true);
        self.spawn_job("restart", |agent| async move {
            agent.leave_sync_set().await;
            match agent.restart_server().await {
                Some(StartOutcome::Ready) => send_reply(reply, 200, "restarted successfully"),
                Some(StartOutcome::Recovering) => {
                    send_reply(reply, 503, "postgres is still starting")
                }
                None => send_reply(reply, 503, "restart failed"),
            }
        });
    }

    async fn restart_server(&self) -> Option<StartOutcome> {
        let is_primary = self.role().is_primary();
        let (follows, timeout) =
            self.memory(|m| (m.follows.clone(), m.dynamic.primary_start_timeout));
        self.set_state(State::Restarting);
        let stopped = self.postgres.stop(StopMode::Fast, STOP_WAIT).await;
        if self.log.ok(stopped).is_none() {
            self.set_state(State::StopFailed);
            return None;
        }
        self.set_state(State::Starting);
        let settings = self.settings(is_primary, follows);
        let started = self.start_server(&settings, Duration::from_secs(timeout));
        let started = started.await?;
        self.run_callback(Event::Restart);
        Some(started)
    }

    async fn reinitialize(self: &Arc<Self>, force: bool, reply: oneshot::Sender<ApiReply>) {
        let cluster = match self.load_cluster().await {
            Ok(cluster) => cluster,
            Err(error) => return send_reply(reply, 503, &error.to_string()),
        };
        let Some(leader) = &cluster.leader else {
            return send_reply(reply, 503, "Cluster has no leader, can not reinitialize");
        };
        if leader.name == self.name() {
            return send_reply(reply, 503, "I am the leader, can not reinitialize");
        }
        if find_clone_source(&cluster, &self.observe().await).is_none() {
            return send_reply(reply, 503, "Cluster has no leader, can not reinitialize");
        }
        if force {
            self.cancel_job().await;
        }
        if let Some(action) = self.job_name() {
            return send_reply(reply, 503, &format!("{action} already in progress"));
        }
        self.begin_reinitialize("reinitialize");
        send_reply(reply, 200, "reinitialize started");
    }
}

fn send_reply(reply: oneshot::Sender<ApiReply>, status: u16, text: &str) {
    // The client may have disconnected.
    let _ = reply.send(ApiReply { status, text: text.to_owned() });
}
