//! Takes a partition out of service when its replica core or its log has broken an invariant.
//!
//! The replica then neither leads nor follows, and nothing reads, deletes or compacts its records.
//! It steps back like a damaged one (`placement/damaged_replicas.rs`), so that another broker leads.
//! Nothing that the log has derived from its batches is saved any more, and a stop does not count as
//! clean. So the next start of the broker recovers the log from its files.

use milena_machine::React;
use milena_probe::{audit, contain};
use milena_replica::Event;
use milena_types::ErrorCode;

use crate::partition::waiting_produces::Answers;
use crate::partition::{Partition, State};

impl Partition {
    /// Whether a broken invariant has taken this partition out of service.
    pub fn is_stopped(&self) -> bool {
        self.state.with_now(|state| state.violation.is_some())
    }

    /// Whether a broken invariant or the failure of its log directory has done that.
    pub fn is_out_of_service(&self) -> bool {
        self.directory().has_failed() || self.is_stopped()
    }

    /// Runs `step` for a reader, if neither the log directory has failed nor the partition is stopped.
    pub(super) async fn as_reader<T>(
        &self,
        step: impl FnOnce(&mut State) -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        if self.directory().has_failed() {
            return Err(ErrorCode::KafkaStorageError);
        }
        self.state.with(|state| self.in_service(state, step)).await
    }

    /// Runs `step` if the partition is in service. A violation in `step` stops the partition.
    pub(super) fn in_service<T>(
        &self,
        state: &mut State,
        step: impl FnOnce(&mut State) -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        if state.violation.is_none() {
            match contain(|| step(state)) {
                (result, None) => return result,
                (_, violation) => state.violation = violation,
            }
        }

        self.stop_if_violated(state).send();
        Err(ErrorCode::KafkaStorageError)
    }

    /// Ends the role of the replica after a violation, and returns the answers to waiting produces.
    pub(super) fn stop_if_violated(&self, state: &mut State) -> Answers {
        let Some(violation) = &state.violation else {
            return Answers::default();
        };
        if self.has_resigned.set(()).is_err() {
            return Answers::default();
        }

        tracing::error!(
            partition = %self.name,
            reason = %violation,
            "partition out of service until the broker starts again; its log is kept"
        );
        audit!(&self.id, violation.clone());
        self.services.directory_reports.add(self.id, ());

        let event = Event::Follow {
            leader_epoch: state.replica.leader_epoch(),
            leader: None,
        };
        state.actions.clear();
        contain(|| {
            state
                .replica
                .on_event(event, self.runtime.now(), &mut state.actions)
        });
        state.actions.clear();

        state.fetcher.notify();
        self.waiters.wake_all();
        state
            .produces
            .take_answered(|wait| state.replica.acknowledgement(wait))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use milena_batch::{Batch, BatchBuilder, Compression};
    use milena_config::JournalSettings;
    use milena_log::{Log, LogConfig, RecoveryPoints};
    use milena_replica::{Acknowledgement, Acks, Leadership, ReplicaConfig};
    use milena_runtime::Runtime;
    use milena_types::{
        LeaderEpoch, NodeId, Offset, PartitionEpoch, PartitionIndex, Timestamp, TopicName,
        TopicPartition, Uuid,
    };
    use milena_world::{CrashDisk, block_on};

    use super::*;
    use crate::fetch::purgatory::Purgatory;
    use crate::log_directories::log_directory::{LogDirectory, Role};
    use crate::partition::PartitionServices;
    use crate::partition::append::Appended;
    use crate::partition::counters::PartitionCounters;
    use crate::partition::flush::FlushLimits;
    use crate::partition::holds::Holds;
    use crate::partition::producer_memory::ProducerMemory;
    use crate::partition::report_queue::ReportQueue;
    use crate::partition::settings::PartitionSettings;
    use crate::replication_throttles::{Throttled, Throttles};

    const NODE: NodeId = NodeId(1);
    const FOLLOWER: NodeId = NodeId(2);

    fn services(runtime: &Runtime) -> PartitionServices {
        PartitionServices {
            node_id: NODE,
            purgatory: Purgatory::start(runtime),
            isr_changes: ReportQueue::new(runtime),
            directory_reports: ReportQueue::new(runtime),
            throttles: Throttles::new(runtime),
            cache_memory: Default::default(),
            producer_memory: ProducerMemory::new(runtime, 100),
            counters: Arc::new(PartitionCounters::new(runtime)),
            holds: Arc::new(Holds::new(runtime)),
        }
    }

    /// Two partitions in one log directory.
    async fn partitions(disk: &CrashDisk) -> Vec<Arc<Partition>> {
        let runtime = disk.runtime();
        let disk = disk.mount();
        let points = RecoveryPoints::load(&runtime, &disk).await.unwrap();
        let role = Role {
            metadata: true,
            partitions: true,
        };
        let journal = JournalSettings {
            is_enabled: false,
            bytes: 1 << 20,
            commit_bytes_max: 1 << 10,
        };
        let directory = LogDirectory::open(
            &runtime,
            Uuid([1; 16]),
            role,
            points,
            journal,
            0,
            Vec::new(),
        );
        let directory = directory.await.unwrap();

        let services = services(&runtime);
        let settings = PartitionSettings {
            log: LogConfig::DEFAULT,
            replica: ReplicaConfig {
                min_insync_replicas: 1,
                durable_acks: false,
                lag_time_max: Duration::from_secs(30),
            },
            flush: FlushLimits {
                messages: i64::MAX,
                ms: i64::MAX,
            },
            throttled: Throttled::default(),
            is_restored: false,
        };

        let mut partitions = Vec::new();
        for index in 0..2 {
            let name = TopicPartition {
                topic: TopicName::new("orders").unwrap(),
                partition: PartitionIndex(index),
            };
            let dir = name.to_string();
            let log =
                Log::create_with(&disk, directory.points(), &dir, Uuid([7; 16]), settings.log);
            let log = log.await.unwrap();
            let partition = Partition::new(&runtime, &services, name, log, settings, &directory);
            partitions.push(Arc::new(partition));
        }
        partitions
    }

    fn leads(epoch: i32, isr: &[NodeId]) -> Event {
        Event::BecomeLeader(Leadership {
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(epoch),
            replicas: vec![NODE, FOLLOWER],
            isr: isr.to_vec(),
        })
    }

    async fn produce(partition: &Arc<Partition>) -> Result<Appended, ErrorCode> {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(Timestamp(1), None, Some(b"tea"), &[]);
        let batches = vec![Batch::parse(batch.build(Offset::ZERO)).unwrap()];

        let appended = partition.append(batches, Acks::All, None, None).await;
        appended.map_err(|refused| refused.code)
    }

    #[test]
    fn a_broken_invariant_stops_its_partition_and_no_other() {
        milena_probe::survive_violations(|_| {});
        let disk = CrashDisk::new(1);

        block_on(async {
            let partitions = partitions(&disk).await;
            let (broken, sound) = (&partitions[0], &partitions[1]);
            broken.change_leader(leads(1, &[NODE, FOLLOWER])).await;
            sound.change_leader(leads(1, &[NODE])).await;
            let wait = produce(broken).await.unwrap().wait;
            assert_eq!(broken.acknowledgement(wait).await, Acknowledgement::Wait);

            // The controller names a leader that is not in the ISR.
            broken.change_leader(leads(2, &[FOLLOWER])).await;
            assert!(broken.is_stopped());
            assert_eq!(
                broken.acknowledgement(wait).await,
                Acknowledgement::Done(ErrorCode::NotLeaderOrFollower)
            );
            let reports = broken.services.directory_reports.next().await;
            assert_eq!(Vec::from_iter(reports.into_keys()), [broken.id]);

            // Later metadata does not bring it back.
            broken.change_leader(leads(3, &[NODE])).await;
            let refused = Some(ErrorCode::KafkaStorageError);
            assert_eq!(produce(broken).await.err(), refused);
            assert_eq!(broken.readable(LeaderEpoch::UNKNOWN).await.err(), refused);
            assert_eq!(broken.committed_here().await.err(), refused);
            assert_eq!(broken.standing().log_end.offset(), Offset(1));

            let wait = produce(sound).await.unwrap().wait;
            assert_eq!(
                sound.acknowledgement(wait).await,
                Acknowledgement::Done(ErrorCode::None)
            );
            assert!(!sound.is_stopped() && !sound.directory().has_failed());
        });
    }

    #[test]
    fn a_stopped_partition_saves_nothing_that_it_has_derived() {
        milena_probe::survive_violations(|_| {});
        let disk = CrashDisk::new(1);

        block_on(async {
            let partitions = partitions(&disk).await;
            for partition in &partitions {
                partition.change_leader(leads(1, &[NODE])).await;
                produce(partition).await.unwrap();
            }
            partitions[0].change_leader(leads(2, &[FOLLOWER])).await;

            for partition in &partitions {
                partition.close().await.unwrap();
            }
        });

        let mut snapshots = disk.paths();
        snapshots.retain(|path| path.ends_with(".snapshot"));
        assert_eq!(snapshots, ["orders-1/00000000000000000001.snapshot"]);
    }
}
