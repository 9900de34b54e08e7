//! `--delete` and `--delete-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, GroupFilter, GroupState};
use milena_terminal::output;
use milena_types::{ErrorCode, TopicPartition};

use super::{Kind, print_error};
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::java::join;
use crate::command::kafka::table::Table;
use crate::command::kafka::table::Width::{AtLeast, Fixed};

pub async fn groups(client: &Client, kind: Kind, groups: &[String]) -> Outcome {
    let mut deletion = Deletion::check(client, kind, groups).await?;
    deletion.execute(client).await?;
    deletion.print();
    Ok(())
}

/// The deletion of groups, in steps.
pub struct Deletion {
    kind: Kind,
    /// The groups that have passed all steps so far.
    pub groups: Vec<String>,
    refused: BTreeMap<String, Failure>,
}

impl Deletion {
    /// The tools for share and streams groups delete only their own kind. A broker would delete a
    /// group of any type.
    pub async fn check(client: &Client, kind: Kind, groups: &[String]) -> Outcome<Deletion> {
        let mut deletion = Deletion {
            kind,
            groups: groups.to_vec(),
            refused: BTreeMap::new(),
        };
        if kind == Kind::Consumer {
            return Ok(deletion);
        }

        let listed = kind.list(client, &GroupFilter::default()).await?;
        let states = BTreeMap::from_iter(listed.iter().map(|group| (&group.id, group.state)));
        for group in groups {
            let failure = match states.get(group) {
                Some(GroupState::Empty) => continue,
                Some(_) => {
                    let message = format!("{} group '{group}' is not EMPTY.", kind.title());
                    Failure::refused(ErrorCode::NonEmptyGroup, Some(message))
                }
                None if kind == Kind::Share => {
                    let message = format!("Group '{group}' is not a share group.");
                    Failure::refused(ErrorCode::GroupIdNotFound, Some(message))
                }
                None => Failure::from(format!(
                    "java.lang.IllegalArgumentException: Group '{group}' does not exist or is not \
                     a streams group."
                )),
            };
            deletion.refused.insert(group.clone(), failure);
        }

        deletion
            .groups
            .retain(|group| !deletion.refused.contains_key(group));
        Ok(deletion)
    }

    pub async fn execute(&mut self, client: &Client) -> Outcome {
        let allowed = std::mem::take(&mut self.groups);
        for (group, result) in client.delete_groups(&allowed).await? {
            match result {
                Ok(()) => self.groups.push(group),
                Err(error) => {
                    self.refused.insert(group, error.into());
                }
            }
        }
        Ok(())
    }

    pub fn print(&self) {
        let kind = self.kind;
        let names = quoted(&self.groups);
        if self.refused.is_empty() {
            output::line(format_args!(
                "Deletion of requested {kind} groups ({names}) was successful."
            ));
            return;
        }

        print_error(format_args!("Deletion of some {kind} groups failed:"));
        for (group, failure) in &self.refused {
            let line = format!("* Group '{group}' could not be deleted due to: {failure}");
            output::line(output::printable(&line));
        }
        if !self.groups.is_empty() {
            let end = if kind == Kind::Streams { "." } else { "" };
            output::line(format_args!(
                "\nThese {kind} groups were deleted successfully: {names}{end}"
            ));
        }
    }
}

/// Such as `'one', 'two'`.
pub fn quoted<'a>(groups: impl IntoIterator<Item = &'a String>) -> String {
    join(
        groups
            .into_iter()
            .map(|group| format!("'{}'", output::printable(group))),
        ", ",
    )
}

pub fn only_group(groups: &[String]) -> Outcome<&str> {
    match groups {
        [group] => Ok(group),
        _ => Err("this action takes one --group".into()),
    }
}

/// Deletes the committed offsets of a consumer group or a streams group.
pub async fn offsets(
    client: &Client,
    group: &str,
    partitions: BTreeSet<TopicPartition>,
) -> Outcome {
    let mut failures = BTreeMap::new();
    match client
        .delete_offsets(group, &partitions)
        .await
        .map_err(Failure::from)
    {
        Ok(refused) if refused.is_empty() => {
            output::line(format_args!(
                "Request succeeded for deleting offsets from group {group}."
            ));
        }
        Ok(refused) => {
            print_error("Encountered some partition-level error, see the follow-up details.");
            for (partition, error) in refused {
                failures.insert(partition, Failure::from(error));
            }
        }
        Err(failure) if failure.code.is_some() => {
            print_error(&failure.message);
            for partition in &partitions {
                failures.insert(partition.clone(), failure.clone());
            }
        }
        Err(failure) => return Err(failure),
    }

    let rows = Vec::from_iter(partitions);
    let mut table = Table::new(&rows);
    table.column("TOPIC", AtLeast(15), |row| &row.topic);
    table.column("PARTITION", Fixed(10), |row| row.partition);
    table.column("STATUS", Fixed(15), |row| match failures.get(row) {
        Some(failure) => format!("Error: {failure}"),
        None => "Successful".to_owned(),
    });
    output::line("");
    table.print();
    Ok(())
}
