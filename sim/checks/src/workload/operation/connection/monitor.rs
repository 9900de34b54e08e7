//! A monitoring system: scrapes all nodes and asks for their health, several times. Only the nodes of
//! a plan with this operation have a `metrics://` listener. With `pushes=1`, a client pushes a metric
//! to each node before it is scraped.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_world::Node;

use crate::observation::{Observation, Scrape};
use crate::plan::act::MONITOR;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, monitoring, telemetry};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: MONITOR,
    what: "pushes a metric to all nodes, reads their metrics, and asks whether they are ready and may stop",
    guarantees: &["M1", "M2"],
    draw: |work| {
        let rounds = work.random.between(2, 4);
        let pause_us = work.random.between(1_000, work.duration_us / 4);
        let args = MonitorArgs {
            rounds,
            pause_us,
            pushes: true,
        };
        work.add(MONITOR, args.into());
    },
    ..performed_by!(run)
};

arguments! {
    struct MonitorArgs {
        rounds: u64,
        pause_us: u64,
        pushes: bool,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: MonitorArgs) {
    let pause = Duration::from_micros(args.pause_us);

    for _ in 0..args.rounds {
        for member in context.cluster.members() {
            if args.pushes {
                telemetry::push(&context.cluster, &runtime, &member.node.name()).await;
            }
            scrape(&context, &runtime, &member.node).await;
            ask_for_health(&context, &runtime, &member.node).await;
        }
        runtime.sleep(pause).await;
    }
}

async fn scrape(context: &RunContext, runtime: &Runtime, node: &Node) {
    let incarnation = node.incarnation();
    let asked = context.judge.tick();
    let Ok(text) = monitoring::get(runtime, &node.name(), "/metrics").await else {
        return;
    };

    // After a restart it is unknown which process has answered.
    if node.incarnation() != incarnation {
        return;
    }

    if text.contains(telemetry::PUSHED_METRIC) {
        let what = "monitor: saw a pushed metric";
        context.observe(&Observation::Did { what });
    }

    let counters = monitoring::series(&text)
        .into_iter()
        .filter(|(series, _)| is_lasting_counter(series))
        .map(|(series, value)| (series.to_owned(), value as u64));
    context.observe(&Observation::Did { what: MONITOR });
    context.observe(&Observation::Scraped(Scrape {
        node: node.name(),
        incarnation,
        asked,
        counters: counters.collect(),
    }));
}

/// The counters of a topic end with it, and start at zero if it comes back.
fn is_lasting_counter(series: &str) -> bool {
    let (name, labels) = series.split_once('{').unwrap_or((series, ""));
    let is_counter = name.ends_with("_total") || name.ends_with("_seconds_count");
    is_counter && !labels.contains("topic=")
}

/// Under faults any answer may be right. The end of the run requires the good ones.
async fn ask_for_health(context: &RunContext, runtime: &Runtime, node: &Node) {
    let name = node.name();
    let is_alive = monitoring::get(runtime, &name, "/livez").await.is_ok();
    let is_ready = monitoring::get(runtime, &name, "/readyz").await.is_ok();
    let may_stop = monitoring::get(runtime, &name, "/safe-to-stop")
        .await
        .is_ok();

    if is_alive && !is_ready {
        let what = "monitor: alive but not ready";
        context.observe(&Observation::Did { what });
    }
    if may_stop {
        let what = "monitor: safe to stop";
        context.observe(&Observation::Did { what });
    }
}
