//! `kafka-consumer-groups --reset-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::offsets::{Adjustment, Target};
use milena_client::{Client, CommittedOffsets, GroupState};
use milena_terminal::input::sources;
use milena_terminal::output;
use milena_types::{ErrorCode, Offset, Timestamp, TopicPartition};

use super::options::Groups;
use crate::command::group::{offsets_file, scope};
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::table::Table;
use crate::command::kafka::table::Width::{AtLeast, Fixed};

struct Row {
    group: String,
    partition: TopicPartition,
    offset: Offset,
}

pub async fn run(client: &Client, options: &Groups, groups: &[String]) -> Outcome {
    if !options.execute && !options.dry_run {
        output::progress("WARN: nothing is changed without --execute");
    }

    let mut rows = Vec::new();
    for (group, described) in client.describe_groups(groups).await? {
        let state = match described {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => GroupState::Empty,
            described => described?.state,
        };
        if state != GroupState::Empty {
            output::line(format_args!(
                "\nError: Assignments can only be reset if the group '{}' is inactive, but the \
                 current state is {state}.",
                output::printable(&group)
            ));
            continue;
        }

        let offsets = plan(client, options, &group).await?;
        if options.execute {
            let mut refused =
                milena_admin::offsets::commit(client, &group, false, &offsets).await?;
            if let Some((_, error)) = refused.pop() {
                return Err(error.into());
            }
        }
        for (partition, offset) in offsets {
            let group = group.clone();
            rows.push(Row {
                group,
                partition,
                offset,
            });
        }
    }

    print(options, &rows);
    Ok(())
}

async fn plan(
    client: &Client,
    options: &Groups,
    group: &str,
) -> Outcome<BTreeMap<TopicPartition, Offset>> {
    let committed = client.committed_offsets(&[group]).await?.remove(group);
    let committed = committed.transpose()?.unwrap_or_default();
    let targets = targets(client, options, group, &committed).await?;
    let partitions = BTreeSet::from_iter(targets.keys().cloned());
    let time = targets.values().find_map(|target| target.time());

    let mut offsets = BTreeMap::new();
    for (partition, log) in milena_admin::offsets::look_up(client, &partitions, time).await? {
        let current = committed.get(&partition).map(|commit| commit.offset);
        let new = milena_admin::offsets::new_offset(targets[&partition], current, log?)
            .map_err(|error| format!("{partition}: {error}"))?;

        match new.adjustment {
            Some(Adjustment::NoRecordSince(_)) => {
                output::line(format_args!(
                    "\nWarn: Partition {} from topic {} is empty. Falling back to latest known \
                     offset.",
                    partition.partition, partition.topic
                ));
            }
            Some(Adjustment::BeforeStart(wanted) | Adjustment::AfterEnd(wanted)) => {
                output::progress(format_args!("WARN: {partition} has no offset {wanted}"));
            }
            Some(Adjustment::NotCommitted) | None => {}
        }
        offsets.insert(partition, new.offset);
    }
    Ok(offsets)
}

async fn targets(
    client: &Client,
    options: &Groups,
    group: &str,
    committed: &CommittedOffsets,
) -> Outcome<BTreeMap<TopicPartition, Target>> {
    if let Some(path) = &options.from_file {
        let bytes = sources::read(path).map_err(|error| format!("{path}: {error}"))?;
        let mut targets = BTreeMap::new();
        for line in offsets_file::read(&bytes).map_err(|error| format!("{path}: {error}"))? {
            if line.group.is_none() && options.group.len() != 1 {
                return Err(format!("{path} names no groups, so it is for one --group").into());
            }
            if line.group.is_none_or(|named| named == group) {
                targets.insert(line.partition, Target::Offset(line.offset));
            }
        }

        if targets.is_empty() {
            let group = output::printable(group);
            output::line(format_args!(
                "\nError: No reset plan for group {group} found"
            ));
        }
        return Ok(targets);
    }

    let partitions = if options.all_topics {
        committed.keys().cloned().collect()
    } else if options.topic.is_empty() {
        return Err("--reset-offsets needs --topic or --all-topics".into());
    } else {
        scope::partitions(client, &options.topic).await?
    };
    let target = target(options, client.runtime().clock.wall());
    Ok(partitions
        .into_iter()
        .map(|partition| (partition, target))
        .collect())
}

fn target(options: &Groups, now: Timestamp) -> Target {
    if let Some(offset) = options.to_offset {
        Target::Offset(Offset(offset))
    } else if let Some(count) = options.shift_by {
        Target::Shift(count)
    } else if let Some(time) = options.to_datetime {
        Target::Time(time)
    } else if let Some(age) = options.by_duration {
        let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
        Target::Time(Timestamp(now.get().saturating_sub(age).max(0)))
    } else if options.to_earliest {
        Target::Earliest
    } else if options.to_latest {
        Target::Latest
    } else {
        Target::Current
    }
}

fn print(options: &Groups, rows: &[Row]) {
    if options.export {
        for row in rows {
            let group = (options.group.len() != 1).then_some(row.group.as_str());
            output::line(offsets_file::write(group, &row.partition, row.offset));
        }
        output::line("");
        return;
    }

    let mut table = Table::new(rows);
    table.column("GROUP", AtLeast(15), |row| &row.group);
    table.column("TOPIC", AtLeast(15), |row| &row.partition.topic);
    table.column("PARTITION", Fixed(10), |row| row.partition.partition);
    table.column("NEW-OFFSET", Fixed(0), |row| row.offset);
    output::line("");
    table.print();
}
