//! A real core beside its model, for tests. A test makes the core look wrong: it changes an outcome,
//! or lets the core's clock run at another speed.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::{CoordinatorStep, Decision, Leadership, Occasion};
use milena_group::{Cluster, FixedCluster, Groups, Reply, Settings};
use milena_machine::{Decide, Now};
use milena_types::{Instant, LeaderEpoch, Offset, Timestamp};

use super::members::Members;
use super::{GroupDecision, Model};
use crate::oracle::state::examples::{fires, on_a_node};
use crate::oracle::state::written::Written;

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

        let shown: [(&dyn Any, &dyn Any); 2] = [
            (&story.core, &(leadership, loaded)),
            (&story.core, &decision),
        ];
        assert_eq!(fires(&node, &Written::default(), &shown), [rule]);
    });
}

fn leadership() -> Leadership {
    Leadership {
        partition: String::new(),
        epoch: LeaderEpoch(0),
    }
}

fn at(time: Duration) -> Now {
    Now {
        monotonic: Instant(0).after(time),
        wall: Timestamp(time.as_millis() as i64),
    }
}
