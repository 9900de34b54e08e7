//! `kafka-consumer-groups --describe`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use milena_admin::reply::only;
use milena_client::{
    Client, ClientError, GroupDescription, GroupLag, GroupMember, GroupState, GroupType, PerGroup,
};
use milena_terminal::output;
use milena_types::{ErrorCode, Isolation, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use milena_wire::messages::consumer_group_describe_response::DescribedGroup;

use crate::command::kafka::failure::{Failure, Outcome, check};
use crate::command::kafka::groups::options::Common;
use crate::command::kafka::groups::{
    ask_coordinator, assigned, assignment_of, host, show_assignment,
};
use crate::command::kafka::table::Width::{AtLeast, Fixed};
use crate::command::kafka::table::{Table, or_dash};

pub async fn run(client: &Client, options: &Common, groups: &[String]) -> Outcome {
    if !options.members && options.state.is_none() {
        for (id, lag) in all_found(client.group_lag(groups, Isolation::ReadUncommitted).await?)? {
            tell_state(&id, lag.group.state);
            print_offsets(&id, &lag, options.verbose);
        }
        return Ok(());
    }

    let brokers = client.describe_cluster().await?.brokers;
    for (id, group) in all_found(client.describe_groups(groups).await?)? {
        let mut targets = None;
        if options.verbose && group.group_type == GroupType::Consumer {
            targets = Some(targets_of(client, &id, &group).await?);
        }

        tell_state(&id, group.state);
        let view = View {
            id,
            group,
            targets,
            is_verbose: options.verbose,
        };
        if options.members {
            view.print_members();
        } else {
            view.print_state(&or_dash(brokers.get(&view.group.coordinator)));
        }
    }
    Ok(())
}

fn all_found<T>(results: PerGroup<T>) -> Outcome<Vec<(String, T)>> {
    let mut found = Vec::new();
    for (id, result) in results {
        if let Err(ClientError::Api {
            code: code @ ErrorCode::GroupIdNotFound,
            ..
        }) = result
        {
            let message = format!("Group {} not found.", output::printable(&id));
            return Err(Failure::refused(code, Some(message)));
        }
        found.push((id, result?));
    }
    Ok(found)
}

fn tell_state(id: &str, state: GroupState) {
    let message = match state {
        GroupState::Stable => return,
        GroupState::Empty => format!("Consumer group '{id}' has no active members."),
        _ => format!("Warning: Consumer group '{id}' is rebalancing."),
    };
    output::progress("");
    output::progress(message);
}

struct OffsetRow<'a> {
    partition: &'a TopicPartition,
    owner: Option<&'a GroupMember>,
    epoch: Option<i32>,
    committed: Option<i64>,
    end: Option<i64>,
}

fn print_offsets(id: &str, lag: &GroupLag, is_verbose: bool) {
    let mut owners = BTreeMap::new();
    for member in &lag.group.members {
        owners.extend(assigned(member).iter().map(|partition| (partition, member)));
    }

    let mut rows = Vec::new();
    for (partition, state) in &lag.partitions {
        let commit = state.committed.as_ref();
        rows.push(OffsetRow {
            partition,
            owner: owners.get(partition).copied(),
            epoch: commit
                .map(|commit| commit.leader_epoch.get())
                .filter(|epoch| *epoch >= 0),
            committed: commit.map(|commit| commit.offset.get()),
            end: state.log_end.map(|end| end.get()),
        });
    }
    if rows.is_empty() {
        return;
    }
    // The member with the most partitions comes first, and partitions without one come last.
    rows.sort_by_key(|row| Reverse(row.owner.map(|owner| (assigned(owner).len(), &owner.id))));

    let mut table = Table::new(&rows);
    table.column("GROUP", AtLeast(15), |_| id);
    table.column("TOPIC", AtLeast(15), |row| &row.partition.topic);
    table.column("PARTITION", Fixed(10), |row| row.partition.partition);
    if is_verbose {
        table.column("LEADER-EPOCH", Fixed(15), |row| or_dash(row.epoch));
    }
    table.column("CURRENT-OFFSET", Fixed(15), |row| or_dash(row.committed));
    table.column("LOG-END-OFFSET", Fixed(15), |row| or_dash(row.end));
    table.column("LAG", Fixed(15), |row| {
        let both = row.end.zip(row.committed);
        or_dash(both.map(|(end, committed)| end.saturating_sub(committed)))
    });
    table.column("CONSUMER-ID", AtLeast(15), |row| {
        or_dash(row.owner.map(|owner| &owner.id))
    });
    table.column("HOST", AtLeast(15), |row| or_dash(row.owner.map(host)));
    table.column("CLIENT-ID", Fixed(0), |row| {
        or_dash(row.owner.map(|owner| &owner.client_id))
    });
    output::line("");
    table.print();
}

/// The client library's description lacks the target assignment of KIP-848.
async fn targets_of(
    client: &Client,
    id: &str,
    group: &GroupDescription,
) -> Outcome<DescribedGroup> {
    let request = ConsumerGroupDescribeRequest {
        group_ids: vec![Str::copy_from(id)],
        ..Default::default()
    };
    let response = ask_coordinator(client, group, &request).await?;
    let described = only("describing a group", &response.groups)?;
    check(described.error_code, described.error_message.as_ref())?;
    Ok(described.clone())
}

struct View {
    id: String,
    group: GroupDescription,
    targets: Option<DescribedGroup>,
    is_verbose: bool,
}

impl View {
    fn print_state(&self, coordinator: &str) {
        let mut table = Table::new(std::slice::from_ref(&self.group));
        table.column("GROUP", AtLeast(15), |_| &self.id);
        table.column("COORDINATOR (ID)", AtLeast(25), |group| {
            format!("{coordinator}  ({})", group.coordinator)
        });
        table.column("ASSIGNMENT-STRATEGY", Fixed(20), |group| {
            dash_if_empty(&group.assignor)
        });
        table.column("STATE", Fixed(20), |group| group.state);
        if self.is_verbose {
            table.column("GROUP-EPOCH", Fixed(15), |group| or_dash(group.epoch));
            table.column("TARGET-ASSIGNMENT-EPOCH", Fixed(25), |_| {
                self.target_epoch()
            });
        }
        table.column("#MEMBERS", Fixed(0), |group| group.members.len());
        output::line("");
        table.print();
    }

    fn print_members(&self) {
        let members = &self.group.members;
        let mut table = Table::new(members);
        table.column("GROUP", AtLeast(15), |_| &self.id);
        table.column("CONSUMER-ID", AtLeast(15), |member| &member.id);
        if members.iter().any(|member| member.instance_id.is_some()) {
            table.column("GROUP-INSTANCE-ID", AtLeast(17), |member| {
                member.instance_id.as_deref().unwrap_or_default()
            });
        }
        table.column("HOST", AtLeast(15), host);
        table.column("CLIENT-ID", AtLeast(15), |member| &member.client_id);
        table.column("#PARTITIONS", Fixed(15), |member| assigned(member).len());

        output::line("");
        if !self.is_verbose {
            return table.print_with(" ", " ");
        }

        table.column("CURRENT-EPOCH", Fixed(15), |member| or_dash(member.epoch));
        table.column("CURRENT-ASSIGNMENT", AtLeast(20), |member| {
            dash_if_empty(&assignment_of(member)).to_owned()
        });
        table.column("TARGET-EPOCH", Fixed(15), |_| self.target_epoch());
        table.column("TARGET-ASSIGNMENT", AtLeast(20), |member| {
            self.target_of(&member.id)
        });
        table.print();
    }

    fn target_epoch(&self) -> String {
        or_dash(self.targets.as_ref().map(|group| group.assignment_epoch))
    }

    fn target_of(&self, id: &str) -> String {
        let mut members = self.targets.iter().flat_map(|group| &group.members);
        let mut partitions = Vec::new();
        if let Some(member) = members.find(|member| member.member_id.as_str() == id) {
            for topic in &member.target_assignment.topic_partitions {
                let name = topic.topic_name.as_str();
                partitions.extend(topic.partitions.iter().map(|index| (name, *index)));
            }
        }
        dash_if_empty(&show_assignment(partitions)).to_owned()
    }
}

fn dash_if_empty(text: &str) -> &str {
    if text.is_empty() { "-" } else { text }
}
