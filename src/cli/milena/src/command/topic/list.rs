//! `milena topic list`.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::{Client, Cluster, TopicName};
use milena_terminal::{Problem, output};
use serde_json::Value;

use super::summary;
use crate::command::cluster::sizes::size;

/// A broker that is down must not hold up the list for longer.
const SIZES_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(client: &Client, json: bool) -> Result<(), Problem> {
    let listed = client.list_topics().await;
    let cluster = listed.map_err(|error| error.to_string())?;
    let sizes = sizes(client, &cluster).await;
    let bytes_of = |name| Some(sizes.as_ref()?.get(name).copied().unwrap_or(0));

    if json {
        let mut topics = Vec::new();
        for (name, topic) in &cluster.topics {
            let mut value = summary(name, topic);
            value["bytes"] = bytes_of(name).into();
            topics.push(value);
        }
        output::line(Value::Array(topics));
        return Ok(());
    }

    let mut topics = Vec::from_iter(&cluster.topics);
    topics.sort_by_key(|(name, topic)| milena_admin::is_internal(name, topic));

    let mut rows = Vec::new();
    for (name, topic) in topics {
        rows.push(vec![
            name.to_string(),
            topic.partitions.len().to_string(),
            topic.id.to_string(),
            bytes_of(name).map_or("-".to_owned(), size),
        ]);
    }
    output::table(&["TOPIC", "PARTITIONS", "ID", "SIZE"], &rows);
    Ok(())
}

/// The bytes of all replicas of each topic. `None` unless every broker tells its part, which needs the
/// permission Describe on the cluster.
async fn sizes(client: &Client, cluster: &Cluster) -> Option<BTreeMap<TopicName, u64>> {
    let brokers = cluster.brokers.keys();
    let answers = join_all(brokers.map(|broker| client.log_dirs(*broker, None)));
    let answers = client.runtime().timeout(SIZES_TIMEOUT, answers).await;

    let mut sizes = BTreeMap::new();
    for directories in answers.ok()? {
        for directory in directories.ok()? {
            for (partition, bytes) in directory.replicas {
                let sum: &mut u64 = sizes.entry(partition.topic).or_default();
                *sum = sum.saturating_add(bytes);
            }
        }
    }
    Some(sizes)
}
