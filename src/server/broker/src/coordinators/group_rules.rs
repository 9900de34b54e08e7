//! The core of group coordinators, and the format of its records: that of Kafka's
//! `__consumer_offsets`.

use std::any::Any;
use std::sync::Arc;

use milena_batch::EndMarker;
use milena_config::GroupsConfig;
use milena_coordinator::{Coordinator, Entry, Outcome, Producer, Rules};
use milena_group::{Cluster, Groups, Job, Record, Request, Transaction};
use milena_machine::Now;
use milena_metrics::Counter;
use milena_probe::reachable;
use milena_runtime::{Lane, Runtime};
use milena_types::Offset;
use milena_wire::group_record::GroupRecord;
use milena_wire::{DecodeProblem, KeyValue};

use super::group_core::{ClusterSource, GroupCore};
use super::persister::Persister;
use super::share_groups;
use crate::recorder::Recorder;

/// The rules of group coordinators.
pub(crate) struct GroupRules {
    settings: milena_group::Settings,
    source: Arc<ClusterSource>,
    rebalances: Counter,
    runtime: Runtime,
    persister: Persister,
    recorder: Recorder,
}

impl GroupRules {
    pub(crate) fn new(
        runtime: &Runtime,
        config: &GroupsConfig,
        source: ClusterSource,
        rebalances: Counter,
        persister: Persister,
        recorder: Recorder,
    ) -> GroupRules {
        let settings = milena_group::Settings {
            min_session_timeout: config.min_session_timeout,
            max_session_timeout: config.max_session_timeout,
            initial_rebalance_delay: config.initial_rebalance_delay,
            max_size: config.max_size,
            offset_metadata_max_bytes: config.offset_metadata_max_bytes,
            offsets_retention: config.offsets_retention,
            offsets_retention_check_interval: config.offsets_retention_check_interval,
        };

        GroupRules {
            settings,
            source: Arc::new(source),
            rebalances,
            runtime: runtime.clone(),
            persister,
            recorder,
        }
    }
}

impl Rules for GroupRules {
    type Core = GroupCore;

    fn new_core(&self) -> GroupCore {
        GroupCore {
            groups: Groups::new(self.settings),
            source: self.source.clone(),
            rebalances: self.rebalances.clone(),
        }
    }

    fn note_gap(core: &mut GroupCore) {
        core.groups.note_gap();
    }

    fn activate(&self, core: &mut GroupCore, now: Now) -> Outcome<GroupRules> {
        reachable!("groups: a coordinator has loaded");
        core.with_cluster(|groups| groups.activate(now))
    }

    fn only_writes(&self, request: &Request) -> bool {
        Groups::only_writes(request)
    }

    fn set_high_watermark(core: &mut GroupCore, high_watermark: Offset) {
        core.groups.set_high_watermark(high_watermark);
    }

    fn answers_at_once(core: &GroupCore, request: &Request) -> bool {
        core.groups.answers_at_once(request)
    }

    fn encode(&self, record: &Record) -> Result<Entry, String> {
        mark_write(record);

        let encode = |group_record: &GroupRecord| {
            group_record
                .encode(record.value_version())
                .map_err(|error| error.to_string())
        };

        match record {
            Record::Plain(group_record) => Ok(Entry::Plain(encode(group_record)?)),
            Record::Transactional(transaction, group_record) => Ok(Entry::Transactional(
                producer_of(transaction),
                encode(group_record)?,
            )),
            Record::End {
                transaction,
                is_committed,
                coordinator_epoch,
            } => {
                let marker = EndMarker {
                    committed: *is_committed,
                    coordinator_epoch: *coordinator_epoch,
                };
                Ok(Entry::End(producer_of(transaction), marker))
            }
        }
    }

    fn decode(&self, entry: Entry) -> Result<Option<Record>, String> {
        Ok(match entry {
            Entry::Plain(record) => decoded(&record)?.map(Record::Plain),
            Entry::Transactional(producer, record) => {
                let transaction = transaction_of(producer);
                decoded(&record)?.map(|record| Record::Transactional(transaction, record))
            }
            Entry::End(producer, marker) => Some(Record::End {
                transaction: transaction_of(producer),
                is_committed: marker.committed,
                coordinator_epoch: marker.coordinator_epoch,
            }),
        })
    }

    fn compare(&self, core: &GroupCore, replayed: &GroupCore) -> Result<(), String> {
        core.groups.compare(&replayed.groups)
    }

    fn shown(core: &GroupCore) -> &dyn Any {
        &core.groups
    }

    fn surroundings(&self) -> Box<dyn Any> {
        let cluster: Arc<dyn Cluster> = Arc::new(self.source.newest());
        Box::new((self.settings, cluster))
    }

    fn start(&self, job: Job, coordinator: &Coordinator<GroupRules>) {
        match job {
            Job::Log(note) => {
                if note.is_warning {
                    tracing::warn!("{}", note.line);
                } else {
                    tracing::info!("{}", note.line);
                }
                self.recorder.record_note(&note);
            }
            Job::ChangeShareState(change) => {
                let persister = self.persister.clone();
                let task = share_groups::change_state(persister, change, coordinator.clone());
                self.runtime.spawn(Lane::Data, "share-group-state", task);
            }
        }
    }
}

/// Tells the simulator which kind of record is about to be appended.
fn mark_write(record: &Record) {
    match record {
        Record::Plain(GroupRecord::OffsetCommit(..)) => reachable!("groups: an offset is written"),
        Record::Plain(GroupRecord::GroupMetadata(..)) => {
            reachable!("groups: a classic group is written");
        }
        Record::Plain(_) => reachable!("groups: members or assignments are written"),
        Record::Transactional(..) => reachable!("groups: an offset of a transaction is written"),
        Record::End { .. } => reachable!("groups: the end of a transaction is written"),
    }
}

fn producer_of(transaction: &Transaction) -> Producer {
    Producer {
        id: transaction.producer_id,
        epoch: transaction.producer_epoch,
    }
}

fn transaction_of(producer: Producer) -> Transaction {
    Transaction {
        producer_id: producer.id,
        producer_epoch: producer.epoch,
    }
}

/// `None` for types of newer versions of Kafka. A downgrade leaves such records behind.
fn decoded(KeyValue { key, value }: &KeyValue) -> Result<Option<GroupRecord>, String> {
    match GroupRecord::decode(key, value.as_ref()) {
        Ok(record) => Ok(Some(record)),
        Err(error) if matches!(error.problem(), DecodeProblem::UnknownCoordinatorRecord(_)) => {
            Ok(None)
        }
        Err(error) => Err(error.to_string()),
    }
}
