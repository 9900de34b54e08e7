//! Oracles: the checks of every run. Clients and audits report observations ([`Observation`]), and each oracle checks one
//! promise with them. An oracle is one file with its rule, its state and a test history that breaks the rule.
//! Oracles use nothing but observations.

mod aborted_read;
mod above_high_watermark;
mod acknowledged_lost;
mod all_or_nothing;
mod altered;
mod anomalies;
pub mod anomaly;
mod by_time;
mod clean_stop;
mod committed_offset;
mod compacted_read;
mod coordinator_state;
pub mod core;
mod cut_in_silence;
mod delay;
pub(crate) mod disruptions;
mod effects_dropped;
mod exactly_once;
mod fsync_before_ack;
mod group_observation;
pub mod guarantees;
mod idempotent_duplicate;
mod idempotent_order;
mod in_sync;
mod invented;
mod judge;
mod latest_back;
mod latest_value;
mod leader_epochs;
mod leaders;
mod liveness;
mod log_shape;
mod log_start;
mod member_polls;
mod metadata_agrees;
mod metadata_sound;
mod missed_by_group;
mod observation;
mod offsets;
mod one_controller;
mod one_owner;
mod order;
mod producer_id;
mod quorum_back;
mod quorum_majority;
mod reborn;
mod reconciliation;
mod refusals;
mod repeatable_read;
mod replicas_differ;
mod reply_order;
mod rest_served;
mod retained;
mod rule;
mod stable_offset;
pub mod table;
mod topic_lost;
mod transaction_observation;
mod trimmed;
mod vote_kept;
mod voter_observation;
mod witness_overclaims;

pub use delay::{Awaited, Stall};
pub use group_observation::{GroupState, MemberId, OfGroup, OfMember, OfRegister};
pub use judge::{Counts, Judge};
pub use observation::{
    Counted, EpochsKnown, KeyedRecord, Keys, LogBatch, Observation, OfConfig, OfId, OfMetadata, ReadRecord,
    Rot, Shown, Wanted,
};
pub use reconciliation::{DescribedMember, OfHeartbeats};
pub use rule::{ALWAYS, Rule, UNLESS_CORRUPTED, UNLESS_DISKS_LOST, WITHIN_PROMISES};
pub use transaction_observation::{CommittedRead, OfTransaction};
pub use voter_observation::{Ballot, OfVoter};

use crate::plan::Plan;

/// Checks one promise.
pub trait Oracle: Send {
    /// Takes an observation at time `tick`, of the kinds that its rule lists. Returns how the rule is broken, if it
    /// is.
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String>;
}

/// An oracle in the list below.
pub struct Registered {
    /// Its description.
    pub rule: Rule,
    /// Its source file, with tests that break the rule.
    pub file: &'static str,
    /// Creates it for a run of a plan.
    pub watch: fn(&Plan) -> Box<dyn Oracle>,
}

/// Registers oracle modules. Each has a `RULE`, a function `watch`, and a test that breaks the rule.
macro_rules! oracles {
    ($($module:ident,)+) => {
        /// Every oracle. To add one, write its file and add it here and to the modules above.
        pub const ORACLES: &[Registered] = &[$(Registered {
            rule: $module::RULE,
            file: concat!("sim/src/oracle/", stringify!($module), ".rs"),
            watch: $module::watch,
        },)+];
    };
}

oracles! {
    fsync_before_ack,
    acknowledged_lost,
    cut_in_silence,
    witness_overclaims,
    clean_stop,
    leader_epochs,
    repeatable_read,
    invented,
    offsets,
    above_high_watermark,
    latest_back,
    idempotent_duplicate,
    idempotent_order,
    order,
    log_shape,
    producer_id,
    reply_order,
    refusals,
    topic_lost,
    quorum_back,
    anomalies,
    effects_dropped,
    latest_value,
    compacted_read,
    liveness,
    delay,
    log_start,
    retained,
    reborn,
    altered,
    by_time,
    replicas_differ,
    rest_served,
    in_sync,
    one_controller,
    vote_kept,
    quorum_majority,
    metadata_agrees,
    metadata_sound,
    aborted_read,
    all_or_nothing,
    exactly_once,
    stable_offset,
    one_owner,
    reconciliation,
    member_polls,
    missed_by_group,
    committed_offset,
    coordinator_state,
}

/// The oracles of the metadata log, for runs without a plan.
pub(crate) fn of_metadata() -> Vec<(Rule, Box<dyn Oracle>)> {
    vec![
        (one_controller::RULE, Box::new(one_controller::OneController::default())),
        (vote_kept::RULE, Box::new(vote_kept::VoteKept::default())),
        (quorum_majority::RULE, Box::new(quorum_majority::QuorumMajority::default())),
        (metadata_agrees::RULE, Box::new(metadata_agrees::MetadataAgrees::default())),
        (metadata_sound::RULE, Box::new(metadata_sound::MetadataSound)),
    ]
}

/// The rules of all oracles.
pub fn rules() -> Vec<Rule> {
    ORACLES.iter().map(|oracle| oracle.rule).collect()
}

/// Constructed histories for tests of oracles.
#[cfg(test)]
pub(crate) mod history {
    use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

    use super::{KeyedRecord, LogBatch, ORACLES, Observation, ReadRecord, Registered};
    use crate::plan::{Mode, Plan, draw};
    use crate::workload::{Payload, PlanPartition, RecordId};

    pub(crate) const TP: PlanPartition = PlanPartition { topic: 0, partition: 0 };

    /// Producers 0 (idempotent), 1 (acks=all) and 2 (acks=1, several in flight).
    pub(crate) fn plan() -> Plan {
        let mut plan = draw(0);
        let mut one = plan.producers[0].clone();
        plan.producers.clear();
        plan.topics.iter_mut().for_each(|topic| topic.config = Default::default());
        for (mode, in_flight) in [(Mode::Idempotent, 5), (Mode::All, 1), (Mode::Leader, 5)] {
            (one.mode, one.in_flight) = (mode, in_flight);
            plan.producers.push(one.clone());
        }
        plan
    }

    pub(crate) fn record(producer: u16, number: u64) -> RecordId {
        RecordId { producer, number }
    }

    pub(crate) fn sent(record: RecordId) -> Observation {
        Observation::Sent { payload: Payload { record, tp: TP } }
    }

    pub(crate) fn acked(record: RecordId, offset: i64) -> Observation {
        Observation::Acked { record, tp: TP, offset: Some(Offset(offset)), durable: Ok(()) }
    }

    pub(crate) fn at(offset: i64, record: RecordId) -> ReadRecord {
        let payload = Ok(Payload { record, tp: TP });
        ReadRecord { offset: Offset(offset), timestamp: Timestamp::NONE, digest: record.number, payload }
    }

    /// A fetch that starts at the first of `records`. The high watermark follows the last.
    pub(crate) fn fetched(records: Vec<ReadRecord>) -> Observation {
        let (from, next) = (records[0].offset, records[records.len() - 1].offset.next());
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
        Observation::ReadAll { tp: TP, asked: u64::MAX, start: Offset(start), records }
    }

    /// A request to delete the records below `to`.
    pub(crate) fn delete_asked(to: i64) -> Observation {
        Observation::DeleteAsked { tp: TP, to: Offset(to) }
    }

    pub(crate) fn keyed_sent(number: u64, key: u16, is_tombstone: bool) -> Observation {
        Observation::KeyedSent { number, key, is_tombstone, at: std::time::Duration::ZERO }
    }

    pub(crate) fn keyed_acked(number: u64, offset: i64) -> Observation {
        Observation::KeyedAcked { number, offset: Offset(offset) }
    }

    pub(crate) fn keyed(number: u64, offset: i64, key: u16, is_tombstone: bool) -> KeyedRecord {
        KeyedRecord { offset: Offset(offset), reported: Ok((number, key, is_tombstone)) }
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

    /// [`plan`] with three nodes. If one of them is paused, another may become leader while it goes on.
    pub(crate) fn cluster_plan(is_paused: bool) -> Plan {
        let pause = "fault at_us=1 kind=pause us=5 node=1";
        let text =
            format!("milena-plan form=2\nworld seed=0 nodes=3\n{}", if is_paused { pause } else { "" });
        let several: Plan = text.parse().expect("it is a plan");
        Plan { nodes: several.nodes, faults: several.faults, ..plan() }
    }

    /// The oracles that a history breaks, each once.
    pub(crate) fn fires(history: &[Observation]) -> Vec<&'static str> {
        fires_in(&plan(), history)
    }

    /// As [`fires`], in a run of `plan`.
    pub(crate) fn fires_in(plan: &Plan, history: &[Observation]) -> Vec<&'static str> {
        let mut fired = Vec::new();
        for Registered { rule, watch, .. } in ORACLES {
            let mut oracle = watch(plan);
            let shown = (1..).zip(history).filter(|(_, seen)| rule.observes.contains(&seen.kind()));
            let broken = shown.into_iter().any(|(tick, seen)| oracle.observe(seen, tick).is_err());
            fired.extend(broken.then_some(rule.id));
        }
        fired
    }

    #[test]
    fn a_correct_history_breaks_no_rule() {
        let (a, b, c) = (record(0, 0), record(1, 0), record(0, 1));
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
}
