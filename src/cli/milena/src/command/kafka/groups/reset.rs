//! `--reset-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::offsets::{Adjustment, Target};
use milena_client::{Client, ClientError, GroupDescription, GroupState};
use milena_terminal::input::sources;
use milena_terminal::output;
use milena_types::{ErrorCode, Offset, TopicPartition};

use super::options::Common;
use super::{Kind, print_error};
use crate::command::group::offsets_file;
use crate::command::group::scope::{self, Scope};
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::table::Table;
use crate::command::kafka::table::Width::{AtLeast, Fixed};

pub struct Row {
    group: String,
    partition: TopicPartition,
    offset: Offset,
}

/// A group that does not exist is empty, and the reset creates it.
pub fn state_of(described: Result<GroupDescription, ClientError>) -> Outcome<GroupState> {
    match described {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(GroupState::Empty),
        described => Ok(described?.state),
    }
}

/// Prints an error if the group has members.
pub fn is_inactive(group: &str, described: Result<GroupDescription, ClientError>) -> Outcome<bool> {
    let state = state_of(described)?;
    if state != GroupState::Empty {
        print_error(format_args!(
            "Assignments can only be reset if the group '{group}' is inactive, but the current \
             state is {state}."
        ));
    }
    Ok(state == GroupState::Empty)
}

/// The reset of one group.
pub struct Reset<'a> {
    client: &'a Client,
    kind: Kind,
    options: &'a Common,
    group: &'a str,
    /// The committed offsets, or the start offsets of a share group, which may lack one.
    pub current: BTreeMap<TopicPartition, Option<Offset>>,
}

impl<'a> Reset<'a> {
    pub async fn begin(
        client: &'a Client,
        kind: Kind,
        options: &'a Common,
        group: &'a str,
    ) -> Outcome<Reset<'a>> {
        let mut current = BTreeMap::new();
        if kind == Kind::Share {
            let found = client.share_offsets(&[group]).await?.remove(group);
            for (partition, offset) in found.transpose()?.unwrap_or_default() {
                current.insert(partition, offset.start);
            }
        } else {
            let found = client.committed_offsets(&[group]).await?.remove(group);
            for (partition, commit) in found.transpose()?.unwrap_or_default() {
                current.insert(partition, Some(commit.offset));
            }
        }

        Ok(Reset {
            client,
            kind,
            options,
            group,
            current,
        })
    }

    /// The partitions of `--topic` or `--all-topics`. A file names its own.
    pub async fn partitions(
        &self,
        topics: &[Scope],
        all_topics: bool,
    ) -> Outcome<BTreeSet<TopicPartition>> {
        if self.options.from_file.is_some() {
            Ok(BTreeSet::new())
        } else if all_topics {
            Ok(self.current.keys().cloned().collect())
        } else if topics.is_empty() {
            Err("--reset-offsets needs --topic or --all-topics".into())
        } else {
            Ok(scope::partitions(self.client, topics).await?)
        }
    }

    /// Finds the new offsets of `partitions`, or of those in the file, and stores them with
    /// `--execute`.
    pub async fn apply(&self, partitions: BTreeSet<TopicPartition>) -> Outcome<Vec<Row>> {
        let targets = match &self.options.from_file {
            Some(path) => self.read_targets(path)?,
            None => {
                let target = self.options.target(self.client.runtime().clock.wall());
                partitions
                    .into_iter()
                    .map(|partition| (partition, target))
                    .collect()
            }
        };

        let offsets = self.plan(&targets).await?;
        if self.options.execute {
            let is_share_group = self.kind == Kind::Share;
            let mut refused =
                milena_admin::offsets::commit(self.client, self.group, is_share_group, &offsets)
                    .await?;
            if let Some((_, error)) = refused.pop() {
                return Err(error.into());
            }
        }

        let rows = offsets.into_iter().map(|(partition, offset)| Row {
            group: self.group.to_owned(),
            partition,
            offset,
        });
        Ok(rows.collect())
    }

    fn read_targets(&self, path: &str) -> Outcome<BTreeMap<TopicPartition, Target>> {
        let group = self.group;
        let bytes = sources::read(path).map_err(|error| format!("{path}: {error}"))?;
        let mut targets = BTreeMap::new();
        for line in offsets_file::read(&bytes).map_err(|error| format!("{path}: {error}"))? {
            if line.group.is_none() && self.options.group.len() != 1 {
                return Err(format!("{path} names no groups, so it is for one --group").into());
            }
            if line.group.is_none_or(|named| named == group) {
                targets.insert(line.partition, Target::Offset(line.offset));
            }
        }

        if targets.is_empty() {
            print_error(format_args!("No reset plan for group {group} found."));
        }
        Ok(targets)
    }

    async fn plan(
        &self,
        targets: &BTreeMap<TopicPartition, Target>,
    ) -> Outcome<BTreeMap<TopicPartition, Offset>> {
        let partitions = BTreeSet::from_iter(targets.keys().cloned());
        let time = targets.values().find_map(|target| target.time());

        let mut offsets = BTreeMap::new();
        for (partition, log) in
            milena_admin::offsets::look_up(self.client, &partitions, time).await?
        {
            let current = self.current.get(&partition).copied().flatten();
            let new = milena_admin::offsets::new_offset(targets[&partition], current, log?)
                .map_err(|error| format!("{partition}: {error}"))?;

            match new.adjustment {
                Some(Adjustment::NoRecordSince(_)) => {
                    output::line(format_args!(
                        "\nWarn: Partition {} from topic {} is empty. Falling back to latest \
                         known offset.",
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
}

pub fn print(kind: Kind, options: &Common, rows: &[Row]) {
    if options.export {
        for row in rows {
            let group = (options.group.len() != 1).then_some(row.group.as_str());
            output::line(offsets_file::write(group, &row.partition, row.offset));
        }
        output::line("");
        return;
    }

    output::line("");
    if kind == Kind::Share && rows.is_empty() {
        return;
    }

    let (of_names, of_offsets) = match kind {
        Kind::Streams => (Fixed(30), Fixed(15)),
        Kind::Consumer | Kind::Share => (AtLeast(15), Fixed(0)),
    };
    let mut table = Table::new(rows);
    table.column("GROUP", of_names, |row| &row.group);
    table.column("TOPIC", of_names, |row| &row.partition.topic);
    table.column("PARTITION", Fixed(10), |row| row.partition.partition);
    table.column("NEW-OFFSET", of_offsets, |row| row.offset);
    table.print();
}
