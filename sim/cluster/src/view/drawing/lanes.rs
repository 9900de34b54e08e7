//! Which machines a drawing shows, and in which order: the nodes in the middle, and each client on
//! the side of the nodes that it talks to.

use crate::view::{Shape, Story};

/// What happens outside any machine has this name, and no lane.
const WORLD: &str = "world";

pub(super) struct Lane {
    pub name: String,
    pub is_node: bool,
}

impl Lane {
    pub fn title(&self) -> String {
        let role = if self.is_node { "node" } else { "client" };
        format!("{role} {}", self.name)
    }
}

/// The lanes of `story`, from left to right.
pub(super) fn of(story: &Story) -> Vec<Lane> {
    let mut machines = Vec::new();
    let mut messages = Vec::new();
    for row in story.lines.iter().flat_map(|line| &line.rows) {
        let named = match &row.shape {
            Shape::Message { from, to } => {
                messages.push((from.as_str(), to.as_str()));
                vec![from.as_str(), to.as_str()]
            }
            Shape::Step(machine) => vec![machine.as_str()],
            Shape::Fault | Shape::Decision | Shape::Failure => Vec::new(),
        };
        for machine in named {
            if machine != WORLD && !machines.contains(&machine) {
                machines.push(machine);
            }
        }
    }

    let (mut nodes, clients): (Vec<&str>, Vec<&str>) = machines
        .into_iter()
        .partition(|machine| is_node(story, machine));
    // The shorter name comes first, so that n10 follows n9.
    nodes.sort_by_key(|name| (name.len(), *name));

    let mut left = Vec::new();
    let mut right = Vec::new();
    for client in clients {
        let pull = pull_to_right(client, &nodes, &messages);
        let is_first = left.is_empty() && right.is_empty();
        if !is_first && (pull > 0 || (pull == 0 && right.len() < left.len())) {
            right.push(client);
        } else {
            left.push(client);
        }
    }

    let mut lanes = Vec::new();
    for (names, is_node) in [(left, false), (nodes, true), (right, false)] {
        for name in names {
            let name = name.to_owned();
            lanes.push(Lane { name, is_node });
        }
    }
    lanes
}

/// A node that has no replica in the story, such as a controller, is known by its name: n1, n2.
fn is_node(story: &Story, machine: &str) -> bool {
    let mut replicas = story.lines.iter().flat_map(|line| &line.replicas);
    let number = machine.strip_prefix('n').map(str::parse::<u32>);
    matches!(number, Some(Ok(_))) || replicas.any(|replica| replica.node == machine)
}

/// How much shorter the arrows of `client` are in all if it stands on the right.
fn pull_to_right(client: &str, nodes: &[&str], messages: &[(&str, &str)]) -> i32 {
    let last = nodes.len() as i32 - 1;
    let mut pull = 0;
    for (place, node) in (0..).zip(nodes) {
        for message in messages {
            if *message == (client, *node) || *message == (*node, client) {
                pull += place - (last - place);
            }
        }
    }
    pull
}
