//! When a running replica compares its log with a leader's; [`crate::foreign`] says how.

use std::time::Duration;

use milena_quorum::{Endpoint, Peer, Request};
use milena_runtime::sync::oneshot;
use milena_runtime::{BoxFuture, Lane};
use milena_tiering::quorums::recoveries;
use milena_types::Offset;

use crate::MetaLogError;
use crate::driver::Driver;
use crate::foreign::{OwnLog, Verdict};
use crate::peers::{Peers, Reply, SendError};

const SEARCH_INTERVAL: Duration = Duration::from_secs(5);

impl Driver {
    /// Sends a fetch, after a comparison unless this leader has answered the previous fetch. A
    /// leader that was silent may have been replaced by one with the same id and epoch.
    pub(super) fn fetch_after_comparison(
        &self,
        peers: &Peers,
        to: Peer,
        endpoints: Vec<Endpoint>,
        fetch: Request,
    ) -> BoxFuture<'static, Result<Reply, SendError>> {
        let own = self.own_log(peers);
        let leader = (to, own.epoch);
        let trusted = self.messages.trusted.clone();
        let inbox = self.inbox.clone();
        let is_empty = self.quorum.log_end().end == Offset::ZERO;

        Box::pin(async move {
            let is_trusted = trusted.with(Option::take).await == Some(leader);
            if !is_trusted && !is_empty {
                match own.compare_in_any_epoch(to, &endpoints).await? {
                    Verdict::Trusted => {}
                    // The fetch would have learnt the same epoch and leader.
                    Verdict::NotLeader(reply) => return Ok(reply),
                    Verdict::Foreign(error) => {
                        inbox.report(|reports| {
                            reports.failed.get_or_insert(error);
                        });
                        return Err(SendError::Lost);
                    }
                }
            }

            let reply = own.port.ask(to, endpoints, fetch).await?;
            if !reply.response.error.is_error() {
                trusted.with(|trusted| *trusted = Some(leader)).await;
            }
            Ok(reply)
        })
    }

    /// Compares the logs if `request` announces another leader that this leader will not follow,
    /// because its epoch is not higher. Otherwise two clusters would run side by side.
    ///
    /// Returns where the core's answer goes. A foreign rival gets none: it would follow this node's
    /// higher epoch, and its whole quorum would stop in place of this node.
    pub(super) fn compare_with_rival(
        &self,
        request: &Request,
        reply: oneshot::Sender<Reply>,
    ) -> oneshot::Sender<Reply> {
        let (Some(peers), Request::BeginQuorumEpoch(rival)) = (&self.messages.peers, request)
        else {
            return reply;
        };

        // A sole voter has its new epoch from its start on, and leads once that is on its disk.
        let is_sole_voter = self.quorum.voters().set.is_only(self.config.local);
        let leads = self.quorum.leadership().is_self || is_sole_voter;
        if !leads || rival.epoch > self.quorum.epoch() || rival.endpoints.is_empty() {
            return reply;
        }

        let own = self.own_log(peers);
        let rival = rival.clone();
        let inbox = self.inbox.clone();
        let (held_reply, answer) = oneshot::channel();
        self.rt.spawn(Lane::Control, "metalog compare", async move {
            let verdict = own.compare_in_any_epoch(Peer::Node(rival.leader), &rival.endpoints);
            if let Ok(Verdict::Foreign(error)) = verdict.await {
                inbox.report(|reports| {
                    reports.failed.get_or_insert(error);
                });
            } else if let Ok(answer) = answer.await {
                // The rival may have stopped waiting.
                let _ = reply.send(answer);
            }
        });
        held_reply
    }

    /// Parts that were recovered apart have no voter in common, so they exchange no message when
    /// the network between them is back. Therefore their leaders ask the bootstrap servers.
    pub(super) fn search_other_recovery(&mut self) {
        let must_search =
            self.quorum.leadership().is_self && recoveries(self.quorum.log_end().end) > 0;
        let Some(peers) = self.messages.peers.as_ref().filter(|_| must_search) else {
            self.next_search = None;
            return;
        };
        let now = self.rt.clock.now();
        if self.next_search.is_some_and(|next| now < next) {
            return;
        }
        self.next_search = Some(now.after(SEARCH_INTERVAL));

        for (server, index) in peers.bootstrap.iter().zip(0..u16::MAX) {
            if peers.names_only_itself || peers.endpoints.contains(server) {
                continue;
            }
            let own = self.own_log(peers);
            let inbox = self.inbox.clone();
            let endpoints = [server.clone()];
            self.rt.spawn(Lane::Control, "metalog compare", async move {
                let verdict = own.compare_in_any_epoch(Peer::Bootstrap(index), &endpoints);

                let Ok(Verdict::Foreign(error)) = verdict.await else {
                    return;
                };
                match error {
                    // Both parts compare the same offsets, so only one of them stops.
                    MetaLogError::RecoveredApart {
                        is_ahead: true,
                        leader,
                        ..
                    } => tracing::error!(
                        "the controller at {leader} leads a part of this cluster that was \
                         recovered apart, and may take writes: stop its nodes"
                    ),
                    MetaLogError::RecoveredApart { .. } | MetaLogError::Replaced { .. } => {
                        inbox.report(|reports| {
                            reports.failed.get_or_insert(error);
                        });
                    }
                    // A leader of the old quorum must not stop this one.
                    _ => {}
                }
            });
        }
    }

    fn own_log(&self, peers: &Peers) -> OwnLog {
        OwnLog {
            port: peers.port.clone(),
            directory: self.directory.clone(),
            epoch: self.quorum.epoch(),
            end: self.quorum.log_end().end,
            view: Some(self.log.view()),
            snapshot: self.snapshots.newest(),
            is_founder: false,
        }
    }
}
