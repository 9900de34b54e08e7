//! An operator who stops the copying of a topic, or switches its tiering off and so deletes its
//! remote part. Unless `back_us` is 0, the topic gets its settings back after that time.

use std::time::Duration;

use milena_client::{Client, ConfigChange, Configured};
use milena_runtime::Runtime;
use milena_types::Offset;

use crate::observation::Observation;
use crate::plan::Plan;
use crate::plan::tiering::{COPY_DISABLE, ENABLE, LOCAL_BYTES, LOCAL_MS, SWITCH};
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: SWITCH,
    what: "stops the copying of a tiered topic or switches its tiering off, and sometimes back on",
    guarantees: &["T2", "T3"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct SwitchArgs {
        topic: u16,
        back_us: u64,
        to: Tiering,
    }
}

words! {
    /// The state to which tiering is switched.
    Tiering {
        ReadOnly = "read-only",
        Off = "off",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: SwitchArgs) {
    let plan = context.cluster.plan();
    let Some(topic) = plan.topics.get(usize::from(args.topic)) else {
        return;
    };

    let is_off = args.to == Tiering::Off;
    let settings: &[(&str, &str)] = if is_off {
        &[(ENABLE, "false"), ("remote.log.delete.on.disable", "true")]
    } else {
        // Without copying, local retention must be the total one.
        &[
            (COPY_DISABLE, "true"),
            (LOCAL_BYTES, "-2"),
            (LOCAL_MS, "-2"),
        ]
    };

    if is_off {
        // Oracles allow a topic with retention to start anywhere, and no other one.
        if !topic.has_retention() {
            return;
        }
        for tp in plan.partitions().filter(|tp| tp.topic == args.topic) {
            let to = Offset(i64::MAX);
            context.observe(&Observation::DeleteAsked { tp, to });
        }
    }

    let mut there = Vec::new();
    let mut back = Vec::new();
    for &(key, value) in settings {
        there.push(ConfigChange::Set(key.to_owned(), value.to_owned()));
        back.push(match topic.config.get(key) {
            Ok(original) => ConfigChange::Set(key.to_owned(), original),
            Err(_) => ConfigChange::Unset(key.to_owned()),
        });
    }

    let client = client(&context, &runtime, SWITCH, REQUEST);
    if alter(&client, args.topic, &there).await {
        context.cluster.did(SWITCH);
    }

    let pause = Duration::from_micros(args.back_us);
    runtime.sleep(pause).await;
    if !pause.is_zero() && alter(&client, args.topic, &back).await {
        context.cluster.did("switch-tiering: back");
    }
}

async fn alter(client: &Client, topic: u16, changes: &[ConfigChange]) -> bool {
    let name = Plan::topic_name(topic);
    client
        .alter(Configured::Topic(&name), changes)
        .await
        .is_ok()
}
