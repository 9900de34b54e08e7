//! What the oracles may expect of a scenario. Its author may give up a promise on purpose, to show
//! what happens then. All commands are read before the first one runs.

use super::words::Command;
use crate::fault::disk::replaced_disk;
use crate::plan::{Args, Fault, NODE, Plan};

/// The most nodes of a scenario.
pub(super) const NODES_MAX: usize = 9;

/// The rules that expect correct clients and settings. In a scenario, a refused request and the end
/// of a node are outputs, which its author judges.
pub(super) const LEFT_TO_AUTHOR: &[&str] = &[
    "bad-news",
    "cause-admin",
    "cause-denial",
    "cause-group",
    "cause-out-of-range",
    "cause-sequence",
    "cause-share",
    "cause-transaction",
    "cause-unknown",
    "liveness",
];

/// The properties with which a node may pose as another one, or begin a second cluster.
const IDENTITY: &[&str] = &[
    "node.id",
    "broker.id",
    "process.roles",
    "listeners",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
];
/// The properties with which a restart may leave a disk behind.
const DIRECTORIES: &[&str] = &["log.dirs", "metadata.log.dir"];
/// The settings of nodes and topics with which a log may lose committed records.
const LOSSY: &[&str] = &[
    "flush.messages",
    "log.flush.interval.messages",
    "unclean.leader.election.enable",
];

/// The names of the nodes, in the order of their first starts.
pub(super) fn hosts(commands: &[Command]) -> Vec<String> {
    let mut hosts = Vec::new();
    let starts = commands.iter().filter(|command| command.verb == "start");
    for name in starts.flat_map(|start| &start.words) {
        if !hosts.contains(name) && hosts.len() < NODES_MAX {
            hosts.push(name.clone());
        }
    }

    // A plan has at least one node, even if nothing starts it.
    if hosts.is_empty() {
        hosts.push(NODE.to_owned());
    }
    hosts
}

/// The plan from which the oracles take their premises. Nobody performs its faults.
pub(super) fn plan(commands: &[Command]) -> Plan {
    let mut plan = Plan {
        nodes: hosts(commands).len() as u16,
        // The commands name the disks and the clients.
        disks: 0,
        clients: 0,
        ..Plan::default()
    };

    for command in commands {
        if matches!(command.verb.as_str(), "start" | "restart") {
            let mut knobs = Args::new();
            for (key, value) in &command.keys {
                knobs = knobs.with(key, value.replace(char::is_whitespace, ""));
            }
            plan.knobs.push(knobs);
        }
    }

    if commands.iter().any(may_lose_anything) {
        let lost_disk = |node| Fault::new(0, replaced_disk::NAME, Args::new()).on_node(node);
        plan.faults = (0..plan.nodes).map(lost_disk).collect();
    }
    plan
}

/// Whether `command` may cost the cluster its metadata or the state of its coordinators.
fn may_lose_anything(command: &Command) -> bool {
    match command.verb.as_str() {
        "unmount" => true,
        "restart" if sets(command, DIRECTORIES) => true,
        "start" | "restart" => sets(command, IDENTITY) || sets(command, LOSSY),
        "produce" | "delete-records" => command.word(0).starts_with("__"),
        _ => {
            command.word(0).starts_with("__") && may_remove_records(command, command_topic(command))
        }
    }
}

/// Whether `command` allows a log of `topic` to lose other records than its oldest ones.
pub(super) fn may_remove_records(command: &Command, topic: &str) -> bool {
    let is_named = command_topic(command) == topic;
    match command.verb.as_str() {
        "start" | "restart" => sets(command, &["log.cleanup.policy"]),
        "create-topic" => is_named && (sets(command, LOSSY) || sets(command, &["cleanup.policy"])),
        "delete-topic" => is_named,
        "elect" => is_named && command.get("unclean", String::new()) == "yes",
        _ => false,
    }
}

/// The topic that may lose committed records because of `command`.
pub(super) fn endangered_topic(command: &Command) -> Option<&str> {
    let is_lossy = match command.verb.as_str() {
        "create-topic" => sets(command, LOSSY),
        "elect" => command.get("unclean", String::new()) == "yes",
        _ => false,
    };
    is_lossy.then(|| command_topic(command))
}

/// The topic in the first word of `command`.
fn command_topic(command: &Command) -> &str {
    match command.word(0).rsplit_once('-') {
        Some((topic, _)) if command.verb == "elect" => topic,
        _ => command.word(0),
    }
}

fn sets(command: &Command, keys: &[&str]) -> bool {
    keys.iter().any(|key| command.keys.contains_key(*key))
}
