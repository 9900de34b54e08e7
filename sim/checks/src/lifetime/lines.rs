//! The lines of a lifetime's plan: how they are drawn and read.

use milena_wire::{ApiKey, ApiListener};
use milena_world::{Ratio, Salt, Stream};

use crate::plan::lifetime::{CLIENTS, LIFETIME, REQUESTS, SKIP};
use crate::plan::typed::{Argument, Arguments, arguments, words};
use crate::plan::{Act, Args, Last, Plan, PlanError};

/// How many seeds repeat each API, and each kind of client.
const REPEATED: Ratio = Ratio::new(1, 3);
/// How many seeds restart their nodes. The others show leaks, which a restart would free.
const RESTARTED: Ratio = Ratio::new(2, 3);

arguments! {
    struct LifetimeArgs {
        restart: Last,
    }
}

arguments! {
    struct RequestsArgs {
        api: Api,
        one_group: bool,
    }
}

arguments! {
    struct ClientsArgs {
        each: Session,
    }
}

arguments! {
    pub(super) struct Skip {
        hours: u16,
        restart: Last,
    }
}

words! {
    /// Work of a client whose requests depend on each other.
    Session {
        /// A new idempotent producer writes a record.
        Producer = "producer",
        /// A producer writes a record that needs a new segment.
        Segment = "segment",
        /// A transaction writes a record, and commits an offset.
        Commit = "commit",
        /// Such a transaction is aborted.
        Abort = "abort",
        /// A new share group finishes a job.
        Worker = "worker",
    }
}

/// One entry of a history.
#[derive(Clone, Copy)]
pub(super) enum Repeated {
    Requests { api: ApiKey, has_one_group: bool },
    Clients(Session),
}

/// What a plan says.
pub(super) struct Lifetime {
    /// How the nodes end before the restarts that are measured.
    pub(super) restart: Last,
    pub(super) history: Vec<Repeated>,
    pub(super) skips: Vec<Skip>,
}

/// The name of each kind of `act` in a lifetime, and what it does.
pub fn kinds() -> impl Iterator<Item = (&'static str, &'static str)> {
    let kinds = [
        (
            LIFETIME,
            "makes the plan a lifetime, whose steps follow their order and not `at_us`",
        ),
        (
            REQUESTS,
            "in a lifetime: sends requests with the API key `api`, each with new names",
        ),
        (CLIENTS, "in a lifetime: runs one client after the other"),
        (
            SKIP,
            "in a lifetime: lets time pass, and then restarts all nodes",
        ),
    ];
    kinds.into_iter()
}

/// The lifetime of `seed` for a cluster of `nodes` nodes.
pub fn draw(seed: u64, nodes: u16) -> Plan {
    let random = &mut Stream::new(seed, Salt::Workload, LIFETIME);
    let restarts = if random.chance(RESTARTED) {
        [Last::Kill, Last::Kill, Last::Power, Last::Stop]
    } else {
        [Last::Nothing; 4]
    };

    let restart = restarts[random.below(4) as usize];
    let mut acts = vec![Act::new(0, 0, LIFETIME, LifetimeArgs { restart })];
    for &each in Session::ALL {
        if random.chance(REPEATED) {
            acts.push(Act::new(0, 0, CLIENTS, ClientsArgs { each }));
        }
    }

    // Each API has its own random stream, so that a new one does not change the others.
    for api in apis() {
        let random = &mut Stream::new(seed, Salt::Workload, api.name());
        if random.chance(REPEATED) {
            let args = RequestsArgs {
                api: Api(api),
                one_group: random.below(4) == 0,
            };
            acts.push(Act::new(0, 0, REQUESTS, args));
        }
    }

    for most_hours in [20, 100, 200, 500] {
        let skip = Skip {
            hours: random.between(most_hours / 4, most_hours) as u16,
            restart: restarts[random.below(4) as usize],
        };
        acts.push(Act::new(0, 0, SKIP, skip));
    }

    let mut plan = Plan {
        seed,
        nodes,
        acts,
        ..Plan::default()
    };
    plan.knobs = vec![knobs(&plan)];
    plan.with_journal()
}

/// Makes coordinators small and joins quick. All times of retention and expiry keep their defaults.
fn knobs(plan: &Plan) -> Args {
    let mut knobs = Args::new()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS")
        // By default, tombstones stay until as many new bytes have followed them.
        .with("log.cleaner.min.cleanable.ratio", 0)
        .with("group.initial.rebalance.delay.ms", 0)
        .with("group.min.session.timeout.ms", 1_000)
        .with("group.share.assignment.interval.ms", 0)
        .with("group.share.min.heartbeat.interval.ms", 20)
        .with("group.share.heartbeat.interval.ms", 20)
        .with("transaction.state.log.min.isr", plan.min_insync_replicas())
        .with(
            "share.coordinator.state.topic.min.isr",
            plan.min_insync_replicas(),
        );

    for topic in [
        "offsets.topic",
        "transaction.state.log",
        "share.coordinator.state.topic",
    ] {
        knobs = knobs
            .with(&format!("{topic}.num.partitions"), 1)
            .with(&format!("{topic}.replication.factor"), plan.replicas());
    }
    knobs
}

/// The APIs of brokers.
pub(super) fn apis() -> impl Iterator<Item = ApiKey> {
    let all = ApiKey::ALL.into_iter();
    all.filter(|api| api.is_served_by(ApiListener::Broker))
}

/// Reads a line `act`, if it is one of a lifetime.
pub(crate) fn read_act(args: &Args) -> Option<Result<Act, PlanError>> {
    let (_, kind) = args.iter().find(|(key, _)| *key == "kind")?;
    let read = match kind {
        LIFETIME => read_as::<LifetimeArgs>,
        REQUESTS => read_as::<RequestsArgs>,
        CLIENTS => read_as::<ClientsArgs>,
        SKIP => read_as::<Skip>,
        _ => return None,
    };
    Some(read(args.clone()))
}

fn read_as<A: Arguments>(mut args: Args) -> Result<Act, PlanError> {
    let at_us = args.take("at_us")?;
    let client = args.take("client")?;
    let kind: String = args.take("kind")?;
    args.check(A::NUMBERS, A::WORDS)?;
    A::read(&args)?;
    Ok(Act::new(at_us, client, &kind, args))
}

impl Lifetime {
    pub(super) fn of(plan: &Plan) -> Lifetime {
        let mut restart = Last::Nothing;
        let mut history = Vec::new();
        let mut skips = Vec::new();
        for Act { kind, args, .. } in &plan.acts {
            match kind.as_str() {
                LIFETIME => restart = LifetimeArgs::of(args).restart,
                CLIENTS => history.push(Repeated::Clients(ClientsArgs::of(args).each)),
                REQUESTS => {
                    let args = RequestsArgs::of(args);
                    history.push(Repeated::Requests {
                        api: args.api.0,
                        has_one_group: args.one_group,
                    });
                }
                SKIP => skips.push(Skip::of(args)),
                _ => panic!("the plan is invalid: a lifetime has no `kind={kind}`"),
            }
        }
        Lifetime {
            restart,
            history,
            skips,
        }
    }
}

/// An API of brokers, which a plan names by its key.
#[derive(Clone, Copy, Debug)]
struct Api(ApiKey);

impl Argument for Api {
    fn read(args: &Args, key: &str) -> Result<Api, PlanError> {
        let code = i16::read(args, key)?;
        let known = apis().find(|api| api.code() == code).map(Api);
        known.ok_or_else(|| PlanError::new(format!("`{key}={code}` is no API of brokers")))
    }

    fn text(&self) -> String {
        self.0.code().to_string()
    }
}
