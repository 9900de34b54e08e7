//! Random histories: producers of both versions, some of them fenced, requests and reports that
//! arrive again or late, timeouts, and new coordinators at any time.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use milena_probe::Hook;
use milena_types::{ProducerEpoch, ProducerId, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::transaction_record::TransactionRecord;
use proptest::prelude::*;
use proptest::test_runner::TestRunner;

use super::{Markers, NEW, Producer, World, init_request, transaction};
use crate::status::Status;
use crate::transaction::Transaction;
use crate::{Record, Reply, Request};

const IDS: [&str; 2] = ["a", "b"];
/// Each transactional id has one client of version 1 and two of version 2.
const CLIENTS: usize = 6;

/// What the histories must contain to show anything.
const EVENTS: [&str; 8] = [
    "a coordinator completed the transaction of an earlier one",
    "a fenced producer could not take over a transaction",
    "a new producer aborted the transaction of the last one",
    "a producer got a new id because its epochs were exhausted",
    "a request waited for the end of a transaction",
    "a transaction timed out",
    "a transactional id expired",
    "markers of an earlier transaction were reported late",
];

#[derive(Clone, Debug)]
enum Step {
    /// A client starts, or goes on with its id and epoch.
    Init {
        client: usize,
        goes_on: bool,
    },
    Add {
        client: usize,
        partition: i32,
    },
    End {
        client: usize,
        committed: bool,
    },
    /// A whole transaction of one partition, up to its markers.
    Transaction {
        client: usize,
        partition: i32,
        committed: bool,
    },
    /// An earlier request arrives again.
    Repeat(prop::sample::Index),
    /// Markers are written to some partitions (a bit for each), and reported. They may be of any
    /// decision so far.
    Markers {
        which: prop::sample::Index,
        partitions: u8,
    },
    /// The markers of the last decision are written.
    LastMarkers,
    Pass {
        seconds: u64,
    },
    FailOver,
}

fn step() -> impl Strategy<Value = Step> {
    let client = || 0..CLIENTS;
    prop_oneof![
        2 => (client(), any::<bool>()).prop_map(|(client, goes_on)| Step::Init { client, goes_on }),
        6 => (client(), 0..3).prop_map(|(client, partition)| Step::Add { client, partition }),
        5 => (client(), any::<bool>()).prop_map(|(client, committed)| Step::End { client, committed }),
        6 => (client(), 0..3, any::<bool>())
            .prop_map(|(client, partition, committed)| Step::Transaction { client, partition, committed }),
        3 => any::<prop::sample::Index>().prop_map(Step::Repeat),
        3 => (any::<prop::sample::Index>(), any::<u8>())
            .prop_map(|(which, partitions)| Step::Markers { which, partitions }),
        6 => Just(Step::LastMarkers),
        1 => prop::sample::select(vec![1, 30, 61, 7 * 86_400]).prop_map(|seconds| Step::Pass { seconds }),
        1 => Just(Step::FailOver),
    ]
}

struct History {
    w: World,
    producers: [Producer; CLIENTS],
    /// The client that got each epoch.
    owners: BTreeMap<Producer, usize>,
    requests: Vec<Request>,
    /// The requests that wait, with their clients.
    waiting: BTreeMap<u64, usize>,
    /// All markers that were ever to be written, with the offset of their decision.
    markers: Vec<(usize, Markers)>,
    /// The markers that were written, by the offset of their decision.
    written: BTreeSet<(usize, TopicPartition)>,
    /// The number of records that were checked, and the last of each id.
    checked: usize,
    last: BTreeMap<Str, (usize, Transaction)>,
}

impl History {
    /// The epochs of the first id are nearly exhausted.
    fn new(transaction_version: i16, first_epoch: i16) -> History {
        let mut w = World::new(transaction_version);
        w.init(IDS[0], NEW);
        let state = Transaction {
            producer_epoch: ProducerEpoch(first_epoch),
            ..state_at(&w, 0).1.unwrap()
        };

        let TransactionRecord::TransactionLog(key, _) =
            Record::decode(&w.log[0].key, None).unwrap().record;
        let record = TransactionRecord::TransactionLog(key, Some(state.to_record(0)));
        w.log.push(
            Record {
                record,
                value_version: 0,
            }
            .encode()
            .unwrap(),
        );

        w.fail_over();
        History {
            w,
            producers: [NEW; CLIENTS],
            owners: BTreeMap::new(),
            requests: Vec::new(),
            waiting: BTreeMap::new(),
            markers: Vec::new(),
            written: BTreeSet::new(),
            checked: 0,
            last: BTreeMap::new(),
        }
    }

    fn run(&mut self, step: &Step) {
        match step {
            Step::Init { client, goes_on } => {
                let expected = if *goes_on {
                    self.producers[*client]
                } else {
                    NEW
                };
                let request = init_request(id_of(*client), expected);
                let request = InitProducerIdRequest {
                    transaction_timeout_ms: 60_000,
                    ..request
                };

                let new_producer_id = self.w.next_id();
                self.send(
                    *client,
                    Request::InitProducerId {
                        version: 5,
                        request,
                        new_producer_id,
                    },
                );
            }
            Step::Add { client, partition } => {
                let version = if is_new(*client) { 5 } else { 3 };
                let topics: &[(&str, &[i32])] = &[("t", &[*partition])];
                let transaction = transaction(id_of(*client), self.producers[*client], topics);
                self.send(
                    *client,
                    Request::AddPartitions {
                        version,
                        transaction,
                    },
                );
            }
            Step::End { client, committed } => {
                let (producer_id, producer_epoch) = self.producers[*client];
                let request = EndTxnRequest {
                    transactional_id: Str::copy_from(id_of(*client)),
                    producer_id,
                    producer_epoch,
                    committed: *committed,
                    ..Default::default()
                };

                let version = if is_new(*client) { 5 } else { 4 };
                self.send(*client, Request::EndTxn { version, request });
            }
            Step::Transaction {
                client,
                partition,
                committed,
            } => {
                self.run(&Step::Add {
                    client: *client,
                    partition: *partition,
                });
                self.run(&Step::End {
                    client: *client,
                    committed: *committed,
                });
            }
            Step::Repeat(which) if !self.requests.is_empty() => {
                let mut request = which.get(&self.requests).clone();
                if let Request::InitProducerId {
                    new_producer_id, ..
                } = &mut request
                {
                    *new_producer_id = self.w.next_id();
                }

                // the client does not read this reply
                self.w.send(request);
            }
            Step::Markers { which, partitions } if !self.markers.is_empty() => {
                let (decision, markers) = which.get(&self.markers).clone();
                let is_chosen = |(bit, _): &(usize, TopicPartition)| partitions & (1 << bit) != 0;
                let chosen = markers
                    .partitions()
                    .into_iter()
                    .enumerate()
                    .filter(is_chosen);
                self.write(
                    decision,
                    &markers,
                    chosen.map(|(_, partition)| partition).collect(),
                );
            }
            Step::LastMarkers => {
                if let Some((decision, markers)) = self.markers.last().cloned() {
                    self.write(decision, &markers, markers.partitions());
                }
            }
            Step::Pass { seconds } => self.w.pass(Duration::from_secs(*seconds)),
            Step::FailOver => self.fail_over(),
            Step::Repeat(_) | Step::Markers { .. } => {}
        }

        self.settle();
    }

    fn send(&mut self, client: usize, request: Request) {
        self.requests.push(request.clone());
        let producer = self.producers[client];
        let records = self.w.log.len();
        let is_current = self
            .state(id_of(client))
            .is_none_or(|state| (state.producer_id.0, state.producer_epoch.0) == producer);
        let is_takeover = matches!(&request, Request::InitProducerId { request, .. } if request.producer_id == -1);
        let token = self.w.send(request);
        if !is_current && !is_takeover {
            assert_eq!(self.w.log.len(), records, "an old epoch changed something");
        }

        self.waiting.insert(token, client);
    }

    fn write(&mut self, decision: usize, markers: &Markers, partitions: Vec<TopicPartition>) {
        self.written.extend(
            partitions
                .iter()
                .map(|partition| (decision, partition.clone())),
        );
        self.w.report(markers, partitions);
        self.check_log();
    }

    fn fail_over(&mut self) {
        self.check_replay();
        self.waiting.clear();
        self.w.fail_over();
    }

    /// Takes new records, markers and replies.
    fn settle(&mut self) {
        self.check_log();
        for markers in std::mem::take(&mut self.w.markers) {
            let is_of_id = |offset: &usize| state_at(&self.w, *offset).0 == markers.id;
            let decision = (0..self.w.log.len()).rev().find(is_of_id).unwrap();
            let state = state_at(&self.w, decision).1.unwrap();
            let marker = (markers.marker.producer_id, markers.marker.producer_epoch);
            assert_eq!(marker, (state.producer_id.0, state.producer_epoch.0));
            assert_eq!(
                state.status.prepared(),
                Some(markers.marker.transaction_result)
            );
            self.markers.push((decision, markers));
        }

        let replies = &mut self.w.replies;
        let answered: Vec<_> = self
            .waiting
            .extract_if(.., |token, _| replies.contains_key(token))
            .collect();

        for (token, client) in answered {
            let (error, producer) = match &self.w.replies[&token] {
                Reply::InitProducerId(reply) => {
                    (reply.error_code, (reply.producer_id, reply.producer_epoch))
                }
                Reply::EndTxn(reply) => {
                    (reply.error_code, (reply.producer_id, reply.producer_epoch))
                }
                _ => continue,
            };

            if error == 0 && producer != NEW {
                let owner = *self.owners.entry(producer).or_insert(client);
                assert_eq!(owner, client, "two clients have the epoch {producer:?}");
                self.producers[client] = producer;
            }
        }
    }

    fn state(&self, id: &str) -> Option<&Transaction> {
        self.w
            .core
            .entries
            .get(&Str::copy_from(id))
            .map(|entry| &entry.state)
    }

    fn check_replay(&self) {
        let replayed = self.w.replayed();
        let states = |core: &crate::Transactions| -> Vec<(Str, Transaction)> {
            core.entries
                .iter()
                .map(|(id, entry)| (id.clone(), entry.state.clone()))
                .collect()
        };
        assert_eq!(states(&replayed), states(&self.w.core));
    }

    /// Checks the new records in the log. A marker that is written later does not count.
    fn check_log(&mut self) {
        while self.checked < self.w.log.len() {
            let (id, state) = state_at(&self.w, self.checked);
            let before = self.last.remove(&id);
            if let Some((offset, before)) = &before {
                self.check_successor(*offset, before, state.as_ref());
            }

            self.last
                .extend(state.map(|state| (id, (self.checked, state))));
            self.checked += 1;
        }
    }

    fn check_successor(&self, offset: usize, before: &Transaction, after: Option<&Transaction>) {
        let status = after.map(|state| state.status);
        match before.status {
            Status::PrepareCommit => assert_eq!(status, Some(Status::CompleteCommit)),
            Status::PrepareAbort => assert_eq!(status, Some(Status::CompleteAbort)),
            Status::Ongoing => assert!(status.is_some(), "an open transaction expired"),
            _ => assert_ne!(
                status,
                Some(Status::CompleteCommit),
                "there was nothing to commit"
            ),
        }

        if before.status.prepared().is_some() {
            for (topic, partitions) in before.partitions.topics() {
                for index in partitions {
                    let marker = (offset, super::partition(&topic, index));
                    assert!(
                        self.written.contains(&marker),
                        "complete without the marker of {topic:?}-{index}"
                    );
                }
            }
        }

        assert!(
            after.is_none_or(|after| is_successor(before, after)),
            "{before:?} then {after:?}"
        );
    }

    /// Everything ends once markers can be written.
    fn check_liveness(&mut self) {
        for _ in 0..3 {
            self.w.pass(Duration::from_secs(61));
            self.w.ask(Request::ProducerIds(
                (0..4).map(|n| ProducerId(1_000_000 + n)).collect(),
            ));
            self.settle();
            for (decision, markers) in self.markers.clone() {
                self.write(decision, &markers, markers.partitions());
            }
        }

        for (id, entry) in self.w.core.entries.iter() {
            let status = entry.state.status;
            assert!(
                status != Status::Ongoing && status.prepared().is_none(),
                "{id:?} is still {status:?}"
            );
        }
    }
}

/// The transactional id and state in the record at `offset`.
fn state_at(w: &World, offset: usize) -> (Str, Option<Transaction>) {
    let entry = &w.log[offset];
    let TransactionRecord::TransactionLog(key, value) =
        Record::decode(&entry.key, entry.value.as_ref())
            .unwrap()
            .record;
    (
        key.transactional_id,
        value.map(|value| Transaction::from_record(&value).unwrap()),
    )
}

/// Epochs of a producer id never fall, and a new id starts with epoch 0.
fn is_successor(before: &Transaction, after: &Transaction) -> bool {
    if before.producer_id == after.producer_id {
        before.producer_epoch <= after.producer_epoch
    } else {
        after.producer_epoch == ProducerEpoch(0)
    }
}

fn id_of(client: usize) -> &'static str {
    IDS[client % 2]
}

fn is_new(client: usize) -> bool {
    client >= 2
}

/// The events that the rules marked.
#[derive(Default)]
struct Events(RefCell<BTreeSet<&'static str>>);

impl Hook for Events {
    fn mark(&self, name: &'static str) {
        self.0.borrow_mut().insert(name);
    }
    fn buggify(&self, _: &'static str) -> bool {
        false
    }
    fn expensive(&self) -> bool {
        true
    }
}

#[test]
fn transactions_are_atomic_and_end() {
    let events = Rc::new(Events::default());
    milena_probe::install(Some(events.clone()));
    let config = ProptestConfig {
        cases: 500,
        ..ProptestConfig::with_source_file(file!())
    };
    let first_epoch = prop_oneof![Just(0), i16::MAX - 6..i16::MAX];
    let histories = (
        1..=2_i16,
        first_epoch,
        prop::collection::vec(step(), 1..150),
    );

    let result = TestRunner::new(config).run(&histories, |(version, first_epoch, steps)| {
        let mut history = History::new(version, first_epoch);
        for step in &steps {
            history.run(step);
        }

        history.check_liveness();
        history.check_replay();
        Ok(())
    });

    milena_probe::install(None);
    if let Err(error) = result {
        panic!("{error}");
    }

    let seen = events.0.borrow();
    let missing: Vec<_> = EVENTS
        .iter()
        .filter(|event| !seen.contains(*event))
        .collect();
    assert!(
        missing.is_empty(),
        "the histories never contained {missing:?}"
    );
}
