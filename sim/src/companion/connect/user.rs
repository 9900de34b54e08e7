//! A user that changes the connectors at any worker, and the checks of the topics and the tally.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    Client, ClientConfig, ClientError, FetchOptions, HostPort, Isolation, Offset, PartitionIndex,
    TopicName,
};
use milena_http::{HttpClient, Method};
use milena_runtime::{Runtime, Shared};
use milena_world::{Salt, World};
use serde_json::{Value, json};

use super::plugins::{STREAMS, Tally};
use super::{HTTP_PORT, WORKERS};
use crate::companion::Counts;

/// Each has the class of the same name.
const CONNECTORS: [&str; 3] = ["exact", "plain", "sink"];
const PARTITIONS: i32 = 2;
/// How long it may take without faults until all works. Open transactions time out after a minute.
const TIMEOUT: Duration = Duration::from_secs(300);

/// How many numbers of each stream the topics have.
type Lengths = BTreeMap<String, i64>;

#[derive(Clone)]
pub(super) struct User {
    world: World,
    runtime: Runtime,
    brokers: Vec<HostPort>,
    tally: Arc<Tally>,
    counts: Shared<Counts>,
}

impl User {
    pub(super) fn new(
        world: &World,
        runtime: &Runtime,
        brokers: Vec<HostPort>,
        tally: &Arc<Tally>,
    ) -> User {
        User {
            world: world.clone(),
            runtime: runtime.clone(),
            brokers,
            tally: tally.clone(),
            counts: runtime.shared(Counts::new()),
        }
    }

    pub(super) fn counts(&self) -> Counts {
        self.counts.with_now(|counts| counts.clone())
    }

    fn count(&self, event: &'static str) {
        self.counts
            .with_now(|counts| *counts.entry(event).or_default() += 1);
    }

    pub(super) async fn work(self, until: Duration) {
        let random = self.world.random(Salt::Workload);
        while self.world.now() < until {
            let Some(states) = self.repair().await else {
                continue;
            };

            self.world
                .sleep(random.span(Duration::ZERO, Duration::from_secs(6)))
                .await;

            let name = *random.pick(&["exact", "exact", "plain", "sink"]);
            let (method, rest) = match random.below(8) {
                _ if states.get(name).is_none() => continue,
                0 => (Method::PUT, "/pause"),
                1 => (Method::PUT, "/stop"),
                2 => (Method::POST, "/restart?includeTasks=true"),
                3 => (Method::DELETE, ""),
                _ => {
                    self.configure(name).await;
                    continue;
                }
            };
            self.send(method, &format!("/connectors/{name}{rest}"), None)
                .await;
        }
    }

    async fn configure(&self, name: &str) {
        let config = json!({
            "connector.class": name,
            "tasks.max": self.world.random(Salt::Workload).between(1, STREAMS as u64),
            "errors.retry.delay.max.ms": 2000,
            "topics": "exact,plain",
            "topic.creation.default.partitions": PARTITIONS,
            "topic.creation.default.replication.factor": self.brokers.len(),
        });

        let target = format!("/connectors/{name}/config");
        self.send(Method::PUT, &target, Some(config)).await;
    }

    /// Creates and resumes connectors as needed. Returns their states from before.
    async fn repair(&self) -> Option<Value> {
        self.world.sleep(Duration::from_millis(500)).await;
        let states = self
            .send(Method::GET, "/connectors?expand=status", None)
            .await?;

        for name in CONNECTORS {
            let status = &states[name]["status"];
            if status.to_string().contains("FAILED") {
                self.world.fail(
                    "connect-live",
                    format!("a temporary fault ended a task: {status}"),
                );
            }

            match status["connector"]["state"].as_str() {
                None => self.configure(name).await,
                Some("RUNNING") => {}
                Some(_) => {
                    let target = format!("/connectors/{name}/resume");
                    self.send(Method::PUT, &target, None).await;
                }
            }
        }

        Some(states)
    }

    /// The body of a successful response from any worker.
    async fn send(&self, method: Method, target: &str, body: Option<Value>) -> Option<Value> {
        let host = self.world.random(Salt::Workload).pick(&WORKERS);
        let url = format!("{host}:{HTTP_PORT}").parse().expect("a valid URL");
        let body = body.map(|body| ("application/json", body.to_string().into()));
        let client = HttpClient::new(&self.runtime, url, Duration::from_secs(3));

        let answer = client.send(method.clone(), target, body).await.ok();
        let Some(answer) = answer.filter(|answer| !answer.status().is_server_error()) else {
            self.count("unanswered");
            return None;
        };

        assert_ne!(answer.status(), 400, "{target}: {:?}", answer.body());
        if method != Method::GET {
            self.count("changes");
        }

        if !answer.status().is_success() {
            return None;
        }
        Some(serde_json::from_slice(answer.body()).unwrap_or_default())
    }

    /// Without faults, the tasks are spread evenly, every stream grows, and the sink gets all
    /// numbers.
    pub(super) async fn check(self) {
        let until = self.world.now() + TIMEOUT;
        let config = ClientConfig {
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        let client = Client::new(&self.runtime, self.brokers.clone(), config);

        let mut first: Option<Lengths> = None;
        let mut missing = String::new();
        while self.world.now() < until {
            self.world.sleep(Duration::from_secs(2)).await;
            let Some(states) = self.repair().await else {
                continue;
            };
            if !is_running_evenly(&states) {
                missing = format!("the tasks do not run evenly on all workers: {states}");
                continue;
            }

            let Ok((lengths, repeated)) = self.read(&client).await else {
                continue;
            };
            let Some(first) = &first else {
                if lengths.len() == 2 * STREAMS {
                    first = Some(lengths);
                }
                missing = "a stream is empty".to_owned();
                continue;
            };

            if let Some((stream, number)) = self.first_missing_in_sink(first) {
                missing = format!("the sink has not got {number} of {stream}: {lengths:?}");
                continue;
            }

            let totals = [
                ("numbers", lengths.values().sum::<i64>() as u64),
                ("repeated by plain", repeated),
            ];
            return self.counts.with_now(|counts| counts.extend(totals));
        }

        self.world.fail("connect-live", missing);
    }

    /// The first stream and number that the sink has not flushed. Each stream must go one number
    /// beyond its length: a number that was written after the faults shows that nothing holds up
    /// readers.
    fn first_missing_in_sink<'a>(&self, lengths: &'a Lengths) -> Option<(&'a String, i64)> {
        let tally = self.tally.numbers.with_now(|numbers| numbers.clone());
        for (stream, length) in lengths {
            for number in 0..=*length {
                if !tally
                    .get(stream)
                    .is_some_and(|flushed| flushed.contains(&number))
                {
                    return Some((stream, number));
                }
            }
        }
        None
    }

    /// Checks that no stream has a gap, and that only `plain` repeats numbers. Also returns how
    /// many.
    async fn read(&self, client: &Client) -> Result<(Lengths, u64), ClientError> {
        let options = FetchOptions {
            isolation: Isolation::ReadCommitted,
            ..FetchOptions::default()
        };

        let mut lengths = Lengths::new();
        let mut repeated = 0;
        let partitions = ["exact", "plain"]
            .into_iter()
            .flat_map(|name| (0..PARTITIONS).map(move |partition| (name, partition)));
        for (name, partition) in partitions {
            let topic = TopicName::new(name).expect("a valid name");
            let mut reader = client.reader(&topic, PartitionIndex(partition), Offset::ZERO);
            loop {
                let fetched = reader.next(&options).await?;
                for record in fetched.records {
                    let stream =
                        String::from_utf8_lossy(&record.key.unwrap_or_default()).into_owned();
                    let value = record.value.unwrap_or_default();
                    let number = i64::from_be_bytes(value[..].try_into().expect("a long"));

                    let next = lengths.entry(stream.clone()).or_default();
                    match number.cmp(next) {
                        std::cmp::Ordering::Equal => *next += 1,
                        std::cmp::Ordering::Less if name == "plain" => repeated += 1,
                        _ => {
                            let at = format!("offset {} of {name}-{partition}", record.offset);
                            self.world.fail(
                                "connect-once",
                                format!("{stream} has {number} instead of {next} at {at}"),
                            );
                            return Ok((lengths, repeated));
                        }
                    }
                }

                if fetched.next_offset >= fetched.last_stable_offset.0 {
                    break;
                }
            }
        }

        Ok((lengths, repeated))
    }
}

fn is_running_evenly(states: &Value) -> bool {
    let mut loads = [0_usize; WORKERS.len()];
    for name in CONNECTORS {
        let Some(tasks) = states[name]["status"]["tasks"].as_array() else {
            return false;
        };
        if tasks.is_empty() || tasks.iter().any(|task| task["state"] != "RUNNING") {
            return false;
        }

        for (load, host) in loads.iter_mut().zip(WORKERS) {
            let id = format!("{host}:{HTTP_PORT}");
            *load += tasks.iter().filter(|task| task["worker_id"] == id).count();
        }
    }

    loads.sort_unstable();
    let [least, .., most] = loads;
    most - least <= 1
}
