//! The two clusters, and the commands for their mirror.

use std::time::Duration;

use milena_mirror::{Login, MirrorReport, Options, PartitionReport};
use milena_mirror_client::control;
use milena_mirroring::{Pair, Patience};
use milena_world::{World, run_with};
use tracing_subscriber::EnvFilter;

use crate::site::Site;

pub const NAME: &str = "m";

pub const PATIENCE: Patience = Patience {
    quiet: Duration::from_secs(1),
    timeout: Duration::from_secs(10),
    allows_active_groups: false,
};

pub struct Lab {
    pub world: World,
    pub east: Site,
    /// The cluster with the mirror.
    pub west: Site,
}

/// Runs `story` on clusters of these `sizes`. `RUST_LOG` shows the log of the nodes.
pub fn run<Story: Future<Output = ()> + 'static>(
    seed: u64,
    sizes: [usize; 2],
    buggify: bool,
    story: fn(Lab) -> Story,
) -> milena_world::RunResult {
    let options = milena_world::Options {
        buggify,
        ..milena_world::Options::new(seed, Duration::from_secs(900))
    };
    run_with(options, move |world| async move {
        let filter = EnvFilter::new(std::env::var("RUST_LOG").unwrap_or_else(|_| "off".to_owned()));
        let log = tracing_subscriber::fmt()
            .without_time()
            .with_env_filter(filter)
            .finish();
        let _log = tracing::subscriber::set_default(log);

        let users = world.node("users");
        users.boot_idle();
        let runtime = users.runtime().unwrap();
        let east = Site::start(&world, &runtime, "east", sizes[0]);
        let west = Site::start(&world, &runtime, "west", sizes[1]);
        Box::pin(story(Lab { world, east, west })).await;
    })
}

pub fn say(text: &str) {
    tracing::info!("{text}");
}

pub fn everything() -> Options {
    Options {
        topics: ".*".to_owned(),
        groups: ".*".to_owned(),
        ..Options::default()
    }
}

impl Lab {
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

    pub async fn mirror(&self, options: Options) {
        let create = async || {
            milena_mirroring::create(
                self.pair(),
                self.east.servers.clone(),
                Login::default(),
                options.clone(),
            )
            .await
        };
        self.west.eventually("creating the mirror", create).await;
    }

    /// Waits until the first partition of the copy `topic` meets `condition`.
    pub async fn until(&self, topic: &str, condition: impl Fn(&PartitionReport) -> bool) {
        let first = |report: &MirrorReport| report.topics.get(topic)?.partitions[0].clone();
        self.west
            .eventually("waiting for a partition", async || {
                let report = control::describe(&self.west.client, NAME).await?;
                match first(&report) {
                    Some(led) if condition(&led) => Ok(()),
                    other => Err(format!("{other:?} {:?}", report.problems)),
                }
            })
            .await;
    }

    pub async fn findings(&self, pair: Pair<'_>) -> Vec<String> {
        let verify = async || milena_mirroring::verify(pair, &say).await;
        self.west.eventually("verifying", verify).await.findings()
    }
}
