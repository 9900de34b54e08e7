//! Three brokers and a separate controller, in sequences of faults that seeds hardly ever draw. The
//! oracles watch each run, and judge the records of the topic `t0`.

mod disks;
mod faulty_leader;
mod log_starts;
mod operator;
mod returning_brokers;
mod streams_groups;
mod topic_changes;

use std::collections::BTreeSet;

use milena_sim::plan::Plan;
use milena_sim::run::{How, execute_script};
use milena_world::RunResult;

use operator::Operator;

const SEEDS: u64 = 12;

/// The common plan. `rest` continues its line of knobs, and may add further lines. The metadata log
/// has a disk of its own, so that a fault of the first disk strikes only partitions.
fn plan(seed: u64, rest: &str) -> Plan {
    let text = format!(
        "world seed={seed} nodes=3 controllers=1 broker_listener=true safety_ms=24000\n\
         knobs metadata.log.dir=meta broker.session.timeout.ms=2000 \
         broker.heartbeat.interval.ms=300 replica.lag.time.max.ms=3000 \
         replica.fetch.backoff.ms=100 replica.socket.timeout.ms=2000 \
         log.flush.offset.checkpoint.interval.ms=1000 \
         milena.log.journal.enable=true milena.log.journal.bytes=65536 {rest}"
    );
    crate::plan_of(&text)
}

/// Requires that `count` seeds pass, and that they reach all `marks` between them. `SWEEP_SEEDS`
/// gives another count.
fn seeds(count: u64, marks: &[&str], run: impl Fn(u64) -> RunResult) {
    let count = std::env::var("SWEEP_SEEDS").map_or(count, |text| text.parse().expect("a number"));
    assert!(count > 0);

    let mut missing: BTreeSet<&str> = marks.iter().copied().collect();
    for seed in 0..count {
        let result = run(seed);
        missing.retain(|mark| !result.marks.contains_key(mark));
        result.expect();
    }
    assert!(missing.is_empty(), "never reached: {missing:?}");
}

fn run_script(plan: Plan, script: impl AsyncFnOnce(&Operator) + Send + 'static) -> RunResult {
    execute_script(plan, How::default(), async move |run| {
        script(&Operator::new(run)).await;
    })
}

/// As [`seeds`], for a `script` on the [`plan`] with `rest`.
fn sweep(
    count: u64,
    rest: &str,
    marks: &[&str],
    script: impl AsyncFnOnce(&Operator) + Copy + Send + 'static,
) {
    seeds(count, marks, |seed| run_script(plan(seed, rest), script));
}
