//! `kafka-streams-groups --describe`.

use std::collections::BTreeSet;

use milena_client::{Client, CommittedOffset, GroupState, StreamsGroupDescription, Tasks};
use milena_types::{Offset, TopicPartition};

use super::description;
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::groups::options::Common;
use crate::command::kafka::groups::{assigned, by_name, print_error};
use crate::command::kafka::java::join;
use crate::command::kafka::table::Width::{AtLeast, Fixed};
use crate::command::kafka::table::{Table, or_dash};

pub async fn run(client: &Client, options: &Common, groups: &[String]) -> Outcome {
    for id in groups {
        let view = View {
            id,
            described: description(client, id).await?,
            is_verbose: options.verbose,
        };

        // Of a group without members, Kafka's tool shows only the state.
        if options.state.is_some() {
            view.print_state(client).await?;
        } else if view.described.members.is_empty() {
            continue;
        } else if options.members {
            view.print_members();
        } else {
            view.print_offsets(client).await?;
        }
    }
    Ok(())
}

struct View<'a> {
    id: &'a str,
    described: StreamsGroupDescription,
    is_verbose: bool,
}

struct OffsetRow {
    partition: TopicPartition,
    committed: Option<CommittedOffset>,
    end: Offset,
    lag: i64,
}

impl View<'_> {
    async fn print_state(&self, client: &Client) -> Outcome {
        let id = self.id;
        let group = &self.described.group;
        let brokers = client.describe_cluster().await?.brokers;
        let address = or_dash(brokers.get(&group.coordinator));
        if group.state == GroupState::Empty {
            print_error(format_args!("Streams group '{id}' has no active members."));
        }

        let mut table = Table::new(std::slice::from_ref(group));
        table.column("GROUP", AtLeast(15), |_| id);
        table.column("COORDINATOR (ID)", AtLeast(25), |group| {
            format!("{address} ({})", group.coordinator)
        });
        table.column("ASSIGNOR", AtLeast(15), |group| &group.assignor);
        table.column("STATE", Fixed(25), |group| group.state);
        if self.is_verbose {
            table.column("GROUP-EPOCH", Fixed(15), |group| or_dash(group.epoch));
            table.column("TARGET-ASSIGNMENT-EPOCH", Fixed(25), |_| {
                self.described.assignment_epoch
            });
        }
        table.column("#MEMBERS", Fixed(0), |group| group.members.len());
        table.print();
        Ok(())
    }

    fn print_members(&self) {
        let described = &self.described;
        let details = &described.members;

        let mut table = Table::new(&described.group.members);
        table.column("GROUP", AtLeast(15), |_| self.id);
        if self.is_verbose {
            table.column("TARGET-ASSIGNMENT-EPOCH", Fixed(25), |_| {
                described.assignment_epoch
            });
            table.column("TOPOLOGY-EPOCH", Fixed(14), |_| {
                or_dash(described.topology_epoch)
            });
        }
        table.column("MEMBER", AtLeast(15), |member| &member.id);
        if self.is_verbose {
            table.column("MEMBER-PROTOCOL", Fixed(15), |member| {
                if details[&member.id].is_classic {
                    "classic"
                } else {
                    "streams"
                }
            });
            table.column("MEMBER-EPOCH", Fixed(15), |member| or_dash(member.epoch));
        }
        table.column("PROCESS", AtLeast(15), |member| {
            &details[&member.id].process
        });
        table.column("CLIENT-ID", AtLeast(15), |member| &member.client_id);
        table.column("ASSIGNMENTS", Fixed(0), |member| {
            let member = &details[&member.id];
            let mut text = show_tasks(&member.tasks, "");
            if self.is_verbose {
                text += &show_tasks(&member.target, "TARGET-");
            }
            text
        });
        table.print();
    }

    async fn print_offsets(&self, client: &Client) -> Outcome {
        let rows = self.offsets(client).await?;

        let mut table = Table::new(&rows);
        table.column("GROUP", AtLeast(15), |_| self.id);
        table.column("TOPIC", AtLeast(15), |row| &row.partition.topic);
        table.column("PARTITION", Fixed(10), |row| row.partition.partition);
        if self.is_verbose {
            table.column("CURRENT-OFFSET", Fixed(15), |row| {
                or_dash(row.committed.as_ref().map(|commit| commit.offset))
            });
            table.column("LEADER-EPOCH", Fixed(15), |row| {
                let epoch = row
                    .committed
                    .as_ref()
                    .map(|commit| commit.leader_epoch.get());
                or_dash(epoch.filter(|epoch| *epoch >= 0))
            });
            table.column("LOG-END-OFFSET", Fixed(15), |row| row.end);
        }
        let width = if self.is_verbose { 15 } else { 0 };
        table.column("OFFSET-LAG", Fixed(width), |row| row.lag);
        table.print();
        Ok(())
    }

    /// A row for each partition that an active task reads.
    async fn offsets(&self, client: &Client) -> Outcome<Vec<OffsetRow>> {
        let commits = client.committed_offsets(&[self.id]).await?.remove(self.id);
        let mut commits = commits.transpose()?.unwrap_or_default();
        let members = self.described.group.members.iter();
        let partitions = BTreeSet::from_iter(members.flat_map(assigned).cloned());

        let mut rows = Vec::new();
        for (partition, log) in milena_admin::offsets::look_up(client, &partitions, None).await? {
            let log = log?;
            let committed = commits.remove(&partition);
            let position = committed.as_ref().map_or(log.start, |commit| commit.offset);
            rows.push(OffsetRow {
                partition,
                committed,
                end: log.end,
                lag: log.end.get().saturating_sub(position.get()),
            });
        }
        Ok(rows)
    }
}

/// Such as `ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; `, with `prefix` before each role.
fn show_tasks(tasks: &Tasks, prefix: &str) -> String {
    let mut text = String::new();
    for (role, tasks) in [
        ("ACTIVE", &tasks.active),
        ("STANDBY", &tasks.standby),
        ("WARMUP", &tasks.warmup),
    ] {
        if !tasks.is_empty() {
            text += &format!("{prefix}{role}: ");
        }

        let ids = tasks
            .iter()
            .map(|task| (task.subtopology.as_str(), task.partition.get()));
        for (subtopology, partitions) in by_name(ids) {
            text += &format!("{subtopology}:[{}]; ", join(partitions, ","));
        }
    }
    text
}
