//! What the tasks of one mirror share. Each change of its definition ends them, and starts others.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::Broker;
use milena_client::Client;
use milena_mirror_requests::control;
use milena_mirror_rules::protocol::Update;
use milena_mirror_rules::{FetchSize, LastKnown, Login, Mirror, Phase, Problem};
use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, TopicIdPartition};

use crate::leader::{LeaderPartition, led_by};
use crate::status::StatusTable;

/// The name that users give in `RUST_LOG`.
const LOGGER: &str = "milena_copier::run";

pub(crate) struct Run {
    pub runtime: Runtime,
    pub broker: Arc<Broker>,
    pub status: StatusTable,
    /// A client of this broker's own cluster.
    pub target: Client,
    pub name: String,
    pub mirror: Mirror,
    pub login: Login,
    pub logins_directory: Option<String>,
    /// It outlasts the connections, since a response that is too large ends one.
    pub fetch_size: Shared<FetchSize>,
    /// The throttle allows no fetch before this time.
    pub next_fetch: Shared<Instant>,
    pub has_ended: Shared<bool>,
}

impl Run {
    pub fn goes_on(&self) -> bool {
        !self.has_ended.with_now(|flag| *flag)
    }

    pub fn end(&self) {
        self.has_ended.with_now(|flag| *flag = true);
    }

    /// The partitions in `phase`: none if the mirror has changed, and this run is about to end.
    pub fn led_partitions(&self, phase: Phase) -> BTreeMap<TopicIdPartition, LeaderPartition> {
        let snapshot = self.broker.snapshot_now();
        if snapshot.image.mirror(&self.name) != Some(&self.mirror) {
            return BTreeMap::new();
        }
        led_by(self.status.node, &snapshot, &self.name, Some(phase))
    }

    pub fn last_known(&self) -> Arc<LastKnown> {
        self.broker.snapshot_now().image.last_known(&self.name)
    }

    pub fn set_problems(&self, problems: Vec<Problem>) {
        if self.goes_on() {
            self.status.set_problems(&self.name, problems);
        }
    }

    /// Asks the controller for `updates`. The caller asks again until the metadata has them.
    pub async fn store(&self, updates: &[Update]) {
        if let Err(error) = control::update(&self.target, &self.name, updates).await {
            tracing::warn!(target: LOGGER, mirror = self.name, %error, "the state of partitions was not stored");
        }
    }
}
