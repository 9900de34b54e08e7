//! `kafka-consumer-groups`.

mod describe;

use clap::Args;
use milena_client::{Client, GroupFilter, GroupType};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_text::pattern::{Re2, Re2Error};

use super::options::{CHANGES, Common};
use super::reset::{self, Reset};
use super::{Kind, connect, delete, list};
use crate::command::group::scope::{self, Scope};
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::table::Table;
use crate::command::kafka::table::Width::Fixed;

const KIND: Kind = Kind::Consumer;
/// The memory for a compiled pattern.
const PATTERN_BYTES_MAX: usize = 10 << 20;

/// Lists, describes and deletes consumer groups, and resets their offsets.
#[derive(Args)]
pub struct ConsumerGroups {
    #[command(flatten)]
    common: Common,
    /// Check a pattern for a subscription
    #[arg(long, group = "action", value_name = "PATTERN")]
    validate_regex: Option<String>,
    /// A topic, or some of its partitions, such as orders:0,1
    #[arg(long, group = "topics", conflicts_with_all = ["list", "describe", "delete"])]
    topic: Vec<Scope>,
    /// All partitions for which the group has an offset
    #[arg(long)]
    all_topics: bool,
    /// With --list, show the type, of groups of these types
    #[arg(long = "type", num_args = 0..=1, value_delimiter = ',')]
    #[arg(conflicts_with = "describe", conflicts_with_all = CHANGES)]
    types: Option<Vec<GroupType>>,
}

pub async fn run(runtime: &Runtime, options: ConsumerGroups) -> Outcome {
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

    let client = connect(runtime, &options.common).await?;
    KIND.report(act(&client, &options).await)
}

async fn act(client: &Client, options: &ConsumerGroups) -> Outcome {
    let common = &options.common;
    if common.list {
        return print_list(client, options).await;
    }

    let groups = KIND.selected(client, common).await?;
    if common.describe {
        describe::run(client, common, &groups).await
    } else if common.reset_offsets {
        reset_offsets(client, options, &groups).await
    } else if common.delete_offsets {
        let partitions = scope::partitions(client, &options.topic).await?;
        delete::offsets(client, delete::only_group(&groups)?, partitions).await
    } else {
        assert!(common.delete, "the parser demands an action");
        delete::groups(client, KIND, &groups).await
    }
}

async fn reset_offsets(client: &Client, options: &ConsumerGroups, groups: &[String]) -> Outcome {
    let common = &options.common;
    if !common.execute && !common.dry_run {
        output::progress("WARN: nothing is changed without --execute");
    }

    let mut rows = Vec::new();
    for (group, described) in KIND.describe(client, groups).await? {
        if reset::is_inactive(&group, described)? {
            let reset = Reset::begin(client, KIND, common, &group).await?;
            let partitions = reset.partitions(&options.topic, options.all_topics).await?;
            rows.extend(reset.apply(partitions).await?);
        }
    }
    reset::print(KIND, common, &rows);
    Ok(())
}

async fn print_list(client: &Client, options: &ConsumerGroups) -> Outcome {
    let filter = GroupFilter {
        states: options.common.state.clone().unwrap_or_default(),
        types: options.types.clone().unwrap_or_default(),
    };
    if filter
        .types
        .iter()
        .any(|kind| !matches!(kind, GroupType::Classic | GroupType::Consumer))
    {
        return Err("--type takes classic and consumer; `milena group list` has all types".into());
    }

    let groups = KIND.list(client, &filter).await?;
    if options.common.state.is_none() && options.types.is_none() {
        list::print_ids(&groups);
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
    if options.common.state.is_some() {
        table.column("STATE", Fixed(20), |group| group.state);
    }
    table.print();
    Ok(())
}
