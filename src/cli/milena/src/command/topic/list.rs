//! `milena topic list`.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use milena_client::{Client, Cluster, TopicInfo, TopicName};
use milena_terminal::{Problem, output};
use serde_json::Value;

use super::summary;
use crate::command::cluster::sizes::size;

pub(super) async fn run(client: &Client, with_sizes: bool, json: bool) -> Result<(), Problem> {
    let listed = client.list_topics().await;
    let cluster = listed.map_err(|error| error.to_string())?;
    let mut sizes = None;
    if with_sizes {
        sizes = Some(Sizes::ask(client, &cluster).await);
    }

    if json {
        let mut topics = Vec::new();
        for (name, topic) in &cluster.topics {
            let mut value = summary(name, topic);
            if let Some(sizes) = &sizes {
                value["bytes"] = sizes.of(name, topic).into();
            }
            topics.push(value);
        }
        output::line(Value::Array(topics));
        return Ok(());
    }

    let mut topics = Vec::from_iter(&cluster.topics);
    topics.sort_by_key(|(name, topic)| milena_admin::is_internal(name, topic));

    let mut rows = Vec::new();
    for (name, topic) in topics {
        let mut row = vec![
            name.to_string(),
            topic.partitions.len().to_string(),
            topic.id.to_string(),
        ];
        if let Some(sizes) = &sizes {
            row.push(sizes.of(name, topic).map_or("-".to_owned(), size));
        }
        rows.push(row);
    }

    let mut heading = vec!["TOPIC", "PARTITIONS", "ID"];
    heading.extend(with_sizes.then_some("SIZE"));
    output::table(&heading, &rows);
    Ok(())
}

/// The bytes of each replica that a broker has reported, by topic.
struct Sizes(BTreeMap<TopicName, Vec<u64>>);

impl Sizes {
    async fn ask(client: &Client, cluster: &Cluster) -> Sizes {
        let brokers = cluster.brokers.keys();
        let answers = join_all(brokers.map(|broker| client.log_dirs(*broker, None))).await;

        let mut sizes = BTreeMap::<_, Vec<u64>>::new();
        for (broker, answer) in cluster.brokers.keys().zip(answers) {
            let directories = answer.unwrap_or_else(|error| {
                output::problem(format_args!("broker {broker} tells no sizes: {error}"));
                Vec::new()
            });
            for directory in directories {
                for (partition, bytes) in directory.replicas {
                    sizes.entry(partition.topic).or_default().push(bytes);
                }
            }
        }
        Sizes(sizes)
    }

    /// The bytes of all replicas. `None` if one is on a broker or a disk that is down.
    fn of(&self, name: &TopicName, topic: &TopicInfo) -> Option<u64> {
        let partitions = topic.partitions.values();
        let replicas: usize = partitions.map(|partition| partition.replicas.len()).sum();
        let reported = self.0.get(name).filter(|sizes| sizes.len() >= replicas)?;
        Some(reported.iter().copied().fold(0, u64::saturating_add))
    }
}
