//! The driver's messages to and from other replicas: passes their requests and responses to the
//! core, sends the core's requests, and changes the log as a follower's core demands. Messages
//! leave in the order of the core's actions.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use milena_log::LogError;
use milena_probe::{always, sometimes};
use milena_quorum::{
    Body, Endpoint, Event, FetchOutcome, LogEnd, Peer, Request, Response, is_replaced,
};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::{LeaderEpoch, Offset};

use super::fetched::{FetchedBatch, LogTail, validate};
use crate::config::{FETCHES_PENDING_MAX, PENDING_MAX};
use crate::driver::Driver;
use crate::peers::{Incoming, Peers, QuorumDescription, Reply, SendError};
use crate::published::QuorumInfo;
use crate::{MetaLogError, log_reader, space};

/// The driver's state for messages.
pub(crate) struct Messages {
    pub(super) peers: Option<Peers>,
    /// The leader that has answered the previous fetch, and its epoch.
    pub(super) trusted: Shared<Option<(Peer, LeaderEpoch)>>,
    /// Delivers responses to the driver.
    incoming: mpsc::Sender<Incoming>,
    /// Requests without an answer so far, by token.
    pending: BTreeMap<u64, oneshot::Sender<Reply>>,
    last_token: u64,
    /// The valid batches of the response that the core is handling.
    fetched: Vec<FetchedBatch>,
    /// The last published quorum information.
    quorum_info: QuorumInfo,
}

impl Messages {
    pub(crate) fn new(
        rt: &Runtime,
        peers: Option<Peers>,
        incoming: mpsc::Sender<Incoming>,
    ) -> Messages {
        Messages {
            peers,
            trusted: rt.shared(None),
            incoming,
            pending: BTreeMap::new(),
            last_token: 0,
            fetched: Vec::new(),
            quorum_info: QuorumInfo::default(),
        }
    }

    /// Returns a token for a request that the core will answer through `reply`.
    fn add_pending(&mut self, reply: oneshot::Sender<Reply>) -> u64 {
        self.last_token += 1;
        self.pending.insert(self.last_token, reply);
        self.last_token
    }
}

impl Driver {
    /// Handles one message.
    pub(crate) async fn take(&mut self, incoming: Incoming) -> Result<(), MetaLogError> {
        match incoming {
            Incoming::Request { request, reply } => {
                self.messages.pending.retain(|_, reply| !reply.is_closed());

                // Fetches may wait for new records for a long time, so some places are reserved for
                // votes.
                let is_fetch = matches!(request, Request::Fetch(_));
                let limit = if is_fetch {
                    FETCHES_PENDING_MAX
                } else {
                    PENDING_MAX
                };

                // A sole voter gets no requests from replicas, only voter changes from operators.
                let is_expected =
                    self.messages.peers.is_some() || matches!(request, Request::ChangeVoters(_));
                if self.messages.pending.len() >= limit || !is_expected {
                    sometimes!("metalog: a replica's request was dropped");
                    // Dropping `reply` tells the sender that there is no answer.
                    return Ok(());
                }

                let reply = self.compare_with_rival(&request, reply);
                let token = self.messages.add_pending(reply);
                self.event(Event::Request { token, request }).await
            }
            Incoming::Upgrade {
                kraft_version,
                reply,
            } => {
                let token = self.messages.add_pending(reply);
                let event = Event::Upgrade {
                    token,
                    kraft_version,
                };
                self.event(event).await
            }
            Incoming::Describe { reply } => {
                let at = self.rt.now();
                let voters = self.quorum.voters().set.clone();
                let description = self.quorum.describe(at.monotonic);
                let described = description.map(|description| QuorumDescription {
                    description,
                    voters,
                    at,
                });

                // The caller may have stopped waiting.
                let _ = reply.send(described);
                Ok(())
            }
            Incoming::MayAdd { key, reply } => {
                // The caller may have stopped waiting.
                let _ = reply.send(self.quorum.may_add(key, self.rt.now()));
                Ok(())
            }
            Incoming::Snapshot {
                end,
                newest,
                records,
            } => {
                self.take_snapshot(end, newest, records).await;
                Ok(())
            }
            Incoming::Response { correlation, reply } => {
                let event = match reply {
                    Ok(reply) if self.is_replaced_by(&reply.response) => {
                        let directory = self.directory.clone();
                        return Err(MetaLogError::Replaced { directory });
                    }
                    Ok(reply) => Event::Response {
                        correlation,
                        response: self.validate(reply),
                    },
                    Err(SendError::Refused) => Event::Refused { correlation },
                    Err(SendError::Lost) => Event::Response {
                        correlation,
                        response: None,
                    },
                };
                let result = self.event(event).await;

                // The core has taken what it needs of the response's bytes.
                self.messages.fetched.clear();
                self.snapshots.chunk.clear();
                result
            }
        }
    }

    /// Whether `response` comes from a quorum that was recovered without this node. The core would
    /// only ignore it, and the old cluster would go on serving clients.
    fn is_replaced_by(&self, response: &Response) -> bool {
        self.quorum.log_end().end > Offset::ZERO && is_replaced(self.quorum.epoch(), response.epoch)
    }

    /// Publishes the quorum information if it has changed.
    pub(crate) async fn publish_quorum_info(&mut self) {
        let quorum = &self.quorum;
        let voters = quorum.voters();
        let leader_endpoints = quorum.leader_endpoints();
        let high_watermark = quorum.known_high_watermark();

        let known = &self.messages.quorum_info;
        let is_unchanged = known.leader_endpoints == leader_endpoints
            && known.high_watermark == high_watermark
            && known.voters.as_ref() == Some(voters);
        if is_unchanged {
            return;
        }

        let info = QuorumInfo {
            leader_endpoints: leader_endpoints.to_vec(),
            high_watermark,
            voters: Some(voters.clone()),
        };
        self.messages.quorum_info = info.clone();
        self.published.change(|state| state.quorum = info).await;
    }

    /// Keeps the valid batches of a response for the core's actions, and logs why others are
    /// invalid.
    fn validate(&mut self, reply: Reply) -> Option<Response> {
        if let Body::FetchSnapshot { .. } = &reply.response.body {
            self.snapshots.chunk = reply.records;
            return Some(reply.response);
        }

        let tail = LogTail {
            epoch: self.last_epoch(),
            kraft_version: self.quorum.voters().kraft_version,
        };

        let leader = reply.response.leader;
        let validated = validate(reply, tail);
        if let Some(reason) = validated.error {
            sometimes!("metalog: a leader sent an invalid batch");
            tracing::warn!(
                ?leader,
                %reason,
                "the leader sent invalid metadata batches; they are fetched again"
            );
        }

        self.messages.fetched = validated.batches;
        validated.response
    }

    /// Sends a request to another replica. The response arrives as a message.
    pub(crate) fn send(
        &mut self,
        to: Peer,
        endpoints: Vec<Endpoint>,
        correlation: u64,
        request: Request,
    ) {
        let Some(peers) = &self.messages.peers else {
            always!(false, "a sole voter has no peers");
            return;
        };

        let answer = match request {
            Request::Fetch(_) => self.fetch_after_comparison(peers, to, endpoints, request),
            _ => peers.port.ask(to, endpoints, request),
        };
        let incoming = self.messages.incoming.clone();
        self.rt.spawn(Lane::Control, "metalog ask", async move {
            let reply = answer.await;
            // The driver ends when the node stops.
            let _ = incoming
                .send(Incoming::Response { correlation, reply })
                .await;
        });
    }

    /// Answers another replica, and adds the fetched batches.
    pub(crate) async fn answer(
        &mut self,
        token: u64,
        response: Response,
    ) -> Result<(), MetaLogError> {
        let Some(reply) = self.messages.pending.remove(&token) else {
            return Ok(());
        };

        let mut records = Bytes::new();
        match &response.body {
            Body::Fetch {
                outcome: FetchOutcome::Records { base, end },
                ..
            } if !response.error.is_error() => {
                let base = *base;
                let view = self.log.view();
                records = log_reader::read_batches(&view, base, *end, self.config.fetch_bytes_max)
                    .await
                    .map_err(|error| MetaLogError::read(&self.directory, base, &error))?;
            }
            Body::FetchSnapshot { .. } if !response.error.is_error() => {
                self.answer_chunk(Reply { response, records }, reply);
                return Ok(());
            }
            _ => {}
        }

        // The caller may have stopped waiting.
        let _ = reply.send(Reply { response, records });
        Ok(())
    }

    /// Appends the fetched batches and reports their voter sets.
    pub(crate) async fn append_fetched(
        &mut self,
        base: Offset,
        end: Offset,
        events: &mut VecDeque<Event>,
    ) -> Result<(), MetaLogError> {
        let fetched = std::mem::take(&mut self.messages.fetched);
        always!(
            fetched
                .first()
                .is_some_and(|first| first.batch.header.base_offset == base)
        );
        always!(
            fetched
                .last()
                .is_some_and(|last| last.batch.header.next_offset() == end)
        );
        sometimes!(
            "metalog: a follower appended several batches at once",
            fetched.len() > 1
        );

        self.published.metrics.note_fetch(base, end);
        for FetchedBatch { batch, voters } in fetched {
            let epoch = batch.header.partition_leader_epoch;
            let appended = self.write(batch.bytes, epoch).await?;
            events.push_back(appended);

            if let Some(voters) = voters {
                self.snapshots.add_voters(voters.clone());
                events.push_back(Event::Voters(voters));
            }
        }

        Ok(())
    }

    /// Truncates the records that the leader does not have.
    pub(crate) async fn truncate(
        &mut self,
        to: Offset,
        events: &mut VecDeque<Event>,
    ) -> Result<(), MetaLogError> {
        // A replica fetches only when its whole log is durable, so no sync is under way.
        always!(
            self.log.pending_syncs() == 0,
            "the log is truncated during a sync"
        );

        let end = loop {
            match self.log.truncate_to(to).await {
                Ok(end) => {
                    always!(
                        self.log.violation().is_none(),
                        "a node needs its metadata log"
                    );
                    break end;
                }
                Err(LogError::NoSpace { .. }) if !self.inbox.is_to_stop() => {
                    space::make_room(&self.rt, &self.reserve).await;
                }
                Err(error) => {
                    let what = "truncating records that the leader does not have";
                    return Err(MetaLogError::log(&self.directory, what, &error));
                }
            }
        };

        tracing::info!(%to, %end, "metadata log truncated");
        self.uncommitted.truncated(end.offset());

        let view = self.log.view();
        self.published.change(|state| state.view = view).await;
        self.snapshots.truncated(end.offset());

        events.push_back(Event::Truncated(LogEnd {
            end: end.offset(),
            epoch: self.last_epoch(),
        }));
        Ok(())
    }
}
