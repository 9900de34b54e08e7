//! What `milena group describe` shows only of streams groups: tasks and the topology.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{StreamsGroupDescription, TaskId, Tasks};
use milena_terminal::output;
use serde_json::{Value, json};

use super::or_none;

fn names(tasks: &BTreeSet<TaskId>) -> Vec<String> {
    tasks.iter().map(TaskId::to_string).collect()
}

/// Prints a table of the tasks of each member, and one of the subtopologies.
pub fn print(groups: &BTreeMap<String, StreamsGroupDescription>) {
    let mut members = Vec::new();
    let mut subtopologies = Vec::new();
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

        for (id, subtopology) in &described.topology {
            let sources = subtopology
                .sources
                .iter()
                .chain(subtopology.repartition_sources.keys());
            subtopologies.push(vec![
                group.clone(),
                id.clone(),
                topics_cell(sources),
                topics_cell(subtopology.repartition_sinks.iter()),
                topics_cell(subtopology.changelogs.keys()),
            ]);
        }
    }

    if !members.is_empty() {
        output::line("");
        output::table(
            &["GROUP", "MEMBER", "PROCESS", "ACTIVE", "STANDBY", "WARM-UP"],
            &members,
        );
    }

    if !subtopologies.is_empty() {
        let heading = [
            "GROUP",
            "SUBTOPOLOGY",
            "READS",
            "REPARTITIONS TO",
            "CHANGELOGS",
        ];
        output::line("");
        output::table(&heading, &subtopologies);
    }
}

fn topics_cell<'a>(topics: impl Iterator<Item = &'a String>) -> String {
    let topics: Vec<&str> = topics.map(String::as_str).collect();
    or_none(&topics.join(","))
}

fn tasks_json(tasks: &Tasks) -> Value {
    json!({
        "active": names(&tasks.active),
        "standby": names(&tasks.standby),
        "warmup": names(&tasks.warmup),
    })
}

/// Adds the topology and the tasks to the JSON of a group.
pub fn add_details(value: &mut Value, described: &StreamsGroupDescription) {
    for (index, member) in described.group.members.iter().enumerate() {
        let value = &mut value["members"][index];
        let member = &described.members[&member.id];
        value["process"] = json!(member.process);
        value["endpoint"] = json!(member.endpoint.as_ref().map(ToString::to_string));
        value["tasks"] = tasks_json(&member.tasks);
        value["target_tasks"] = tasks_json(&member.target);
    }

    let subtopologies = described.topology.iter().map(|(id, subtopology)| {
        json!({
            "subtopology": id,
            "sources": subtopology.sources,
            "repartition_sources": Vec::from_iter(subtopology.repartition_sources.keys()),
            "repartition_sinks": subtopology.repartition_sinks,
            "changelogs": Vec::from_iter(subtopology.changelogs.keys()),
        })
    });
    value["topology"] = subtopologies.collect();
}
