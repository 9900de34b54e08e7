//! A replica knows the producers, transactions and leader epochs of the batches that its leaders
//! have appended (L14), however it came by them.
//!
//! It may lack what it has never read or was allowed to forget: compacted batches, those before a
//! restart at a later offset, and those of producers that have expired.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::BatchHeader;
use milena_log::txn_index::AbortedTxn;
use milena_log::{Log, LogStep};
use milena_probe::Digest;
use milena_types::{Offset, ProducerId, TopicIdPartition};
use milena_world::Node;

use super::producers::{Replayed, replay};
use super::replay::STEPS_PER_COMPARISON;
use super::written::{Batches, batches_in, last_epoch, partition_of};
use super::{AUDIT, Audit, Verdict};
use crate::excuses::{Excuses, log_in};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Machine, Plan};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "log-state",
    promise: "A replica knows the producers, transactions and leader epochs of its history, and \
              fences old epochs, after every start, truncation, move and start from the tier",
    guarantees: &["L14", "I1"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(LogState {
        partitions: BTreeMap::new(),
        excuses: Arc::new(Excuses::none(plan)),
    })
}

struct LogState {
    partitions: BTreeMap<TopicIdPartition, Partition>,
    excuses: Arc<Excuses>,
}

#[derive(Default)]
struct Partition {
    /// By machine.
    replicas: BTreeMap<usize, Replica>,
    /// The log end at which each producer has last expired on any replica.
    expired_at: BTreeMap<ProducerId, Offset>,
    /// When a leader has first appended a batch at each offset, in virtual time.
    appended_at: BTreeMap<Offset, Duration>,
}

#[derive(Default)]
struct Replica {
    /// It need not know the producers of the batches below this offset.
    known_since: Offset,
    /// Below this offset it knows only the last batch of each producer, as Kafka's snapshots do.
    inherited_to: Offset,
    writes_until_due: u64,
}

/// The time on a node whose clock has not jumped.
#[derive(Clone, Copy)]
struct Clock {
    virtual_time: Duration,
    wall_ms: i64,
    drift_ppm: i64,
}

impl Clock {
    fn of(node: &Node, excuses: &Excuses) -> Option<Clock> {
        let machine = excuses.machine_named(&node.name())?;
        if excuses.latest_before_jump_ms(machine).is_some() {
            return None;
        }

        Some(Clock {
            virtual_time: node.world().now(),
            wall_ms: node.runtime()?.clock.wall().get(),
            drift_ppm: excuses.fastest_drift_ppm(),
        })
    }

    /// Checks that the producer of the batch `last` may expire now. Kafka goes by the timestamp of that
    /// batch, and Milena also by the time of its append.
    fn check_expiry(
        self,
        last: &BatchHeader,
        appended_at: Duration,
        expiration_ms: i64,
    ) -> Result<(), String> {
        // The clock of a node counts whole milliseconds.
        let idle_ms = (self.virtual_time - appended_at).as_millis() as i64 + 1;
        let drift_ms = idle_ms * self.drift_ppm / 1_000_000 + 1;
        let timestamp_age_ms = self.wall_ms.saturating_sub(last.max_timestamp.get());

        if timestamp_age_ms.max(idle_ms + drift_ms) < expiration_ms {
            return Err(format!(
                "producer {} has expired after {idle_ms} ms instead of {expiration_ms}",
                last.producer_id
            ));
        }
        Ok(())
    }
}

/// A replica's state, and what its history says.
#[derive(Default)]
struct Digests {
    actual: Digest,
    expected: Digest,
}

impl Oracle for LogState {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.excuses = excuses.clone();
    }

    fn audit(&mut self, audit: &Audit) -> Verdict {
        let (log, step) = audit.of::<Log, LogStep>()?;
        let id = partition_of(log);
        let partition = self.partitions.entry(id).or_default();

        // Without a fault that can have taken those records, the log must still know their producers.
        if let LogStep::Misses(end) = *step
            && let Some(Machine::Node(node)) = self.excuses.machine_named(&audit.node.name())
            && self.excuses.has_lost_bytes(node, log_in(log.dir()))
        {
            partition.follow(audit.node, &LogStep::Forgets(end));
        }
        if !partition.follow(audit.node, step) {
            return None;
        }

        let history = audit.written.get(id)?;
        let end = log.log_end_offset().offset();
        let checked = match history.up_to(last_epoch(log), end) {
            Some(batches) => {
                let clock = Clock::of(audit.node, &self.excuses);
                partition.compare(audit.node, clock, log, step, batches, history.compacted_to)
            }
            None if history.is_complete() && end > log.local_start().max(history.compacted_to) => {
                Err(format!(
                    "its last record has {:?}, in which no batch ends there",
                    last_epoch(log)
                ))
            }
            None => {
                if matches!(step, LogStep::Expired) {
                    partition.follow(audit.node, &LogStep::Forgets(end));
                }
                return None;
            }
        };
        Some(checked.map_err(|problem| {
            format!(
                "at offset {end} of {}, {problem}; after {step:?}",
                log.dir()
            )
        }))
    }
}

impl Partition {
    /// Takes a step of the replica on `node`. Returns whether its state is compared now.
    fn follow(&mut self, node: &Node, step: &LogStep) -> bool {
        let known_to_all = self.replicas.values().map(|any| any.known_since).max();
        let replica = self.replicas.entry(node.index()).or_default();

        match *step {
            LogStep::Rebuilt | LogStep::Expired => return true,
            LogStep::Appends(ref pieces) => {
                for batch in batches_in(pieces) {
                    let first = self.appended_at.entry(batch.header.base_offset);
                    first.or_insert(node.world().now());
                }
            }
            LogStep::Wrote if replica.writes_until_due == 0 => return true,
            LogStep::Wrote => replica.writes_until_due -= 1,
            LogStep::Forgets(end) => replica.known_since = replica.known_since.max(end),
            LogStep::Inherits(end) => {
                // Any replica may have uploaded the snapshot.
                replica.known_since = known_to_all.unwrap_or_default();
                replica.inherited_to = replica.inherited_to.max(end);
            }
            _ => {}
        }
        false
    }

    fn compare(
        &mut self,
        node: &Node,
        clock: Option<Clock>,
        log: &Log,
        step: &LogStep,
        batches: &Batches,
        compacted_to: Offset,
    ) -> Result<(), String> {
        // Each comparison replays the whole log, so a long one is compared less often.
        let replica = self.replicas.entry(node.index()).or_default();
        replica.writes_until_due = STEPS_PER_COMPARISON + batches.len() as u64 / 2;
        let known_since = replica.known_since.max(compacted_to);
        let replayed = replay(batches);

        if matches!(step, LogStep::Expired) {
            for (id, producer) in &replayed.producers {
                if producer.open_since.is_some() || log.producers().get(*id).is_some() {
                    continue;
                }

                let expired_at = self.expired_at.entry(*id).or_default();
                let last = producer.last;
                if last.base_offset >= known_since.max(*expired_at)
                    && let Some(clock) = clock
                    && let Some(appended_at) = self.appended_at.get(&last.base_offset)
                {
                    clock.check_expiry(
                        last,
                        *appended_at,
                        log.config().producer_id_expiration_ms,
                    )?;
                }
                *expired_at = log.log_end_offset().offset().max(*expired_at);
            }
        }
        let since = |id| known_since.max(self.expired_at.get(&id).copied().unwrap_or_default());

        let mut digests = Digests::default();
        digests.add_epochs(log, batches, log.local_start().max(compacted_to));
        digests.add_producers(log, &replayed, since, replica.inherited_to);
        digests.add_open(log, &replayed, known_since);
        digests.add_aborted(node, log, &replayed, known_since);
        digests.actual.compare(&digests.expected)?;

        for (id, producer) in &replayed.producers {
            producer.check_fences(log.producers(), since(*id))?;
        }
        Ok(())
    }
}

impl Digests {
    /// The leader epochs of the records from `start` on.
    fn add_epochs(&mut self, log: &Log, batches: &Batches, start: Offset) {
        let name = |offset: Offset| format!("the leader epoch from offset {}", offset.max(start));

        let mut previous = None;
        for header in batches.iter().map(|batch| &batch.header) {
            let epoch = header.partition_leader_epoch;
            if header.next_offset() > start && previous.replace(epoch) != Some(epoch) {
                self.expected.set(name(header.base_offset), epoch);
            }
        }

        for entry in log.epochs().entries() {
            if entry.start.max(start) < log.log_end_offset().offset() {
                self.actual.set(name(entry.start), entry.epoch);
            }
        }
    }

    /// What the batches of each producer say, from the offset `since` which the replica knows them.
    fn add_producers(
        &mut self,
        log: &Log,
        replayed: &Replayed,
        since: impl Fn(ProducerId) -> Offset,
        inherited_to: Offset,
    ) {
        for (id, entry) in log.producers().entries() {
            if !replayed.producers.contains_key(&id) {
                self.actual.set(format_args!("producer {id}"), entry);
            }
        }

        for (id, producer) in &replayed.producers {
            let since = since(*id);
            if producer.last.base_offset < since {
                continue;
            }

            let name = format!("the epoch of producer {id}");
            self.expected.set(&name, producer.last.producer_epoch);
            let Some(entry) = log.producers().get(*id) else {
                continue;
            };
            self.actual.set(name, entry.epoch());

            if let Some((_, epoch)) = producer.marker.filter(|(offset, _)| *offset >= since) {
                let name = format!("the coordinator epoch of producer {id}");
                self.expected.set(&name, epoch);
                self.actual.set(name, entry.coordinator_epoch());
            }

            let last_base = producer.batches.last().map(|last| last.header.base_offset);
            let since = since.max(inherited_to.min(last_base.unwrap_or_default()));
            let name = |offset| format!("the batch of producer {id} up to offset {offset}");
            for header in producer.batches.iter().map(|batch| &batch.header) {
                // The batches of coordinators have no sequences, and are never sent again.
                if header.base_offset >= since && header.base_sequence.get() >= 0 {
                    let batch = (
                        header.base_offset,
                        header.base_sequence..=header.last_sequence(),
                    );
                    self.expected.set(name(header.last_offset()), batch);
                }
            }
            for known in entry.batches() {
                if known.first_offset >= since && known.last_sequence.get() >= 0 {
                    let batch = (
                        known.first_offset,
                        known.first_sequence..=known.last_sequence,
                    );
                    self.actual.set(name(known.last_offset), batch);
                }
            }
        }
    }

    /// The open transactions, except those that began before `since`.
    fn add_open(&mut self, log: &Log, replayed: &Replayed, since: Offset) {
        let name = |id| format!("the start of the open transaction of producer {id}");
        for (first, id) in log.producers().transactions().open().iter() {
            self.actual.set(name(id), first);
        }

        for (id, producer) in &replayed.producers {
            match producer.open_since {
                Some(first) if first < since => self.actual.remove(name(id)),
                Some(first) => self.expected.set(name(id), first),
                None => {}
            }
        }
    }

    /// The aborted transactions in the indexes, except those that began before `since`.
    fn add_aborted(&mut self, node: &Node, log: &Log, replayed: &Replayed, since: Offset) {
        let name = |aborted: &AbortedTxn| format!("the abort at offset {}", aborted.last_offset);
        let is_local = |aborted: &&AbortedTxn| aborted.last_offset >= log.local_start();

        let disk = node.disk(log.disk_path());
        for (path, count) in log.transaction_indexes() {
            let bytes = disk.contents(&path).unwrap_or_default();
            for entry in bytes.as_chunks().0.iter().take(count as usize) {
                if let Some(aborted) = AbortedTxn::decode(entry).as_ref().filter(is_local) {
                    self.actual.set(name(aborted), aborted);
                }
            }
        }

        for aborted in replayed.aborted.iter().filter(is_local) {
            if aborted.first_offset.min(aborted.last_stable_offset) < since {
                self.actual.remove(name(aborted));
            } else {
                self.expected.set(name(aborted), aborted);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchBuilder, Compression};
    use milena_log::{LogConfig, RecoveryPoints};
    use milena_types::{LeaderEpoch, ProducerEpoch, Sequence, Timestamp};

    use super::*;
    use crate::oracle::state::examples::*;

    #[test]
    fn a_producer_expires_only_after_its_time() {
        let last = plain(b"key", b"value").header;
        let expires = |idle_ms, wall_ms| {
            let clock = Clock {
                virtual_time: Duration::from_millis(idle_ms),
                wall_ms,
                drift_ppm: 0,
            };
            clock.check_expiry(&last, Duration::ZERO, 1_000).is_ok()
        };
        assert!(!expires(990, 990));
        assert!(expires(1_000, 0) && expires(0, 1_000));
    }

    #[test]
    fn a_producer_with_another_epoch_than_in_the_history_is_reported() {
        let batch = |epoch| {
            let builder = BatchBuilder::new(Compression::None);
            batch_of(
                builder.producer(ProducerId(7), ProducerEpoch(epoch), Sequence(0)),
                b"key",
                b"value",
            )
        };

        on_a_node(async move |node| {
            let runtime = node.runtime().unwrap();
            let disk = runtime.storage.mount("/data").await.unwrap();
            let points = RecoveryPoints::load(&runtime, &disk).await.unwrap();
            let created = Log::create_with(
                &disk,
                &points,
                "t-0",
                PARTITION.topic_id,
                LogConfig::default(),
            );
            let mut log = created.await.unwrap();
            log.append(vec![batch(3)], LeaderEpoch(0), Timestamp(0))
                .await
                .unwrap();

            let fired = |epoch| {
                fires(
                    &node,
                    &written("t-0", batch(epoch)),
                    &[(&log, &LogStep::Rebuilt)],
                )
            };
            assert!(fired(3).is_empty());
            assert_eq!(fired(4), ["log-state"]);
        });
    }
}
