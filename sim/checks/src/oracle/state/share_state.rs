//! A share coordinator has what the snapshots and updates in its log add up to (G11), and so has the
//! leader of a partition whenever it takes all its changes for stored (Q2). A leader delivers only
//! after it has fenced its predecessors (KIP-932).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Buf;
use milena_batch::{Batch, Record};
use milena_broker::DeliveryEpochs;
use milena_machine::Decide;
use milena_probe::Digest;
use milena_share::partition::SharePartition;
use milena_share::state::{Answer, Operation, Request, ShareKey, ShareStates, StateWrite};
use milena_types::PartitionIndex;
use milena_wire::TaggedField;
use milena_wire::share_record::ShareRecord;

use super::replay::{Model, Replays};
use super::{AUDIT, Audit, Verdict, any_time, never_falls};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::queues::{LOSSY_GROUP, STATE_TOPIC};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "share-state",
    promise: "Share coordinators and the leaders of share partitions have the stored state of \
              each record, and old leader epochs and state epochs are fenced",
    guarantees: &["G11", "Q2"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ShareState::default())
}

// Kafka's numbers for the states of a finished record.
const ACKNOWLEDGED: i8 = 2;
const ARCHIVED: i8 = 4;

/// The tagged field of a snapshot with the leader epochs of the partition's log.
const KNOWN_EPOCHS_TAG: u32 = 10_001;

#[derive(Default)]
struct ShareState {
    of_coordinators: Replays<Partitions>,
    of_leaders: Replays<Partitions>,
}

#[derive(Default)]
struct Partitions {
    stored: BTreeMap<ShareKey, Stored>,
    /// A new group with the same id begins with the same state epochs.
    once_deleted: BTreeSet<ShareKey>,
}

struct Stored {
    state_epoch: i32,
    leader_epoch: i32,
    progress: Progress,
    /// Whether the progress is still what the state epoch began with.
    is_initial: bool,
    /// The offsets that a leader had deleted before the group reached them.
    skipped: Vec<Range<i64>>,
}

/// The first record that is not finished, and the later ones that were delivered or skipped.
#[derive(Clone, PartialEq)]
struct Progress {
    start: i64,
    /// The delivery count and the state, by offset.
    records: BTreeMap<i64, (i16, i8)>,
}

/// The [`Progress`] of a start offset and batches. Each message has its own type of batch.
macro_rules! progress {
    ($start:expr, $batches:expr) => {{
        let mut progress = Progress {
            start: $start,
            records: BTreeMap::new(),
        };
        for batch in &$batches {
            for offset in batch.first_offset..=batch.last_offset {
                progress.raise(offset, (batch.delivery_count, batch.delivery_state));
            }
        }
        progress.start_at($start);
        progress
    }};
}

impl Oracle for ShareState {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let Some((core, epochs)) = audit.of::<SharePartition, DeliveryEpochs>() else {
            return self
                .of_coordinators
                .check_coordinator(audit, check_coordinator);
        };

        for history in audit.written.0.values() {
            if history.name.starts_with(STATE_TOPIC) {
                let check = |model: &Partitions| check_leader(core, epochs, model);
                if let Err(problem) =
                    self.of_leaders
                        .check(audit, history, history.newest()?, check)
                {
                    return Some(Err(problem));
                }
            }
        }
        Some(Ok(()))
    }
}

fn check_leader(
    core: &SharePartition,
    epochs: &DeliveryEpochs,
    model: &Partitions,
) -> Result<(), String> {
    let key = &epochs.key;
    let leader_epoch = epochs.leader_epoch.get();
    let Some(stored) = model.stored.get(key) else {
        return Ok(());
    };

    let is_fenced = stored.state_epoch > epochs.state_epoch || stored.leader_epoch > leader_epoch;
    if is_fenced || model.once_deleted.contains(key) {
        return Ok(());
    }
    if stored.leader_epoch < leader_epoch {
        return Err(format!(
            "{key} is delivered in leader epoch {leader_epoch}, which is not stored"
        ));
    }
    if !core.is_stored() {
        return Ok(());
    }

    let progress = progress!(core.start_offset().get(), core.stored_form());
    progress
        .compare(&stored.progress)
        .map_err(|problem| format!("for the leader of {key}, {problem}"))
}

fn check_coordinator(core: &ShareStates, model: &Partitions) -> Result<(), String> {
    let count = core.share_partitions();
    if count != model.stored.len() {
        return Err(format!(
            "there are {count} share partitions instead of {:?}",
            model.stored.keys()
        ));
    }

    let mut copy = core.clone();
    for (key, stored) in &model.stored {
        let ask = |operation| {
            let request = Request::Operate(key.clone(), operation);
            let (_, answer) = copy.decide(0, request, any_time()).replies.remove(0);
            answer
        };
        check_answers(stored, ask).map_err(|problem| format!("for {key}, {problem}"))?;
    }
    Ok(())
}

fn check_answers(stored: &Stored, mut ask: impl FnMut(Operation) -> Answer) -> Result<(), String> {
    let Stored {
        state_epoch,
        leader_epoch,
        ..
    } = *stored;
    let reading = |leader_epoch| Operation::Read {
        leader_epoch,
        log_epochs: Vec::new(),
    };
    let read = ask(reading(leader_epoch)).map_err(|error| format!("a read fails: {error}"))?;
    progress!(read.start_offset, read.batches).compare(&stored.progress)?;

    let write = |state_epoch, leader_epoch| {
        Operation::Write(StateWrite {
            state_epoch,
            leader_epoch,
            start_offset: 0,
            delivery_complete_count: 0,
            batches: Vec::new(),
        })
    };
    let late_operations = [
        write(state_epoch - 1, leader_epoch),
        write(state_epoch, leader_epoch - 1),
        reading(leader_epoch - 1),
        Operation::Initialize {
            state_epoch: state_epoch - 1,
            start_offset: 0,
            leader_epoch: None,
        },
    ];
    for late in late_operations {
        if ask(late.clone()).is_ok() {
            return Err(format!("an old epoch is not fenced; {late:?}"));
        }
    }
    Ok(())
}

impl Model for Partitions {
    fn apply(&mut self, _: &Batch, record: &Record) -> Result<(), String> {
        let key_of = |group_id, topic_id, index| ShareKey {
            group_id,
            topic_id,
            partition: PartitionIndex(index),
        };
        let key = record.key.clone().unwrap_or_default();

        match ShareRecord::decode(&key, record.value.as_ref()).map_err(|error| error.to_string())? {
            ShareRecord::ShareSnapshot(key, None) => {
                let key = key_of(key.group_id, key.topic_id, key.partition);
                self.stored.remove(&key);
                self.once_deleted.insert(key);
            }
            ShareRecord::ShareSnapshot(key, Some(value)) => {
                let key = key_of(key.group_id, key.topic_id, key.partition);
                let mut snapshot = Stored {
                    state_epoch: value.state_epoch,
                    leader_epoch: value.leader_epoch,
                    progress: progress!(value.start_offset, value.state_batches),
                    is_initial: true,
                    skipped: skipped_offsets(&value.unknown_tagged_fields),
                };
                if let Some(before) = self.stored.remove(&key) {
                    snapshot.replace(before, &*key.group_id == LOSSY_GROUP)?;
                }
                self.stored.insert(key, snapshot);
            }
            ShareRecord::ShareUpdate(key, value) => {
                let key = key_of(key.group_id, key.topic_id, key.partition);
                let Some((stored, value)) = self.stored.get_mut(&key).zip(value) else {
                    return Err(format!(
                        "{key} gets an update without a snapshot or a value"
                    ));
                };
                never_falls("a leader epoch", stored.leader_epoch, value.leader_epoch)?;
                stored.leader_epoch = value.leader_epoch;
                let change = progress!(value.start_offset, value.state_batches);
                stored.is_initial &= change == stored.progress;
                stored.progress.add(&change);
            }
        }
        Ok(())
    }
}

/// A snapshot lists the leader epochs of the log with their starts. Deleted records that the group
/// has never seen have the epoch -1.
fn skipped_offsets(tags: &[TaggedField]) -> Vec<Range<i64>> {
    let Some(field) = tags.iter().find(|field| field.tag == KNOWN_EPOCHS_TAG) else {
        return Vec::new();
    };

    let mut skipped = Vec::new();
    let mut skipped_from = None;
    let mut data = &field.data[..];
    while let (Ok(epoch), Ok(start)) = (data.try_get_i32(), data.try_get_i64()) {
        skipped.extend(skipped_from.map(|from| from..start));
        skipped_from = (epoch == -1).then_some(start);
    }
    skipped
}

impl Stored {
    /// Only a new state epoch may take progress back, or a new leader of a log that `is_lossy`. But
    /// an operator may set a start offset that the log does not reach in that leader epoch. And a
    /// new leader may still have the records that the group skipped because the last one deleted them.
    fn replace(&mut self, mut before: Stored, is_lossy: bool) -> Result<(), String> {
        never_falls("a state epoch", before.state_epoch, self.state_epoch)?;
        never_falls("a leader epoch", before.leader_epoch, self.leader_epoch)?;
        if self.state_epoch > before.state_epoch {
            return Ok(());
        }

        self.is_initial = before.is_initial
            && self.progress.records.is_empty()
            && self.progress.start <= before.progress.start;
        let repeats_nothing = |skipped: &Range<i64>| {
            skipped.contains(&self.progress.start) && before.progress.start <= skipped.end
        };
        let returns_to_skipped =
            before.progress.records.is_empty() && before.skipped.iter().any(repeats_nothing);
        let has_new_leader = self.leader_epoch > before.leader_epoch;
        if self.is_initial || (has_new_leader && (is_lossy || returns_to_skipped)) {
            return Ok(());
        }

        before.progress.add(&self.progress);
        self.progress.compare(&before.progress)
    }
}

impl Progress {
    fn add(&mut self, change: &Progress) {
        for (offset, record) in &change.records {
            self.raise(*offset, *record);
        }
        self.start_at(change.start.max(self.start));
    }

    /// Of two states of a record, the one with more deliveries counts, and then the higher one.
    fn raise(&mut self, offset: i64, record: (i16, i8)) {
        if record > self.records.get(&offset).copied().unwrap_or_default() {
            self.records.insert(offset, record);
        }
    }

    fn start_at(&mut self, start: i64) {
        self.start = start;
        while let Some((_, ACKNOWLEDGED | ARCHIVED)) = self.records.get(&self.start) {
            self.start += 1;
        }
        self.records = self.records.split_off(&self.start);
    }

    fn compare(&self, expected: &Progress) -> Result<(), String> {
        if self == expected {
            return Ok(());
        }
        self.digest().compare(&expected.digest())
    }

    fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        digest.set("the first unfinished offset", self.start);
        for (offset, (count, state)) in &self.records {
            digest.set(
                format_args!("the record at {offset}"),
                format_args!("in state {state} after {count} deliveries"),
            );
        }
        digest
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use milena_share::state::Settings;
    use milena_types::Offset;
    use milena_wire::messages::share_snapshot_value::ShareSnapshotValue;

    use super::*;
    use crate::oracle::state::examples::*;

    #[test]
    fn a_new_leader_may_take_progress_back_only_to_skipped_records() {
        let stored = |leader_epoch, start| Stored {
            state_epoch: 1,
            leader_epoch,
            progress: Progress {
                start,
                records: BTreeMap::new(),
            },
            is_initial: false,
            skipped: vec![8..27, 200..210],
        };

        assert!(stored(2, 8).replace(stored(1, 27), false).is_ok());
        assert!(stored(2, 15).replace(stored(1, 27), false).is_ok());
        assert!(stored(2, 7).replace(stored(1, 27), false).is_err());
        assert!(stored(1, 8).replace(stored(1, 27), false).is_err());
        assert!(stored(2, 8).replace(stored(1, 28), false).is_err());
    }

    #[test]
    fn a_coordinator_with_another_start_or_a_lower_fence_is_reported() {
        let snapshot = |start_offset, leader_epoch| {
            let value = ShareSnapshotValue {
                start_offset,
                leader_epoch,
                ..Default::default()
            };
            ShareRecord::ShareSnapshot(Default::default(), Some(value))
        };

        on_a_node(async move |node| {
            let encoded = snapshot(5, 2).encode(0).unwrap();
            let written = written("t-0", plain(&encoded.key, &encoded.value.unwrap()));
            let fired = |record| {
                let mut core = ShareStates::new(Settings {
                    updates_per_snapshot: 1,
                    cold_snapshot_interval: Duration::MAX,
                    prune_interval: Duration::MAX,
                });
                core.apply(&record, Offset::ZERO);
                fires(&node, &written, &[(&core, &loaded("t-0"))])
            };

            assert!(fired(snapshot(5, 2)).is_empty());
            assert_eq!(fired(snapshot(4, 2)), ["share-state"]);
            assert_eq!(fired(snapshot(5, 1)), ["share-state"]);
        });
    }
}
