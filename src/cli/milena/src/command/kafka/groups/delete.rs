//! `kafka-consumer-groups --delete` and `--delete-offsets`.

use std::collections::BTreeMap;

use milena_client::Client;
use milena_terminal::output;

use crate::command::group::scope::{self, Scope};
use crate::command::kafka::failure::{Failure, Outcome};
use crate::command::kafka::table::Table;
use crate::command::kafka::table::Width::{AtLeast, Fixed};

pub async fn groups(client: &Client, groups: &[String]) -> Outcome {
    let mut deleted = Vec::new();
    let mut refused = Vec::new();
    for (group, result) in client.delete_groups(groups).await? {
        let group = format!("'{}'", output::printable(&group));
        match result {
            Ok(()) => deleted.push(group),
            Err(error) => refused.push((group, Failure::from(error))),
        }
    }

    let deleted = deleted.join(", ");
    if refused.is_empty() {
        output::line(format_args!(
            "Deletion of requested consumer groups ({deleted}) was successful."
        ));
        return Ok(());
    }

    output::line("\nError: Deletion of some consumer groups failed:");
    for (group, failure) in refused {
        output::line(format_args!(
            "* Group {group} could not be deleted due to: {failure}"
        ));
    }
    if !deleted.is_empty() {
        output::line(format_args!(
            "\nThese consumer groups were deleted successfully: {deleted}"
        ));
    }
    Ok(())
}

pub async fn offsets(client: &Client, groups: &[String], scopes: &[Scope]) -> Outcome {
    let [group] = groups else {
        return Err("--delete-offsets takes one --group".into());
    };
    let partitions = scope::partitions(client, scopes).await?;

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
            output::line(
                "\nError: Encountered some partition-level error, see the follow-up details.",
            );
            for (partition, error) in refused {
                failures.insert(partition, Failure::from(error));
            }
        }
        Err(failure) if failure.code.is_some() => {
            output::line(format_args!("\nError: {}", failure.message));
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
