//! `kafka-share-groups`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use milena_admin::reply::only;
use milena_client::{Client, GroupDescription, GroupState};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_wire::Str;
use milena_wire::messages::share_group_describe_request::ShareGroupDescribeRequest;

use super::options::Common;
use super::reset::{self, Reset};
use super::{
    Kind, ask_coordinator, assigned, assignment_of, connect, delete, host, list, print_error,
};
use crate::command::group::scope::Scope;
use crate::command::kafka::failure::{Failure, Outcome, check};
use crate::command::kafka::table::Width::{AtLeast, Fixed};
use crate::command::kafka::table::{Table, or_dash};

const KIND: Kind = Kind::Share;

/// Lists, describes and deletes share groups, and resets their start offsets.
#[derive(Args)]
pub struct ShareGroups {
    #[command(flatten)]
    common: Common,
    /// A topic; for a reset also some of its partitions, such as orders:0,1
    #[arg(long, group = "topics", conflicts_with_all = ["list", "describe", "delete", "from_file"])]
    topic: Vec<Scope>,
    /// All partitions for which the group has an offset
    #[arg(long, conflicts_with_all = ["delete", "delete_offsets", "from_file", "topic"])]
    all_topics: bool,
}

pub async fn run(runtime: &Runtime, options: ShareGroups) -> Outcome {
    options.common.demand_execute_or_dry_run()?;
    let client = connect(runtime, &options.common).await?;
    KIND.report(act(&client, &options).await)
}

async fn act(client: &Client, options: &ShareGroups) -> Outcome {
    let common = &options.common;
    if common.list {
        list::of_kind(client, KIND, common).await
    } else if common.describe {
        describe(client, common, &KIND.selected(client, common).await?).await
    } else if common.reset_offsets {
        reset_offsets(client, options, delete::only_group(&common.group)?).await
    } else if common.delete_offsets {
        delete_offsets(client, delete::only_group(&common.group)?, &options.topic).await
    } else {
        assert!(common.delete, "the parser demands an action");
        delete::groups(client, KIND, &KIND.selected(client, common).await?).await
    }
}

async fn reset_offsets(client: &Client, options: &ShareGroups, group: &str) -> Outcome {
    let common = &options.common;
    for described in KIND.describe(client, &common.group).await?.into_values() {
        if reset::state_of(described)? != GroupState::Empty {
            return Err(format!("Share group '{group}' is not empty.").into());
        }
    }

    let reset = Reset::begin(client, KIND, common, group).await?;
    let partitions = reset.partitions(&options.topic, options.all_topics).await?;
    reset::print(KIND, common, &reset.apply(partitions).await?);
    Ok(())
}

async fn delete_offsets(client: &Client, group: &str, scopes: &[Scope]) -> Outcome {
    let topics = scopes.iter().map(|scope| scope.whole_topic().cloned());
    let topics = topics.collect::<Option<BTreeSet<_>>>();
    let topics = topics.ok_or("a share group can forget only whole topics: name no partitions")?;

    let mut failures = BTreeMap::new();
    match client
        .delete_share_offsets(group, &topics)
        .await
        .map_err(Failure::from)
    {
        Ok(refused) => {
            for (topic, error) in refused {
                failures.insert(topic, Failure::from(error));
            }
        }
        Err(failure) if failure.code.is_some() => {
            print_error(&failure.message);
            for topic in &topics {
                failures.insert(topic.clone(), failure.clone());
            }
        }
        Err(failure) => return Err(failure),
    }

    let rows = Vec::from_iter(topics);
    let mut table = Table::new(&rows);
    table.column("TOPIC", AtLeast(15), |topic| topic);
    table.column("STATUS", Fixed(0), |topic| match failures.get(topic) {
        Some(failure) => format!("Error: {}", failure.message),
        None => "Successful".to_owned(),
    });
    output::line("");
    table.print();
    Ok(())
}

async fn describe(client: &Client, options: &Common, groups: &[String]) -> Outcome {
    let mut found = Vec::new();
    for (id, described) in KIND.describe(client, groups).await? {
        found.push((id, described?));
    }

    for (id, group) in &found {
        if !options.members && options.state.is_none() {
            print_offsets(client, id, options.verbose).await?;
            continue;
        }

        if group.state == GroupState::Empty {
            output::progress("");
            output::progress(format_args!("Share group '{id}' has no active members."));
        }
        if options.members {
            print_members(id, group, options.verbose);
        } else {
            print_state(client, id, group, options.verbose).await?;
        }
    }
    Ok(())
}

async fn print_offsets(client: &Client, id: &str, is_verbose: bool) -> Outcome {
    let found = client.share_offsets(&[id]).await?.remove(id);
    let rows = Vec::from_iter(found.transpose()?.unwrap_or_default());

    output::line("");
    if rows.is_empty() {
        let id = output::printable(id);
        output::line(format_args!(
            "Share group '{id}' has no offset information."
        ));
        return Ok(());
    }

    let mut table = Table::new(&rows);
    table.column("GROUP", AtLeast(15), |_| id);
    table.column("TOPIC", AtLeast(15), |(partition, _)| &partition.topic);
    table.column("PARTITION", Fixed(10), |(partition, _)| partition.partition);
    if is_verbose {
        table.column("LEADER-EPOCH", Fixed(13), |(_, offset)| {
            or_dash(offset.start.and(offset.leader_epoch))
        });
    }
    table.column("START-OFFSET", Fixed(13), |(_, offset)| {
        or_dash(offset.start)
    });
    table.column("LAG", Fixed(0), |(_, offset)| {
        or_dash(offset.start.and(offset.lag))
    });
    table.print();
    Ok(())
}

fn print_members(id: &str, group: &GroupDescription, is_verbose: bool) {
    if group.members.is_empty() {
        return;
    }

    let mut table = Table::new(&group.members);
    table.column("GROUP", AtLeast(15), |_| id);
    table.column("CONSUMER-ID", AtLeast(15), |member| &member.id);
    table.column("HOST", AtLeast(15), host);
    table.column("CLIENT-ID", AtLeast(15), |member| &member.client_id);
    table.column("#PARTITIONS", Fixed(12), |member| assigned(member).len());
    if is_verbose {
        table.column("MEMBER-EPOCH", Fixed(13), |member| or_dash(member.epoch));
    }
    table.column("ASSIGNMENT", Fixed(0), assignment_of);
    output::line("");
    table.print();
}

async fn print_state(
    client: &Client,
    id: &str,
    group: &GroupDescription,
    is_verbose: bool,
) -> Outcome {
    let brokers = client.describe_cluster().await?.brokers;
    let address = or_dash(brokers.get(&group.coordinator));

    let mut table = Table::new(std::slice::from_ref(group));
    table.column("GROUP", AtLeast(15), |_| id);
    table.column("COORDINATOR (ID)", AtLeast(25), |group| {
        format!("{address}  ({})", group.coordinator)
    });
    table.column("STATE", Fixed(15), |group| group.state);
    if is_verbose {
        let assignment_epoch = assignment_epoch(client, id, group).await?;
        table.column("GROUP-EPOCH", Fixed(12), |group| or_dash(group.epoch));
        table.column("ASSIGNMENT-EPOCH", Fixed(17), |_| assignment_epoch);
    }
    table.column("#MEMBERS", Fixed(0), |group| group.members.len());
    output::line("");
    table.print();
    Ok(())
}

async fn assignment_epoch(client: &Client, id: &str, group: &GroupDescription) -> Outcome<i32> {
    let request = ShareGroupDescribeRequest {
        group_ids: vec![Str::copy_from(id)],
        ..Default::default()
    };
    let response = ask_coordinator(client, group, &request).await?;
    let described = only("describing a group", &response.groups)?;
    check(described.error_code, described.error_message.as_ref())?;
    Ok(described.assignment_epoch)
}
