//! An operator who changes the settings of running brokers, one or all of them. The values change
//! how a broker works, and nothing that the oracles expect of it.

use std::time::Duration;

use milena_client::{ConfigChange, Configured};
use milena_runtime::Runtime;
use milena_types::NodeId;
use milena_world::{Salt, Stream};

use crate::observation::Observation;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The keys and their values. A broker refuses a number of threads that is too far from its own.
const CHOICES: &[(&str, &[&str])] = &[
    ("num.replica.fetchers", &["1", "2", "2", "3", "4"]),
    ("num.replica.fetchers", &["1", "2"]),
    ("log.cleaner.threads", &["1", "2", "4"]),
    ("log.cleaner.backoff.ms", &["100", "300", "1000"]),
    (
        "log.cleaner.io.max.bytes.per.second",
        &["1000000", "50000000"],
    ),
    ("max.connection.creation.rate", &["5000", "100000"]),
    (
        "group.consumer.assignment.interval.ms",
        &["0", "200", "1000"],
    ),
    ("producer.id.expiration.ms", &["86400000", "172800000"]),
];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "alter-brokers",
    what: "changes the fetchers, the cleaner and other settings of running brokers",
    guarantees: &["L2", "C8"],
    draw: |work| {
        for number in 0..work.times() {
            let args = AlterBrokersArgs {
                number,
                steps: work.random.between(1, 8),
                pause_us: work.pick(&[1_000, 100_000, 500_000]),
            };
            work.add("alter-brokers", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct AlterBrokersArgs {
        number: u64,
        steps: u64,
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: AlterBrokersArgs) {
    let client = client(&context, &runtime, "alter-brokers", REQUEST);
    let name = format!("alter-brokers{}", args.number);
    let mut random = Stream::new(context.cluster.plan().seed, Salt::Workload, &name);

    for _ in 0..args.steps {
        let Ok(cluster) = client.describe_cluster().await else {
            return;
        };
        if context.progress.is_over() {
            return;
        }

        // The last choice stands for all brokers.
        let brokers: Vec<NodeId> = cluster.brokers.keys().copied().collect();
        let chosen = brokers.get(random.below(brokers.len() as u64 + 1) as usize);
        let target = chosen.map_or(Configured::Brokers, |id| Configured::Broker(*id));

        if client.alter(target, &[change(&mut random)]).await.is_ok() {
            context.observe(&Observation::Did {
                what: "alter-brokers",
            });
        }
        runtime.sleep(Duration::from_micros(args.pause_us)).await;
    }
}

fn change(random: &mut Stream) -> ConfigChange {
    let (key, values) = CHOICES[random.below(CHOICES.len() as u64) as usize];

    // The last choice removes the key.
    match values.get(random.below(values.len() as u64 + 1) as usize) {
        Some(value) => ConfigChange::Set(key.to_owned(), (*value).to_owned()),
        None => ConfigChange::Unset(key.to_owned()),
    }
}
