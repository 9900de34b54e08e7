//! What the users of all companions do: send HTTP requests, create and read topics, and wait.

use std::time::Duration;

use milena_client::{Client, NewTopic, Record, TopicName};
use milena_http::{HttpClient, Method, Response};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset, PartitionIndex};
use milena_world::World;
use serde_json::Value;

use super::process::HTTP_PORT;
use crate::observation::{Observation, OfCompanion};
use crate::plan::companions::PARTITIONS;
use crate::plan::{Service, ServiceKind};
use crate::workload::{BROKERS_CHOICE, RunContext, client, read_committed};

/// The time limit of a request to a broker.
const REQUEST: Duration = Duration::from_secs(4);
/// How long to wait before a retry.
pub(super) const AGAIN: Duration = Duration::from_millis(500);
/// How long a companion may take for its work without faults. The transactions of a Connect worker
/// that has died time out after a minute, and a failed SQL query waits as long for its next start.
const TIMEOUT: Duration = Duration::from_secs(240);
/// After this part of it, `buggify!` sites stop. Some delay every few writes by half a second, and
/// a transaction that is always late never commits.
const BUGGIFY_TIME: Duration = Duration::from_secs(15);
/// The longest pause between two looks at a result.
const LOOK_INTERVAL_MAX: Duration = Duration::from_secs(8);

/// A user of one service, on a client machine.
#[derive(Clone)]
pub(crate) struct User {
    pub(super) context: RunContext,
    pub(super) runtime: Runtime,
    pub(super) client: Client,
    pub(super) service: Service,
}

impl User {
    pub(super) fn new(context: &RunContext, runtime: &Runtime, kind: ServiceKind) -> User {
        let service = context.cluster.plan().service(kind);
        User {
            context: context.clone(),
            runtime: runtime.clone(),
            client: client(context, runtime, "user", REQUEST),
            service: service.expect("an operation has its service").clone(),
        }
    }

    pub(super) fn world(&self) -> &World {
        &self.context.cluster.world
    }

    pub(super) fn report(&self, what: OfCompanion) {
        self.context.observe(&Observation::Companion(what));
    }

    /// Counts an action for floors.
    pub(super) fn did(&self, what: &'static str) {
        self.context.observe(&Observation::Did { what });
    }

    /// Whether the faults have ended, so that operations must end too.
    pub(super) fn is_over(&self) -> bool {
        self.context.progress.is_over()
    }

    pub(super) fn random_below(&self, bound: u64) -> u64 {
        self.runtime.random_below(bound)
    }

    /// Sleeps for up to `us` microseconds, and at least for a millisecond.
    pub(super) async fn pause(&self, us: u64) {
        let us = self.random_below(us + 1).max(1_000);
        self.runtime.sleep(Duration::from_micros(us)).await;
    }

    /// The host names of the service's instances.
    pub(super) fn instances(&self) -> Vec<String> {
        let machines = self.service.machines();
        machines.map(|machine| machine.to_string()).collect()
    }

    pub(super) fn any_instance(&self) -> String {
        let index = self.random_below(self.service.instances.into());
        self.instances().swap_remove(index as usize)
    }

    /// The response of `host`. An error says that there is none, or that a later request may have
    /// more success.
    pub(super) async fn send(
        &self,
        host: &str,
        method: Method,
        target: &str,
        body: Option<&Value>,
    ) -> Result<Response, String> {
        // Planning a statement takes many requests to the brokers.
        let seconds = if self.service.kind == ServiceKind::Sql {
            20
        } else {
            3
        };
        let url = format!("{host}:{HTTP_PORT}").parse().expect("a valid URL");
        let http = HttpClient::new(&self.runtime, url, Duration::from_secs(seconds));

        let body = body.map(|body| ("application/json", body.to_string().into()));
        let problem = match http.send(method, target, body).await {
            Ok(response) if !response.status().is_server_error() => return Ok(response),
            Ok(response) => text_of(&response),
            Err(error) => error.to_string(),
        };

        self.did("a companion did not answer");
        Err(format!("{host} does not answer {target}: {problem}"))
    }

    /// Creates the topics that do not exist yet, however long it takes.
    pub(super) async fn create_topics(&self, names: &[&str]) {
        for name in names {
            let new = [NewTopic::new(name, PARTITIONS.into(), BROKERS_CHOICE)];
            loop {
                let mut created = self.client.create_topics(&new).await.unwrap_or_default();
                match created.pop().map(|created| created.result) {
                    Some(Ok(_)) => break,
                    Some(Err(error)) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
                        break;
                    }
                    _ => self.runtime.sleep(AGAIN).await,
                }
            }
        }
    }

    /// The committed records of a topic, one partition after the other.
    pub(super) async fn read_topic(&self, name: &str) -> Result<Vec<Record>, String> {
        let mut records = Vec::new();
        for partition in 0..PARTITIONS {
            records.extend(self.read_partition(name, partition).await?);
        }
        Ok(records)
    }

    /// The committed records of one partition.
    pub(super) async fn read_partition(
        &self,
        name: &str,
        partition: u16,
    ) -> Result<Vec<Record>, String> {
        let topic = topic(name);
        let partition = PartitionIndex(partition.into());
        let read = read_committed(&self.client, &topic, partition, Offset::ZERO);
        match self.runtime.timeout(TIMEOUT, read).await {
            Ok(read) => read.map_err(|error| format!("{name} cannot be read: {error}")),
            Err(_) => Err(format!("{name} cannot be read to its end")),
        }
    }

    /// Begins to wait for the service, after the faults.
    pub(super) fn wait(&self) -> Wait<'_> {
        Wait {
            world: self.world(),
            began: self.world().now(),
            is_last_look: false,
        }
    }
}

/// A wait for something that must happen without faults.
pub(super) struct Wait<'a> {
    world: &'a World,
    began: Duration,
    /// Whether the time is over, so that the next look decides.
    pub(super) is_last_look: bool,
}

impl Wait<'_> {
    /// Pauses after a look that has found `problem`. Fails with it if that was the last look.
    pub(super) async fn again(&mut self, problem: String) -> Result<(), String> {
        if self.is_last_look {
            return Err(format!(
                "{problem}, {TIMEOUT:?} after all faults were repaired"
            ));
        }

        let waited = self.world.now() - self.began;
        if waited >= BUGGIFY_TIME {
            self.world.stop_buggify();
        }

        // A look reads whole topics, so they become rarer.
        let pause = (waited / 3).clamp(AGAIN * 2, LOOK_INTERVAL_MAX);
        self.world.sleep(pause).await;
        self.is_last_look = waited >= TIMEOUT;
        Ok(())
    }
}

pub(super) fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("the name is valid")
}

pub(super) fn text_of(response: &Response) -> String {
    String::from_utf8_lossy(response.body()).into_owned()
}

/// The body of a response as JSON; `null` if it is something else.
pub(super) fn json_of(response: &Response) -> Value {
    serde_json::from_slice(response.body()).unwrap_or_default()
}

/// The number in the 8 bytes of a key or value; -1, which nobody writes, for other bytes.
pub(super) fn long_of(bytes: Option<&[u8]>) -> i64 {
    let bytes = bytes.unwrap_or_default().try_into();
    bytes.map_or(-1, i64::from_be_bytes)
}
