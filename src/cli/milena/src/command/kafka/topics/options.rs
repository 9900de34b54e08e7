//! The flags of `kafka-topics`.

use clap::{ArgGroup, Args};
use milena_types::Uuid;

use crate::command::kafka::session::Brokers;

const NOT_CREATE: [&str; 4] = ["list", "describe", "alter", "delete"];
const NOT_DESCRIBE: [&str; 4] = ["list", "create", "alter", "delete"];

/// Creates, lists, describes, grows and deletes topics.
#[derive(Args)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(group(ArgGroup::new("trouble").multiple(true).conflicts_with_all(NOT_DESCRIBE)))]
pub struct Topics {
    #[command(flatten)]
    pub brokers: Brokers,
    /// List topics
    #[arg(long, group = "action")]
    pub list: bool,
    /// Show partitions and settings
    #[arg(long, group = "action")]
    pub describe: bool,
    /// Create a topic
    #[arg(long, group = "action", requires = "topic")]
    pub create: bool,
    /// Add partitions
    #[arg(long, group = "action", requires_all = ["topic", "partitions"])]
    pub alter: bool,
    /// Delete topics
    #[arg(long, group = "action", requires = "topic")]
    pub delete: bool,
    /// The name of a new topic, or else a pattern
    #[arg(long)]
    pub topic: Option<String>,
    /// The id of the topic to describe
    #[arg(long, value_name = "ID", allow_hyphen_values = true, conflicts_with_all = NOT_DESCRIBE)]
    pub topic_id: Option<Uuid>,
    /// The number of partitions
    #[arg(long, conflicts_with_all = ["list", "describe", "delete"])]
    pub partitions: Option<i32>,
    /// The number of replicas
    #[arg(long, conflicts_with_all = NOT_CREATE)]
    pub replication_factor: Option<i16>,
    /// The brokers of each partition, such as 1:2,2:3
    #[arg(long, conflicts_with_all = ["list", "describe", "delete", "replication_factor"])]
    pub replica_assignment: Option<String>,
    /// A setting of the new topic; kafka-configs changes it later
    #[arg(long, value_name = "KEY=VALUE", conflicts_with_all = NOT_CREATE)]
    pub config: Vec<String>,
    /// Succeed if no topic matches
    #[arg(long, conflicts_with_all = ["list", "create"])]
    pub if_exists: bool,
    /// Succeed if the topic exists
    #[arg(long, conflicts_with_all = NOT_CREATE)]
    pub if_not_exists: bool,
    /// Leave out internal topics
    #[arg(long, conflicts_with_all = ["create", "alter", "delete"])]
    pub exclude_internal: bool,
    /// Show only partitions with a replica that is not in sync
    #[arg(long, group = "trouble")]
    pub under_replicated_partitions: bool,
    /// Show only partitions without a leader
    #[arg(long, group = "trouble")]
    pub unavailable_partitions: bool,
    /// Show only partitions below min.insync.replicas
    #[arg(long, group = "trouble")]
    pub under_min_isr_partitions: bool,
    /// Show only partitions at min.insync.replicas
    #[arg(long, group = "trouble")]
    pub at_min_isr_partitions: bool,
    /// Show only topics with settings that are not the default
    #[arg(long, conflicts_with = "trouble", conflicts_with_all = NOT_DESCRIBE)]
    pub topics_with_overrides: bool,
    /// The most partitions in one response
    #[arg(long, value_name = "COUNT", default_value_t = 2000)]
    pub partition_size_limit_per_response: i32,
}
