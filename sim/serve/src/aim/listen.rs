//! Enters requests and their replies in the transcript.

use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, Limits};
use milena_metadata::Image;
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicId, TopicPartition};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::{ApiKey, Records, Str};

use super::traffic::{Call, offsets_in};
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
        self.transcript.has_share_fetches |= self.call.api == ApiKey::ShareFetch;
        self.learn_dialect();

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

    /// Enters the node's `reply`. A member or a commit counts even if the client never hears of it.
    pub(super) fn reply(&mut self, reply: Option<&Bytes>, is_received: bool) {
        let received = reply.filter(|_| is_received);
        self.produced(received);
        self.fetched(received);
        self.committed(reply);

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
        } else {
            None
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
        for topic in self
            .call
            .response::<ProduceRequest>(reply)
            .unwrap_or_default()
            .responses
        {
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
                    let write = Write {
                        records: records.map_while(Result::ok).collect(),
                        acks: request.acks,
                        is_idempotent: batch.header.producer_id.get() >= 0,
                        is_transactional: batch.header.attributes.is_transactional(),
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

        for topic in self
            .call
            .response::<FetchRequest>(reply)
            .unwrap_or_default()
            .responses
        {
            for data in topic.partitions {
                let index = data.partition_index;
                let Some(place) = place(self.image, &topic.topic, topic.topic_id, index) else {
                    continue;
                };
                let reader = (place.clone(), self.sender.clone());
                let Some(offset) = self.transcript.positions.get(&reader).map(|at| at.offset)
                else {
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

    fn committed(&mut self, reply: Option<&Bytes>) {
        // The two kinds of commits have the same fields, but no common type.
        macro_rules! enter {
            ($request:ty) => {
                if let Some(request) = self.call.request::<$request>() {
                    let mut errors = Vec::new();
                    for topic in self
                        .call
                        .response::<$request>(reply)
                        .unwrap_or_default()
                        .topics
                    {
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
        self.add(
            place,
            Action::Committed {
                group: group.to_owned(),
                offset,
                answer,
            },
        );
    }

    fn add(&mut self, place: Option<Place>, action: Action) {
        if let Some(place) = place {
            let sender = self.sender.clone();
            self.transcript.add(Event {
                at: self.at,
                sender,
                node: self.node,
                place,
                action,
            });
        }
    }
}

/// The partition that a request names, if its topic exists. Each version has either name or id.
pub(super) fn place(image: &Image, name: &str, id: TopicId, index: i32) -> Option<Place> {
    let topic = image.topic(name).or_else(|| image.topic_by_id(id))?;
    let partition = TopicPartition {
        topic: topic.name.clone(),
        partition: PartitionIndex(index),
    };
    Some(Place {
        topic_id: topic.id,
        partition,
    })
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
