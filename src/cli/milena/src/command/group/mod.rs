//! `milena group`: lists, describes and deletes groups, shows their lag, resets their offsets, and
//! changes their settings.

mod delete;
mod lag;
pub(super) mod offsets_file;
mod reset;
pub(super) mod scope;
mod streams;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use milena_client::{
    Client, ClientError, GroupDescription, GroupFilter, GroupListing, GroupMember, GroupState,
    GroupType, PerGroup,
};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, TopicPartition};
use serde_json::{Value, json};

use super::dry_run::DryRun;
use super::{Bootstrap, settings};
use scope::Scope;

/// A cell without a value.
const NONE: &str = "-";

/// List, describe and delete groups; show and change their offsets and settings.
#[derive(Args)]
pub struct Group {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// List all groups
    #[command(after_help = "Examples:
  milena group list
  milena group list --state stable --type consumer")]
    List {
        /// Only groups in these states, separated by commas: empty, stable, preparingrebalance, …
        #[arg(long, value_name = "STATES", value_delimiter = ',')]
        state: Vec<GroupState>,
        /// Only groups of these types, separated by commas: classic, consumer, share, streams
        #[arg(long = "type", value_name = "TYPES", value_delimiter = ',')]
        group_type: Vec<GroupType>,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show the members of groups, and the partitions that each of them reads; of streams groups
    /// also the tasks
    #[command(after_help = "Example:\n  milena group describe billing")]
    Describe {
        /// The groups; all by default
        groups: Vec<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show how many records groups are behind
    #[command(after_help = "Examples:
  milena group lag                      one line for each group
  milena group lag billing              one line for each partition
  milena group lag billing --watch 5")]
    Lag(lag::ShowLag),
    /// Change the committed offsets of groups without members; shows a preview unless --execute is
    /// given
    #[command(after_help = "Examples:
  milena group reset billing --topic orders --to earliest                a preview
  milena group reset billing --topic orders --to earliest --execute
  milena group reset billing --topic orders:0,1 --shift-by -100 --execute
  milena group reset billing --all-topics --to 2026-11-05T14:30:00+01:00
  milena group reset billing --all-topics --to current --csv > offsets.csv
  milena group reset billing --from-file offsets.csv --execute")]
    Reset(reset::Reset),
    /// Delete groups with their committed offsets, or only the offsets of some topics
    #[command(after_help = "Examples:
  milena group delete billing reports
  milena group delete billing --topic orders")]
    Delete {
        /// The groups
        #[arg(required = true)]
        groups: Vec<String>,
        /// Delete only the offsets of this topic, or of some partitions: orders, orders:0,1; may be
        /// given several times
        #[arg(long, value_name = "TOPIC")]
        topic: Vec<Scope>,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Change a group's settings, also before it has had members
    #[command(after_help = "Examples:
  milena group alter workers --set share.auto.offset.reset=earliest
  milena group alter billing --unset consumer.session.timeout.ms")]
    Alter {
        /// The group
        group: String,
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
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show a group's own settings, or all of them
    #[command(after_help = "Examples:
  milena group settings workers
  milena group settings workers --all")]
    Settings {
        /// The group
        group: String,
        /// Include settings that come from the brokers
        #[arg(long)]
        all: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

/// Runs the selected action.
pub async fn run(runtime: &Runtime, group: Group) -> Result<(), Problem> {
    match group.action {
        Action::List {
            state,
            group_type,
            json,
            bootstrap,
        } => {
            let filter = GroupFilter {
                states: state,
                types: group_type,
            };
            let client = bootstrap.client(runtime).await?;
            let groups = client
                .list_groups(&filter)
                .await
                .map_err(|error| error.to_string())?;
            list(&groups, json);
            Ok(())
        }
        Action::Describe {
            groups,
            json,
            bootstrap,
        } => describe(&bootstrap.client(runtime).await?, &groups, json).await,
        Action::Lag(lag) => lag::run(runtime, lag).await,
        Action::Reset(reset) => reset::run(runtime, reset).await,
        Action::Delete {
            groups,
            topic,
            dry_run,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            if dry_run.is_on {
                delete::preview(&client, &groups, &topic).await
            } else if topic.is_empty() {
                delete::groups(&client, &groups).await
            } else {
                delete::offsets(&client, &groups, &topic).await
            }
        }
        Action::Alter {
            group,
            settings,
            unset,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            settings::alter_group(&client, &group, &settings, unset).await
        }
        Action::Settings {
            group,
            all,
            json,
            bootstrap,
        } => {
            let client = bootstrap.client(runtime).await?;
            settings::show_group(&client, &group, all, json).await
        }
    }
}

fn list(groups: &[GroupListing], json: bool) {
    if json {
        output::json_array(groups.iter().map(|group| {
            json!({
                "group": group.id,
                "type": group.group_type.name(),
                "state": group.state.name(),
                "protocol_type": group.protocol_type,
                "coordinator": group.coordinator.get(),
            })
        }));

        return;
    }

    let mut rows = Vec::new();
    for group in groups {
        rows.push(vec![
            group.id.clone(),
            group.group_type.to_string(),
            group.state.to_string(),
            or_none(&group.protocol_type),
            group.coordinator.to_string(),
        ]);
    }
    output::table(
        &["GROUP", "TYPE", "STATE", "PROTOCOL", "COORDINATOR"],
        &rows,
    );
}

/// The ids of the groups that `groups` names, or of all groups.
async fn named_or_all(client: &Client, groups: &[String]) -> Result<Vec<String>, Problem> {
    if !groups.is_empty() {
        return Ok(groups.to_vec());
    }

    let all = client
        .list_groups(&GroupFilter::default())
        .await
        .map_err(|error| error.to_string())?;
    Ok(all.into_iter().map(|group| group.id).collect())
}

/// Separates the answers from the errors. A group that was only listed, and is gone now, is no
/// error.
async fn found<T>(
    client: &Client,
    named: &[String],
    answers: PerGroup<T>,
) -> (BTreeMap<String, T>, Vec<Problem>) {
    let mut found = BTreeMap::new();
    let mut failed = Vec::new();
    for (group, answer) in answers {
        match answer {
            Ok(answer) => {
                found.insert(group, answer);
            }
            Err(error) if named.is_empty() && is_missing(&error) => {}
            Err(error) => failed.push((group, error)),
        }
    }

    let mut problems = Vec::new();
    for (group, error) in failed {
        problems.push(explain(client, &group, &error).await);
    }

    (found, problems)
}

fn is_missing(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::GroupIdNotFound)
}

/// The error of a group in a sentence. Brokers report groups of other types as missing.
async fn explain(client: &Client, group: &str, error: &ClientError) -> Problem {
    match error.code() {
        Some(ErrorCode::GroupIdNotFound) => {
            let listed = client
                .list_groups(&GroupFilter::default())
                .await
                .unwrap_or_default();

            match listed.iter().find(|listed| listed.id == group) {
                None => format!("there is no group {group:?}"),
                Some(other) => unsupported(other),
            }
        }
        Some(ErrorCode::NonEmptyGroup | ErrorCode::UnknownMemberId) => {
            format!("group {group:?} has members: stop them first")
        }
        Some(ErrorCode::GroupSubscribedToTopic) => {
            format!("group {group:?} has members that read this topic: stop them first")
        }
        _ => error.to_string(),
    }
}

/// The error for a group whose type only `milena group list` supports.
fn unsupported(group: &GroupListing) -> Problem {
    let kind = group.group_type.name().to_lowercase();
    format!(
        "group {:?} has the type {kind}, which this command does not support",
        group.id
    )
}

/// Prints all problems but the last, which becomes the error of the command.
fn report(mut problems: Vec<Problem>) -> Result<(), Problem> {
    let last = problems.pop();
    problems.iter().for_each(output::problem);
    last.map_or(Ok(()), Err)
}

async fn describe(client: &Client, named: &[String], json: bool) -> Result<(), Problem> {
    let groups = named_or_all(client, named).await?;
    let described = client
        .describe_groups(&groups)
        .await
        .map_err(|error| error.to_string())?;
    let (mut described, mut problems) = found(client, named, described).await;

    let streams_ids: Vec<String> = described
        .iter()
        .filter(|(_, group)| group.group_type == GroupType::Streams)
        .map(|(id, _)| id.clone())
        .collect();
    let streams = client
        .describe_streams_groups(&streams_ids)
        .await
        .map_err(|error| error.to_string())?;
    let (streams, more_problems) = found(client, named, streams).await;
    problems.extend(more_problems);

    // Members and their tasks must be from the same moment.
    for (id, streams_group) in &streams {
        described.insert(id.clone(), streams_group.group.clone());
    }

    if json {
        output::json_array(described.iter().map(|(id, group)| {
            let mut value = details(id, group);
            if let Some(described) = streams.get(id) {
                streams::add_details(&mut value, described);
            }
            value
        }));

        return report(problems);
    }

    let mut rows = Vec::new();
    for (id, group) in &described {
        let kind = group.group_type.to_string();
        let state = group.state.to_string();
        let group_cells = [id.clone(), kind, state, or_none(&group.assignor)];
        let row = |cells: [String; 5]| group_cells.iter().cloned().chain(cells).collect::<Vec<_>>();
        if group.members.is_empty() {
            rows.push(row([NONE; 5].map(str::to_owned)));
        }
        for member in &group.members {
            rows.push(row(member_cells(member)));
        }
    }

    let heading = [
        "GROUP",
        "TYPE",
        "STATE",
        "ASSIGNOR",
        "MEMBER",
        "INSTANCE",
        "CLIENT",
        "HOST",
        "PARTITIONS",
    ];
    output::table(&heading, &rows);
    streams::print(&streams);
    report(problems)
}

fn member_cells(member: &GroupMember) -> [String; 5] {
    let partitions = member.assignment.iter().flatten();
    [
        member.id.clone(),
        or_none(member.instance_id.as_deref().unwrap_or_default()),
        or_none(&member.client_id),
        or_none(&member.host),
        or_none(&scope::show(partitions)),
    ]
}

fn details(id: &str, group: &GroupDescription) -> Value {
    let mut members = Vec::new();
    for member in &group.members {
        let assignment: Option<Value> = member
            .assignment
            .as_ref()
            .map(|partitions| partitions.iter().map(partition_json).collect());
        members.push(json!({
            "member": member.id,
            "instance": member.instance_id,
            "client_id": member.client_id,
            "host": member.host,
            "epoch": member.epoch,
            "partitions": assignment,
        }));
    }

    json!({
        "group": id,
        "type": group.group_type.name(),
        "state": group.state.name(),
        "protocol_type": group.protocol_type,
        "assignor": group.assignor,
        "epoch": group.epoch,
        "coordinator": group.coordinator.get(),
        "members": members,
    })
}

pub(super) fn partition_json(partition: &TopicPartition) -> Value {
    json!({ "topic": partition.topic.as_str(), "partition": partition.partition.get() })
}

fn or_none(text: &str) -> String {
    if text.is_empty() {
        NONE.to_owned()
    } else {
        text.to_owned()
    }
}
