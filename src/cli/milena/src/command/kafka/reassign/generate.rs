//! `--generate` places the partitions of topics as if they were new.

use clap::Args;
use milena_metadata::placement::{Usable, obstacle, place};
use milena_terminal::output;
use milena_types::{NodeId, TopicName};
use serde::Deserialize;

use super::assignment::Assignment;
use super::directories;
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::json_file::{self, repeated};
use crate::command::kafka::session::Session;

#[derive(Args)]
#[group(conflicts_with_all = ["execute", "verify", "cancel", "list"])]
pub struct Proposal {
    /// A list "topics" of "topic"
    #[arg(long, value_name = "FILE")]
    topics_to_move_json_file: Option<String>,
    /// The ids of the brokers that get these topics, separated by commas
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    broker_list: Vec<i32>,
    /// Do not spread replicas over racks
    #[arg(long)]
    disable_rack_aware: bool,
}

#[derive(Deserialize)]
struct Topics {
    #[serde(default)]
    topics: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    topic: String,
}

pub async fn propose(session: &Session, options: &Proposal) -> Outcome {
    let client = &session.client;
    let brokers = options.brokers(session).await?;
    let topics = options.topics()?;
    let mut current = Assignment::of_topics(client, topics.iter().collect()).await?;
    directories::add_current(client, &mut current).await?;

    let mut proposed = Assignment::default();
    let partitions = Vec::from_iter(current.replicas.keys().cloned());
    for of_topic in partitions.chunk_by(|left, right| left.topic == right.topic) {
        let factor = current.replicas[&of_topic[0]].len().max(1);
        if let Some(why) = obstacle(&brokers, factor) {
            return Err(why.into());
        }

        let seed = client.runtime().random_below(u64::MAX);
        let placed =
            place(&brokers, of_topic.len(), factor, seed).map_err(|error| error.message)?;
        proposed
            .replicas
            .extend(of_topic.iter().cloned().zip(placed));
    }

    output::line("Current partition replica assignment");
    output::line(current.to_json());
    output::line("\nProposed partition reassignment configuration");
    output::line(proposed.to_json());
    Ok(())
}

impl Proposal {
    fn topics(&self) -> Outcome<Vec<TopicName>> {
        let path = self
            .topics_to_move_json_file
            .as_deref()
            .expect("the parser demands it");
        let mut topics = Vec::new();
        for Entry { topic } in json_file::read::<Topics>(path)?.topics {
            topics.push(TopicName::new(&topic).map_err(|error| error.to_string())?);
        }

        if let Some(twice) = repeated(&topics) {
            return Err(format!(
                "List of topics to reassign contains duplicate entries: [{twice}]"
            )
            .into());
        }
        Ok(topics)
    }

    async fn brokers(&self, session: &Session) -> Outcome<Vec<Usable>> {
        if let Some(twice) = repeated(&self.broker_list) {
            return Err(format!("Broker list contains duplicate entries: [{twice}]").into());
        }

        let live = session.describe(false).await?.brokers;
        let mut brokers = Vec::new();
        for &id in &self.broker_list {
            let Some(broker) = live.iter().find(|broker| broker.broker_id == id) else {
                output::progress(format_args!(
                    "WARN: broker {id} is not live, and is left out"
                ));
                continue;
            };
            let rack = broker.rack.as_ref().filter(|_| !self.disable_rack_aware);
            brokers.push(Usable {
                id: NodeId(id),
                rack: rack.map(ToString::to_string),
                fenced: false,
            });
        }

        let with_rack = brokers
            .iter()
            .filter(|broker| broker.rack.is_some())
            .count();
        if with_rack != 0 && with_rack != brokers.len() {
            let problem = "Not all brokers have rack information. Add --disable-rack-aware in \
                           command line to make replica assignment without rack information.";
            return Err(problem.into());
        }
        Ok(brokers)
    }
}
