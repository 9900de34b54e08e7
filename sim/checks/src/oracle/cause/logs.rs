//! The logs of partitions as requests name them, and what may have removed records from them.

use std::collections::{BTreeMap, BTreeSet};

use milena_batch::BatchHeader;
use milena_metadata::{Image, Topic};
use milena_types::TopicId;
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::delete_records_request::DeleteRecordsRequest;
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::produce_request::{ProduceRequest, TopicProduceData};
use milena_wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use milena_wire::{Records, Str};

use crate::observation::Call;
use crate::plan::Plan;

/// Kafka's number of an unclean election.
const UNCLEAN: i8 = 1;

/// A partition. Depending on its version, a request gives the name of the topic or its id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct LogName {
    pub(super) topic: Str,
    pub(super) topic_id: TopicId,
    pub(super) partition: i32,
}

impl LogName {
    /// Its topic, unless that was deleted.
    pub(super) fn topic_in<'a>(&self, image: &'a Image) -> Option<&'a Topic> {
        if self.topic_id.is_zero() {
            image.topic(&self.topic)
        } else {
            image.topic_by_id(self.topic_id)
        }
    }
}

/// The first batch for a partition in a Produce request.
pub(super) struct SentBatch {
    pub(super) log: LogName,
    pub(super) header: BatchHeader,
}

impl SentBatch {
    /// The part of `response` about it.
    pub(super) fn answer_in<'a>(
        &self,
        response: &'a ProduceResponse,
    ) -> Option<&'a PartitionProduceResponse> {
        let log = &self.log;
        let mut topics = response.responses.iter();
        let topic =
            topics.find(|topic| topic.name == log.topic && topic.topic_id == log.topic_id)?;
        let mut partitions = topic.partition_responses.iter();
        partitions.find(|partition| partition.index == log.partition)
    }
}

/// The batches of `request` that have a valid header.
pub(super) fn batches(request: &ProduceRequest) -> Vec<SentBatch> {
    let mut batches = Vec::new();
    for TopicProduceData {
        name,
        topic_id,
        partition_data,
        ..
    } in &request.topic_data
    {
        for data in partition_data {
            let bytes = data.records.clone().and_then(Records::into_bytes);
            let Ok(header) = BatchHeader::parse(&bytes.unwrap_or_default()) else {
                continue;
            };

            let log = LogName {
                topic: name.clone(),
                topic_id: *topic_id,
                partition: data.index,
            };
            batches.push(SentBatch { log, header });
        }
    }
    batches
}

/// What may have removed records from logs, whether or not its request was answered.
pub(super) struct Removals {
    /// Records below these offsets may be deleted, by topic and partition.
    deleted_below: BTreeMap<(Str, i32), i64>,
    /// The topics that have had a limit of retention.
    retained: BTreeSet<Str>,
    /// The topics that have been compacted.
    compacted: BTreeSet<Str>,
    /// The topics that may lose acknowledged records.
    lossy: BTreeSet<Str>,
    /// The partitions for which an unclean election was requested, and whether one was for all.
    elected_uncleanly: BTreeSet<(Str, i32)>,
    are_all_elected_uncleanly: bool,
}

impl Removals {
    pub(super) fn new(plan: &Plan) -> Removals {
        let topics = 0..plan.topics.len() as u16;
        let lossy = topics.filter(|topic| plan.may_lose_records(*topic));
        let first = plan.first_offset().get();
        let starts = plan
            .partitions()
            .map(|tp| ((tp.topic_name().into(), tp.index().get()), first));

        Removals {
            deleted_below: starts.collect(),
            retained: BTreeSet::new(),
            compacted: BTreeSet::new(),
            lossy: lossy.map(|topic| Plan::topic_name(topic).into()).collect(),
            elected_uncleanly: BTreeSet::new(),
            are_all_elected_uncleanly: false,
        }
    }

    /// Takes any request into account.
    pub(super) fn note(&mut self, call: &Call) {
        if let Some(request) = call.request::<DeleteRecordsRequest>() {
            self.note_deletion(request);
        } else if let Some(request) = call.request::<ElectLeadersRequest>() {
            self.note_election(request);
        } else if let Some(request) = call.request::<CreateTopicsRequest>() {
            for topic in &request.topics {
                for config in &topic.configs {
                    self.note_config(&topic.name, &config.name, config.value.as_deref());
                }
            }
        } else if let Some(request) = call.request::<IncrementalAlterConfigsRequest>() {
            for resource in &request.resources {
                for config in &resource.configs {
                    let topic = &resource.resource_name;
                    self.note_config(topic, &config.name, config.value.as_deref());
                }
            }
        }
    }

    fn note_deletion(&mut self, request: DeleteRecordsRequest) {
        for topic in request.topics {
            for asked in topic.partitions {
                // -1 stands for the high watermark
                let offset = if asked.offset < 0 {
                    i64::MAX
                } else {
                    asked.offset
                };
                let partition = (topic.name.clone(), asked.partition_index);
                let below = self.deleted_below.entry(partition).or_default();
                *below = offset.max(*below);
            }
        }
    }

    fn note_election(&mut self, request: ElectLeadersRequest) {
        if request.election_type != UNCLEAN {
            return;
        }

        self.are_all_elected_uncleanly |= request.topic_partitions.is_none();
        for topic in request.topic_partitions.into_iter().flatten() {
            for index in topic.partitions {
                self.elected_uncleanly.insert((topic.topic.clone(), index));
            }
        }
    }

    fn note_config(&mut self, topic: &Str, key: &str, value: Option<&str>) {
        let is_limit = value.is_some_and(|value| value != "-1");
        if is_limit && matches!(key, "retention.ms" | "retention.bytes") {
            self.retained.insert(topic.clone());
        }

        if key == "unclean.leader.election.enable" && value == Some("true") {
            self.lossy.insert(topic.clone());
        }
        if key == "cleanup.policy" && value.is_some_and(|value| value.contains("compact")) {
            self.compacted.insert(topic.clone());
        }
    }

    /// Whether the cleaner may have removed batches from the middle of the topic's logs.
    pub(super) fn may_be_compacted(&self, topic: &Topic) -> bool {
        self.compacted.contains(topic.name.as_str())
    }

    /// The highest offset at which the log may start.
    pub(super) fn highest_start(&self, topic: &Topic, partition: i32) -> i64 {
        if self.retained.contains(topic.name.as_str()) {
            return i64::MAX;
        }
        let below = self.deleted_below.get(&(Str::from(&topic.name), partition));
        below.copied().unwrap_or(0)
    }

    /// Whether the log may have lost acknowledged records at its end.
    pub(super) fn may_be_truncated(&self, topic: &Topic, partition: i32) -> bool {
        self.are_all_elected_uncleanly
            || self.lossy.contains(topic.name.as_str())
            || self
                .elected_uncleanly
                .contains(&(Str::from(&topic.name), partition))
    }
}
