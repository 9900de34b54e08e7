//! What several tests share.

use std::process::Command;
use std::time::Duration;

use milena_client::{Client, ClientConfig};
use milena_config::{ServerConfig, parse_properties};
use milena_runtime::Runtime;
use milena_sim::plan::Plan;
use milena_sim::run::{How, Outcome, execute};
use milena_sim::view::View;
use milena_world::{Node, World, double_run, first_difference, start};

/// Runs the simulator in the checkout, requires the exit `code`, and returns all that it prints.
pub(crate) fn sim(arguments: &[&str], code: i32) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(arguments)
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .env("COLUMNS", "100")
        .env("NO_COLOR", "1")
        .output()
        .expect("the simulator's binary can be run");

    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text
}

/// Runs `plan` with all events and log messages.
pub(crate) fn recorded(plan: Plan) -> (Outcome, View) {
    let how = How {
        record: true,
        log: Some(tracing::Level::TRACE),
        only: None,
    };
    let outcome = execute(plan, &how);
    let view = View::of(&outcome.result.trace);
    (outcome, view)
}

/// The plan with these `lines` after its header.
pub(crate) fn plan(lines: &str) -> Plan {
    let text = format!("milena-plan form=2\n{lines}");
    text.parse()
        .unwrap_or_else(|error| panic!("{text}\n{error}"))
}

/// Why the plan with these `lines` after its world is refused.
pub(crate) fn refusal(lines: &str) -> String {
    let text = format!("milena-plan form=2\nworld seed=1\n{lines}");
    text.parse::<Plan>().unwrap_err().to_string()
}

/// Runs `plan`, which must pass and perform all `steps`.
pub(crate) fn passes(plan: Plan, steps: &[&str]) -> Outcome {
    let outcome = execute(plan, &How::default());
    assert_eq!(outcome.result.failure, None, "{}", outcome.plan);
    for step in steps {
        let did = &outcome.counts.did;
        assert!(did.contains_key(step), "no `{step}` in {did:?}");
    }
    outcome
}

/// As [`passes`], and a second run must be equal.
pub(crate) fn passes_twice(plan: Plan, steps: &[&str]) -> Outcome {
    let first = passes(plan.clone(), steps);
    let second = passes(plan.clone(), steps);
    if first.result != second.result || first.counts != second.counts {
        let trace = || recorded(plan.clone()).0.result.trace;
        match first_difference(&trace(), &trace()) {
            Some(difference) => panic!("two runs differ: {difference}\n{plan}"),
            None => panic!("two runs differ, but not when recorded:\n{plan}"),
        }
    }
    first
}

/// Plays `story` twice. It must pass, with equal runs.
pub(crate) fn play_twice(seed: u64, story: impl AsyncFnOnce(World) + Copy + Send + 'static) {
    let result = double_run(seed, Duration::from_secs(600), move |world| story(world));
    result.unwrap_or_else(|red| panic!("{red}")).expect();
}

/// The runtime of a new machine for clients.
pub(crate) fn client_machine(world: &World) -> Runtime {
    let machine = world.node("c");
    machine.boot_idle();
    machine.runtime().expect("it is up")
}

/// A new client of the broker of [`boot_broker`].
pub(crate) fn connect(runtime: &Runtime) -> Client {
    let bootstrap = vec!["n1:9092".parse().unwrap()];
    Client::new(runtime, bootstrap, ClientConfig::default())
}

/// Starts a broker at `n1:9092` with further `properties`. It must not fail.
pub(crate) fn boot_broker(node: &Node, properties: &str) {
    let properties = format!(
        "process.roles=broker,controller\nnode.id=1\n\
         listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093\n\
         advertised.listeners=PLAINTEXT://n1:9092\n{properties}"
    );
    let settings = parse_properties(&properties, "the test").unwrap();
    let (config, _) = ServerConfig::new(settings).unwrap();
    node.boot(start(move |runtime: Runtime| {
        let config = config.clone();
        async move {
            let node = milena_node::Node::start(&runtime, config).await.unwrap();
            panic!("the node failed: {}", node.failed().await);
        }
    }));
}
