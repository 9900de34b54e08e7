//! `kafka-groups`, and the lists of the other tools.

use clap::{ArgGroup, Args};
use milena_client::{Client, GroupFilter, GroupListing, GroupType};
use milena_runtime::Runtime;
use milena_terminal::output;

use super::Kind;
use super::options::Common;
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::session::{Brokers, PATIENCE};
use crate::command::kafka::table::Table;
use crate::command::kafka::table::Width::{AtLeast, Fixed};

/// Lists groups of all types.
#[derive(Args)]
#[command(group(ArgGroup::new("kind").conflicts_with_all(["group_type", "protocol"])))]
pub struct AllGroups {
    #[command(flatten)]
    brokers: Brokers,
    /// List the groups
    #[arg(long, required = true)]
    list: bool,
    /// Only groups of this type: classic, consumer, share or streams
    #[arg(long, value_name = "TYPE")]
    group_type: Option<GroupType>,
    /// Only groups with this protocol, such as connect
    #[arg(long)]
    protocol: Option<String>,
    /// Only groups of consumers, with either protocol
    #[arg(long, group = "kind")]
    consumer: bool,
    /// Only share groups
    #[arg(long, group = "kind")]
    share: bool,
    /// Only streams groups
    #[arg(long, group = "kind")]
    streams: bool,
}

impl AllGroups {
    fn includes(&self, group: &GroupListing) -> bool {
        self.group_type
            .is_none_or(|wanted| wanted == group.group_type)
            && self
                .protocol
                .as_ref()
                .is_none_or(|wanted| *wanted == group.protocol_type)
            && (!self.consumer || Kind::Consumer.includes(group))
            && (!self.share || Kind::Share.includes(group))
            && (!self.streams || Kind::Streams.includes(group))
    }
}

pub async fn run(runtime: &Runtime, options: AllGroups) -> Outcome {
    let client = options.brokers.connect(runtime, PATIENCE).await?.client;
    let mut groups = client.list_groups(&GroupFilter::default()).await?;
    groups.retain(|group| options.includes(group));

    // All columns have one width.
    let cells = groups
        .iter()
        .flat_map(|group| [&group.id, &group.protocol_type]);
    let width = Fixed(cells.map(|cell| cell.chars().count()).fold(20, usize::max));
    let mut table = Table::new(&groups);
    table.column("GROUP", width, |group| &group.id);
    table.column("TYPE", width, |group| group.group_type);
    table.column("PROTOCOL", width, |group| &group.protocol_type);

    for (index, line) in table.lines(" ").enumerate() {
        let end = if index == 0 { "" } else { " " };
        output::line(line + end);
    }
    Ok(())
}

/// `--list` for share groups and streams groups.
pub(super) async fn of_kind(client: &Client, kind: Kind, options: &Common) -> Outcome {
    let filter = GroupFilter {
        states: options.state.clone().unwrap_or_default(),
        types: Vec::new(),
    };
    if let Some(state) = filter.states.iter().find(|state| !kind.has_state(**state)) {
        return Err(format!("{state} is not a state of {kind} groups").into());
    }

    let groups = kind.list(client, &filter).await?;
    if options.state.is_none() {
        print_ids(&groups);
        return Ok(());
    }

    let mut table = Table::new(&groups);
    table.column("GROUP", AtLeast(15), |group| &group.id);
    table.column("STATE", Fixed(0), |group| group.state);
    table.print();
    Ok(())
}

pub(super) fn print_ids(groups: &[GroupListing]) {
    for group in groups {
        output::line(output::printable(&group.id));
    }
}
