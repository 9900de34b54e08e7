//! `milena group lag`: how many records and seconds groups are behind.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use milena_client::{
    Client, GroupLag, GroupMember, GroupType, Isolation, Lag, LagTimes, PartitionLag,
};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::{Offset, TopicPartition};
use serde_json::{Value, json};

use super::{NONE, found, named_or_all, or_none, report};
use crate::command::Bootstrap;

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
pub async fn run(runtime: &Runtime, options: ShowLag) -> Result<(), Problem> {
    let client = options.bootstrap.client(runtime).await?;
    loop {
        let is_printed = show(&client, &options).await?;
        let Some(seconds) = options.watch else {
            return Ok(());
        };
        if !is_printed {
            return Ok(());
        }

        runtime.sleep(Duration::from_secs(seconds)).await;
        if !options.json && !output::line("") {
            return Ok(());
        }
    }
}

/// Returns false if standard output is closed.
async fn show(client: &Client, options: &ShowLag) -> Result<bool, Problem> {
    let groups = named_or_all(client, &options.groups).await?;
    let isolation = if options.read_committed {
        Isolation::ReadCommitted
    } else {
        Isolation::ReadUncommitted
    };
    let lag = client
        .group_lag(&groups, isolation)
        .await
        .map_err(|error| error.to_string())?;

    let (lag, problems) = found(client, &options.groups, lag).await;
    let partitions = Vec::from_iter(lag.values().flat_map(|group| &group.partitions));
    let times = &client.lag_times(&partitions).await;

    let is_detailed = !options.groups.is_empty();
    let is_printed = if options.json {
        output::json_array(
            lag.iter()
                .map(|(id, group)| to_json(id, group, times, is_detailed)),
        )
    } else if is_detailed {
        let heading = [
            "GROUP",
            "TOPIC",
            "PARTITION",
            "COMMITTED",
            "END",
            "LAG",
            "MEMBER",
            "CLIENT",
            "HOST",
            "SECONDS",
        ];
        let rows: Vec<_> = lag
            .iter()
            .flat_map(|(id, group)| partition_rows(id, group, times))
            .collect();
        output::table(&heading, &rows)
    } else {
        let heading = [
            "GROUP",
            "STATE",
            "MEMBERS",
            "PARTITIONS",
            "LAG",
            "NO COMMIT",
            "OUT OF RANGE",
            "SECONDS",
        ];
        let rows: Vec<_> = lag
            .iter()
            .map(|(id, group)| total_row(id, group, times))
            .collect();
        output::table(&heading, &rows)
    };

    report(problems)?;
    Ok(is_printed)
}

/// The sums over the partitions of a group.
#[derive(Default)]
struct Total {
    lag: u64,
    no_commit: usize,
    out_of_range: usize,
    unknown: usize,
    /// The largest known lag in seconds.
    seconds: Option<u64>,
}

impl Total {
    fn of(group: &GroupLag, times: &LagTimes) -> Total {
        let mut total = Total::default();
        for (name, partition) in &group.partitions {
            total.seconds = total.seconds.max(seconds(times, name, partition));
            total.lag = total.lag.saturating_add(partition.records().unwrap_or(0));
            match partition.lag {
                Lag::Records(_) => {}
                Lag::NoCommit => total.no_commit += 1,
                Lag::OutOfRange => total.out_of_range += 1,
                Lag::Unknown(_) => total.unknown += 1,
            }
        }

        total
    }
}

fn seconds(times: &LagTimes, partition: &TopicPartition, lag: &PartitionLag) -> Option<u64> {
    times.of(partition, lag).map(|age| age.as_secs())
}

fn number(value: Option<impl ToString>) -> String {
    value.map_or_else(|| NONE.to_owned(), |value| value.to_string())
}

fn total_row(id: &str, group: &GroupLag, times: &LagTimes) -> Vec<String> {
    let total = Total::of(group, times);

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
        number(total.seconds),
    ]
}

/// The member that reads each partition. In a share group, no partition belongs to one member.
fn readers(group: &GroupLag) -> BTreeMap<&TopicPartition, &GroupMember> {
    let mut readers = BTreeMap::new();
    if group.group.group_type == GroupType::Share {
        return readers;
    }

    for member in &group.group.members {
        for partition in member.assignment.iter().flatten() {
            readers.insert(partition, member);
        }
    }
    readers
}

fn partition_rows(id: &str, group: &GroupLag, times: &LagTimes) -> Vec<Vec<String>> {
    let readers = readers(group);

    let mut rows = Vec::new();
    for (partition, lag) in &group.partitions {
        let reader = readers.get(partition);
        let committed = lag.committed.as_ref().map(|committed| committed.offset);
        rows.push(vec![
            id.to_owned(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            number(committed),
            number(lag.log_end),
            lag_cell(lag),
            or_none(reader.map_or("", |member| &member.id)),
            or_none(reader.map_or("", |member| &member.client_id)),
            or_none(reader.map_or("", |member| &member.host)),
            number(seconds(times, partition, lag)),
        ]);
    }
    rows
}

fn lag_cell(state: &PartitionLag) -> String {
    match (&state.lag, state.records()) {
        (Lag::OutOfRange, Some(lag)) => format!("{lag} (out of range)"),
        (lag, _) => in_words(lag),
    }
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

fn to_json(id: &str, group: &GroupLag, times: &LagTimes, is_detailed: bool) -> Value {
    let total = Total::of(group, times);
    let mut value = json!({
        "group": id,
        "state": group.group.state.name(),
        "members": group.group.members.len(),
        "lag": total.lag,
        "lag_seconds": total.seconds,
        "partition_count": group.partitions.len(),
        "without_commit": total.no_commit,
        "out_of_range": total.out_of_range,
        "unknown": total.unknown,
    });
    if !is_detailed {
        return value;
    }

    let readers = readers(group);
    let mut partitions = Vec::new();
    for (partition, state) in &group.partitions {
        let committed = state.committed.as_ref();
        let leader_epoch = committed.map(|committed| committed.leader_epoch.get());
        let problem = match &state.lag {
            Lag::Records(_) => None,
            other => Some(in_words(other)),
        };

        partitions.push(json!({
            "topic": partition.topic.as_str(),
            "partition": partition.partition.get(),
            "committed": committed.map(|committed| committed.offset.get()),
            "leader_epoch": leader_epoch.filter(|epoch| *epoch >= 0),
            "metadata": committed.map(|committed| &committed.metadata),
            "start": state.log_start.map(Offset::get),
            "end": state.log_end.map(Offset::get),
            "lag": state.records(),
            "lag_seconds": seconds(times, partition, state),
            "problem": problem,
            "member": readers.get(partition).map(|member| &member.id),
        }));
    }
    value["partitions"] = Value::Array(partitions);
    value
}
