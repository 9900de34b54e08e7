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

/// The reason for each group that is not deleted.
pub type Refused = BTreeMap<String, Failure>;

/// Returns the groups that were deleted.
pub async fn groups(client: &Client, kind: Kind, groups: &[String]) -> Outcome<Vec<String>> {
    let (allowed, refused) = match kind {
        Kind::Consumer => (groups.to_vec(), Refused::new()),
        Kind::Share | Kind::Streams => check(client, kind, groups).await?,
    };
    checked_groups(client, kind, &allowed, refused).await
}

/// Returns the empty groups of this `kind` among `groups`, and the others. A broker would delete a
/// group of any type.
pub async fn check(
    client: &Client,
    kind: Kind,
    groups: &[String],
) -> Outcome<(Vec<String>, Refused)> {
    let listed = kind.list(client, &GroupFilter::default()).await?;
    let states = BTreeMap::from_iter(listed.iter().map(|group| (&group.id, group.state)));

    let mut allowed = Vec::new();
    let mut refused = Refused::new();
    for group in groups {
        let failure = match states.get(group) {
            Some(GroupState::Empty) => {
                allowed.push(group.clone());
                continue;
            }
            Some(_) => {
                let message = format!("{} group '{group}' is not EMPTY.", kind.title());
                Failure::refused(ErrorCode::NonEmptyGroup, Some(message))
            }
            None => {
                let reason = if kind == Kind::Streams {
                    "does not exist or is not"
                } else {
                    "is not"
                };
                format!(
                    "java.lang.IllegalArgumentException: Group '{group}' {reason} a {kind} group."
                )
                .into()
            }
        };
        refused.insert(group.clone(), failure);
    }
    Ok((allowed, refused))
}

/// Deletes the groups that [`check`] has allowed, and reports on all. Returns those that were
/// deleted.
pub async fn checked_groups(
    client: &Client,
    kind: Kind,
    allowed: &[String],
    mut refused: Refused,
) -> Outcome<Vec<String>> {
    let mut deleted = Vec::new();
    for (group, result) in client.delete_groups(allowed).await? {
        match result {
            Ok(()) => deleted.push(group),
            Err(error) => {
                refused.insert(group, error.into());
            }
        }
    }

    let names = quoted(&deleted);
    if refused.is_empty() {
        output::line(format_args!(
            "Deletion of requested {kind} groups ({names}) was successful."
        ));
        return Ok(deleted);
    }

    print_error(format_args!("Deletion of some {kind} groups failed:"));
    for (group, failure) in refused {
        let line = format!("* Group '{group}' could not be deleted due to: {failure}");
        output::line(output::printable(&line));
    }
    if !deleted.is_empty() {
        let end = if kind == Kind::Streams { "." } else { "" };
        output::line(format_args!(
            "\nThese {kind} groups were deleted successfully: {names}{end}"
        ));
    }
    Ok(deleted)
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
