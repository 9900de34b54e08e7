//! An offset is out of range only if the log may start above it or end below it (D9). The start
//! moves by DeleteRecords and retention. The leader's log reaches as far as records were
//! acknowledged with acks=all, unless it may have lost them.

use std::collections::BTreeMap;

use milena_metadata::{Image, Topic};
use milena_types::{ErrorCode, PartitionIndex, TopicId};
use milena_wire::Str;
use milena_wire::messages::delete_records_request::DeleteRecordsRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::produce_request::ProduceRequest;

use super::logs::{LogName, Removals, batches};
use super::{Subject, errors_about, without_cause};
use crate::observation::{Observation, Reply};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-out-of-range",
    promise: "An offset is out of range only if the log has moved past it or never reached it",
    guarantees: &["D9"],
    observes: &["Asked", "Answered"],
    holds: WITHIN_PROMISES,
};

const CODE: ErrorCode = ErrorCode::OffsetOutOfRange;

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(OutOfRangeCause {
        removals: Removals::new(plan),
        ends: BTreeMap::new(),
    })
}

struct OutOfRangeCause {
    removals: Removals,
    /// The ends of acknowledged batches, each with the number of its reply.
    ends: BTreeMap<LogName, Vec<(u64, i64)>>,
}

impl Oracle for OutOfRangeCause {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => self.removals.note(call),
            Observation::Answered(reply) => {
                self.note_acknowledgements(reply);
                if let Some(image) = &reply.metadata
                    && errors_about(reply, Subject::OutOfRange).next().is_some()
                    && !reply.call.has_deposed_leader
                {
                    self.check_fetch(reply, image)?;
                    self.check_deletion(reply, image)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl OutOfRangeCause {
    fn note_acknowledgements(&mut self, reply: &Reply) -> Option<()> {
        let request = reply.call.request::<ProduceRequest>()?;
        if request.acks != -1 {
            return None;
        }

        let response = reply.response::<ProduceRequest>()?;
        for batch in batches(&request) {
            let answer = batch.answer_in(&response)?;
            if answer.error_code == 0 {
                let end = answer.base_offset + i64::from(batch.header.last_offset_delta) + 1;
                let ends = self.ends.entry(batch.log).or_default();
                ends.push((reply.number, end));
            }
        }
        Some(())
    }

    /// How far the log of the broker that sent `reply` must reach. A follower may be behind.
    fn lowest_end(&self, reply: &Reply, topic: &Topic, partition: i32) -> i64 {
        let state = topic.partition(PartitionIndex(partition));
        let leads = state.is_some_and(|state| state.leader == Some(reply.call.broker));
        if !leads || self.removals.may_be_truncated(topic, partition) {
            return 0;
        }

        let by_name = (Str::from(&topic.name), TopicId::ZERO);
        let by_id = (Str::default(), topic.id);
        let mut lowest = 0;
        for (topic, topic_id) in [by_name, by_id] {
            let log = LogName {
                topic,
                topic_id,
                partition,
            };
            for (answered, end) in self.ends.get(&log).into_iter().flatten() {
                if *answered < reply.call.number {
                    lowest = lowest.max(*end);
                }
            }
        }
        lowest
    }

    /// A fetch in a session need not repeat its offsets, and those are not checked.
    fn check_fetch(&self, reply: &Reply, image: &Image) -> Result<(), String> {
        let request = reply.call.request::<FetchRequest>().unwrap_or_default();
        let response = reply.response::<FetchRequest>().unwrap_or_default();

        let mut refused = Vec::new();
        for topic in &response.responses {
            for answer in &topic.partitions {
                if answer.error_code == CODE.code() {
                    refused.push(LogName {
                        topic: topic.topic.clone(),
                        topic_id: topic.topic_id,
                        partition: answer.partition_index,
                    });
                }
            }
        }

        for log in refused {
            let asked = request
                .topics
                .iter()
                .filter(|topic| topic.topic == log.topic && topic.topic_id == log.topic_id)
                .flat_map(|topic| &topic.partitions)
                .find(|asked| asked.partition == log.partition);
            let (Some(asked), Some(topic)) = (asked, log.topic_in(image)) else {
                continue;
            };

            let offset = asked.fetch_offset;
            let start = self.removals.highest_start(topic, log.partition);
            let end = self.lowest_end(reply, topic, log.partition);
            if end > 0 && (start..=end).contains(&offset) {
                let although = format!(
                    "{}-{} reaches from {start} to {end} at least, and it asked for {offset}",
                    topic.name, log.partition
                );
                return Err(without_cause(reply, CODE, &although));
            }
        }
        Ok(())
    }

    /// Records can be deleted up to the high watermark. That of a new leader may be behind what its
    /// predecessor has acknowledged (KIP-207), so only partitions with one replica are checked.
    fn check_deletion(&self, reply: &Reply, image: &Image) -> Result<(), String> {
        let request = reply
            .call
            .request::<DeleteRecordsRequest>()
            .unwrap_or_default();
        let response = reply.response::<DeleteRecordsRequest>().unwrap_or_default();

        for (asked, answers) in request.topics.iter().zip(&response.topics) {
            let Some(topic) = image.topic(&asked.name) else {
                continue;
            };

            for (asked, answer) in asked.partitions.iter().zip(&answers.partitions) {
                let (partition, offset) = (asked.partition_index, asked.offset);
                if answer.error_code == CODE.code()
                    && topic.replication_factor() == 1
                    && (0..=self.lowest_end(reply, topic, partition)).contains(&offset)
                {
                    let although = format!("{}-{partition} reaches offset {offset}", topic.name);
                    return Err(without_cause(reply, CODE, &although));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::cause::history::*;

    #[test]
    fn only_an_offset_that_is_deleted_or_beyond_the_end_is_out_of_range() {
        let written = || Wire::default().produce(0, OK).produce(1, OK);
        assert_eq!(written().out_of_range(2).fires(), ["cause-out-of-range"]);
        assert!(written().out_of_range(3).fires().is_empty());

        let deleted = || written().delete_records(1);
        assert!(deleted().out_of_range(0).fires().is_empty());
        assert_eq!(deleted().out_of_range(1).fires(), ["cause-out-of-range"]);
    }
}
