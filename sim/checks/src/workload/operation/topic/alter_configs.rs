//! An administrator who alters the configurations of topics in use and reads them each time. Each
//! alteration sets a few related keys, is sent once, and may be rejected as a whole. The plan's
//! topics only get alterations that do not affect what oracles expect of them. A separate topic,
//! which is written and read meanwhile, gets new retention, segment and cleanup settings.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{
    Client, ClientError, Configured, FetchOptions, Isolation, OffsetSpec, Producer, ProducerRecord,
};
use milena_runtime::{Lane, Runtime};
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicName};
use milena_wire::Str;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_world::{Salt, Stream};

use super::compact::small_batches;
use crate::observation::{Keys, Observation, OfConfig};
use crate::plan::Plan;
use crate::plan::topics::ALTERED;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{ensure_topic, new_topic};
use crate::workload::{RunContext, call_any_broker, client};

/// Kafka's resource type for a topic.
const TOPIC: i8 = 2;
/// Kafka's numbers of the operations on a key.
const SET: i8 = 0;
const DELETE: i8 = 1;
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How long to wait before a retry.
const AGAIN: Duration = Duration::from_millis(50);
/// The most alterations of one administrator, which keeps their numbers unique.
const STEPS_MAX: u64 = 100;
/// The number of keys of the records in the separate topic.
const KEYS: u64 = 4;
/// The longest pause between two of these records.
const PAUSE_US: u64 = 20_000;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "alter-configs",
    what: "alters and reads configurations of topics in use; some alterations are invalid",
    guarantees: &["D6", "C8"],
    draw: |work| {
        for number in 0..work.times() {
            let args = AlterConfigsArgs {
                number,
                steps: work.random.between(1, 12),
                which: work.random.below(1_000),
                pause_us: work.pick(&[1_000, 100_000, 500_000]),
            };
            let from = work.acts.len();
            work.add("alter-configs", args.into());

            // the first administrator creates the separate topic
            if number == 0 {
                work.acts[from].at_us /= 8;
            }
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct AlterConfigsArgs {
        number: u64,
        steps: u64,
        which: u64,
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: AlterConfigsArgs) {
    let client = client(&context, &runtime, "alter", REQUEST);

    if args.number == 0 {
        let topic = new_topic(ALTERED, 1, &[]);
        while !context.progress.is_over() && ensure_topic(&client, &topic).await.is_none() {
            runtime.sleep(AGAIN).await;
        }

        let writing = write(context.clone(), runtime.clone());
        drop(runtime.spawn(Lane::Data, "altered-write", writing));
        let reading = read(context.clone(), runtime.clone());
        drop(runtime.spawn(Lane::Data, "altered-read", reading));
    }

    let name = format!("alter{}", args.number);
    let random = Stream::new(context.cluster.plan().seed, Salt::Workload, &name);
    let mut administrator = Administrator {
        context,
        client,
        random,
    };

    for step in 0..args.steps.min(STEPS_MAX - 1) {
        if administrator.context.progress.is_over() {
            return;
        }

        let topic = administrator.topic(args.which + step);
        administrator
            .alter(&topic, args.number * STEPS_MAX + step)
            .await;
        administrator.show(&topic).await;
        runtime.sleep(Duration::from_micros(args.pause_us)).await;
    }
}

struct Administrator {
    context: RunContext,
    client: Client,
    random: Stream,
}

impl Administrator {
    /// The separate topic, half of the time.
    fn topic(&mut self, which: u64) -> String {
        let topics = self.context.cluster.plan().topics.len() as u64;
        match self.random.below(2) {
            0 => ALTERED.to_owned(),
            _ => Plan::topic_name((which % topics.max(1)) as u16),
        }
    }

    /// Alters a topic once and reports the result, if it is known.
    async fn alter(&mut self, topic: &str, number: u64) {
        let mut keys = if topic == ALTERED {
            of_own(&mut self.random, number)
        } else {
            of_plan(number)
        };

        match self.random.below(8) {
            // remove the keys from the topic
            0 => keys.values_mut().for_each(|value| *value = None),
            // one invalid value, so that both keys are rejected
            1 => {
                if let Some(value) = keys.values_mut().next() {
                    *value = Some("never".to_owned());
                }
            }
            _ => {}
        }

        let report = |what| {
            self.context.observe(&Observation::Config {
                topic: topic.to_owned(),
                what,
            })
        };
        report(OfConfig::Asked {
            number,
            keys: keys.clone(),
        });

        match send(&self.client, topic, &keys).await {
            Some(ErrorCode::None) => {
                report(OfConfig::Acked { number });
                self.context.observe(&Observation::Did {
                    what: "alter-configs",
                });
            }
            // another controller may still do it
            Some(code) if code.is_retriable() && code != ErrorCode::UnknownTopicOrPartition => {}
            Some(_) => {
                report(OfConfig::Refused { number });
                self.context.observe(&Observation::Did {
                    what: "alter-configs: refused",
                });
            }
            None => {}
        }
    }

    async fn show(&self, topic: &str) {
        // a node that is down shows nothing
        drop(show(&self.context, &self.client, topic).await);
    }
}

/// Related keys of the separate topic, with values that depend on `number`, so that each alteration
/// is unique.
fn of_own(random: &mut Stream, number: u64) -> Keys {
    let policy = ["delete", "compact", "compact,delete"][random.below(3) as usize];
    let codec = ["producer", "gzip", "lz4", "zstd", "uncompressed"][random.below(5) as usize];
    let together: [(&str, String); 2] = match random.below(5) {
        0 => [
            ("internal.segment.bytes", (300 + 10 * number).to_string()),
            ("segment.ms", (50 + number).to_string()),
        ],
        1 => [
            ("retention.bytes", (500 + 13 * number).to_string()),
            ("retention.ms", (100 + 7 * number).to_string()),
        ],
        2 => [
            ("cleanup.policy", policy.to_owned()),
            ("delete.retention.ms", number.to_string()),
        ],
        3 => [
            // a double is returned in this form: 0.0, 0.31
            (
                "min.cleanable.dirty.ratio",
                format!("{:?}", (number % 1_000) as f64 / 1_000.0),
            ),
            ("min.compaction.lag.ms", number.to_string()),
        ],
        _ => [
            ("compression.type", codec.to_owned()),
            ("file.delete.delay.ms", number.to_string()),
        ],
    };
    together
        .map(|(key, value)| (key.to_owned(), Some(value)))
        .into()
}

/// The same for a topic of the plan, without keys that oracles depend on.
fn of_plan(number: u64) -> Keys {
    let together: [(&str, String); 2] = match number % 2 {
        0 => [
            ("index.interval.bytes", (10 * number).to_string()),
            ("segment.ms", (100 + 20 * number).to_string()),
        ],
        _ => [
            ("file.delete.delay.ms", number.to_string()),
            ("max.compaction.lag.ms", (1_000_000 + number).to_string()),
        ],
    };
    together
        .map(|(key, value)| (key.to_owned(), Some(value)))
        .into()
}

/// Sends an alteration once and returns the error code, if there is a reply. A retry could take
/// effect after later alterations.
async fn send(client: &Client, topic: &str, keys: &Keys) -> Option<ErrorCode> {
    let config = |(name, value): (&String, &Option<String>)| AlterableConfig {
        name: Str::copy_from(name),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.as_deref().map(Str::copy_from),
        ..Default::default()
    };
    let resource = AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: Str::copy_from(topic),
        configs: keys.iter().map(config).collect(),
        ..Default::default()
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    };

    let reply = call_any_broker(client, &request).await?;
    ErrorCode::from_wire(reply.responses.first()?.error_code)
}

/// Reads the topic's own configuration and reports it to the judge.
async fn show(context: &RunContext, client: &Client, topic: &str) -> Result<(), ClientError> {
    let asked = context.judge.tick();
    let mut own = BTreeMap::new();
    for setting in client.settings(Configured::Topic(topic)).await? {
        if setting.is_own {
            own.insert(setting.name, setting.value.unwrap_or_default());
        }
    }

    context.observe(&Observation::Config {
        topic: topic.to_owned(),
        what: OfConfig::Shown { asked, own },
    });
    Ok(())
}

/// Reads the configuration of every topic that the plan may have altered.
pub(crate) async fn show_configs(context: &RunContext, client: &Client) -> Result<(), ClientError> {
    let plan = context.cluster.plan();
    if !plan.acts.iter().any(|act| act.kind == OPERATION.name) {
        return Ok(());
    }

    for topic in 0..plan.topics.len() as u16 {
        show(context, client, &Plan::topic_name(topic)).await?;
    }

    match show(context, client, ALTERED).await {
        // the client that was to create it was cut off
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(()),
        other => other,
    }
}

fn altered() -> TopicName {
    TopicName::new(ALTERED).expect("it is a legal name")
}

/// Writes records with keys until producers end, since the topic may be compacted.
async fn write(context: RunContext, runtime: Runtime) {
    let mut random = Stream::new(context.cluster.plan().seed, Salt::Workload, "altered");
    let client = client(&context, &runtime, "altered", REQUEST);
    let producer = Producer::new(&client, small_batches());

    while !context.progress.is_over() {
        let key = random.below(KEYS).to_be_bytes().to_vec();
        let value = random.below(100).to_be_bytes().to_vec();
        let record = ProducerRecord::new(altered(), value)
            .partition(PartitionIndex(0))
            .key(key);

        // the result does not matter here
        drop(producer.send(record).await);
        runtime
            .sleep(Duration::from_micros(random.between(0, PAUSE_US)))
            .await;
    }

    producer.close().await;
}

/// Reads after the producer until consumers end, and from the log start after a deletion.
async fn read(context: RunContext, runtime: Runtime) {
    let client = client(&context, &runtime, "altered-tail", REQUEST);
    let options = FetchOptions {
        max_bytes: 1_000,
        ..FetchOptions::default()
    };

    let mut position = Offset::ZERO;
    while !context.progress.readers_end() {
        let fetched = client
            .fetch(&altered(), PartitionIndex(0), position, &options)
            .await;
        match fetched {
            Ok(fetched) => position = fetched.next_offset,
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let topic = altered();
                let spec = OffsetSpec::Earliest;
                let start = client
                    .list_offsets(&topic, PartitionIndex(0), spec, Isolation::ReadUncommitted)
                    .await;
                if let Ok(start) = start {
                    position = start.offset;
                }
            }
            Err(_) => {}
        }

        runtime.sleep(AGAIN).await;
    }
}
