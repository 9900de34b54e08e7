//! The core of group coordinators, and the format of its records: that of Kafka's
//! `__consumer_offsets`.

use std::sync::Arc;

use milena_batch::EndMarker;
use milena_config::GroupsConfig;
use milena_coordinator::{Coordinator, Entry, Outcome, Producer, Rules};
use milena_group::{Groups, Record, Request, Transaction};
use milena_machine::{Note, Now};
use milena_wire::group_record::GroupRecord;
use milena_wire::{DecodeProblem, KeyValue};

use super::group_core::{ClusterSource, GroupCore};

/// The rules of group coordinators.
pub(crate) struct GroupRules {
    settings: milena_group::Settings,
    source: Arc<ClusterSource>,
}

impl GroupRules {
    pub(crate) fn new(config: &GroupsConfig, source: ClusterSource) -> GroupRules {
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
        }
    }
}

impl Rules for GroupRules {
    type Core = GroupCore;

    fn new_core(&self) -> GroupCore {
        GroupCore {
            groups: Groups::new(self.settings),
            source: self.source.clone(),
        }
    }

    fn activate(&self, core: &mut GroupCore, now: Now) -> Outcome<GroupRules> {
        core.with_cluster(|groups| groups.activate(now))
    }

    fn only_writes(&self, request: &Request) -> bool {
        Groups::only_writes(request)
    }

    fn encode(&self, record: &Record) -> Result<Entry, String> {
        let encoded = |of: &GroupRecord| {
            of.encode(record.value_version())
                .map_err(|error| error.to_string())
        };

        match record {
            Record::Plain(of) => Ok(Entry::Plain(encoded(of)?)),
            Record::Transactional(transaction, of) => {
                let producer = Producer {
                    id: transaction.producer_id,
                    epoch: transaction.producer_epoch,
                };
                Ok(Entry::Transactional(producer, encoded(of)?))
            }
            Record::End {
                transaction,
                is_committed,
                coordinator_epoch,
            } => {
                let producer = Producer {
                    id: transaction.producer_id,
                    epoch: transaction.producer_epoch,
                };
                let marker = EndMarker {
                    committed: *is_committed,
                    coordinator_epoch: *coordinator_epoch,
                };
                Ok(Entry::End(producer, marker))
            }
        }
    }

    fn decode(&self, entry: Entry) -> Result<Option<Record>, String> {
        let transaction = |of: Producer| Transaction {
            producer_id: of.id,
            producer_epoch: of.epoch,
        };

        Ok(match entry {
            Entry::Plain(record) => decoded(&record)?.map(Record::Plain),
            Entry::Transactional(producer, record) => {
                decoded(&record)?.map(|record| Record::Transactional(transaction(producer), record))
            }
            Entry::End(producer, marker) => {
                let EndMarker {
                    committed: is_committed,
                    coordinator_epoch,
                } = marker;
                Some(Record::End {
                    transaction: transaction(producer),
                    is_committed,
                    coordinator_epoch,
                })
            }
        })
    }

    fn start(&self, Note { line, is_warning }: Note, _: &Coordinator<GroupRules>) {
        if is_warning {
            tracing::warn!("{line}")
        } else {
            tracing::info!("{line}")
        }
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
