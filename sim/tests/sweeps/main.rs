//! Tests that sweep many runs each, which takes minutes. `cargo xtask qualify sweeps` runs them.

mod disk_faults;
mod fencing;
mod log_directories;
mod replication;

use milena_sim::plan::Plan;
use milena_sim::run::How;

/// The plan with these `lines` after its header.
fn plan_of(lines: &str) -> Plan {
    let text = format!("milena-plan form=2\n{lines}");
    text.parse()
        .unwrap_or_else(|error| panic!("{text}\n{error}"))
}

/// For a run with all events, and with the warnings of its nodes.
fn with_warnings() -> How {
    How {
        record: true,
        log: Some(tracing::Level::WARN),
        ..How::default()
    }
}
