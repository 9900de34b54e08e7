//! What the procedures share: the two clusters, their offsets, and waiting.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, OffsetSpec};
use milena_mirror_requests::topics::Topics;
use milena_mirror_requests::{Error, Result, control};
use milena_mirror_rules::MirrorReport;
use milena_runtime::Runtime;
use milena_types::{Instant, Isolation, Offset, TopicPartition};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How often a procedure says what it is waiting for.
const NOTICE_INTERVAL: Duration = Duration::from_secs(3);

/// Tells the user what a procedure is doing.
pub type Say<'a> = &'a (dyn Fn(&str) + Sync);

/// A mirror with clients of both clusters.
#[derive(Clone, Copy)]
pub struct Pair<'a> {
    /// The name of the mirror.
    pub name: &'a str,
    /// The cluster that is copied.
    pub source: &'a Client,
    /// The cluster with the mirror.
    pub target: &'a Client,
}

pub(crate) type Ends = BTreeMap<TopicPartition, Offset>;

/// The ends of all partitions of `topics`.
pub(crate) async fn ends(client: &Client, topics: &Topics, isolation: Isolation) -> Result<Ends> {
    offsets(client, topics, OffsetSpec::Latest, isolation).await
}

/// Their log start offsets.
pub(crate) async fn starts(client: &Client, topics: &Topics) -> Result<Ends> {
    offsets(
        client,
        topics,
        OffsetSpec::Earliest,
        Isolation::ReadUncommitted,
    )
    .await
}

async fn offsets(
    client: &Client,
    topics: &Topics,
    spec: OffsetSpec,
    isolation: Isolation,
) -> Result<Ends> {
    let mut partitions = BTreeSet::new();
    for (name, topic) in topics {
        for index in topic.partitions.keys() {
            partitions.insert(TopicPartition {
                topic: name.clone(),
                partition: *index,
            });
        }
    }

    let mut ends = Ends::new();
    for (partition, found) in client
        .partition_offsets(&partitions, spec, isolation)
        .await?
    {
        ends.insert(partition, found?.offset);
    }
    Ok(ends)
}

/// The pauses between attempts, up to a deadline.
pub(crate) struct Retry<'a> {
    runtime: &'a Runtime,
    say: Say<'a>,
    deadline: Instant,
    next_notice: Instant,
}

impl<'a> Retry<'a> {
    pub fn new(runtime: &'a Runtime, timeout: Duration, say: Say<'a>) -> Retry<'a> {
        let now = runtime.clock.now();
        Retry {
            runtime,
            say,
            deadline: now.after(timeout),
            next_notice: now.after(NOTICE_INTERVAL),
        }
    }

    /// Waits for the next attempt, or returns `error` if there is none.
    pub async fn after(&mut self, error: Error) -> Result<()> {
        let now = self.runtime.clock.now();
        if error.is_denied() || now >= self.deadline {
            return Err(error);
        }
        if now >= self.next_notice {
            (self.say)(&format!("waiting: {error}"));
            self.next_notice = now.after(NOTICE_INTERVAL);
        }
        self.runtime.sleep(POLL_INTERVAL).await;
        Ok(())
    }

    /// The first report of the mirror in which `obstacle` finds nothing.
    pub async fn until(
        mut self,
        target: &Client,
        name: &str,
        obstacle: &(dyn Fn(&MirrorReport) -> Option<String> + Sync),
    ) -> Result<MirrorReport> {
        loop {
            let error = match control::describe(target, name).await {
                Ok(report) => match obstacle(&report) {
                    Some(reason) => Error::Refused(reason),
                    None => return Ok(report),
                },
                Err(error) => error,
            };
            self.after(error).await?;
        }
    }
}

pub(crate) fn refuse<T>(reason: impl Into<String>) -> Result<T> {
    Err(Error::Refused(reason.into()))
}
