//! Constructed histories for tests of oracles.

use std::sync::Arc;

use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::{ORACLES, Registered};
use crate::draw::draw;
use crate::excuses::{Circumstance, Excuses};
use crate::observation::{LogBatch, MemberId, Observation, Payload, ReadRecord, RecordId};
use crate::plan::{Mode, Plan, PlanPartition};

pub(crate) const TP: PlanPartition = PlanPartition {
    topic: 0,
    partition: 0,
};
pub(crate) const ID: MemberId = MemberId {
    group: 0,
    process: 1,
    instance: 0,
};

/// Producers 0 (idempotent), 1 (acks=all) and 2 (acks=1, several in flight).
pub(crate) fn plan() -> Plan {
    let mut plan = draw(0);
    let mut producer = plan.producers[0].clone();
    plan.producers.clear();
    plan.knobs.clear();
    for topic in &mut plan.topics {
        topic.config = Default::default();
    }

    for (mode, in_flight) in [(Mode::Idempotent, 5), (Mode::All, 1), (Mode::Leader, 5)] {
        producer.mode = mode;
        producer.in_flight = in_flight;
        plan.producers.push(producer.clone());
    }

    plan
}

pub(crate) fn record(producer: u16, number: u64) -> RecordId {
    RecordId { producer, number }
}

pub(crate) fn sent(record: RecordId) -> Observation {
    Observation::Sent {
        payload: Payload { record, tp: TP },
    }
}

pub(crate) fn acked(record: RecordId, offset: i64) -> Observation {
    Observation::Acked {
        record,
        tp: TP,
        offset: Some(Offset(offset)),
        durable: Ok(()),
    }
}

pub(crate) fn at(offset: i64, record: RecordId) -> ReadRecord {
    let payload = Ok(Payload { record, tp: TP });
    ReadRecord {
        offset: Offset(offset),
        timestamp: Timestamp::NONE,
        digest: record.number,
        payload,
    }
}

/// A fetch that starts at the first of `records`. The high watermark follows the last.
pub(crate) fn fetched(records: Vec<ReadRecord>) -> Observation {
    let from = records[0].offset;
    let next = records[records.len() - 1].offset.next();
    Observation::Fetched {
        tp: TP,
        reader: None,
        from,
        asked: u64::MAX,
        records,
        next,
        high_watermark: next,
        broker: Some(next),
    }
}

pub(crate) fn read_all(records: Vec<ReadRecord>) -> Observation {
    read_from(0, records)
}

/// As [`read_all`], of a log that starts at `start`.
pub(crate) fn read_from(start: i64, records: Vec<ReadRecord>) -> Observation {
    Observation::ReadAll {
        tp: TP,
        asked: u64::MAX,
        start: Offset(start),
        records,
    }
}

/// A request to delete the records below `to`.
pub(crate) fn delete_asked(to: i64) -> Observation {
    Observation::DeleteAsked {
        tp: TP,
        to: Offset(to),
    }
}

pub(crate) fn batch(base: i64, producer: u16, sequence: i32, count: i32) -> LogBatch {
    LogBatch {
        base: Offset(base),
        next: Offset(base + i64::from(count)),
        leader_epoch: LeaderEpoch(0),
        damage: None,
        producer_id: ProducerId(i64::from(producer) + 1000),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(sequence),
        senders: vec![producer],
        bytes: 100,
    }
}

/// [`plan`] with three nodes.
pub(crate) fn cluster_plan() -> Plan {
    Plan { nodes: 3, ..plan() }
}

/// The oracles that a history breaks, each once.
pub(crate) fn fires(history: &[Observation]) -> Vec<&'static str> {
    fires_in(&plan(), history)
}

/// As [`fires`], in a run of `plan`.
pub(crate) fn fires_in(plan: &Plan, history: &[Observation]) -> Vec<&'static str> {
    fires_after(plan, &[], history)
}

/// The same after `circumstances`.
pub(crate) fn fires_after(
    plan: &Plan,
    circumstances: &[Circumstance],
    history: &[Observation],
) -> Vec<&'static str> {
    let mut excuses = Excuses::none(plan);
    for circumstance in circumstances {
        excuses.add(circumstance.clone());
    }
    let excuses = Arc::new(excuses);

    let mut fired = Vec::new();
    for Registered { rule, watch, .. } in ORACLES {
        let mut oracle = watch(plan);
        oracle.excuse(&excuses);
        for (tick, seen) in (1..).zip(history) {
            if rule.observes.contains(&seen.kind()) && oracle.observe(seen, tick).is_err() {
                fired.push(rule.id);
                break;
            }
        }
    }

    fired
}

#[test]
fn a_correct_history_breaks_no_rule() {
    let a = record(0, 0);
    let b = record(1, 0);
    let c = record(0, 1);
    let history = [
        sent(a),
        sent(b),
        sent(c),
        acked(a, 0),
        acked(b, 1),
        fetched(vec![at(0, a), at(1, b)]),
        fetched(vec![at(1, b), at(2, c)]),
        read_all(vec![at(0, a), at(1, b), at(2, c)]),
        Observation::Log {
            tp: TP,
            batches: vec![batch(0, 0, 0, 1), batch(1, 1, 0, 1), batch(2, 0, 1, 1)],
        },
    ];
    assert_eq!(fires(&history), Vec::<&str>::new());
}

#[test]
fn ids_of_oracles_are_unique() {
    let mut ids: Vec<&str> = super::rules().iter().map(|rule| rule.id).collect();
    let count = ids.len();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), count);
}
