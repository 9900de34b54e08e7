//! Clients that draw single steps of Kafka's protocols, and expect nothing. All of them use the same
//! two topics, groups and transactional ids, so they fence each other, and features meet without a
//! story that plans it. Most steps are the natural next one. The others come in any order, with a
//! wrong epoch, at a former leader, or a second time.
//!
//! `oracle/model` judges the answers. `draw/steps.rs` draws the clients.

mod groups;
mod logs;
pub(crate) mod multitude;
mod producers;
pub(crate) mod stories;
mod topics;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use milena_client::{Client, TopicInfo};
use milena_rpc::RpcClient;
use milena_runtime::{BoxFuture, Runtime};
use milena_types::{NodeId, PartitionIndex};
use milena_wire::{Request, Str};
use milena_world::{Salt, Stream};

pub(crate) use logs::read_everything;

use crate::plan::act::STEPS;
use crate::plan::steps::Selection;
use crate::plan::topics::OF_STEPS as TOPICS;
use crate::plan::typed::{Arguments, arguments, words};
use crate::workload::operation::Operation;
use crate::workload::requests::Partition;
use crate::workload::{GROUP_KEY, RunContext, TRANSACTION_KEY, client, find_coordinator};

/// The ids of groups, and also the transactional ids.
const IDS: [&str; 2] = ["steps-x", "steps-y"];
/// How many of its last requests a client can send again.
const REMEMBERED: usize = 6;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: STEPS,
    what: "sends single requests of producers, members and operators in any order, on names that \
           all such clients share; `only=3,7,20-25` leaves out its other steps",
    guarantees: &["D9", "G6", "G12", "L16", "X2", "X7", "X10"],
    numbers: StepsArgs::NUMBERS,
    words: StepsArgs::WORDS,
    draw: |_| {},
    check: |args| StepsArgs::read(args).and(Selection::of(args)).map(drop),
    act: |context, runtime, args| {
        let selection = Selection::of(&args).expect("the plan was drawn or checked");
        Box::pin(run(context, runtime, StepsArgs::of(&args), selection))
    },
};

arguments! {
    pub(crate) struct StepsArgs {
        salt: u64,
        count: u32,
        scale_ms: i32,
        mostly: Subject,
    }
}

words! {
    /// What steps are about.
    Subject {
        Transactions = "transactions",
        Groups = "groups",
        Queues = "queues",
        Logs = "logs",
        Topics = "topics",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: StepsArgs, selection: Selection) {
    let mut actor = Actor::new(&context, &runtime, args.salt, args.scale_ms);
    let stream = |name: String| Stream::new(args.salt, Salt::Workload, &name);

    // Each step has its own random numbers, and one that is left out keeps its pause. So the others
    // stay much the same, and come at about the same times.
    for number in 0..args.count {
        if context.progress.is_over() {
            return;
        }

        actor.random = stream(format!("step {number}"));
        if selection.contains(number) && actor.step(args.mostly).await.is_some() {
            context.cluster.did(STEPS);
        }

        actor.random = stream(format!("pause {number}"));
        actor.pause().await;
    }
}

/// Who is to answer a request.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    AnyBroker,
    Group(Str),
    Transaction(Str),
    Leader(Partition),
}

type Resend = Box<dyn Fn(RpcClient) -> BoxFuture<'static, Option<()>> + Send + Sync>;

/// One client.
struct Actor {
    context: RunContext,
    runtime: Runtime,
    client: Client,
    random: Stream,
    /// All timeouts are about this long.
    scale_ms: i32,
    /// The topics that it uses, and the groups.
    topic_names: &'static [&'static str],
    group_ids: Vec<Str>,
    /// What it has last heard about the topics, and where it has found each target.
    topics: BTreeMap<Str, TopicInfo>,
    brokers: BTreeMap<Target, NodeId>,
    sent: VecDeque<(Target, Resend)>,
    producer: producers::Producer,
    member: groups::Member,
    /// Where it has last seen each log begin and end.
    ends: BTreeMap<Partition, (i64, i64)>,
}

impl Actor {
    fn new(context: &RunContext, runtime: &Runtime, salt: u64, scale_ms: i32) -> Actor {
        let scale_ms = scale_ms.clamp(100, 20_000);
        let timeout = Duration::from_millis(1_000 + 2 * scale_ms as u64);
        Actor {
            context: context.clone(),
            runtime: runtime.clone(),
            client: client(context, runtime, STEPS, timeout),
            random: Stream::new(salt, Salt::Workload, STEPS),
            scale_ms,
            topic_names: &TOPICS,
            group_ids: IDS.map(Str::from).into(),
            topics: BTreeMap::new(),
            brokers: BTreeMap::new(),
            sent: VecDeque::new(),
            producer: producers::Producer::default(),
            member: groups::Member::default(),
            ends: BTreeMap::new(),
        }
    }

    /// Performs a random step. `None` if it gets no answer.
    async fn step(&mut self, mostly: Subject) -> Option<()> {
        // Changes of topics are rare, or nothing else could last.
        let subject = match self.random.below(40) {
            0..22 => mostly,
            22 => Subject::Topics,
            _ => self.pick(&Subject::ALL[..4]),
        };
        match subject {
            _ if self.one_in(12) => self.send_again().await,
            Subject::Transactions => self.step_of_producer().await,
            Subject::Groups => self.step_of_member().await,
            Subject::Queues => self.step_of_worker().await,
            Subject::Logs => self.step_of_log().await,
            Subject::Topics => self.step_of_operator().await,
        }
    }

    fn one_in(&mut self, times: u64) -> bool {
        self.random.below(times) == 0
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len() as u64) as usize].clone()
    }

    /// What to add to an epoch or a sequence. It is mostly 0.
    fn slip(&mut self) -> i16 {
        if self.one_in(12) {
            self.pick(&[-1, -1, 1])
        } else {
            0
        }
    }

    /// Waits before the next step. Now and then a client is silent for about as long as its timeouts.
    async fn pause(&mut self) {
        let usual_us = self.scale_ms as u64 * 75;
        let longest_us = if self.one_in(30) {
            usual_us * 27
        } else {
            usual_us
        };
        let pause = Duration::from_micros(self.random.below(longest_us));
        self.runtime.sleep(pause).await;
    }

    fn timeout_ms(&mut self) -> i32 {
        self.scale_ms * self.pick(&[1, 2, 2, 4]) / 2
    }

    /// One partition of its topics. If the client misses a shared topic, it creates it instead.
    async fn partition(&mut self) -> Option<Partition> {
        // Steps meet more often if most of them are about one partition.
        let place = self.pick(&[0, 0, 1]) % self.topic_names.len();
        let topic = Str::from(self.topic_names[place]);
        if !self.topics.contains_key(&topic) || self.one_in(10) {
            self.list_topics().await?;
        }

        let Some(known) = self.topics.get(&topic) else {
            if TOPICS.contains(&topic.as_str()) {
                self.create_topic(topic).await;
            }
            return None;
        };
        let count = known.partitions.len().max(1) as u64;
        let index = self.random.below(count).min(self.random.below(count));
        Some(Partition {
            topic_id: known.id,
            topic,
            index: index as i32,
        })
    }

    async fn list_topics(&mut self) -> Option<()> {
        let listed = self.client.list_topics().await.ok()?.topics.into_iter();
        let shared = listed.filter(|(name, _)| self.topic_names.contains(&name.as_str()));
        self.topics = shared
            .map(|(name, info)| (Str::from(&name), info))
            .collect();
        Some(())
    }

    /// Sends `request` once. `None` without a response.
    async fn send<R>(&mut self, target: Target, version: i16, request: R) -> Option<R::Response>
    where
        R: Request + Clone + Send + Sync + 'static,
    {
        let connection = self.connect(&target).await?;
        let copy = request.clone();
        let resend: Resend = Box::new(move |connection| {
            let request = copy.clone();
            Box::pin(async move { connection.call_at(version, &request).await.ok().map(drop) })
        });
        self.sent.push_front((target.clone(), resend));
        self.sent.truncate(REMEMBERED);

        let response = connection.call_at(version, &request).await.ok();
        if response.is_none() {
            self.brokers.remove(&target);
        }
        response
    }

    /// Sends a copy of an earlier request, and ignores its answer.
    async fn send_again(&mut self) -> Option<()> {
        let place = self.random.below(self.sent.len().max(1) as u64) as usize;
        let target = self.sent.get(place)?.0.clone();
        let connection = self.connect(&target).await?;
        (self.sent[place].1)(connection).await
    }

    /// A connection to the broker that was `target` some steps ago.
    async fn connect(&mut self, target: &Target) -> Option<RpcClient> {
        let known = self.brokers.remove(target).filter(|_| !self.one_in(5));
        let broker = match (known, target) {
            (Some(broker), _) => broker,
            (_, Target::AnyBroker) => return self.client.any_connection().await.ok(),
            (_, Target::Group(id)) => find_coordinator(&self.client, GROUP_KEY, id).await?.0,
            (_, Target::Transaction(id)) => {
                find_coordinator(&self.client, TRANSACTION_KEY, id).await?.0
            }
            (_, Target::Leader(partition)) => {
                self.list_topics().await?;
                let partitions = &self.topics.get(&partition.topic)?.partitions;
                partitions.get(&PartitionIndex(partition.index))?.leader
            }
        };

        let connection = self.client.connection(broker).await.ok()?;
        self.brokers.insert(target.clone(), broker);
        Some(connection)
    }
}
