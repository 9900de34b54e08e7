//! What several tests share.

use std::process::Command;

use milena_config::{ServerConfig, parse_properties};
use milena_runtime::Runtime;
use milena_sim::plan::Plan;
use milena_sim::run::{How, Outcome, execute};
use milena_sim::view::View;
use milena_world::{Node, start};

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

/// Starts a broker that must not fail.
pub(crate) fn boot_broker(node: &Node, properties: &str) {
    let settings = parse_properties(properties, "the test").unwrap();
    let (config, _) = ServerConfig::new(settings).unwrap();
    node.boot(start(move |runtime: Runtime| {
        let config = config.clone();
        async move {
            let node = milena_node::Node::start(&runtime, config).await.unwrap();
            panic!("the node failed: {}", node.failed().await);
        }
    }));
}
