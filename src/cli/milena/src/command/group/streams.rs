//! What `milena group describe` shows only of streams groups: tasks and the topology.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{StreamsGroupDescription, TaskId, Tasks};
use serde_json::{Value, json};

use super::or_none;
use crate::output;

fn names(tasks: &BTreeSet<TaskId>) -> Vec<String> {
    tasks.iter().map(TaskId::to_string).collect()
}

/// Prints a table of the tasks of each member, and one of the subtopologies.
pub fn print(groups: &BTreeMap<String, StreamsGroupDescription>) {
    let mut members = Vec::new();
    let mut parts = Vec::new();
    for (group, described) in groups {
        for (id, member) in &described.members {
            let Tasks {
                active,
                standby,
                warmup,
            } = &member.tasks;
            let tasks = [active, standby, warmup].map(|tasks| or_none(&names(tasks).join(",")));
            members.push([[group.clone(), id.clone(), or_none(&member.process)], tasks].concat());
        }

        for (id, part) in &described.topology {
            let topics: [Vec<String>; 3] = [
                part.sources
                    .iter()
                    .chain(part.repartition_sources.keys())
                    .cloned()
                    .collect(),
                part.repartition_sinks.iter().cloned().collect(),
                part.changelogs.keys().cloned().collect(),
            ];
            let topics = topics.map(|names| or_none(&names.join(",")));
            parts.push(
                [group.clone(), id.clone()]
                    .into_iter()
                    .chain(topics)
                    .collect(),
            );
        }
    }

    let tables: [(&[&str], Vec<Vec<String>>); 2] = [
        (
            &["GROUP", "MEMBER", "PROCESS", "ACTIVE", "STANDBY", "WARM-UP"],
            members,
        ),
        (
            &[
                "GROUP",
                "SUBTOPOLOGY",
                "READS",
                "REPARTITIONS TO",
                "CHANGELOGS",
            ],
            parts,
        ),
    ];

    for (heading, rows) in tables.iter().filter(|(_, rows)| !rows.is_empty()) {
        output::line("");
        output::table(heading, rows);
    }
}

/// Adds the topology and the tasks to the JSON of a group.
pub fn add_details(value: &mut Value, described: &StreamsGroupDescription) {
    let tasks = |of: &Tasks| json!({ "active": names(&of.active), "standby": names(&of.standby), "warmup": names(&of.warmup) });
    for (index, member) in described.group.members.iter().enumerate() {
        let value = &mut value["members"][index];
        let member = &described.members[&member.id];
        value["process"] = json!(member.process);
        value["endpoint"] = json!(member.endpoint.as_ref().map(ToString::to_string));
        value["tasks"] = tasks(&member.tasks);
        value["target_tasks"] = tasks(&member.target);
    }

    let parts = described.topology.iter().map(|(id, part)| {
        json!({
            "subtopology": id,
            "sources": part.sources,
            "repartition_sources": Vec::from_iter(part.repartition_sources.keys()),
            "repartition_sinks": part.repartition_sinks,
            "changelogs": Vec::from_iter(part.changelogs.keys()),
        })
    });
    value["topology"] = parts.collect();
}
