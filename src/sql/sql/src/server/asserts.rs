//! `ASSERT TOPIC` and `ASSERT SCHEMA`, which wait until something exists or is gone.

use std::collections::VecDeque;
use std::time::Duration;

use milena_client::registry::{RegistryError, Version};
use milena_machine::exponential_backoff;
use milena_runtime::select;
use milena_runtime::sync::oneshot::{self, error::TryRecvError};
use milena_schema::SchemaId;
use milena_sql_core::ast::{Properties, Statement};

use super::{Server, WAITING_REQUESTS_MAX};
use crate::catalogue::define::With;
use crate::error::{Error, Result, refuse};
use crate::services::Services;
use crate::source::topic_name;

/// Without `TIMEOUT`, as in ksqlDB.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(1);
pub const ASSERT_TIMEOUT_MAX: Duration = Duration::from_secs(24 * 3600);
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The `TIMEOUT` of a statement that has one.
pub fn timeout_of(statement: &Statement) -> Option<Duration> {
    match statement {
        Statement::AssertTopic { timeout_ms, .. } | Statement::AssertSchema { timeout_ms, .. } => {
            timeout_ms.map(|millis| Duration::from_millis(millis.max(0).unsigned_abs()))
        }
        _ => None,
    }
}

/// The requests that have a `TIMEOUT`, the oldest first.
#[derive(Default)]
pub(super) struct WaitingRequests(VecDeque<oneshot::Receiver<()>>);

/// The place of one request among them.
pub(super) struct Place(oneshot::Sender<()>);

impl WaitingRequests {
    /// If all places are taken, the oldest request loses its own. Over HTTP/1.1 the server does not
    /// see that a client has gone, so refusing the new request would let abandoned ones block all
    /// others for hours.
    pub fn admit(&mut self) -> Place {
        // A request that has ended has dropped its sender.
        self.0
            .retain_mut(|request| request.try_recv() == Err(TryRecvError::Empty));
        if self.0.len() >= WAITING_REQUESTS_MAX {
            self.0.pop_front();
            milena_probe::reachable!("the oldest waiting SQL request loses its place");
        }

        let (sender, receiver) = oneshot::channel();
        self.0.push_back(receiver);
        milena_probe::always!(self.0.len() <= WAITING_REQUESTS_MAX);
        Place(sender)
    }
}

impl Place {
    /// Runs the `execution` of `statement`, unless the place is lost. Only a wait is interrupted: a
    /// statement that changes something runs to its end.
    pub async fn run<T>(
        &mut self,
        statement: &Statement,
        execution: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let waits = timeout_of(statement).is_some();
        let has_lost_place = self.0.is_closed();
        if !waits && !has_lost_place {
            return execution.await;
        }

        select! {
            () = self.0.closed() => Err(Error::Unavailable(format!(
                "{WAITING_REQUESTS_MAX} newer requests wait in ASSERT statements, so this one is \
                 given up."
            ))),
            result = execution => result,
        }
    }
}

impl Server {
    /// Repeats `check` until it holds, for as long as `statement` says.
    pub(super) async fn until<F: Future<Output = Result<()>>>(
        &self,
        statement: &Statement,
        check: impl Fn() -> F,
    ) -> Result<()> {
        let timeout = timeout_of(statement).unwrap_or(TIMEOUT_DEFAULT);
        if timeout > ASSERT_TIMEOUT_MAX {
            refuse!(
                "TIMEOUT can be at most {} hours.",
                ASSERT_TIMEOUT_MAX.as_secs() / 3600
            );
        }
        let deadline = self.runtime.clock.now().after(timeout);

        let mut failures = 0;
        loop {
            match check().await {
                // A script that waits for a schema often starts before the registry does.
                Err(Error::Assertion(_) | Error::Unavailable(_))
                    if self.runtime.clock.now() < deadline => {}
                result => return result,
            }

            if self.is_stopping() {
                return Err(Error::Unavailable("The server is stopping.".to_owned()));
            }

            let interval = exponential_backoff(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX, failures);
            self.runtime
                .sleep_until(self.runtime.clock.now().after(interval).min(deadline))
                .await;
            failures += 1;
        }
    }

    pub(super) async fn assert_topic(
        &self,
        exists: bool,
        topic: &str,
        properties: &Properties,
    ) -> Result<()> {
        let with = With::new(properties, "PARTITIONS REPLICAS")?;
        let wanted_partitions = with.number::<i32>("PARTITIONS", 1)?;
        let wanted_replicas = with.number::<i16>("REPLICAS", 1)?;

        let problem = match (self.cluster.topic(&topic_name(topic)?).await?, exists) {
            (None, true) => "does not exist".to_owned(),
            (Some(_), false) => "exists".to_owned(),
            (Some((partitions, replicas)), true)
                if wanted_partitions.is_some_and(|wanted| wanted != partitions)
                    || wanted_replicas.is_some_and(|wanted| wanted != replicas) =>
            {
                format!("has {partitions} partitions and {replicas} replicas")
            }
            _ => return Ok(()),
        };
        Err(Error::Assertion(format!("Topic {topic} {problem}.")))
    }

    /// Whether a schema has both the subject and the id, as far as they are given.
    async fn has_schema(&self, subject: Option<&str>, id: Option<i32>) -> Result<bool> {
        let registry = self.cluster.registry()?;
        let found = async {
            let Some(subject) = subject else {
                return registry
                    .source(SchemaId::Id(id.unwrap_or(-1)))
                    .await
                    .map(|_| true);
            };

            for version in registry.versions(subject).await? {
                let Some(id) = id else {
                    return Ok(true);
                };
                let registered = registry.version(subject, Version::Number(version)).await?;
                if registered.id == id {
                    return Ok(true);
                }
            }

            Ok(false)
        };

        match found.await {
            Err(RegistryError::Refused { status: 404, .. }) => Ok(false),
            found => Ok(found?),
        }
    }

    pub(super) async fn assert_schema(
        &self,
        exists: bool,
        subject: Option<&str>,
        id: Option<i32>,
    ) -> Result<()> {
        if self.has_schema(subject, id).await? == exists {
            return Ok(());
        }

        let mut which = String::new();
        if let Some(subject) = subject {
            which += &format!(" subject name {subject}");
        }
        if let Some(id) = id {
            which += &format!(" id {id}");
        }
        let fact = if exists { "does not exist" } else { "exists" };
        Err(Error::Assertion(format!("Schema with{which} {fact}.")))
    }
}
