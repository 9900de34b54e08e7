//! The changelog and repartition topics of a streams group.

use std::collections::BTreeSet;

use milena_client::Client;
use milena_types::TopicName;

use super::description;
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::groups::print_error;

/// How the names end that Kafka Streams gives its topics.
const ENDINGS: [&str; 4] = [
    "-changelog",
    "-repartition",
    "-subscription-registration-topic",
    "-subscription-response-topic",
];
/// What stands before `NUMBER-topic` in the names for a join without a name.
const UNNAMED_JOINS: [&str; 2] = [
    "-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-",
    "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-",
];

/// The topics that may be deleted with the group's state. A topology can name any topic as a
/// changelog, such as the input of a table, so only those count that Kafka Streams has named.
pub async fn of_group(client: &Client, group: &str) -> Outcome<Vec<TopicName>> {
    let topology = description(client, group).await?.topology;
    let mut names = BTreeSet::new();
    for part in topology.values() {
        names.extend(
            part.repartition_sources
                .keys()
                .chain(part.changelogs.keys()),
        );
    }
    names.retain(|name| !topology.values().any(|part| part.sources.contains(*name)));

    let mut topics = Vec::new();
    for name in names {
        match TopicName::new(name) {
            Ok(topic) if is_named_by_streams(name, group) => topics.push(topic),
            _ => print_error(format_args!(
                "The internal topic '{name}' is not inferred as internal and thus will not be \
                 deleted with the group '{group}'."
            )),
        }
    }
    Ok(topics)
}

fn is_named_by_streams(topic: &str, group: &str) -> bool {
    let is_of_join = topic.strip_suffix("-topic").is_some_and(|rest| {
        let stem = rest.trim_end_matches(|letter: char| letter.is_ascii_digit());
        stem != rest && UNNAMED_JOINS.iter().any(|join| stem.ends_with(join))
    });
    topic.starts_with(&format!("{group}-"))
        && (is_of_join || ENDINGS.iter().any(|ending| topic.ends_with(ending)))
}

/// Returns the topics that were not deleted.
pub async fn delete(client: &Client, topics: &[TopicName]) -> Outcome<Vec<(String, Failure)>> {
    let mut refused = Vec::new();
    if !topics.is_empty() {
        for deleted in client.delete_topics(topics).await? {
            if let Err(error) = deleted.result {
                refused.push((deleted.name, error.into()));
            }
        }
    }
    Ok(refused)
}
