//! The core of transaction coordinators, and the format of its records: that of Kafka's
//! `__transaction_state`.

use std::any::Any;
use std::sync::Arc;

use milena_coordinator::{Coordinator, Entry, Outcome, Rules};
use milena_machine::Now;
use milena_probe::reachable;
use milena_runtime::{Lane, Runtime, Shared};
use milena_transaction::{Job, Record, Reply, Request, Settings, Transactions};
use milena_types::{LeaderEpoch, Offset, TopicPartition};
use milena_wire::{DecodeProblem, KeyValue, Str};

use crate::controller::producer_ids::ProducerIds;
use crate::coordinators::marker_queue::Owner;
use crate::coordinators::marker_sender::MarkerSender;
use crate::recorder::Recorder;

/// The rules of transaction coordinators in one leader epoch.
pub(crate) struct TransactionRules {
    pub(crate) settings: Settings,
    pub(crate) leader_epoch: LeaderEpoch,
    /// The level of the feature `transaction.version`.
    pub(crate) level: Shared<i16>,
    pub(crate) runtime: Runtime,
    pub(crate) markers: MarkerSender,
    pub(crate) producer_ids: Arc<ProducerIds>,
    pub(crate) recorder: Recorder,
}

impl TransactionRules {
    fn current_settings(&self) -> Settings {
        Settings {
            transaction_version: self.level.with_now(|level| *level),
            ..self.settings
        }
    }
}

impl Rules for TransactionRules {
    type Core = Transactions;

    fn new_core(&self) -> Transactions {
        Transactions::new(self.current_settings(), self.leader_epoch)
    }

    fn activate(&self, core: &mut Transactions, now: Now) -> Outcome<TransactionRules> {
        reachable!("transactions: a coordinator has loaded");
        core.activate(now)
    }

    fn only_writes(&self, request: &Request) -> bool {
        Transactions::only_writes(request)
    }

    fn proof_of_leadership(reply: &Reply) -> Option<Record> {
        reply.is_final_error().then(Record::without_effect)
    }

    fn encode(&self, record: &Record) -> Result<Entry, String> {
        record
            .encode()
            .map(Entry::Plain)
            .map_err(|error| error.to_string())
    }

    fn decode(&self, entry: Entry) -> Result<Option<Record>, String> {
        let Entry::Plain(KeyValue { key, value }) = entry else {
            return Ok(None);
        };

        match Record::decode(&key, value.as_ref()) {
            Ok(record) => Ok(Some(record)),
            // a downgrade leaves records of newer versions behind
            Err(error) if matches!(error.problem(), DecodeProblem::UnknownCoordinatorRecord(_)) => {
                Ok(None)
            }
            Err(error) => Err(error.to_string()),
        }
    }

    fn compare(&self, core: &Transactions, replayed: &Transactions) -> Result<(), String> {
        core.compare(replayed)
    }

    fn surroundings(&self) -> Box<dyn Any> {
        Box::new(self.current_settings())
    }

    fn start(&self, job: Job, coordinator: &Coordinator<TransactionRules>) {
        match job {
            Job::WriteMarkers {
                transactional_id,
                decision,
                marker,
            } => {
                reachable!("transactions: markers are due");
                let transaction = Decided {
                    coordinator: coordinator.clone(),
                    transactional_id,
                    decision,
                };
                self.markers.add(Arc::new(transaction), &marker);
            }
            Job::AllocateProducerIds => {
                let ids = self.producer_ids.clone();
                let coordinator = coordinator.clone();
                self.runtime.spawn(Lane::Data, "producer-id", async move {
                    // without an id, the core asks again when it needs one
                    if let Ok(id) = ids.next().await {
                        coordinator.inform(Request::ProducerIds(vec![id]));
                    }
                });
            }
            Job::Log(note) => {
                if note.is_warning {
                    tracing::warn!("{}", note.line);
                } else {
                    tracing::info!("{}", note.line);
                }
                self.recorder.record_note(&note);
            }
        }
    }
}

/// A decided transaction that waits for its markers.
struct Decided {
    coordinator: Coordinator<TransactionRules>,
    transactional_id: Str,
    decision: Offset,
}

impl Owner for Decided {
    fn written(&self, partitions: Vec<TopicPartition>) {
        reachable!("transactions: a marker was written");
        self.coordinator.inform(Request::MarkersWritten {
            transactional_id: self.transactional_id.clone(),
            decision: self.decision,
            partitions,
        });
    }

    fn is_stopped(&self) -> bool {
        self.coordinator.is_stopped()
    }
}
