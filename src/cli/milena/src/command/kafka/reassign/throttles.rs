//! Throttles as Kafka's tool sets them, so that either tool can remove those of the other. They
//! outlast the command, unlike those of `milena cluster`.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, ConfigChange, Configured, Reassignment};
use milena_healing_rules::placement::throttle::{LISTS, RATES};
use milena_terminal::output;
use milena_types::{NodeId, TopicName};

use super::assignment::Assignment;
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::java::{join, plural, sort_as_hash_map};
use crate::command::kafka::session::Session;

const DIRECTORY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Throttles the moves from `current` to `target`, and those that are `under_way`.
pub async fn limit_brokers(
    client: &Client,
    under_way: &[Reassignment],
    current: &Assignment,
    target: &Assignment,
    rate: i64,
) -> Outcome {
    let mut from = current.replicas.clone();
    let mut to = target.replicas.clone();
    for moving in under_way {
        let mut senders = moving.replicas.clone();
        senders.retain(|broker| !moving.adding.contains(broker));
        from.insert(moving.partition.clone(), senders);
        to.entry(moving.partition.clone())
            .or_insert_with(|| moving.adding.clone());
    }

    let mut lists: BTreeMap<&TopicName, [BTreeSet<String>; 2]> = BTreeMap::new();
    for (partition, senders) in &from {
        let receivers = to[partition]
            .iter()
            .filter(|broker| !senders.contains(broker));
        let entry = |broker: &NodeId| format!("{}:{broker}", partition.partition);

        let [leaders, followers] = lists.entry(&partition.topic).or_default();
        leaders.extend(senders.iter().map(entry));
        followers.extend(receivers.map(entry));
    }
    for (topic, lists) in lists {
        let changes = LISTS.into_iter().zip(lists);
        let changes = changes.map(|(key, list)| ConfigChange::Set(key.to_owned(), join(list, ",")));
        client
            .alter(Configured::Topic(topic.as_str()), &Vec::from_iter(changes))
            .await?;
    }

    let brokers = from
        .into_values()
        .chain(to.into_values())
        .flatten()
        .collect();
    let changes = RATES.map(|key| ConfigChange::Set(key.to_owned(), rate.to_string()));
    alter_brokers(client, brokers, &changes).await?;
    output::line(format_args!(
        "The inter-broker throttle limit was set to {rate} B/s"
    ));
    Ok(())
}

pub async fn limit_directories(client: &Client, target: &Assignment, rate: i64) -> Outcome {
    let change = ConfigChange::Set(DIRECTORY_RATE.to_owned(), rate.to_string());
    alter_brokers(client, target.brokers_with_directories(), &[change]).await?;
    output::line(format_args!(
        "The replica-alter-dir throttle limit was set to {rate} B/s"
    ));
    Ok(())
}

/// Removes the rates of all brokers, and the lists of the topics of `target`.
pub async fn clear(session: &Session, target: &Assignment) -> Outcome {
    if session.is_with_controllers {
        return Err(
            "the throttles remain; remove them with --verify and --bootstrap-server".into(),
        );
    }
    let client = &session.client;
    let unset = |key: &str| ConfigChange::Unset(key.to_owned());

    let mut brokers = target.brokers();
    brokers.extend(client.describe_cluster().await?.brokers.into_keys());
    output::line(format_args!(
        "Clearing broker-level throttles on {} {}",
        plural("broker", brokers.len()),
        join(&brokers, ",")
    ));
    alter_brokers(
        client,
        brokers,
        &[RATES[0], RATES[1], DIRECTORY_RATE].map(unset),
    )
    .await?;

    let mut topics = Vec::from_iter(target.topics());
    sort_as_hash_map(&mut topics, |topic| topic.as_str());
    output::line(format_args!(
        "Clearing topic-level throttles on {} {}",
        plural("topic", topics.len()),
        join(&topics, ",")
    ));

    // A topic that was deleted meanwhile must not leave the others throttled.
    let mut outcome = Ok(());
    for topic in topics {
        let altered = client
            .alter(Configured::Topic(topic.as_str()), &LISTS.map(unset))
            .await;
        outcome = outcome.and(altered);
    }
    Ok(outcome?)
}

/// A broker checks its own settings, so one that is down cannot be changed. Moves away from it must
/// still be possible.
async fn alter_brokers(
    client: &Client,
    brokers: BTreeSet<NodeId>,
    changes: &[ConfigChange],
) -> Outcome {
    let live = client.describe_cluster().await?.brokers;
    for broker in brokers {
        if live.contains_key(&broker) {
            client.alter(Configured::Broker(broker), changes).await?;
        } else {
            output::progress(format_args!(
                "WARN: broker {broker} is not live, so its throttle stays as it is"
            ));
        }
    }
    Ok(())
}
