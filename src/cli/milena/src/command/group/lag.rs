//! `milena group lag`: how many records groups are behind.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use milena_client::{Client, GroupLag, GroupMember, Isolation, Lag, PartitionLag};
use milena_runtime::Runtime;
use milena_types::{Offset, TopicPartition};
use serde_json::{Value, json};

use super::{NONE, found, named_or_all, or_none, report};
use crate::command::Bootstrap;
use crate::{Problem, output};

/// The arguments of `milena group lag`.
#[derive(Args)]
pub struct ShowLag {
    /// The groups; by default all, with one line for each
    groups: Vec<String>,
    /// Count only records that consumers with isolation.level=read_committed can read now
    #[arg(long)]
    read_committed: bool,
    /// Repeat this again and again, with so many seconds in between
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    watch: Option<u64>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Shows the lag once, or until standard output is closed.
pub async fn run(runtime: &Runtime, asked: ShowLag) -> Result<(), Problem> {
    let client = asked.bootstrap.client(runtime).await?;
    loop {
        let is_printed = show(&client, &asked).await?;
        let Some(seconds) = asked.watch.filter(|_| is_printed) else {
            return Ok(());
        };

        runtime.sleep(Duration::from_secs(seconds)).await;
        if !asked.json && !output::line("") {
            return Ok(());
        }
    }
}

/// Returns false if standard output is closed.
async fn show(client: &Client, asked: &ShowLag) -> Result<bool, Problem> {
    let groups = named_or_all(client, &asked.groups).await?;
    let isolation = if asked.read_committed {
        Isolation::ReadCommitted
    } else {
        Isolation::ReadUncommitted
    };
    let lag = client
        .group_lag(&groups, isolation)
        .await
        .map_err(|error| error.to_string())?;

    let (lag, problems) = found(client, &asked.groups, lag).await;
    let is_detailed = !asked.groups.is_empty();
    let is_printed = match (asked.json, is_detailed) {
        (true, _) => output::json_array(
            lag.iter()
                .map(|(id, group)| to_json(id, group, is_detailed)),
        ),
        (false, true) => output::table(
            &[
                "GROUP",
                "TOPIC",
                "PARTITION",
                "COMMITTED",
                "END",
                "LAG",
                "MEMBER",
                "CLIENT",
                "HOST",
            ],
            &lag.iter()
                .flat_map(|(id, group)| partition_rows(id, group))
                .collect::<Vec<_>>(),
        ),
        (false, false) => output::table(
            &[
                "GROUP",
                "STATE",
                "MEMBERS",
                "PARTITIONS",
                "LAG",
                "NO COMMIT",
                "OUT OF RANGE",
            ],
            &lag.iter()
                .map(|(id, group)| total_row(id, group))
                .collect::<Vec<_>>(),
        ),
    };
    report(problems).map(|()| is_printed)
}

/// The sums over the partitions of a group.
#[derive(Default)]
struct Total {
    lag: u64,
    no_commit: usize,
    out_of_range: usize,
    unknown: usize,
}

impl Total {
    fn of(group: &GroupLag) -> Total {
        let mut total = Total::default();
        for partition in group.partitions.values() {
            match partition.lag {
                Lag::Records(lag) => total.lag = total.lag.saturating_add(lag),
                Lag::NoCommit => total.no_commit += 1,
                Lag::OutOfRange => total.out_of_range += 1,
                Lag::Unknown(_) => total.unknown += 1,
            }
        }

        total
    }
}

fn total_row(id: &str, group: &GroupLag) -> Vec<String> {
    let total = Total::of(group);

    // the sum without some partitions is a lower limit
    let lag = if total.unknown > 0 {
        format!(">={}", total.lag)
    } else {
        total.lag.to_string()
    };

    vec![
        id.to_owned(),
        group.group.state.to_string(),
        group.group.members.len().to_string(),
        group.partitions.len().to_string(),
        lag,
        total.no_commit.to_string(),
        total.out_of_range.to_string(),
    ]
}

/// The member that reads each partition.
fn readers(group: &GroupLag) -> BTreeMap<&TopicPartition, &GroupMember> {
    let members = group.group.members.iter();
    members
        .flat_map(|member| {
            member
                .assignment
                .iter()
                .flatten()
                .map(move |at| (at, member))
        })
        .collect()
}

fn partition_rows(id: &str, group: &GroupLag) -> Vec<Vec<String>> {
    let readers = readers(group);
    let number = |offset: Option<Offset>| {
        offset.map_or_else(|| NONE.to_owned(), |offset| offset.to_string())
    };
    let row = |(at, partition): (&TopicPartition, &PartitionLag)| {
        let reader = readers.get(at);
        let cell =
            |text: fn(&GroupMember) -> &str| or_none(reader.map_or("", |member| text(member)));
        vec![
            id.to_owned(),
            at.topic.to_string(),
            at.partition.to_string(),
            number(
                partition
                    .committed
                    .as_ref()
                    .map(|committed| committed.offset),
            ),
            number(partition.log_end),
            in_words(&partition.lag),
            cell(|member| &member.id),
            cell(|member| &member.client_id),
            cell(|member| &member.host),
        ]
    };
    group.partitions.iter().map(row).collect()
}

fn in_words(lag: &Lag) -> String {
    match lag {
        Lag::Records(lag) => lag.to_string(),
        Lag::NoCommit => "no commit".to_owned(),
        Lag::OutOfRange => "out of range".to_owned(),
        Lag::Unknown(error) => error
            .code()
            .map_or("unknown", |code| code.name())
            .to_owned(),
    }
}

fn to_json(id: &str, group: &GroupLag, is_detailed: bool) -> Value {
    let total = Total::of(group);
    let mut value = json!({
        "group": id,
        "state": group.group.state.name(),
        "members": group.group.members.len(),
        "lag": total.lag,
        "partition_count": group.partitions.len(),
        "without_commit": total.no_commit,
        "out_of_range": total.out_of_range,
        "unknown": total.unknown,
    });
    if !is_detailed {
        return value;
    }

    let readers = readers(group);
    let partition = |(at, partition): (&TopicPartition, &PartitionLag)| {
        let committed = partition.committed.as_ref();
        let leader_epoch = committed.map(|committed| committed.leader_epoch.get());
        let lag = if let Lag::Records(lag) = partition.lag {
            Some(lag)
        } else {
            None
        };

        let problem = (lag.is_none()).then(|| in_words(&partition.lag));
        json!({
            "topic": at.topic.as_str(),
            "partition": at.partition.get(),
            "committed": committed.map(|committed| committed.offset.get()),
            "leader_epoch": leader_epoch.filter(|epoch| *epoch >= 0),
            "metadata": committed.map(|committed| &committed.metadata),
            "start": partition.log_start.map(Offset::get),
            "end": partition.log_end.map(Offset::get),
            "lag": lag,
            "problem": problem,
            "member": readers.get(at).map(|member| &member.id),
        })
    };
    value["partitions"] = group.partitions.iter().map(partition).collect();
    value
}
