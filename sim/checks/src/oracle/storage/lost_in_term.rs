//! The promise that is left with acks=1, unclean elections or without syncs: a log loses only the
//! end of a leader epoch. If two records of one epoch survive, so does every record that their
//! leader acknowledged in between.

use std::collections::BTreeMap;

use milena_batch::{Batch, Limits};
use milena_types::{LeaderEpoch, NodeId, Offset};
use milena_wire::messages::produce_request::{PartitionProduceData, ProduceRequest};

use crate::observation::{Call, LogBatch, Observation, Payload, RecordId, Reply};
use crate::oracle::{Oracle, Rule, UNLESS_CORRUPTED};
use crate::plan::{Mode, Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "lost-in-term",
    promise: "With acks=1, unclean elections or without syncs, a log loses only the end of a \
              leader epoch",
    guarantees: &["L8"],
    observes: &["Asked", "Answered", "ReadAll", "Log"],
    holds: UNLESS_CORRUPTED,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let is_needed = plan.producers.iter().any(|producer| {
        plan.may_lose_records(producer.topic) || (producer.mode == Mode::Leader && plan.nodes > 1)
    });
    Box::new(LostInTerm {
        is_needed,
        ..LostInTerm::default()
    })
}

/// A batch is known by its first record.
#[derive(Default)]
struct LostInTerm {
    /// Otherwise `acknowledged-lost` checks a stronger promise for every record.
    is_needed: bool,
    /// How often each batch was sent. The answer to a retry may be about an earlier epoch.
    sends: BTreeMap<RecordId, u32>,
    /// The batches of the calls without a reply.
    open: BTreeMap<u64, Vec<Payload>>,
    /// In the order of their replies.
    acks: BTreeMap<PlanPartition, Vec<Ack>>,
    /// The records of the last complete read.
    survivors: BTreeMap<(PlanPartition, Offset), RecordId>,
}

struct Ack {
    record: RecordId,
    offset: Offset,
    broker: NodeId,
    /// The numbers of its call and its reply.
    asked: u64,
    answered: u64,
}

impl Oracle for LostInTerm {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if !self.is_needed {
            return Ok(());
        }

        match seen {
            Observation::Asked(call) => self.asked(call),
            Observation::Answered(reply) => self.answered(reply),
            Observation::ReadAll {
                tp, start, records, ..
            } => {
                for record in records.iter().filter(|record| record.offset >= *start) {
                    if let Ok(payload) = &record.payload {
                        self.survivors.insert((*tp, record.offset), payload.record);
                    }
                }
            }
            Observation::Log { tp, batches } => return self.check(*tp, batches),
            _ => {}
        }
        Ok(())
    }
}

impl LostInTerm {
    fn asked(&mut self, call: &Call) {
        let request = call.request::<ProduceRequest>().unwrap_or_default();
        let parts = request
            .topic_data
            .iter()
            .flat_map(|topic| &topic.partition_data);
        for payload in parts.filter_map(first_payload) {
            *self.sends.entry(payload.record).or_default() += 1;
            // With one topic, the index of a partition finds its answer.
            if request.topic_data.len() == 1 {
                self.open.entry(call.number).or_default().push(payload);
            }
        }
    }

    fn answered(&mut self, reply: &Reply) {
        let Some(sent) = self.open.remove(&reply.call.number) else {
            return;
        };

        let response = reply.response::<ProduceRequest>().unwrap_or_default();
        for answer in response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses)
        {
            let payload = sent
                .iter()
                .find(|sent| sent.tp.index().get() == answer.index);
            if let Some(payload) = payload
                && answer.error_code == 0
            {
                self.acks.entry(payload.tp).or_default().push(Ack {
                    record: payload.record,
                    offset: Offset(answer.base_offset),
                    broker: reply.call.broker,
                    asked: reply.call.number,
                    answered: reply.number,
                });
            }
        }
    }

    fn check(&self, tp: PlanPartition, batches: &[LogBatch]) -> Result<(), String> {
        let epochs: BTreeMap<Offset, LeaderEpoch> = batches
            .iter()
            .map(|batch| (batch.base, batch.leader_epoch))
            .collect();

        // The first and the last survivor of each epoch.
        let mut terms: BTreeMap<LeaderEpoch, (&Ack, &Ack)> = BTreeMap::new();
        let mut lost = Vec::new();
        let acks = self.acks.get(&tp).into_iter().flatten();
        for ack in acks.filter(|ack| self.sends[&ack.record] == 1) {
            if self.survivors.get(&(tp, ack.offset)) != Some(&ack.record) {
                lost.push(ack);
            } else if let Some(epoch) = epochs.get(&ack.offset) {
                let (_, last) = terms.entry(*epoch).or_insert((ack, ack));
                *last = ack;
            }
        }

        for (epoch, (first, last)) in terms {
            for ack in lost.iter().filter(|ack| ack.broker == first.broker) {
                if first.answered < ack.asked && ack.answered < last.asked {
                    return Err(format!(
                        "{} was acknowledged at {tp}@{} and is gone, although {} before it and {} \
                         after it are both of leader epoch {epoch}",
                        ack.record, ack.offset, first.record, last.record
                    ));
                }
            }
        }
        Ok(())
    }
}

/// The first record of `data`, if a producer of the plan has sent it.
fn first_payload(data: &PartitionProduceData) -> Option<Payload> {
    let batch = Batch::parse(data.records.clone()?.into_bytes()?).ok()?;
    let record = batch.records(&Limits::default()).ok()?.next()?.ok()?;
    Payload::decode(record.value.as_deref()?).ok()
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchBuilder, Compression};
    use milena_types::Timestamp;
    use milena_wire::Records;
    use milena_wire::messages::produce_request::TopicProduceData;
    use milena_wire::messages::produce_response::{
        PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
    };

    use super::*;
    use crate::oracle::cause::history::{OK, Wire};
    use crate::oracle::history::{TP, at, batch, cluster_plan, fires_in, read_all, record};

    fn acknowledge(wire: Wire, record: RecordId, base_offset: i64) -> Wire {
        let value = Payload { record, tp: TP }.encode(0);
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(Timestamp(0), None, Some(&value[..]), &[]);

        let data = PartitionProduceData {
            records: Some(Records::from(builder.build(Offset::ZERO))),
            ..Default::default()
        };
        let request = ProduceRequest {
            acks: 1,
            topic_data: vec![TopicProduceData {
                partition_data: vec![data],
                ..Default::default()
            }],
            ..Default::default()
        };
        let answer = PartitionProduceResponse {
            base_offset,
            ..Default::default()
        };
        let response = ProduceResponse {
            responses: vec![TopicProduceResponse {
                partition_responses: vec![answer],
                ..Default::default()
            }],
            ..Default::default()
        };
        wire.exchange(11, &request, &response, OK)
    }

    #[test]
    fn a_record_may_be_lost_only_between_epochs() {
        for (last_epoch, is_broken) in [(0, true), (1, false)] {
            // The third record takes the offset of the second.
            let mut wire = Wire::default();
            for (number, offset) in [(0, 0), (1, 1), (2, 1)] {
                wire = acknowledge(wire, record(2, number), offset);
            }

            let mut batches = vec![batch(0, 2, 0, 1), batch(1, 2, 1, 1)];
            batches[1].leader_epoch = LeaderEpoch(last_epoch);
            let mut history = wire.into_history();
            history.push(read_all(vec![at(0, record(2, 0)), at(1, record(2, 2))]));
            history.push(Observation::Log { tp: TP, batches });

            let fired = fires_in(&cluster_plan(), &history);
            assert_eq!(fired.contains(&"lost-in-term"), is_broken);
        }
    }
}
