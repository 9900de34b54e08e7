//! What a test says about its cluster, its application and its seeds.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use milena_client::NewTopic;
use milena_runtime::BoxFuture;

use super::choice::Choice;
use super::draw::WARM_UP;
use super::{Error, Process};
use milena_sim_cluster::client::BROKERS_CHOICE;
use milena_sim_cluster::plan::{Args, Plan, PlanError, Service, ServiceKind};

/// Code of the test or of its application.
pub(super) type Program<S> =
    Arc<dyn Fn(Process, Arc<S>) -> BoxFuture<'static, Result<(), Error>> + Send + Sync>;

/// A test of an application under faults. [`Simulation::check`] runs it.
///
/// `S` stands for all that is outside Kafka and survives crashes, such as a database. Each run has
/// a new one, which all programs share.
#[must_use = "`check` runs the simulation"]
pub struct Simulation<S = ()> {
    pub(super) new_state: Arc<dyn Fn() -> S + Send + Sync>,
    pub(super) topics: Vec<NewTopic>,
    pub(super) inputs: Vec<Program<S>>,
    /// The program of each machine.
    pub(super) machines: Vec<Program<S>>,
    pub(super) timeout: Duration,
    pub(super) blocked_after: Duration,
    pub(super) shrink_runs: u32,
    pub(super) choice: Choice,
    nodes: u16,
    settings: Args,
    fault_time: Duration,
}

impl Default for Simulation {
    fn default() -> Simulation {
        Simulation::new()
    }
}

impl Simulation {
    /// A simulation of an application that keeps everything in Kafka.
    pub fn new() -> Simulation {
        Simulation::with_state(|| ())
    }
}

impl<S: Send + Sync + 'static> Simulation<S> {
    /// A simulation in which each run begins with a call of `new_state`.
    pub fn with_state(new_state: impl Fn() -> S + Send + Sync + 'static) -> Simulation<S> {
        Simulation {
            new_state: Arc::new(new_state),
            topics: Vec::new(),
            inputs: Vec::new(),
            machines: Vec::new(),
            timeout: Duration::from_secs(180),
            blocked_after: Duration::from_secs(30),
            shrink_runs: 40,
            nodes: 3,
            settings: Args::new(),
            fault_time: Duration::from_secs(10),
            choice: Choice::Seeds(0..20),
        }
    }

    /// The number of brokers, from 1 to 9; 3 by default.
    pub fn nodes(mut self, nodes: u16) -> Self {
        self.nodes = nodes;
        self
    }

    /// A property of the brokers.
    pub fn setting(mut self, key: &str, value: &str) -> Self {
        self.settings = self.settings.with(key, value);
        self
    }

    /// A topic that exists before any program starts. It has up to three replicas.
    pub fn topic(self, name: &str, partitions: i32) -> Self {
        self.topic_with(NewTopic::new(name, partitions, BROKERS_CHOICE))
    }

    /// As [`Simulation::topic`], with settings.
    pub fn topic_with(mut self, topic: NewTopic) -> Self {
        self.topics.push(topic);
        self
    }

    /// Adds `count` machines that run `program`, at most nine in all. They are called `app1`,
    /// `app2` and so on. Faults strike them, and `program` starts again whenever it has ended.
    pub fn machines<F, Fut>(mut self, count: u16, program: F) -> Self
    where
        F: Fn(Process, Arc<S>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<(), Error>> + Send + 'static,
    {
        let copies = std::iter::repeat_n(boxed(program), count.into());
        self.machines.extend(copies);
        self
    }

    /// Runs `program` once, while faults happen, on a machine that has none itself. The check waits
    /// for its end. An error fails the test.
    pub fn input<F, Fut>(mut self, program: F) -> Self
    where
        F: Fn(Process, Arc<S>) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<(), Error>> + Send + 'static,
    {
        self.inputs.push(boxed(program));
        self
    }

    /// The seeds to try; `0..20` by default.
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.choice = Choice::Seeds(seeds);
        self
    }

    /// Runs the plan with this text instead of seeds.
    pub fn plan(mut self, text: &str) -> Self {
        self.choice = Choice::Plan(text.to_owned());
        self
    }

    /// For how much virtual time faults happen; 10 s by default.
    pub fn faults_for(mut self, span: Duration) -> Self {
        self.fault_time = span;
        self
    }

    /// How much virtual time the inputs and the check may take after the faults; 180 s by default.
    pub fn timeout(mut self, span: Duration) -> Self {
        self.timeout = span;
        self
    }

    /// How much real time one second of virtual time may take; 30 s by default. After that, a task
    /// counts as blocked.
    pub fn blocked_after(mut self, span: Duration) -> Self {
        self.blocked_after = span;
        self
    }

    /// The most runs for making a failing plan smaller; 40 by default.
    pub fn shrink_runs(mut self, runs: u32) -> Self {
        self.shrink_runs = runs;
        self
    }

    /// The plan of its machines, without faults.
    pub(super) fn calm_plan(&self) -> Result<Plan, String> {
        if !(1..=9).contains(&self.machines.len()) {
            let count = self.machines.len();
            return Err(format!("it needs 1 to 9 `machines`, and has {count}"));
        }
        if self.fault_time < Duration::from_millis(1) {
            return Err("`faults_for` must be at least 1 ms".to_owned());
        }

        let safety = WARM_UP.saturating_add(self.fault_time);
        let application = Service {
            kind: ServiceKind::App,
            instances: self.machines.len() as u16,
            args: Args::new(),
        };
        let mut plan = Plan {
            safety_ms: u64::try_from(safety.as_millis()).unwrap_or(u64::MAX),
            nodes: self.nodes,
            services: vec![application],
            ..Plan::default()
        };
        if !self.settings.is_empty() {
            plan.knobs.push(self.settings.clone());
        }

        // The reader of plans knows all limits and properties.
        let checked = plan.to_string().parse::<Plan>();
        checked.map_err(|error| PlanError { line: 0, ..error }.to_string())
    }
}

pub(super) fn boxed<S, F, Fut>(program: F) -> Program<S>
where
    F: Fn(Process, Arc<S>) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Result<(), Error>> + Send + 'static,
{
    Arc::new(move |process, state| Box::pin(program(process, state)))
}
