//! Gives each decision of a group coordinator the newest published metadata.

use std::fmt;
use std::sync::Arc;

use milena_config::GroupConfig;
use milena_group::{
    Client, Cluster, Groups, GroupsOutcome, Job, Record, Reply, Request, Token, TopicInfo,
    hash_topic,
};
use milena_machine::{Decide, Now};
use milena_metadata::Topic;
use milena_metrics::Counter;
use milena_probe::expensive;
use milena_security::acl::{Authorizer, Operation, ResourceType};
use milena_types::{Instant, Offset, PartitionIndex, TopicId};

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;
use crate::snapshot::Snapshot;

/// Where the metadata and the settings of groups come from.
pub(crate) struct ClusterSource {
    metadata: MetadataView,
    authorizer: Option<Authorizer>,
}

impl ClusterSource {
    pub(crate) fn new(config: &Arc<BrokerConfig>, metadata: &MetadataView) -> ClusterSource {
        ClusterSource {
            metadata: metadata.clone(),
            authorizer: Authorizer::from_config(&config.server.security),
        }
    }

    /// The cluster in the newest snapshot.
    pub(crate) fn newest(self: &Arc<Self>) -> Published {
        Published {
            snapshot: self.metadata.snapshot_now(),
            source: self.clone(),
        }
    }
}

/// The groups of one partition.
#[derive(Clone)]
pub(crate) struct GroupCore {
    pub(crate) groups: Groups,
    pub(crate) source: Arc<ClusterSource>,
    /// The rebalances of all groups on this broker.
    pub(crate) rebalances: Counter,
}

impl GroupCore {
    /// Runs one decision. The snapshot is released afterwards, since it keeps deleted partitions
    /// open.
    pub(crate) fn with_cluster(
        &mut self,
        decide: impl FnOnce(&mut Groups) -> GroupsOutcome,
    ) -> GroupsOutcome {
        let cluster = self.source.newest();
        self.groups
            .set_bytes_max(cluster.snapshot.config.group_bytes_max);
        self.groups.set_cluster(Some(Arc::new(cluster)));

        let outcome = decide(&mut self.groups);
        self.groups.set_cluster(None);

        let rebalances = self.groups.take_rebalances();
        if rebalances > 0 {
            self.rebalances.inc_by(rebalances);
        }

        outcome
    }
}

impl Decide for GroupCore {
    type Request = Request;
    type Reply = Reply;
    type Record = Record;
    type Token = Token;
    type Job = Job;

    fn decide(&mut self, token: Token, request: Request, now: Now) -> GroupsOutcome {
        self.with_cluster(|groups| groups.decide(token, request, now))
    }

    fn expire(&mut self, now: Now) -> GroupsOutcome {
        self.with_cluster(|groups| groups.expire(now))
    }

    fn apply(&mut self, record: &Record, offset: Offset) {
        self.groups.apply(record, offset);
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.groups.next_deadline()
    }
}

/// The cluster in one snapshot.
pub(crate) struct Published {
    snapshot: Arc<Snapshot>,
    source: Arc<ClusterSource>,
}

impl fmt::Debug for Published {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the metadata before offset {}", self.version())
    }
}

impl Cluster for Published {
    fn version(&self) -> i64 {
        self.snapshot.image.next_offset().get()
    }

    fn topic(&self, name: &str) -> Option<TopicInfo<'_>> {
        self.snapshot.image.topic(name).map(info)
    }

    fn topic_by_id(&self, id: TopicId) -> Option<TopicInfo<'_>> {
        self.snapshot.image.topic_by_id(id).map(info)
    }

    fn topics(&self) -> Box<dyn Iterator<Item = TopicInfo<'_>> + '_> {
        Box::new(self.snapshot.image.topics().map(info))
    }

    fn racks(&self, topic: TopicId, partition: i32) -> Vec<&str> {
        let image = &self.snapshot.image;
        let Some(partition) = image.partition(topic, PartitionIndex(partition)) else {
            return Vec::new();
        };

        let mut racks: Vec<&str> = partition
            .replicas
            .iter()
            .filter_map(|id| image.broker(*id)?.rack.as_deref())
            .collect();
        racks.sort_unstable();
        racks.dedup();
        racks
    }

    fn topic_hash(&self, topic: TopicInfo<'_>) -> u64 {
        let compute = || hash_topic(self, topic);
        let hash = match self.snapshot.topic_hashes.get(&topic.id) {
            Some(known) => known.with_now(|hash| *hash.get_or_insert_with(compute)),
            // The topic has no partitions yet.
            None => compute(),
        };
        expensive!(
            hash == compute(),
            "a hash is forgotten when its topic changes"
        );
        hash
    }

    fn topic_fingerprint(&self) -> u128 {
        self.snapshot.image.topic_fingerprint()
    }

    fn group_config(&self, group_id: &str) -> Arc<GroupConfig> {
        self.snapshot.group_config(group_id)
    }

    fn acl_fingerprint(&self) -> Option<u128> {
        self.source
            .authorizer
            .as_ref()
            .map(|_| self.snapshot.image.acls().fingerprint())
    }

    fn may_describe(&self, client: &Client, topic: &str) -> bool {
        let Some(authorizer) = &self.source.authorizer else {
            return true;
        };
        let Ok(principal) = client.principal.parse() else {
            return false;
        };

        let sender = (&principal, client.address);
        authorizer.allows(
            self.snapshot.image.acls(),
            sender,
            Operation::Describe,
            ResourceType::Topic,
            topic,
        )
    }
}

fn info(topic: &Topic) -> TopicInfo<'_> {
    let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    TopicInfo {
        name: topic.name.as_str(),
        id: topic.id,
        partitions,
    }
}
