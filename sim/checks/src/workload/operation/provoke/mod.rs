//! A client that goes to the edge of what brokers allow, and one step beyond. It follows a short
//! script and knows Kafka's answer to each step. It gives up when a fault gets in its way.

mod admin;
mod groups;
mod records;

use std::time::Duration;

use milena_client::Client;
use milena_config::broker_key;
use milena_runtime::Runtime;
use milena_types::ErrorCode;

use crate::observation::Observation;
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

const NAME: &str = "provoke";

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
/// How often a script is begun, and the pause in between.
const ATTEMPTS: u32 = 4;
const AGAIN: Duration = Duration::from_millis(300);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: NAME,
    what: "sends requests at and beyond the limits of topics, producers and groups",
    guarantees: &["D5", "I1", "G12"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct ProvokeArgs {
        about: Script,
    }
}

words! {
    /// What the requests are about. Those from `offsets` on need a group coordinator.
    Script {
        Batches = "batches",
        Sequences = "sequences",
        Topics = "topics",
        Settings = "settings",
        Offsets = "offsets",
        ClassicGroup = "classic-group",
        ConsumerGroup = "consumer-group",
        StreamsGroup = "streams-group",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: ProvokeArgs) {
    let provoker = &Provoker {
        client: client(&context, &runtime, "malformed", REQUEST),
        context,
        runtime,
    };

    for _ in 0..ATTEMPTS {
        if provoker.context.progress.is_over() {
            return;
        }

        let finished = match args.about {
            Script::Batches => records::batches(provoker).await,
            Script::Sequences => records::sequences(provoker).await,
            Script::Topics => admin::topics(provoker).await,
            Script::Settings => admin::settings(provoker).await,
            Script::Offsets => groups::offsets(provoker).await,
            Script::ClassicGroup => groups::classic(provoker).await,
            Script::ConsumerGroup => groups::consumer(provoker).await,
            Script::StreamsGroup => groups::streams(provoker).await,
        };
        if finished.is_some() {
            return provoker.context.cluster.did(NAME);
        }
        provoker.runtime.sleep(AGAIN).await;
    }
}

struct Provoker {
    context: RunContext,
    runtime: Runtime,
    client: Client,
}

impl Provoker {
    /// Reports the answer to a request with `fault`. `None` if a fault of the cluster explains it.
    fn expect(&self, fault: &'static str, code: i16, due: ErrorCode) -> Option<()> {
        let got = ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError);
        if got.is_retriable() {
            return None;
        }

        self.context
            .observe(&Observation::Refused { fault, due, got });
        Some(())
    }

    /// The brokers' value of the number `key`, if it is the same at every start.
    fn setting(&self, key: &str) -> Option<i32> {
        let plan = self.context.cluster.plan();
        let prefix = format!("{key}=");
        let at_start = |start: usize| -> Option<i32> {
            let properties = plan.properties(0, start as u64);
            let own = properties
                .lines()
                .rev()
                .find_map(|line| line.strip_prefix(&prefix));
            own.or(broker_key(key)?.default().text())?.parse().ok()
        };

        let first = at_start(0)?;
        (1..plan.knobs.len())
            .all(|start| at_start(start) == Some(first))
            .then_some(first)
    }
}
