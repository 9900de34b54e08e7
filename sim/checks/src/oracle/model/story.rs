//! Committed logs, and a real core beside its model, for tests. A test makes the core look wrong: it changes an outcome,
//! or lets the core's clock run at another speed.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression, EndMarker};
use milena_broker::{CoordinatorStep, Decision, Leadership, Occasion, ReplicaView};
use milena_group::{Cluster, FixedCluster, Groups, Reply, Settings};
use milena_machine::{Decide, Now};
use milena_types::{
    Instant, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp, TopicPartition,
};

use super::Verdicts;
use super::coordinators::{GroupDecision, Model};
use super::groups::Coordinators;
use super::ledger::Ledger;
use super::members::Members;
use super::partition::Partition;
use crate::oracle::Audit;
use crate::oracle::history::TP;
use crate::oracle::state::examples::{PARTITION, fires, on_a_node};
use crate::oracle::state::written::{Written, batches_in};

pub(super) const SECOND: Duration = Duration::from_secs(1);

type Request<M> = <<M as Model>::Core as Decide>::Request;
type Outcome<C> =
    milena_machine::Outcome<<C as Decide>::Record, u64, <C as Decide>::Reply, <C as Decide>::Job>;

pub(super) struct Story<M: Model> {
    pub core: M::Core,
    model: M,
    surroundings: Box<dyn Fn() -> Box<dyn Any>>,
    time: Duration,
    next_token: u64,
}

impl<M> Story<M>
where
    M: Model<Core: Decide<Token = u64, Request: Clone>>,
    M::Decision: From<Decision<Request<M>, Outcome<M::Core>>>,
{
    pub(super) fn new(
        mut core: M::Core,
        activate: fn(&mut M::Core, Now) -> Outcome<M::Core>,
        surroundings: impl Fn() -> Box<dyn Any> + 'static,
    ) -> Story<M> {
        let outcome = activate(&mut core, at(Duration::ZERO));
        let mut story = Story {
            core,
            model: M::load(Some(&[])).unwrap(),
            surroundings: Box::new(surroundings),
            time: Duration::ZERO,
            next_token: 0,
        };
        assert!(story.show(Occasion::Activation, outcome).is_ok());
        story
    }

    pub(super) fn ask(&mut self, request: Request<M>) -> Result<(), M::Problem> {
        self.ask_and_falsify(request, |_| {})
    }

    pub(super) fn ask_and_falsify(
        &mut self,
        request: Request<M>,
        falsify: impl FnOnce(&mut Outcome<M::Core>),
    ) -> Result<(), M::Problem> {
        let token = self.next_token;
        self.next_token += 1;
        let mut outcome = self.core.decide(token, request.clone(), at(self.time));
        falsify(&mut outcome);
        self.show(Occasion::Request(token, request), outcome)
    }

    /// Lets `span` pass, while the core believes that `believed` has passed.
    pub(super) fn pass(&mut self, span: Duration, believed: Duration) -> Result<(), M::Problem> {
        let outcome = self.core.expire(at(self.time + believed));
        self.time += span;
        self.show(Occasion::Deadline, outcome)?;
        self.show(Occasion::Rest, milena_machine::Outcome::nothing())
    }

    fn show(
        &mut self,
        occasion: Occasion<Request<M>>,
        outcome: Outcome<M::Core>,
    ) -> Result<(), M::Problem> {
        for record in &outcome.records {
            self.core.apply(record, Offset::ZERO);
        }

        let decision = Decision {
            leadership: leadership(),
            occasion,
            now: at(self.time),
            is_committed: true,
            surroundings: (self.surroundings)(),
            outcome,
        };
        self.model.judge(&self.core, &decision.into())
    }
}

/// A group coordinator that keeps offsets for five seconds.
pub(super) fn of_groups<M: Model<Core = Groups, Decision = GroupDecision>>() -> Story<M> {
    let settings = Settings {
        min_session_timeout: Duration::ZERO,
        max_session_timeout: 60 * SECOND,
        initial_rebalance_delay: Duration::ZERO,
        max_size: 10,
        offset_metadata_max_bytes: 100,
        offsets_retention: 5 * SECOND,
        offsets_retention_check_interval: SECOND,
    };
    let cluster: Arc<dyn Cluster> = Arc::new(FixedCluster::default());
    let surroundings = move || -> Box<dyn Any> { Box::new((settings, cluster.clone())) };
    Story::new(Groups::new(settings), Groups::activate, surroundings)
}

/// Asserts that only `rule` is broken if a new group coordinator answers `request` with `reply`.
pub(super) fn assert_breaks(request: milena_group::Request, reply: Reply, rule: &'static str) {
    on_a_node(async move |node| {
        let story = of_groups::<Members>();
        let leadership = leadership();
        let loaded = CoordinatorStep::Loaded {
            end: Offset::ZERO,
            last_epoch: None,
            compare: Box::new(|_| Ok(())),
        };
        let decision: GroupDecision = Decision {
            leadership: leadership.clone(),
            occasion: Occasion::Request(0, request),
            now: at(Duration::ZERO),
            is_committed: true,
            surroundings: (story.surroundings)(),
            outcome: milena_machine::Outcome::reply(0, reply),
        };

        let steps: [&dyn Any; 2] = [&(leadership, loaded), &decision];
        let mut model = Coordinators::default();
        let mut fired = broken(|verdicts| {
            for step in steps {
                let audit = Audit {
                    node: &node,
                    state: &story.core,
                    step,
                    written: &Written::default(),
                };
                model.audit(&audit, verdicts);
            }
        });

        let shown = steps.map(|step| (&story.core as &dyn Any, step));
        fired.extend(fires(&node, &Written::default(), &shown));
        assert_eq!(fired, [rule]);
    });
}

fn leadership() -> Leadership {
    Leadership {
        partition: String::new(),
        epoch: LeaderEpoch(0),
    }
}

pub(super) fn at(time: Duration) -> Now {
    Now {
        monotonic: Instant(0).after(time),
        wall: Timestamp(time.as_millis() as i64),
    }
}

/// The rules that `check` finds broken, each once.
pub(super) fn broken(check: impl FnOnce(&mut Verdicts)) -> Vec<&'static str> {
    let mut verdicts = Verdicts::default();
    check(&mut verdicts);

    let broken = verdicts.0.iter().filter(|(_, result)| result.is_err());
    Vec::from_iter(BTreeSet::from_iter(broken.map(|(rule, _)| rule.id)))
}

/// A batch with one record.
#[derive(Default)]
pub(super) struct Entry {
    key: &'static str,
    is_tombstone: bool,
    time: i64,
    transaction: Option<ProducerId>,
    commits: Option<bool>,
}

impl Entry {
    pub(super) fn at(self, time: i64) -> Entry {
        Entry { time, ..self }
    }

    fn build(&self, offset: Offset) -> Bytes {
        let time = Timestamp(self.time);
        let mut builder = BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(0));
        if let Some(id) = self.transaction {
            builder = builder.producer(id, ProducerEpoch(0), Sequence(0));
            builder = builder.transactional(true);
        }

        if let Some(committed) = self.commits {
            let marker = EndMarker {
                committed,
                coordinator_epoch: 0,
            };
            builder = builder.control(true);
            builder.append_control(time, marker.kind(), &marker.value());
        } else {
            let value = (!self.is_tombstone).then_some(&b"value"[..]);
            builder.append(time, Some(self.key.as_bytes()), value, &[]);
        }
        builder.build(offset)
    }
}

pub(super) fn plain(key: &'static str) -> Entry {
    Entry {
        key,
        ..Entry::default()
    }
}

pub(super) fn tombstone(key: &'static str) -> Entry {
    Entry {
        is_tombstone: true,
        ..plain(key)
    }
}

pub(super) fn in_transaction(producer: i64, key: &'static str) -> Entry {
    Entry {
        transaction: Some(ProducerId(producer)),
        ..plain(key)
    }
}

pub(super) fn marker(producer: i64, commits: bool) -> Entry {
    Entry {
        commits: Some(commits),
        ..in_transaction(producer, "")
    }
}

/// A ledger with one partition, in which the leader of epoch 1 has committed some batches.
pub(super) struct Log {
    pub ledger: Ledger,
    batches: Vec<Arc<Batch>>,
}

impl Log {
    pub(super) fn of<const N: usize>(entries: [Entry; N]) -> Log {
        let built = (0..)
            .zip(&entries)
            .map(|(at, entry)| entry.build(Offset(at)));
        let batches = batches_in(&Vec::from_iter(built)).map(Arc::new).collect();
        let plan = "milena-plan form=2\nworld seed=0\ntopic".parse().unwrap();
        let mut log = Log {
            ledger: Ledger::new(&plan),
            batches,
        };

        let view = log.view();
        let verdicts = &mut Verdicts::default();
        let ledger = &mut log.ledger;
        let name = TopicPartition {
            topic: TP.topic(),
            partition: TP.index(),
        };
        ledger.open(0, PARTITION, &name, Duration::ZERO);
        ledger.follow_commits(PARTITION, &view, Some(&log.batches), verdicts);
        ledger.follow_view(0, PARTITION, (Duration::ZERO, view), verdicts);
        log
    }

    /// The rules that break if a replica has committed the batches of `other`.
    pub(super) fn replace(&mut self, other: Log) -> Vec<&'static str> {
        let own = Some(&other.batches[..]);
        broken(|all| {
            self.ledger
                .follow_commits(PARTITION, &other.view(), own, all)
        })
    }

    pub(super) fn view(&self) -> ReplicaView {
        let end = Offset(self.batches.len() as i64);
        ReplicaView {
            leader_epoch: LeaderEpoch(1),
            is_leader: true,
            log_start: Offset::ZERO,
            high_watermark: end,
            committed_epoch: Some(LeaderEpoch(0)),
            log_end: end,
            last_epoch: Some(LeaderEpoch(0)),
        }
    }

    pub(super) fn partition(&self) -> &Partition {
        self.ledger.get(PARTITION).unwrap()
    }

    pub(super) fn partition_mut(&mut self) -> &mut Partition {
        self.ledger.get_mut(PARTITION).unwrap()
    }

    /// The batches at `offsets`.
    pub(super) fn bytes(&self, offsets: &[usize]) -> Bytes {
        let batches = offsets.iter().map(|at| self.batches[*at].bytes.clone());
        Vec::from_iter(batches).concat().into()
    }
}
