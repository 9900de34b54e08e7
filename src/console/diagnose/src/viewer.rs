//! The user for whom a service asks with its own login.

use std::collections::BTreeSet;

use milena_runtime::BoxFuture;

/// A user who may see less than the client that looks at the cluster.
pub trait Viewer: Send + Sync {
    /// Those of `names` on which the user has `right`. The error says why that is not known.
    fn allowed(
        &self,
        right: Right,
        names: BTreeSet<String>,
    ) -> BoxFuture<'_, Result<BTreeSet<String>, String>>;
}

/// An operation of Kafka's ACLs on a kind of resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Right {
    /// Describe on a topic.
    DescribeTopic,
    /// Read on a topic, which shows its producers.
    ReadTopic,
    /// DescribeConfigs on a topic.
    DescribeTopicConfigs,
    /// DescribeConfigs on the cluster. The names are ids of brokers.
    DescribeBrokerConfigs,
    /// Describe on a group.
    DescribeGroup,
    /// Describe on a transactional id.
    DescribeTransaction,
}
