//! The two clusters, and the commands for their mirror.

use std::time::Duration;

use milena_mirror_admin::{Pair, Reversal, Terms};
use milena_mirror_requests::control;
use milena_mirror_rules::{Login, MirrorReport, Options, PartitionReport};
use milena_types::TopicPartition;

use crate::context::Context;
use crate::site::{Site, of_size, partition};

pub const NAME: &str = "m";

pub const TERMS: Terms<'static> = Terms {
    topics: None,
    quiet: Duration::from_secs(1),
    timeout: Duration::from_secs(10),
    accepted: &[],
};

/// Retention acts within a drill, and there are ACLs.
const SETTINGS: &str = "log.retention.check.interval.ms=1000
    log.initial.task.delay.ms=0
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users=User:ANONYMOUS";

pub struct Lab {
    pub context: Context,
    pub east: Site,
    /// The cluster with the mirror.
    pub west: Site,
}

/// Takes the progress that a command prints.
pub fn say(text: &str) {
    tracing::info!("{text}");
}

/// The partitions of the drill that are not compacted.
pub fn logs() -> [TopicPartition; 3] {
    [
        partition("plain", 0),
        partition("pairs", 0),
        partition("pairs", 1),
    ]
}

pub fn everything() -> Options {
    Options {
        topics: ".*".to_owned(),
        groups: ".*".to_owned(),
        ..Options::default()
    }
}

impl Lab {
    pub fn start(context: Context, west_nodes: u16) -> Lab {
        let start = |number, name, nodes| {
            let plan = context.plan_of_site(number, of_size(nodes));
            Site::start(&context, name, &plan, SETTINGS)
        };
        let east = start(0, "east", context.plan.nodes);
        let west = start(1, "west", west_nodes);
        Lab {
            context,
            east,
            west,
        }
    }

    pub async fn under_faults<T>(&self, work: impl Future<Output = T>) -> T {
        let sites = [&self.east.cluster, &self.west.cluster];
        self.context.under_faults(&sites, Box::pin(work)).await
    }

    /// Kills `command` at some moment, and then repeats it until it succeeds.
    pub async fn interrupted<T>(
        &self,
        command: impl AsyncFn() -> milena_mirror_requests::Result<T>,
    ) -> T {
        let lifetime = Duration::from_millis(self.context.draw(2_000));
        if let Ok(Ok(done)) = self.context.users.timeout(lifetime, command()).await {
            return done;
        }

        self.context.did("mirror: repeated a command");
        self.west.eventually("a command", command).await
    }

    pub fn pair(&self) -> Pair<'_> {
        Pair {
            name: NAME,
            source: &self.east.client,
            target: &self.west.client,
        }
    }

    pub fn reversed(&self) -> Pair<'_> {
        Pair {
            name: NAME,
            source: &self.west.client,
            target: &self.east.client,
        }
    }

    /// Asks once for the mirror `name`.
    pub async fn create(&self, name: &str, options: Options) -> milena_mirror_requests::Result<()> {
        let pair = Pair {
            name,
            ..self.pair()
        };
        let servers = self.east.servers.clone();
        let created = milena_mirror_admin::create(pair, servers, Login::default(), options);
        created.await.map(drop)
    }

    /// Asks once that the east becomes the copy.
    pub async fn reverse(&self) -> milena_mirror_requests::Result<Reversal> {
        let servers = self.west.servers.clone();
        milena_mirror_admin::reverse(self.reversed(), servers, Login::default(), &say).await
    }

    pub async fn mirror(&self, options: Options) {
        let create = async || self.create(NAME, options.clone()).await;
        self.west.eventually("creating the mirror", create).await;
    }

    /// Waits until the first partition of the copy `topic` meets `condition`.
    pub async fn until(&self, topic: &str, condition: impl Fn(&PartitionReport) -> bool) {
        let first = |report: &MirrorReport| report.topics.get(topic)?.partitions[0].clone();
        self.west
            .eventually("waiting for a partition", async || {
                let report = control::describe(&self.west.client, NAME).await?;
                match first(&report) {
                    Some(reported) if condition(&reported) => Ok(()),
                    other => Err(format!("{other:?} {:?}", report.problems)),
                }
            })
            .await;
    }

    pub async fn findings(&self, pair: Pair<'_>) -> Vec<String> {
        let verify = async || milena_mirror_admin::verify(pair, &say).await;
        self.west
            .eventually("verifying", verify)
            .await
            .differences()
    }
}
