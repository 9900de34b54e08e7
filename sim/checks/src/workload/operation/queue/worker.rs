//! A worker of a queue: an application with `milena-client`'s share consumer. It accepts most jobs,
//! has trouble with some, and may vanish with those that it holds. After the repair it accepts all.

use std::time::Duration;

use milena_client::{AcquireMode, ShareConsumer, ShareConsumerConfig, ShareRecord};
use milena_runtime::{Lane, Runtime};
use milena_world::{Node, start};

use super::REQUEST;
use crate::observation::{Job, Observation, OfQueue};
use crate::plan::queues::{Queue, WORKER};
use crate::plan::typed::{arguments, words};
use crate::plan::{Plan, PlanPartition};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::AGAIN;
use crate::workload::{RunContext, client};

/// How often a worker without jobs looks whether it must end.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a process runs on after it has dropped its consumer, which closes in the background.
const AFTER_DROP: Duration = Duration::from_secs(1);
/// One of this many jobs fails at every worker that has any trouble, and so reaches the limit.
const POISON: i64 = 13;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: WORKER,
    what: "accepts, releases, rejects or renews the jobs of a queue, or stalls past their locks; \
           then it leaves, crashes, is frozen or cut off, or stays",
    guarantees: &["Q1", "Q2", "Q3", "Q7"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct WorkerArgs {
        queue: u64,
        records: u64,
        work_us: u64,
        trouble_percent: u64,
        us: u64,
        mode: Mode,
        end: End,
    }
}

words! {
    /// Whether `records` limits a fetch, or whole batches are acquired.
    Mode {
        Limit = "limit",
        Batch = "batch",
    }
}

words! {
    /// What happens to the process after `us`.
    End {
        None = "none",
        Close = "close",
        Drop = "drop",
        Kill = "kill",
        Power = "power",
        Frozen = "frozen",
        Cut = "cut",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: WorkerArgs) {
    let Some(queue) = context.cluster.plan().queue(args.queue) else {
        return;
    };
    let plan = WorkerPlan::new(queue, args);

    // One that stays runs on its client machine, whose links have faults of their own.
    if plan.end == End::None {
        let machine = context.client_of(&runtime);
        plan.on(context, runtime, machine).run().await;
    } else {
        let cluster = context.cluster.clone();
        cluster.spawn("queue-worker", live(context, plan));
    }
}

/// Starts a worker that accepts every job of `queue` until the run ends.
pub(crate) fn start_last_worker(context: &RunContext, queue: &Queue) {
    let args = WorkerArgs {
        queue: queue.number.into(),
        records: 50,
        work_us: 0,
        trouble_percent: 0,
        us: 0,
        mode: Mode::Limit,
        end: End::None,
    };
    WorkerPlan::new(queue.clone(), args).boot(context);
}

/// A process of a worker.
#[derive(Clone)]
struct WorkerPlan {
    queue: Queue,
    config: ShareConsumerConfig,
    /// The longest time for a job without trouble.
    work_us: u64,
    trouble_percent: u64,
    /// How long it runs until `end` happens.
    life: Duration,
    end: End,
}

impl WorkerPlan {
    fn new(queue: Queue, args: WorkerArgs) -> WorkerPlan {
        let mut config = ShareConsumerConfig::new(&queue.group_id());
        config.max_records = args.records.clamp(1, 10_000) as usize;
        if args.mode == Mode::Batch {
            config.acquire_mode = AcquireMode::BatchOptimized;
        }

        WorkerPlan {
            queue,
            config,
            work_us: args.work_us,
            trouble_percent: args.trouble_percent,
            life: Duration::from_micros(args.us),
            end: args.end,
        }
    }

    /// Starts it on a new machine.
    fn boot(self, context: &RunContext) -> Node {
        let world = &context.cluster.world;
        let machine = world.node(&format!("q{}-w{}", self.queue.number, world.serial()));
        let context = context.clone();
        let own = machine.clone();
        machine.boot(start(move |runtime| {
            self.clone().on(context.clone(), runtime, own.clone()).run()
        }));
        machine
    }

    fn on(self, context: RunContext, runtime: Runtime, machine: Node) -> Worker {
        let leaves = matches!(self.end, End::Close | End::Drop);
        Worker {
            leaves_at: leaves.then(|| context.cluster.world.now() + self.life),
            plan: self,
            context,
            runtime,
            machine,
        }
    }
}

/// Runs a worker on a machine of its own, and lets it crash, freeze or lose its links.
async fn live(context: RunContext, plan: WorkerPlan) {
    let cluster = &context.cluster;
    let world = &cluster.world;
    let machine = plan.clone().boot(&context);

    world.sleep(plan.life).await;
    if cluster.is_healed() {
        return;
    }

    // It comes back with records that others have got meanwhile.
    let away = plan.queue.lock * 2;
    match plan.end {
        End::Kill => machine.kill(),
        End::Power => machine.power_loss(),
        End::Frozen => {
            machine.pause();
            world.sleep(away).await;
            machine.resume();
        }
        End::Cut => {
            block_links(&context, &machine, true);
            world.sleep(away).await;
            block_links(&context, &machine, false);
        }
        End::None | End::Close | End::Drop => return,
    }
    cluster.did("queue-worker: vanished");
}

fn block_links(context: &RunContext, machine: &Node, blocked: bool) {
    let world = &context.cluster.world;
    for broker in context.cluster.members() {
        world.link(machine, &broker.node, |link| link.blocked = blocked);
        world.link(&broker.node, machine, |link| link.blocked = blocked);
    }
}

/// The application.
#[derive(Clone)]
struct Worker {
    plan: WorkerPlan,
    context: RunContext,
    runtime: Runtime,
    machine: Node,
    /// When it closes or drops its consumer.
    leaves_at: Option<Duration>,
}

impl Worker {
    async fn run(self) {
        let client = client(&self.context, &self.runtime, "worker", REQUEST);
        let topic = Plan::topic_name(self.plan.queue.topic());
        let mut consumer = ShareConsumer::new(&client, self.plan.config.clone(), [topic])
            .expect("the settings of a plan are valid");
        self.did(WORKER);

        while !self.must_end() {
            match self.runtime.timeout(LOOK_INTERVAL, consumer.next()).await {
                Ok(Ok(job)) => self.work(job).await,
                Ok(Err(_)) => self.runtime.sleep(AGAIN).await,
                Err(_) => {}
            }
        }

        if self.plan.end == End::Drop {
            drop(consumer);
            self.runtime.sleep(AFTER_DROP).await;
        } else {
            drop(consumer.close().await);
        }
    }

    /// A worker whose machine stays slow for ever would keep a partition from the others.
    fn must_end(&self) -> bool {
        let cluster = &self.context.cluster;
        let is_broken = self.machine.index() == cluster.client(self.context.client).index()
            && cluster.is_broken_forever(self.context.client as u16);
        let has_lived = self.leaves_at.is_some_and(|at| at <= cluster.world.now());
        self.context.progress.readers_end() || has_lived || (is_broken && cluster.is_healed())
    }

    async fn work(&self, job: ShareRecord) {
        let tp = PlanPartition {
            topic: self.plan.queue.topic(),
            partition: job.partition.get() as u16,
        };
        let offset = job.offset;
        let got = OfQueue::Got(Job { tp, offset }, job.value.clone());
        self.context
            .judge
            .observe(&self.machine, &Observation::Queue(got));

        if self.context.cluster.is_healed() {
            return drop(job.accept());
        }
        if self.plan.work_us > 0 {
            let us = self.runtime.random_below(self.plan.work_us);
            self.runtime.sleep(Duration::from_micros(us)).await;
        }

        if self.plan.trouble_percent > 0 && offset.get() % POISON == POISON / 2 {
            drop(job.release());
        } else if self.runtime.random_below(100) < self.plan.trouble_percent {
            self.have_trouble(job).await;
        } else if self.runtime.random_below(4) == 0 {
            drop(job.accept().await);
        } else {
            drop(job.accept());
        }
    }

    async fn have_trouble(&self, job: ShareRecord) {
        match self.runtime.random_below(12) {
            0..3 => {
                self.did("queue-worker: released");
                drop(job.release());
            }
            3 => drop(job),
            4..8 => {
                self.did("queue-worker: rejected");
                drop(job.reject());
            }
            8 | 9 => self.in_background(self.clone().renew(job)),
            10 => self.in_background(self.clone().stall(job)),
            // The locks of the jobs that wait behind it expire too.
            _ => self.clone().stall(job).await,
        }
    }

    /// Needs longer than a lock lasts, and renews it in time.
    async fn renew(self, job: ShareRecord) {
        let step = self.plan.queue.lock * 2 / 5;
        for _ in 0..2 {
            self.runtime.sleep(step).await;
            if job.renew().await.is_ok() {
                self.did("queue-worker: renewed");
            }
        }

        self.runtime.sleep(step).await;
        drop(job.accept());
    }

    /// Acknowledges about when the lock expires, or long after.
    async fn stall(self, job: ShareRecord) {
        let percent = 95 + self.runtime.random_below(100) as u32;
        self.runtime
            .sleep(self.plan.queue.lock * percent / 100)
            .await;
        self.did("queue-worker: stalled");

        drop(match self.runtime.random_below(4) {
            0 => job.release(),
            1 => job.reject(),
            _ => job.accept(),
        });
    }

    fn in_background(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(self.runtime.spawn(Lane::Data, "slow-job", task));
    }

    fn did(&self, what: &'static str) {
        self.context
            .judge
            .observe(&self.machine, &Observation::Did { what });
    }
}
