//! Tells the topics of users from those of the cluster.

use milena_client::{TopicInfo, TopicName};

/// Whether the brokers or a service keep their state in it, as far as its name tells.
pub fn is_internal(name: &TopicName, topic: &TopicInfo) -> bool {
    const OF_CONNECT: [&str; 3] = ["connect-configs", "connect-offsets", "connect-status"];

    let name = name.as_str();
    topic.is_internal || name.starts_with('_') || OF_CONNECT.contains(&name)
}
