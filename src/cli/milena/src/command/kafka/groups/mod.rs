//! `kafka-consumer-groups`.

mod delete;
mod describe;
mod options;
mod reset;

use std::time::Duration;

use milena_client::{Client, GroupFilter, GroupListing, GroupType};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_text::pattern::{Re2, Re2Error};

pub use self::options::Groups;
use super::failure::Outcome;
use super::table::Table;
use super::table::Width::Fixed;

/// The memory for a compiled pattern.
const PATTERN_BYTES_MAX: usize = 10 << 20;

pub async fn run(runtime: &Runtime, options: Groups) -> Outcome {
    if let Some(pattern) = &options.validate_regex {
        let verdict = match Re2::new(pattern, PATTERN_BYTES_MAX) {
            Ok(_) => "valid".to_owned(),
            Err(Re2Error::Invalid(reason)) => format!("invalid: {reason}"),
            Err(Re2Error::TooLarge) => "invalid: it is too large".to_owned(),
        };
        output::line(format_args!(
            "The regular expression `{pattern}` is {verdict}."
        ));
        return Ok(());
    }

    let patience = Duration::from_millis(options.timeout.into());
    let session = options.brokers.connect(runtime, patience).await?;
    match act(&session.client, &options).await {
        // Kafka's tool ends with 0 after a broker's refusal. Scripts under `set -e` rely on that
        // when they ask for a group that does not exist yet.
        Err(failure) if failure.code.is_some() => {
            output::line(format_args!(
                "\nError: Executing consumer group command failed due to {failure}"
            ));
            Ok(())
        }
        outcome => outcome,
    }
}

async fn act(client: &Client, options: &Groups) -> Outcome {
    if options.list {
        return list(client, options).await;
    }

    let mut groups = options.group.clone();
    if options.all_groups {
        let all = consumer_groups(client, &GroupFilter::default()).await?;
        groups.extend(all.into_iter().map(|group| group.id));
    }

    if options.describe {
        describe::run(client, options, &groups).await
    } else if options.reset_offsets {
        reset::run(client, options, &groups).await
    } else if options.delete_offsets {
        delete::offsets(client, &groups, &options.topic).await
    } else {
        assert!(options.delete, "the parser demands an action");
        delete::groups(client, &groups).await
    }
}

/// Leaves out share groups, Streams groups and the workers of Connect.
async fn consumer_groups(client: &Client, filter: &GroupFilter) -> Outcome<Vec<GroupListing>> {
    let mut groups = client.list_groups(filter).await?;
    groups.retain(|group| matches!(group.protocol_type.as_str(), "" | "consumer"));
    Ok(groups)
}

async fn list(client: &Client, options: &Groups) -> Outcome {
    let filter = GroupFilter {
        states: options.state.clone().unwrap_or_default(),
        types: options.types.clone().unwrap_or_default(),
    };
    if filter
        .types
        .iter()
        .any(|kind| !matches!(kind, GroupType::Classic | GroupType::Consumer))
    {
        return Err("--type takes classic and consumer; `milena group list` has all types".into());
    }

    let groups = consumer_groups(client, &filter).await?;
    if options.state.is_none() && options.types.is_none() {
        for group in groups {
            output::line(output::printable(&group.id));
        }
        return Ok(());
    }

    let longest = groups
        .iter()
        .map(|group| group.id.chars().count())
        .fold(15, usize::max);
    let mut table = Table::new(&groups);
    table.column("GROUP", Fixed(longest + 10), |group| &group.id);
    if options.types.is_some() {
        table.column("TYPE", Fixed(20), |group| group.group_type);
    }
    if options.state.is_some() {
        table.column("STATE", Fixed(20), |group| group.state);
    }
    table.print();
    Ok(())
}
