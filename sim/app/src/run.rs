//! One run of an application: start the cluster, create the topics, start the programs, cause the
//! plan's faults, repair them, and check.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use milena_client::{ErrorCode, NewTopic};
use milena_runtime::{Task, select};
use milena_world::{Failure, Options, RunResult, World, run_with};

use super::draw::WARM_UP;
use super::simulation::Program;
use super::{Process, Simulation, escape};
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::facts;
use milena_sim_cluster::fingerprint::fingerprint;
use milena_sim_cluster::logs::keep_logs;
use milena_sim_cluster::plan::{Fault, Plan, ServiceKind};
use milena_sim_cluster::run::{detail, options_of, rule_of};

// The rules that a run of an application can break, beside those of every run.
const CHECK: &str = "check";
const INPUT: &str = "input";
const TOPICS: &str = "topics";
const HANG: &str = "hang";

/// How often a run waits for the cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often a run shows that its virtual time goes on.
const TICK: Duration = Duration::from_secs(1);
/// How often a topic is tried again while too few brokers have registered.
const CREATE_RETRIES_MAX: u32 = 100;

/// A simulation with its check.
pub(super) struct Test<S> {
    pub(super) simulation: Arc<Simulation<S>>,
    pub(super) check: Program<S>,
}

/// A run that has ended.
pub(super) struct Outcome {
    pub(super) plan: Plan,
    pub(super) result: RunResult,
}

impl Outcome {
    /// The rule that was broken, if any.
    pub(super) fn rule(&self) -> Option<&'static str> {
        self.result.failure.as_ref().map(rule_of)
    }

    /// A digest that is equal for failures of the same kind.
    pub(super) fn fingerprint(&self) -> Option<String> {
        let failure = self.result.failure.as_ref()?;
        Some(fingerprint(rule_of(failure), &detail(failure)))
    }
}

/// A run whose virtual time stands still, with a message that says so. Its thread cannot be
/// stopped, and ends with the process.
pub(super) struct Blocked(pub(super) String);

/// What a run shows to the thread that waits for it.
#[derive(Default)]
struct Progress {
    ticks: AtomicU64,
    escape: escape::FirstEscape,
}

impl<S: Send + Sync + 'static> Test<S> {
    /// Runs `plan`. With `record`, the result has all events.
    pub(super) fn run(&self, plan: &Plan, record: bool) -> Result<Outcome, Blocked> {
        let progress = Arc::new(Progress::default());
        let (sender, ended) = mpsc::channel();
        let run = self.prepare(plan.clone(), record, progress.clone());
        std::thread::spawn(move || sender.send(run()).is_ok());

        let patience = self.simulation.blocked_after;
        let mut ticks_before = 0;
        let mut result = loop {
            match ended.recv_timeout(patience) {
                Ok(result) => break result,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => panic!("the simulator has panicked"),
            }

            let ticks = progress.ticks.load(Ordering::Relaxed);
            if ticks == ticks_before {
                return Err(progress.blocked(patience));
            }
            ticks_before = ticks;
        };

        result.failure = result.failure.map(named);
        Ok(Outcome {
            plan: plan.clone(),
            result,
        })
    }

    /// The run, for another thread.
    fn prepare(
        &self,
        plan: Plan,
        record: bool,
        progress: Arc<Progress>,
    ) -> impl FnOnce() -> RunResult + Send + use<S> {
        let simulation = self.simulation.clone();
        let check = self.check.clone();

        // The run notices a hang itself, and knows more about it than the world.
        let timeout = simulation.timeout.min(Duration::from_secs(86_400));
        let deadline = plan.safety().max(WARM_UP) + timeout;
        let options = Options {
            limit: deadline + TICK,
            ..options_of(&plan, record)
        };

        let driver = move |world: World| async move {
            let _logs = record.then(|| keep_logs(&world, tracing::Level::TRACE));
            let _watch = escape::watch(&world, &progress.escape);
            let run = Run {
                cluster: Cluster::new(&world, &plan),
                state: Arc::new((simulation.new_state)()),
                simulation,
                waits_for: Mutex::new(""),
                errors: Arc::default(),
            };

            select! {
                () = run.phases(check) => {}
                () = progress.tick_until(&world, deadline) => world.fail(HANG, run.hang()),
            }
        };
        move || run_with(options, driver)
    }
}

impl Progress {
    async fn tick_until(&self, world: &World, deadline: Duration) {
        while world.now() < deadline {
            world.sleep_until(deadline.min(world.now() + TICK)).await;
            self.ticks.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn blocked(&self, patience: Duration) -> Blocked {
        let seconds = self.ticks.load(Ordering::Relaxed);
        let cause = self.escape.get().copied().unwrap_or(
            "a task blocks its thread, or loops without a wait; all machines share that thread",
        );
        Blocked(format!(
            "virtual time has stood still after second {seconds}, for {patience:?} of real time: \
             {cause}"
        ))
    }
}

/// A panic is how a check fails, and how some escapes show.
fn named(failure: Failure) -> Failure {
    let Failure::Panic {
        node,
        task,
        message,
        at,
    } = &failure
    else {
        return failure;
    };

    let (oracle, message) = match escape::behind_panic(message) {
        Some(escape) => (escape::RULE, format!("on {node}, {escape}")),
        None if *task == CHECK => (CHECK, message.clone()),
        None => return failure,
    };
    Failure::Oracle {
        oracle,
        message,
        at: *at,
    }
}

struct Run<S> {
    simulation: Arc<Simulation<S>>,
    cluster: Cluster,
    state: Arc<S>,
    /// The phase, as a hang would describe it.
    waits_for: Mutex<&'static str>,
    /// The last error of each machine's program.
    errors: Arc<Mutex<BTreeMap<String, String>>>,
}

impl<S: Send + Sync + 'static> Run<S> {
    /// Once the run has failed, its tasks and this future are not polled again.
    async fn phases(&self, check: Program<S>) {
        let cluster = &self.cluster;
        let world = &cluster.world;
        cluster.supervise();
        self.schedule_faults();

        self.enter("the topics are not created");
        let topics = self.simulation.topics.clone();
        let create: Program<S> =
            Arc::new(move |process, _| Box::pin(create_topics(process, topics.clone())));
        self.start(TOPICS, &create).join().await;

        world.sleep_until(WARM_UP).await;
        self.start_machines();
        let inputs = self.simulation.inputs.iter();
        let inputs: Vec<Task> = inputs.map(|input| self.start(INPUT, input)).collect();

        // by then the faults of the last moment have begun
        let repair = cluster.plan().safety() + Duration::from_millis(1);
        world.sleep_until(repair).await;
        facts::note_repair(world);
        cluster.heal();
        cluster.power_on_all();

        self.enter("an input does not end");
        for input in inputs {
            input.join().await;
        }

        // A former leader that has not heard of its successor would show the check an old log.
        self.enter("the cluster does not recover");
        while !cluster.serves() || !cluster.has_applied_all_metadata().await {
            world.sleep(POLL_INTERVAL).await;
        }

        self.enter("the check does not end");
        self.start(CHECK, &check).join().await;
    }

    fn enter(&self, phase: &'static str) {
        let waits_for = self.waits_for.lock();
        *waits_for.unwrap_or_else(PoisonError::into_inner) = phase;
    }

    /// The message for a run whose time is over.
    fn hang(&self) -> String {
        let waits_for = self.waits_for.lock();
        let phase = *waits_for.unwrap_or_else(PoisonError::into_inner);
        let timeout = self.simulation.timeout;
        let mut message = format!("{phase} within {timeout:?} after all faults were repaired");

        let errors = self.errors.lock().unwrap_or_else(PoisonError::into_inner);
        for (machine, error) in errors.iter() {
            message.push_str(&format!("; the last error of {machine}: {error}"));
        }
        message
    }

    fn schedule_faults(&self) {
        let cluster = self.cluster.clone();
        let start = move |fault: Fault| {
            let target = cluster.clone();
            cluster.spawn("fault", async move {
                facts::note_fault(&target.world, &fault);
                fault.act(&target).await;
            });
        };

        let faults = self.cluster.plan().faults.clone();
        self.cluster
            .start_on_time(faults, |fault| fault.at_us, start);
    }

    /// Starts `program` on the machine of the test. An error breaks `rule`.
    fn start(&self, rule: &'static str, program: &Program<S>) -> Task {
        let machine = self.cluster.client(0);
        let runtime = machine.runtime().expect("the first client never goes down");
        let process = Process::new(&machine, runtime, self.cluster.plan().nodes);

        let world = self.cluster.world.clone();
        let program = program.clone();
        let state = self.state.clone();
        machine.spawn(rule, async move {
            if let Err(error) = program(process, state).await {
                world.fail(rule, error);
            }
        })
    }

    /// Lets the supervisor run the program of each machine.
    fn start_machines(&self) {
        let nodes = self.cluster.plan().nodes;
        let instances = self.cluster.instances(ServiceKind::App);

        for (instance, program) in instances.iter().zip(&self.simulation.machines) {
            let machine = instance.node.clone();
            let program = program.clone();
            let state = self.state.clone();
            let errors = self.errors.clone();

            instance.keep_running(move |runtime, stop| {
                let process = Process::new(&machine, runtime, nodes);
                let program = program.clone();
                let state = state.clone();
                let errors = errors.clone();

                async move {
                    let terminated = async {
                        stop.notified().await;
                        process.ask_to_stop().await;
                    };
                    let ended = select! {
                        ended = program(process.clone(), state) => ended,
                        () = terminated => Ok(()),
                    };

                    ended.map_err(|error| {
                        let mut errors = errors.lock().unwrap_or_else(PoisonError::into_inner);
                        errors.insert(process.name(), error.to_string());
                        error.to_string()
                    })
                }
            });
        }
    }
}

async fn create_topics(process: Process, topics: Vec<NewTopic>) -> Result<(), super::Error> {
    let client = process.client();
    for topic in topics {
        for retry in 0.. {
            let mut created = client.create_topics(std::slice::from_ref(&topic)).await?;
            let Some(Err(error)) = created.pop().map(|created| created.result) else {
                break;
            };

            let lacks_brokers = error.code() == Some(ErrorCode::InvalidReplicationFactor);
            if !lacks_brokers || retry == CREATE_RETRIES_MAX {
                return Err(error.into());
            }
            process.runtime().sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}
