//! `milena topic`: creates, deletes, lists, describes, changes and moves topics, and elects
//! leaders.

mod alter;
pub(super) mod grow;
mod list;
mod offsets;
mod send_back;
mod tiered;
mod trim;

use std::time::Duration;

use clap::{Args, Subcommand};
use milena_admin::records::{DELETION_PROTECTION, is_protected};
use milena_client::{Client, Cluster, Configured, NewTopic, TopicInfo};
use milena_host::Host;
use milena_terminal::{Problem, output};
use milena_types::{NodeId, TopicName, TopicPartition};
use serde_json::{Value, json};

use self::tiered::tiers::Tiers;
use super::dry_run::DryRun;
use super::moves::{self, Pace};
use super::partitions::{self, topic_names};
use super::{Bootstrap, settings};

/// How long a preview waits for the leaders of a topic.
const COUNT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a broker may take for a change.
const CHANGE_MS: i32 = 10_000;

/// Create, delete, list, describe and change topics.
#[derive(Args)]
pub struct Topic {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create a topic
    #[command(after_help = "Example:
  milena topic create orders --partitions 6 --set max.message.bytes=2097152")]
    Create {
        /// The topic's name
        name: String,
        /// The number of partitions; by default the broker's num.partitions
        #[arg(long, short = 'p', default_value_t = -1, allow_negative_numbers = true)]
        partitions: i32,
        /// The number of replicas per partition; by default the broker's default.replication.factor
        #[arg(long, short = 'r', default_value_t = -1, allow_negative_numbers = true)]
        replication_factor: i16,
        /// A setting of the topic; may be given several times
        #[arg(long = "set", short = 'c', value_name = "KEY=VALUE")]
        settings: Vec<String>,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete topics with all their records
    #[command(after_help = "Example:\n  milena topic delete orders")]
    Delete {
        /// The topics
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Change a topic's settings
    #[command(after_help = "Examples:
  milena topic alter orders --set retention.ms=3600000
  milena topic alter orders --set cleanup.policy=compact --unset retention.ms")]
    Alter {
        /// The topic
        name: String,
        /// A setting to change; may be given several times
        #[arg(
            long = "set",
            value_name = "KEY=VALUE",
            required_unless_present = "unset"
        )]
        settings: Vec<String>,
        /// A setting to reset to the brokers' value; may be given several times
        #[arg(long, value_name = "KEY")]
        unset: Vec<String>,
        /// Only check the change, and count the records that would expire
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show a topic's own settings, or all of them
    #[command(after_help = "Examples:
  milena topic settings orders
  milena topic settings orders --all")]
    Settings {
        /// The topic
        name: String,
        /// Include settings that come from the brokers
        #[arg(long)]
        all: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// List all topics
    List {
        /// Also show the bytes of all replicas together, or - if one is on a broker or disk that is down
        #[arg(long)]
        sizes: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show partitions, leaders and replicas, and what a tiered topic has in the object store
    Describe {
        /// The topics
        #[arg(required = true)]
        names: Vec<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show the offsets and the size of each partition, or the offsets at a time
    #[command(visible_alias = "sizes")]
    Offsets(offsets::Offsets),
    /// Send the dead letters in a topic back to the topics that they came from
    SendBack(send_back::SendBack),
    /// Add partitions to a topic
    AddPartitions(grow::AddPartitions),
    /// Delete the records before an offset or a time
    DeleteRecords(trim::DeleteRecords),
    /// Bring a tiered topic back from the object store, with its offsets
    Restore(tiered::restore::Restore),
    /// List or delete the objects in the store that nothing refers to
    Orphans(tiered::orphans::Orphans),
    /// Move a topic's partitions to other brokers, or cancel moves
    #[command(after_help = "Examples:
  milena topic reassign orders --to 2,3,4 --wait
  milena topic reassign orders --to 4,2 --partition 0     also changes the number of replicas
  milena topic reassign orders --to 2,3,4 --wait --throttle 10000000     at most 10 MB/s per broker
  milena topic reassign orders --cancel                   restore the previous placement")]
    Reassign {
        /// The topic
        name: String,
        /// The brokers for the partitions; the preferred leaders are spread over them
        #[arg(
            long,
            value_name = "BROKERS",
            value_delimiter = ',',
            required_unless_present = "cancel"
        )]
        to: Vec<i32>,
        /// Move only this partition
        #[arg(long)]
        partition: Option<i32>,
        /// Cancel the moves in progress
        #[arg(long, conflicts_with = "to")]
        cancel: bool,
        #[command(flatten)]
        pace: Pace,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// List the partitions that are being moved
    Moves {
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Make the preferred replica of each partition its leader
    #[command(
        after_help = "Examples:\n  milena topic elect\n  milena topic elect orders --unclean"
    )]
    Elect {
        /// The topic; all topics by default
        name: Option<String>,
        /// For partitions without a leader, elect any live replica, even if it lacks acknowledged
        /// records
        #[arg(long)]
        unclean: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

/// Runs the selected action.
pub async fn run(host: &Host, topic: Topic) -> Result<(), Problem> {
    let runtime = &host.runtime();
    match topic.action {
        Action::Create {
            name,
            partitions,
            replication_factor,
            settings,
            bootstrap,
        } => {
            let mut topic = NewTopic::new(&name, partitions, replication_factor);
            topic.configs = settings::pairs(&settings)?;
            create(&bootstrap.client(runtime).await?, topic).await
        }
        Action::Delete {
            names,
            dry_run,
            bootstrap,
        } => {
            let names = topic_names(&names)?;
            delete(&bootstrap.client(runtime).await?, &names, dry_run).await
        }
        Action::Alter {
            name,
            settings,
            unset,
            dry_run,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            if dry_run {
                return alter::preview(&client, &name, &settings, unset).await;
            }
            settings::alter(&client, Configured::Topic(&name), &settings, unset).await
        }
        Action::Settings {
            name,
            all,
            json,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            settings::show(&client, Configured::Topic(&name), all, json).await
        }
        Action::List {
            sizes,
            json,
            bootstrap,
        } => list::run(&bootstrap.client(runtime).await?, sizes, json).await,
        Action::Describe {
            names,
            json,
            bootstrap,
        } => {
            let names = topic_names(&names)?;
            let client = bootstrap.client(runtime).await?;
            let cluster = partitions::describe(&client, &names).await?;
            let tiers = Tiers::look(&client, &cluster).await;
            describe(&cluster, &tiers, &names, json);
            Ok(())
        }
        Action::Offsets(options) => offsets::run(runtime, options).await,
        Action::SendBack(options) => send_back::run(runtime, options).await,
        Action::AddPartitions(options) => grow::run(runtime, options).await,
        Action::DeleteRecords(options) => trim::run(runtime, options).await,
        Action::Restore(options) => tiered::restore::run(runtime, options).await,
        Action::Orphans(options) => tiered::orphans::run(runtime, options).await,
        Action::Reassign {
            name,
            to,
            partition,
            cancel,
            pace,
            bootstrap,
        } => {
            let brokers = (!cancel).then_some(to.as_slice());
            let client = bootstrap.client(runtime).await?;
            moves::send(host, &client, &name, partition, brokers, pace).await
        }
        Action::Moves { json, bootstrap } => {
            moves::list(&bootstrap.client(runtime).await?, json).await
        }
        Action::Elect {
            name,
            unclean,
            bootstrap,
        } => moves::elect(&bootstrap.client(runtime).await?, name.as_deref(), unclean).await,
    }
}

pub(super) async fn create(client: &Client, topic: NewTopic) -> Result<(), Problem> {
    let results = client
        .create_topics(&[topic])
        .await
        .map_err(|error| error.to_string())?;
    for created in results {
        match created.result {
            Ok(id) => output::line(format_args!("created {} with id {id}", created.name)),
            Err(error) => return Err(error.to_string()),
        };
    }

    Ok(())
}

async fn delete(client: &Client, names: &[TopicName], dry_run: DryRun) -> Result<(), Problem> {
    if dry_run.is_on {
        // As below, a missing topic does not save the others.
        let mut outcome = Ok(());
        for name in names {
            outcome = outcome.and(preview_deletion(client, name).await);
        }
        return outcome;
    }

    let results = client
        .delete_topics(names)
        .await
        .map_err(|error| error.to_string())?;

    let mut first_error = None;
    for deleted in results {
        match deleted.result {
            Ok(()) => {
                output::line(format_args!("deleted {}", deleted.name));
            }
            Err(error) => {
                first_error.get_or_insert(format!("{}: {error}", deleted.name));
            }
        }
    }
    first_error.map_or(Ok(()), Err)
}

async fn preview_deletion(client: &Client, name: &TopicName) -> Result<(), Problem> {
    let cluster = partitions::describe(client, std::slice::from_ref(name)).await?;
    let settings = client.settings(Configured::Topic(name.as_str())).await;
    if settings.is_ok_and(|settings| is_protected(&settings)) {
        return Err(format!("{name} is protected by {DELETION_PROTECTION}"));
    }
    output::line(format_args!("would delete {name}"));

    // A topic whose leaders are gone can be deleted, too.
    let all = partitions::select(&cluster, None)?.into_iter().collect();
    let counting = milena_admin::dead_letters::stored(client, &all);
    if let Ok(Ok(logs)) = client.runtime().timeout(COUNT_TIMEOUT, counting).await {
        let records = logs
            .values()
            .map(|log| log.end.since(log.start))
            .fold(0, i64::saturating_add);
        output::progress(format_args!("{name} holds up to {records} records"));
    } else {
        output::progress(format_args!("the records of {name} could not be counted"));
    }
    Ok(())
}

fn summary(name: &TopicName, topic: &TopicInfo) -> Value {
    json!({
        "name": name.as_str(),
        "id": topic.id.to_string(),
        "partitions": topic.partitions.len(),
    })
}

fn describe(cluster: &Cluster, tiers: &Tiers, names: &[TopicName], json: bool) {
    let topics = names
        .iter()
        .filter_map(|name| Some((name, cluster.topics.get(name)?)));
    if json {
        let described = topics.map(|(name, topic)| details(name, topic, tiers));
        output::line(Value::Array(described.collect()));
        return;
    }

    let mut rows = Vec::new();
    for (name, topic) in topics {
        for (index, partition) in &topic.partitions {
            let leader = if partition.leader.get() < 0 {
                "none".to_owned()
            } else {
                partition.leader.to_string()
            };
            rows.push(vec![
                name.to_string(),
                index.to_string(),
                leader,
                partition.leader_epoch.to_string(),
                ids(&partition.replicas),
                ids(&partition.isr),
                topic.id.to_string(),
            ]);
        }
    }

    let heading = [
        "TOPIC",
        "PARTITION",
        "LEADER",
        "EPOCH",
        "REPLICAS",
        "IN SYNC",
        "ID",
    ];
    output::table(&heading, &rows);
    tiers.print();
}

fn details(name: &TopicName, topic: &TopicInfo, tiers: &Tiers) -> Value {
    let partitions = topic.partitions.iter().map(|(index, partition)| {
        let mut described = json!({
            "partition": index.get(),
            "leader": partition.leader.get(),
            "leader_epoch": partition.leader_epoch.get(),
            "replicas": partition.replicas.iter().map(|id| id.get()).collect::<Vec<_>>(),
            "isr": partition.isr.iter().map(|id| id.get()).collect::<Vec<_>>(),
        });

        let partition = TopicPartition {
            topic: name.clone(),
            partition: *index,
        };
        if let Some(figures) = tiers.json(&partition) {
            described["tiers"] = figures;
        }
        described
    });

    json!({
        "name": name.as_str(),
        "id": topic.id.to_string(),
        "partitions": partitions.collect::<Vec<_>>(),
    })
}

fn ids(nodes: &[NodeId]) -> String {
    let ids: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
    ids.join(",")
}
