//! Reads from a request which groups, topics and records it is about.

use std::ops::Range;

use bytes::Bytes;
use milena_batch::Batch;
use milena_metadata::Image;
use milena_types::{PartitionIndex, TopicId, TopicPartition};
use milena_wire::frame::{self, RequestHeader};
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::{ApiKey, Records, Request, Str, decode_prefix};

use crate::judge::Place;

/// The types of acknowledgements after which a record is not delivered again: accept and reject.
const FINAL_ACKNOWLEDGEMENTS: [i8; 2] = [1, 3];

/// The APIs whose topics [`Call::topics`] knows.
pub(super) const APIS_WITH_TOPICS: [ApiKey; 5] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::OffsetCommit,
    ApiKey::TxnOffsetCommit,
];

/// A request of a client.
pub(super) struct Call {
    pub api: ApiKey,
    pub header: RequestHeader,
    /// Its bytes after the header.
    pub body: Bytes,
}

impl Call {
    /// The request in a frame; `None` if it has no header of a known API.
    pub(super) fn of(mut frame: Bytes) -> Option<Call> {
        let header = frame::decode_request_header(&mut frame).ok()?;
        Some(Call {
            api: ApiKey::from_wire(header.api_key)?,
            header,
            body: frame,
        })
    }

    /// Its `client.id`.
    pub(super) fn client(&self) -> &str {
        self.header.client_id.as_ref().map_or("", Str::as_str)
    }

    /// The request, if it is an `R`.
    pub(super) fn request<R: Request>(&self) -> Option<R> {
        if self.api != R::KEY {
            return None;
        }
        decode_prefix(&mut self.body.clone(), self.header.api_version).ok()
    }

    /// The response in `reply`, if the request is an `R`.
    pub(super) fn response<R: Request>(&self, reply: Option<&Bytes>) -> Option<R::Response> {
        if self.api != R::KEY {
            return None;
        }

        let mut body = reply?.clone();
        frame::decode_response_header(&mut body, self.api, self.header.api_version).ok()?;
        decode_prefix(&mut body, self.header.api_version).ok()
    }

    /// Whether this is what a consumer does while nothing happens: a fetch without records, or a
    /// heartbeat without news.
    pub(super) fn is_idle(&self, reply: Option<&Bytes>) -> bool {
        if let Some(fetch) = self.response::<FetchRequest>(reply) {
            let mut partitions = fetch.responses.iter().flat_map(|topic| &topic.partitions);
            return fetch.error_code == 0
                && partitions.all(|partition| {
                    let is_empty = partition.records.as_ref().is_none_or(Records::is_empty);
                    partition.error_code == 0 && is_empty
                });
        }
        if let Some(heartbeat) = self.response::<HeartbeatRequest>(reply) {
            return heartbeat.error_code == 0;
        }
        if let Some(heartbeat) = self.response::<ConsumerGroupHeartbeatRequest>(reply) {
            return heartbeat.error_code == 0 && heartbeat.assignment.is_none();
        }
        false
    }

    /// The group that the client joins or commits for.
    pub(super) fn group(&self) -> Option<Str> {
        let group = match self.api {
            ApiKey::JoinGroup => self.request::<JoinGroupRequest>()?.group_id,
            ApiKey::OffsetCommit => self.request::<OffsetCommitRequest>()?.group_id,
            ApiKey::TxnOffsetCommit => self.request::<TxnOffsetCommitRequest>()?.group_id,
            ApiKey::ConsumerGroupHeartbeat => {
                self.request::<ConsumerGroupHeartbeatRequest>()?.group_id
            }
            ApiKey::StreamsGroupHeartbeat => {
                self.request::<StreamsGroupHeartbeatRequest>()?.group_id
            }
            _ => return None,
        };
        Some(group)
    }

    /// The groups that the request names; `None` if its API names none.
    pub(super) fn named_groups(&self) -> Option<Vec<String>> {
        let group = match self.api {
            ApiKey::Heartbeat => self.request::<HeartbeatRequest>()?.group_id,
            ApiKey::SyncGroup => self.request::<SyncGroupRequest>()?.group_id,
            ApiKey::LeaveGroup => self.request::<LeaveGroupRequest>()?.group_id,
            ApiKey::AddOffsetsToTxn => self.request::<AddOffsetsToTxnRequest>()?.group_id,
            ApiKey::ShareGroupHeartbeat => self.request::<ShareGroupHeartbeatRequest>()?.group_id,
            ApiKey::ShareFetch => self.request::<ShareFetchRequest>()?.group_id?,
            ApiKey::ShareAcknowledge => self.request::<ShareAcknowledgeRequest>()?.group_id?,
            ApiKey::OffsetFetch => {
                let request = self.request::<OffsetFetchRequest>()?;
                if !request.groups.is_empty() {
                    return Some(
                        request
                            .groups
                            .iter()
                            .map(|one| one.group_id.to_string())
                            .collect(),
                    );
                }
                request.group_id
            }
            _ => self.group()?,
        };
        Some(vec![group.to_string()])
    }

    /// The topics that the request names.
    pub(super) fn topics(&self, image: &Image) -> Vec<String> {
        let name = |name: &Str, id| match image.topic_by_id(id) {
            Some(topic) => topic.name.to_string(),
            None => name.to_string(),
        };

        let mut names = Vec::new();
        if let Some(request) = self.request::<ProduceRequest>() {
            names.extend(
                request
                    .topic_data
                    .iter()
                    .map(|at| name(&at.name, at.topic_id)),
            );
        } else if let Some(request) = self.request::<FetchRequest>() {
            names.extend(request.topics.iter().map(|at| name(&at.topic, at.topic_id)));
        } else if let Some(request) = self.request::<ListOffsetsRequest>() {
            names.extend(request.topics.iter().map(|at| at.name.to_string()));
        } else if let Some(request) = self.request::<OffsetCommitRequest>() {
            names.extend(request.topics.iter().map(|at| name(&at.name, at.topic_id)));
        } else if let Some(request) = self.request::<TxnOffsetCommitRequest>() {
            names.extend(request.topics.iter().map(|at| name(&at.name, at.topic_id)));
        }
        names
    }

    /// The records that a member of a share group is done with by this request.
    pub(super) fn acknowledged(&self, image: &Image) -> Vec<(Place, Range<i64>)> {
        let mut acknowledged = Vec::new();

        // The two requests have the same fields, but no common type.
        macro_rules! collect {
            ($request:ty) => {
                for topic in self.request::<$request>().unwrap_or_default().topics {
                    for data in topic.partitions {
                        let place = place(image, "", topic.topic_id, data.partition_index);
                        for batch in data.acknowledgement_batches {
                            let offsets = batch.first_offset..batch.last_offset.saturating_add(1);
                            for part in final_parts(offsets, &batch.acknowledge_types) {
                                acknowledged.extend(place.clone().map(|place| (place, part)));
                            }
                        }
                    }
                }
            };
        }
        collect!(ShareFetchRequest);
        collect!(ShareAcknowledgeRequest);
        acknowledged
    }
}

/// The accepted and rejected parts of a batch, which has one type for all offsets or one for each.
fn final_parts(offsets: Range<i64>, types: &[i8]) -> Vec<Range<i64>> {
    let mut parts = Vec::new();
    for (offset, kind) in offsets.clone().zip(types) {
        if FINAL_ACKNOWLEDGEMENTS.contains(kind) {
            let end = if types.len() == 1 {
                offsets.end
            } else {
                offset + 1
            };
            parts.push(offset..end);
        }
    }
    parts
}

/// The offsets of the complete batches in `records`. The last one may be cut off.
pub(super) fn offsets_in(records: Records) -> Option<Range<i64>> {
    let mut bytes = records.into_bytes()?;
    let first = Batch::split_first(&mut bytes).ok()??.header;

    let mut last = first;
    while let Ok(Some(batch)) = Batch::split_first(&mut bytes) {
        last = batch.header;
    }
    Some(first.base_offset.get()..last.next_offset().get())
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
