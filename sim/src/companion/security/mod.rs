//! A cluster with SASL and the authorizer on every listener, under the faults of `control_plane`.
//! An operator changes users, ACLs and quotas while clients work. `model` says what the metadata
//! log permits at each offset, and `history` holds the brokers' answers against it. There is no
//! TLS, because its randomness follows no seed.

mod history;
mod login;
mod model;
mod operator;
mod requests;
mod user;

use std::time::Duration;

use milena_runtime::{Runtime, Shared};
use milena_world::{RunResult, Salt, World, run};

use super::{Counts, until_brokers_serve};
use crate::cluster::MetadataReader;
use crate::control_plane::faults::inject_faults;
use crate::control_plane::nodes::{Nodes, Shape};
use history::{History, Phase};
use operator::Operator;
use user::User;

/// The time limit of a run in virtual time.
pub const LIMIT: Duration = Duration::from_secs(900);
/// How long permitted work may take without faults, with the pauses that quotas impose.
const TIMEOUT: Duration = Duration::from_secs(240);
const TOPICS: [&str; 2] = ["orders", "payments"];
const PARTITIONS: i32 = 3;
const GROUP: &str = "orders-app";
const SCRAM_USERS: [&str; 2] = ["ann", "bob"];
/// The user of PLAIN, whose password is in the configuration.
const PLAIN_USER: &str = "pat";
/// The super user, as which the nodes and the operator log in.
const ADMIN: &str = "admin";
const CLIENT_IDS: [&str; 2] = ["web", "batch"];
/// `quota.window.num`. Few samples let small requests reach a quota.
const SAMPLES: u32 = 3;

/// What the operator and the users share.
#[derive(Clone)]
struct Context {
    world: World,
    nodes: Nodes,
    runtime: Runtime,
    history: Shared<History>,
}

impl Context {
    fn phase(&self) -> Phase {
        self.history.with_now(|history| history.phase)
    }

    fn count(&self, event: &'static str) {
        self.history.with_now(|history| history.count(event));
    }
}

/// Runs `seed`.
pub fn execute(seed: u64) -> RunResult<Counts> {
    run(seed, LIMIT, run_phases)
}

/// The phases of a run. Public, so that a test can run it twice.
pub async fn run_phases(world: World) -> Counts {
    let log = MetadataReader::default();
    let is_open = world.random(Salt::Config).below(3) == 0;
    let nodes = Nodes::new(
        &world,
        Shape::draw(&world, 3).with(&settings(is_open)),
        &log,
    );
    nodes.supervise();

    let machine = world.node("clients");
    machine.boot_idle();
    let runtime = machine.runtime().expect("it was booted");
    let history = runtime.shared(History::default());
    let context = Context {
        world: world.clone(),
        nodes: nodes.clone(),
        runtime,
        history: history.clone(),
    };
    until_brokers_serve(&nodes).await;
    machine
        .spawn("set-up", Operator::new(&context).set_up())
        .join()
        .await;
    drop(machine.spawn("operator", Operator::new(&context).work()));
    for name in SCRAM_USERS.into_iter().chain([PLAIN_USER]) {
        drop(machine.spawn("user", User::new(&context, name).work()));
    }

    let span = world
        .random(Salt::Faults)
        .span(Duration::from_secs(10), Duration::from_secs(30));
    let until = world.now() + span;
    let mut faults = 0;

    // changes need a controller, which calm times between faults provide
    while world.now() < until {
        world.sleep(Duration::from_secs(4)).await;
        faults += inject_faults(&nodes, Duration::from_secs(4)).await;
    }

    nodes.heal();
    world.stop_buggify();
    until_brokers_serve(&nodes).await;
    history.with_now(|history| history.phase = Phase::Settling);
    until_permitted_work_is_done(&context).await;

    let mut counts = history.with_now(|history| history.judge(&world, &log.records(), is_open));
    counts.insert("broker faults", faults);
    counts
}

async fn until_permitted_work_is_done(context: &Context) {
    let until = context.world.now() + TIMEOUT;
    loop {
        let users = SCRAM_USERS.into_iter().chain([PLAIN_USER]);
        let missing: Vec<_> = context.history.with_now(|history| {
            users
                .map(|user| (user, history.missing(user)))
                .filter(|(_, work)| !work.is_empty())
                .collect()
        });
        if missing.is_empty() {
            return;
        }

        if context.world.now() >= until {
            return context.world.fail(
                "security-live",
                format!("permitted work does not succeed: {missing:?}"),
            );
        }

        context.world.sleep(Duration::from_millis(100)).await;
    }
}

/// The listeners keep the names that `Shape` gives them.
fn settings(is_open: bool) -> String {
    let admin = login::fixed_password(ADMIN);
    let plain = login::fixed_password(PLAIN_USER);
    let own = format!(
        "{} required username={ADMIN} password={admin} user_{ADMIN}={admin}",
        login::PLAIN_MODULE
    );

    let scram = login::SCRAM_MODULE;
    format!(
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\n\
         controller.listener.names=CONTROLLER\ninter.broker.listener.name=PLAINTEXT\n\
         sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n\
         listener.name.controller.sasl.enabled.mechanisms=PLAIN\n\
         sasl.mechanism.inter.broker.protocol=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\n\
         listener.name.controller.plain.sasl.jaas.config={own};\n\
         listener.name.plaintext.plain.sasl.jaas.config={own} user_{PLAIN_USER}={plain};\n\
         listener.name.plaintext.scram-sha-256.sasl.jaas.config={scram} required;\n\
         listener.name.plaintext.scram-sha-512.sasl.jaas.config={scram} required;\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:{ADMIN}\nallow.everyone.if.no.acl.found={is_open}\n\
         quota.window.num={SAMPLES}\n\
         offsets.topic.num.partitions=1\noffsets.topic.replication.factor=2\n"
    )
}
