//! The controller of these tests: real decisions, in one place that never fails. Each member reads
//! its log at its own speed, and may be cut off from it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use milena_broker::{ControllerPort, NoController};
use milena_config::ServerConfig;
use milena_machine::{Decide, Now};
use milena_metadata::{
    CommittedReply, ConfigRules, Image, Metadata, Partition, Reply, Request, RequestInput,
    Requester, Settings, TopicConfigEntry,
};
use milena_runtime::{BoxFuture, Runtime};
use milena_types::{Instant, NodeId, Offset, PartitionIndex, Timestamp};
use milena_wire::metadata_record::MetadataRecord;
use milena_world::World;

/// Accepts any configuration.
#[derive(Debug)]
struct AnyConfig;

impl ConfigRules for AnyConfig {
    fn check_topic(&self, _: &BTreeMap<String, String>) -> Result<(), String> {
        Ok(())
    }

    fn check_broker(&self, _changed: &BTreeMap<String, String>) -> Result<(), String> {
        Ok(())
    }

    fn list_default(&self, _: &str) -> Option<String> {
        None
    }

    fn effective_topic(
        &self,
        _: &BTreeMap<String, String>,
        _: &BTreeMap<String, String>,
    ) -> Vec<TopicConfigEntry> {
        Vec::new()
    }
}

/// The records of a decision, and their first offset.
pub type Batch = (Offset, Vec<MetadataRecord>);

#[derive(Clone)]
pub struct TestController {
    world: World,
    inner: Arc<Mutex<Inner>>,
}

struct Inner {
    metadata: Option<Metadata>,
    settings: Settings,
    batches: Vec<Batch>,
    entropy: u64,
    cut_off: BTreeSet<NodeId>,
}

impl TestController {
    pub fn open(world: &World, cluster_id: &str, config: &ServerConfig) -> TestController {
        let settings = Settings {
            cluster_id: cluster_id.to_owned(),
            session_timeout: config.broker_session_timeout,
            default_partitions: 1,
            default_replication_factor: 3,
            min_insync_replicas: 2,
            unclean_leader_election: false,
            unclean_election_interval: Duration::from_secs(300),
            balance_interval: None,
            no_op_interval: None,
            initial_levels: milena_metadata::initial_levels(),
            delete_topics: true,
            rules: Arc::new(AnyConfig),
            security: Default::default(),
        };

        let batches = Vec::new();
        let cut_off = BTreeSet::new();
        let inner = Inner {
            metadata: None,
            settings,
            batches,
            entropy: 1,
            cut_off,
        };

        TestController {
            world: world.clone(),
            inner: Arc::new(Mutex::new(inner)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no holder of this lock panics")
    }

    fn now(&self) -> Now {
        let now = self.world.now();
        Now {
            monotonic: Instant(now.as_nanos() as u64),
            wall: Timestamp(now.as_millis() as i64),
        }
    }

    /// Becomes active once the first member knows the first offset of its metadata log, which is
    /// the same for all.
    pub fn begin(&self, first: Offset) {
        let now = self.now();
        let mut inner = self.lock();
        if inner.metadata.is_some() {
            return;
        }

        let mut metadata = Metadata::new(inner.settings.clone(), Image::new());
        metadata.skip_to(first);
        let outcome = metadata.activate(now, None);
        inner.metadata = Some(metadata);
        inner.log(outcome.records);
    }

    /// Another controller becomes active, which has heard of no broker yet.
    pub fn succeed(&self) {
        let now = self.now();
        let mut inner = self.lock();
        let image = inner
            .metadata
            .as_ref()
            .expect("a controller is active")
            .image()
            .clone();
        let mut metadata = Metadata::new(inner.settings.clone(), image);
        let outcome = metadata.activate(now, None);
        inner.metadata = Some(metadata);
        inner.log(outcome.records);
    }

    /// The decisions from number `from` on.
    pub fn batches(&self, from: usize) -> Vec<Batch> {
        self.lock().batches[from..].to_vec()
    }

    pub fn partition(&self, topic: &str, index: i32) -> Option<Partition> {
        let inner = self.lock();
        let image = inner.metadata.as_ref()?.image();
        image
            .topic(topic)?
            .partition(PartitionIndex(index))
            .cloned()
    }

    /// Sets whether `node` can reach the controller.
    pub fn cut_off(&self, node: NodeId, is_cut: bool) {
        let cut_off = &mut self.lock().cut_off;
        if is_cut {
            cut_off.insert(node)
        } else {
            cut_off.remove(&node)
        };
    }

    /// Fences brokers whose session expired.
    pub fn expire(&self) {
        let now = self.now();
        let mut inner = self.lock();
        let inner = &mut *inner;
        let Some(metadata) = &mut inner.metadata else {
            return;
        };

        if metadata
            .next_deadline()
            .is_some_and(|deadline| deadline <= now.monotonic)
        {
            let records = metadata.expire(now).records;
            inner.log(records);
        }
    }

    fn decide(&self, request: Request) -> CommittedReply {
        let now = self.now();
        let mut inner = self.lock();
        let inner = &mut *inner;
        let mut draw = || {
            inner.entropy = inner
                .entropy
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
            inner.entropy
        };
        let entropy = (0..request.entropy_needed()).map(|_| draw()).collect();
        let metadata = inner
            .metadata
            .as_mut()
            .expect("members ask once they have begun");

        let outcome = metadata.decide(
            0,
            RequestInput {
                request,
                requester: None,
                entropy,
                quorum: None,
            },
            now,
        );

        let reply: Reply = outcome
            .replies
            .into_iter()
            .next()
            .expect("each is answered at once")
            .1;
        inner.log(outcome.records);

        let visible_at = inner
            .metadata
            .as_ref()
            .expect("it is there")
            .image()
            .next_offset();
        CommittedReply { reply, visible_at }
    }
}

impl Inner {
    fn log(&mut self, records: Vec<MetadataRecord>) {
        if records.is_empty() {
            return;
        }

        let metadata = self
            .metadata
            .as_mut()
            .expect("an active controller decides");
        let base = metadata.image().next_offset();
        metadata.apply_batch(&records, base);
        assert_eq!(metadata.image().check(), Ok(()));
        self.batches.push((base, records));
    }
}

/// The link from a member to the controller, with latency and losses in both directions.
pub struct ControllerLink {
    pub controller: TestController,
    pub node: NodeId,
    pub runtime: Runtime,
}

impl ControllerPort for ControllerLink {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        let controller = self.controller.clone();
        let node = self.node;
        let runtime = self.runtime.clone();
        Box::pin(async move {
            let lag = || Duration::from_micros(200 + runtime.random_below(5_000));
            runtime.sleep(lag()).await;
            if controller.lock().cut_off.contains(&node) || runtime.random_below(100) == 0 {
                return Err(NoController);
            }

            let answered = controller.decide(request);
            runtime.sleep(lag()).await;

            // decided, but the reply is lost
            if runtime.random_below(50) == 0 {
                Err(NoController)
            } else {
                Ok(answered)
            }
        })
    }

    /// This controller has no authorizer and no quotas.
    fn send_for(
        &self,
        request: Request,
        _: Requester,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        self.send(request)
    }

    /// This controller has no quorum.
    fn pass_on(
        &self,
        _: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<milena_rpc::Reply, NoController>> {
        Box::pin(std::future::ready(Err(NoController)))
    }
}
