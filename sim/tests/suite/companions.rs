//! Each companion under faults of its own machine and of its broker. Every plan runs twice, since
//! a companion must be as repeatable as a node.

use crate::support::{passes_twice, plan};

/// Runs a plan with `lines` in which `instance` is killed. It must pass, and reach `last_step`.
#[allow(dead_code, reason = "a build may have no companion")]
fn passes(instance: &str, lines: &str, last_step: &str) {
    let text = format!(
        "world seed=1 safety_ms=5000\n\
         topic\n\
         {lines}\n\
         fault at_us=2000000 kind=kill down_us=300000 machine={instance}\n\
         fault at_us=3500000 kind=kill down_us=300000\n"
    );
    passes_twice(plan(&text), &[last_step]);
}

#[test]
#[cfg(feature = "registry")]
fn two_registries_keep_their_schemas() {
    let lines = "service kind=registry instances=2\n\
                 act at_us=0 client=0 kind=schemas";
    passes("registry1", lines, "schemas: listed at every instance");
}

#[test]
#[cfg(feature = "connect")]
fn connect_workers_lose_and_repeat_nothing() {
    let lines = "service kind=connect instances=2 offset.flush.interval.ms=500\n\
                 act at_us=0 client=0 kind=connectors pause_us=3000000";
    passes("connect1", lines, "connectors: the sink has all numbers");
}

#[test]
#[cfg(feature = "streams")]
fn a_streams_application_has_the_output_of_the_test_driver() {
    let lines = "service kind=streams instances=2\n\
                 act at_us=0 client=0 kind=streams-input pause_us=1000000";
    passes(
        "streams1",
        lines,
        "streams: had the output of the test driver",
    );
}

#[test]
#[cfg(feature = "sql")]
fn a_join_has_the_rows_of_the_test_driver() {
    let lines = "service kind=sql\n\
                 act at_us=0 client=0 kind=sql-input customers=20 backlog=30 pause_us=1000000\n\
                 act at_us=0 client=0 kind=sql-query query=lookup";
    passes(
        "sql1",
        lines,
        "sql: a query had the rows of the test driver",
    );
}

#[test]
#[cfg(feature = "sql")]
fn a_query_without_input_is_refused() {
    let lines = "service kind=sql instances=1\n\
                 act at_us=0 client=0 kind=sql-query query=lookup\n";
    let error = crate::support::refusal(lines);
    assert!(error.contains("`kind=sql-query` needs input"), "{error}");
}

#[test]
#[cfg(feature = "sql")]
fn generated_programs_emit_their_closed_windows() {
    for service in ["streams", "sql"] {
        let lines = format!(
            "service kind={service}\n\
             act at_us=0 client=0 kind={service}-program id=0 keys=4 backlog=30 pause_us=1000000 \
             late_ms=2000 filter=7 add=1 size_ms=500 grace_ms=200 having=0 route=topic \
             operator=hopping fold=sum join=inner emit=final"
        );
        let instance = format!("{service}1");
        passes(&instance, &lines, "program: emitted closed windows");
    }
}
