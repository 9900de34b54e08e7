//! The tools for groups. Those for consumer, share and streams groups have the same actions, and
//! differ in their tables and in some of their words.

pub mod consumer;
mod delete;
pub mod list;
mod options;
mod reset;
pub mod share;
pub mod streams;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use milena_client::{
    Client, GroupDescription, GroupFilter, GroupListing, GroupMember, GroupState, GroupType,
    PerGroup,
};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::TopicPartition;
use milena_wire::Request;

use self::options::Common;
use super::failure::Outcome;
use super::java::join;

/// The groups that a tool is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Consumer,
    Share,
    Streams,
}

impl Kind {
    /// The groups of this kind that pass `filter`.
    async fn list(self, client: &Client, filter: &GroupFilter) -> Outcome<Vec<GroupListing>> {
        let mut groups = client.list_groups(filter).await?;
        groups.retain(|group| self.includes(group));
        Ok(groups)
    }

    fn includes(self, group: &GroupListing) -> bool {
        match self {
            // This leaves out the workers of Connect.
            Kind::Consumer => matches!(group.protocol_type.as_str(), "" | "consumer"),
            Kind::Share => group.group_type == GroupType::Share,
            Kind::Streams => group.group_type == GroupType::Streams,
        }
    }

    /// The groups that `--group` or `--all-groups` select.
    async fn selected(self, client: &Client, options: &Common) -> Outcome<Vec<String>> {
        if !options.all_groups {
            return Ok(options.group.clone());
        }
        let all = self.list(client, &GroupFilter::default()).await?;
        Ok(all.into_iter().map(|group| group.id).collect())
    }

    async fn describe(
        self,
        client: &Client,
        groups: &[String],
    ) -> Outcome<PerGroup<GroupDescription>> {
        Ok(match self {
            Kind::Consumer => client.describe_groups(groups).await?,
            Kind::Share => client.describe_share_groups(groups).await?,
            Kind::Streams => {
                let mut all = PerGroup::new();
                for (id, described) in client.describe_streams_groups(groups).await? {
                    all.insert(id, described.map(|described| described.group));
                }
                all
            }
        })
    }

    /// Shows a broker's refusal as Kafka's tools do. Two of them then end with 0, and scripts under
    /// `set -e` rely on that when they ask for a group that does not exist yet.
    fn report(self, outcome: Outcome) -> Outcome {
        match outcome {
            Err(failure) if failure.code.is_some() => {
                print_error(format_args!(
                    "Executing {self} group command failed due to {failure}"
                ));
                if self == Kind::Streams {
                    Err(failure)
                } else {
                    Ok(())
                }
            }
            outcome => outcome,
        }
    }

    /// The noun at the start of a sentence.
    fn title(self) -> &'static str {
        match self {
            Kind::Consumer => "Consumer",
            Kind::Share => "Share",
            Kind::Streams => "Streams",
        }
    }

    /// Whether a group of this kind can have `state`.
    fn has_state(self, state: GroupState) -> bool {
        match state {
            GroupState::Empty | GroupState::Stable | GroupState::Dead => true,
            GroupState::Assigning | GroupState::Reconciling => self != Kind::Share,
            GroupState::NotReady => self == Kind::Streams,
            _ => self == Kind::Consumer,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.title().to_ascii_lowercase())
    }
}

async fn connect(runtime: &Runtime, options: &Common) -> Outcome<Client> {
    options.check()?;
    let patience = Duration::from_millis(options.timeout.into());
    Ok(options.brokers.connect(runtime, patience).await?.client)
}

/// Kafka's tools print these errors to standard output.
fn print_error(message: impl fmt::Display) {
    output::line(format_args!(
        "\nError: {}",
        output::printable(&message.to_string())
    ));
}

/// For what the client library's descriptions lack.
async fn ask_coordinator<R: Request>(
    client: &Client,
    group: &GroupDescription,
    request: &R,
) -> Outcome<R::Response> {
    let connection = client.connection(group.coordinator).await?;
    Ok(connection.call(request).await?)
}

fn assigned(member: &GroupMember) -> &[TopicPartition] {
    member.assignment.as_deref().unwrap_or_default()
}

/// As Java prints an address.
fn host(member: &GroupMember) -> String {
    format!("/{}", member.host)
}

fn assignment_of(member: &GroupMember) -> String {
    let partitions = assigned(member).iter();
    show_assignment(partitions.map(|owned| (owned.topic.as_str(), owned.partition.get())))
}

/// Such as `orders:0,1;refunds:2`.
fn show_assignment<'a>(partitions: impl IntoIterator<Item = (&'a str, i32)>) -> String {
    let topics = by_name(partitions).into_iter();
    join(
        topics.map(|(topic, indexes)| format!("{topic}:{}", join(indexes, ","))),
        ";",
    )
}

/// The partitions of each topic or subtopology.
fn by_name<'a>(
    partitions: impl IntoIterator<Item = (&'a str, i32)>,
) -> BTreeMap<&'a str, BTreeSet<i32>> {
    let mut all = BTreeMap::<&str, BTreeSet<i32>>::new();
    for (name, index) in partitions {
        all.entry(name).or_default().insert(index);
    }
    all
}
