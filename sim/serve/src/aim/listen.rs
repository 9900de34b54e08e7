//! Enters requests and their replies in the transcript.

use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, Limits};
use milena_metadata::Image;
use milena_types::{ErrorCode, NodeId, TopicId};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::{ApiKey, Records, Request, Str};

use super::traffic::{Call, offsets_in, place};
use crate::judge::{Action, Answer, Dialect, Event, Place, Sender, Transcript, Write};

/// The timestamp with which ListOffsets asks for the end of a log.
const LATEST: i64 = -1;

/// Listens to one request.
pub(super) struct Listener<'l> {
    pub call: &'l Call,
    pub sender: &'l Sender,
    pub node: NodeId,
    pub at: Duration,
    pub image: &'l Image,
    pub transcript: &'l mut Transcript,
}

impl Listener<'_> {
    /// Enters what the request shows by itself. The reply to a Fetch may take seconds.
    pub(super) fn request(&mut self) {
        if self.transcript.peers.insert(self.sender.peer) {
            self.transcript.joined_at = self.at;
        }
        self.transcript.has_classic_members |= self.call.api == ApiKey::JoinGroup;
        self.learn_dialect();

        if let Some(group) = self.call.group() {
            let clients = self
                .transcript
                .clients
                .entry(group.to_string())
                .or_default();
            if clients.insert(self.sender.clone()) {
                self.transcript.count_entry(&group);
                self.transcript.count_entry(&self.sender.client);
            }
        }

        if let Some(fetch) = self.call.request::<ShareFetchRequest>()
            && let Some(group) = fetch.group_id
        {
            for asked in fetch.topics {
                if let Some(topic) = self.image.topic_by_id(asked.topic_id)
                    && self
                        .transcript
                        .shares
                        .insert((group.to_string(), topic.name.to_string()))
                {
                    self.transcript.count_entry(&group);
                }
            }
        }

        if let Some(fetch) = self.call.request::<FetchRequest>() {
            for topic in &fetch.topics {
                for asked in &topic.partitions {
                    let place = place(self.image, &topic.topic, topic.topic_id, asked.partition);
                    self.add(
                        place,
                        Action::Began {
                            offset: asked.fetch_offset,
                        },
                    );
                }
            }
        }

        if let Some(list) = self.call.request::<ListOffsetsRequest>() {
            for topic in &list.topics {
                for asked in &topic.partitions {
                    let place = place(
                        self.image,
                        &topic.name,
                        TopicId::ZERO,
                        asked.partition_index,
                    );
                    self.add(
                        place,
                        Action::LookedUp {
                            is_end: asked.timestamp == LATEST,
                        },
                    );
                }
            }
        }

        if let Some(init) = self.call.request::<InitProducerIdRequest>()
            && let Some(id) = init.transactional_id
        {
            self.transcript.count_entry(&id);
            self.transcript
                .transactional_ids
                .insert(id.to_string(), self.sender.peer);
        }
    }

    /// Enters the acknowledgements of a request that goes on to its node. They take effect at once,
    /// while the reply to a ShareFetch waits for further records.
    pub(super) fn forwarded(&mut self) {
        for (place, offsets) in self.call.acknowledged(self.image) {
            self.add(Some(place), Action::Acknowledged { offsets });
        }
    }

    /// Enters the node's `reply`. A member or a commit counts even if the client never hears of it.
    pub(super) fn reply(&mut self, reply: Option<&Bytes>, is_received: bool) {
        let received = reply.filter(|_| is_received);
        self.produced(received);
        self.fetched(received);
        self.acquired(received);
        self.committed(reply);
        self.ended_transaction(reply);

        if let Some(member) = self.member_id(reply).filter(|id| !id.is_empty())
            && let Some(group) = self.call.group()
        {
            let key = (group.to_string(), member.to_string());
            let is_new = self
                .transcript
                .members
                .insert(key, self.sender.peer)
                .is_none();
            if is_new || self.call.api == ApiKey::JoinGroup {
                self.transcript.count_entry(&group);
                self.transcript.joined_at = self.at;
            }
        }
    }

    fn learn_dialect(&mut self) {
        let client = self.call.client();
        let dialect = if let Some(versions) = self.call.request::<ApiVersionsRequest>() {
            Dialect::named(&versions.client_software_name).or(Dialect::named(client))
        } else if let Some(join) = self.call.request::<JoinGroupRequest>() {
            join.protocols
                .first()
                .and_then(|assignor| Dialect::named(&assignor.name))
        } else if self.transcript.dialects.contains_key(client) {
            None
        } else {
            Dialect::named(client)
        };

        if let Some(dialect) = dialect
            && self
                .transcript
                .dialects
                .insert(client.to_owned(), dialect)
                .is_none()
        {
            self.transcript.count_entry(client);
        }
    }

    fn member_id(&self, reply: Option<&Bytes>) -> Option<Str> {
        let call = self.call;
        match call.api {
            ApiKey::JoinGroup => Some(call.response::<JoinGroupRequest>(reply)?.member_id),
            ApiKey::ConsumerGroupHeartbeat => {
                call.response::<ConsumerGroupHeartbeatRequest>(reply)?
                    .member_id
            }
            _ => Some(call.request::<StreamsGroupHeartbeatRequest>()?.member_id),
        }
    }

    fn produced(&mut self, reply: Option<&Bytes>) {
        let Some(request) = self.call.request::<ProduceRequest>() else {
            return;
        };

        let mut answers = Vec::new();
        for topic in self.response::<ProduceRequest>(reply).responses {
            for result in topic.partition_responses {
                let place = place(self.image, &topic.name, topic.topic_id, result.index);
                answers.push((place, answer(result.error_code, result.base_offset)));
            }
        }

        for topic in request.topic_data {
            for data in topic.partition_data {
                let place = place(self.image, &topic.name, topic.topic_id, data.index);
                let state = place.as_ref().and_then(|place| {
                    let topic = self.image.topic_by_id(place.topic_id)?;
                    topic.partition(place.partition.partition)
                });

                // The broker refuses what cannot be decoded, and there is no record to follow.
                if let Some(state) = state
                    && let Some(batch) = batch_of(data.records)
                    && let Ok(records) = batch.records(&Limits::default())
                    && !self.transcript.is_full()
                {
                    let answered = answers.iter().find(|(other, _)| *other == place);
                    let header = &batch.header;
                    let sequence = (
                        header.producer_id,
                        header.producer_epoch,
                        header.base_sequence,
                    );
                    let write = Write {
                        records: records.map_while(Result::ok).collect(),
                        acks: request.acks,
                        sequence: header.producer_id.is_idempotent().then_some(sequence),
                        is_transactional: header.attributes.is_transactional(),
                        leader_epoch: state.leader_epoch,
                        answer: answered.map_or(Answer::Missing, |(_, answer)| *answer),
                    };
                    self.add(place, Action::Wrote(write));
                }
            }
        }
    }

    fn fetched(&mut self, reply: Option<&Bytes>) {
        let Some(request) = self.call.request::<FetchRequest>() else {
            return;
        };

        for topic in self.response::<FetchRequest>(reply).responses {
            for data in topic.partitions {
                let index = data.partition_index;
                let Some(place) = place(self.image, &topic.topic, topic.topic_id, index) else {
                    continue;
                };
                let reader = (place.clone(), self.sender.clone());

                // A fetch session leaves out the positions that have not changed.
                let asked = request
                    .topics
                    .iter()
                    .filter(|asked| asked.topic == topic.topic && asked.topic_id == topic.topic_id)
                    .flat_map(|asked| &asked.partitions)
                    .find(|asked| asked.partition == index);
                let known = self.transcript.positions.get(&reader).map(|at| at.offset);
                let Some(offset) = asked.map(|asked| asked.fetch_offset).or(known) else {
                    continue;
                };

                if data.error_code == ErrorCode::OffsetOutOfRange.code() {
                    self.add(Some(place), Action::OutOfRange { offset });
                } else if let Some(mut offsets) = data.records.and_then(offsets_in) {
                    // The client skips the part of the first batch that is before its position.
                    if offsets.contains(&offset) {
                        offsets.start = offset;
                    }
                    let is_read_committed = request.isolation_level == 1;
                    self.add(
                        Some(place),
                        Action::Fetched {
                            offsets,
                            is_read_committed,
                        },
                    );
                }
            }
        }
    }

    fn acquired(&mut self, reply: Option<&Bytes>) {
        for topic in self.response::<ShareFetchRequest>(reply).responses {
            for data in topic.partitions {
                let place = place(self.image, "", topic.topic_id, data.partition_index);
                for records in data.acquired_records {
                    // The isolation is a setting of the group, and no fault of its members.
                    let fetched = Action::Fetched {
                        offsets: records.first_offset..records.last_offset + 1,
                        is_read_committed: true,
                    };
                    self.add(place.clone(), fetched);
                }
            }
        }
    }

    fn ended_transaction(&mut self, reply: Option<&Bytes>) {
        let Some(request) = self.call.request::<EndTxnRequest>() else {
            return;
        };

        let key = (self.sender.peer, request.producer_id);
        let response = self.call.response::<EndTxnRequest>(reply);
        if !request.committed {
            self.transcript.open_commits.remove(&key);
        } else if response.is_some_and(|response| response.error_code == 0) {
            for commit in self
                .transcript
                .open_commits
                .remove(&key)
                .unwrap_or_default()
            {
                self.add(Some(commit.place), commit.action);
            }
        }
    }

    fn committed(&mut self, reply: Option<&Bytes>) {
        // The two kinds of commits have the same fields, but no common type.
        macro_rules! enter {
            ($request:ty) => {
                if let Some(request) = self.call.request::<$request>() {
                    let mut errors = Vec::new();
                    for topic in self.response::<$request>(reply).topics {
                        for result in topic.partitions {
                            let index = result.partition_index;
                            let place = place(self.image, &topic.name, topic.topic_id, index);
                            errors.push((place, result.error_code));
                        }
                    }

                    for topic in request.topics {
                        for commit in topic.partitions {
                            let index = commit.partition_index;
                            let place = place(self.image, &topic.name, topic.topic_id, index);
                            self.add_commit(
                                &request.group_id,
                                place,
                                commit.committed_offset,
                                &errors,
                            );
                        }
                    }
                }
            };
        }
        enter!(OffsetCommitRequest);
        enter!(TxnOffsetCommitRequest);
    }

    fn add_commit(
        &mut self,
        group: &str,
        place: Option<Place>,
        offset: i64,
        errors: &[(Option<Place>, i16)],
    ) {
        let error = errors.iter().find(|(other, _)| *other == place);
        let answer = error.map_or(Answer::Missing, |(_, code)| answer(*code, offset));
        let action = Action::Committed {
            group: group.to_owned(),
            offset,
            answer,
        };

        match self.call.request::<TxnOffsetCommitRequest>() {
            Some(request) if answer.is_accepted() => {
                let event = place.map(|place| self.event(place, action));
                let key = (self.sender.peer, request.producer_id);
                self.transcript
                    .open_commits
                    .entry(key)
                    .or_default()
                    .extend(event);
                self.transcript.count_entry(group);
                self.transcript.has_transactional_commits = true;
            }
            _ => self.add(place, action),
        }
    }

    /// An empty response if there is none.
    fn response<R: Request>(&self, reply: Option<&Bytes>) -> R::Response {
        self.call.response::<R>(reply).unwrap_or_default()
    }

    fn add(&mut self, place: Option<Place>, action: Action) {
        if let Some(place) = place {
            self.transcript.add(self.event(place, action));
        }
    }

    fn event(&self, place: Place, action: Action) -> Event {
        Event {
            at: self.at,
            sender: self.sender.clone(),
            node: self.node,
            place,
            action,
        }
    }
}

/// A Produce has one batch for each partition.
pub(super) fn batch_of(records: Option<Records>) -> Option<Batch> {
    Batch::split_first(&mut records?.into_bytes()?).ok()?
}

fn answer(error_code: i16, offset: i64) -> Answer {
    match ErrorCode::from_wire(error_code) {
        Some(error) if error.is_error() => Answer::Refused(error),
        _ => Answer::Accepted(offset),
    }
}
