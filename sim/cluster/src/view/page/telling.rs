//! What a page shows beside the events of a run: its story with all faults, the text of its
//! scenario, and the links that were cut.

use std::collections::{BTreeMap, BTreeSet};

use milena_world::{Event, Failure, LinkState, WorldFact, fact_of};
use serde_json::{Value, json};

use crate::view::drawing::{self, Layout};
use crate::view::{Line, ReplicaState, Row, Shape, Story};

/// The width of the drawing on a phone.
const NARROW_WIDTH: i32 = 380;

/// The story of a run for its page.
#[derive(Clone, Debug)]
pub struct Telling {
    story: Story,
    commands: Vec<Command>,
    cuts: Vec<Cut>,
}

/// A command of a scenario, with the comment before it.
#[derive(Clone, Debug)]
struct Command {
    event: usize,
    comment: String,
    text: String,
}

/// A time in which a machine cannot reach certain others, or they cannot reach it.
#[derive(Clone, Debug)]
struct Cut {
    machine: String,
    others: BTreeSet<String>,
    from_ns: u64,
    /// None if it lasts to the end of the run.
    to_ns: Option<u64>,
}

impl Telling {
    /// The story of the run with these recorded events, with the faults for which a story on one
    /// screen has no room.
    pub fn of(events: &[Event], failure: Option<&Failure>) -> Telling {
        let mut story = Story::of(events, failure);
        for fault in Story::faults(events).lines {
            let is_same = |line: &Line| line.event == fault.event && is_fault(line);
            if !story.lines.iter().any(is_same) {
                let place = story.lines.partition_point(|line| line.event < fault.event);
                story.lines.insert(place, fault);
            }
        }

        Telling {
            story,
            commands: Vec::new(),
            cuts: cuts(events),
        }
    }

    /// Adds a command of a scenario, which begins at the event with this index, and the comment
    /// before it. Either may be empty. Commands are added in their order.
    pub fn add_command(&mut self, event: usize, comment: &str, command: &str) {
        self.commands.push(Command {
            event,
            comment: comment.to_owned(),
            text: command.to_owned(),
        });
    }

    /// The data for the scripts. `shown` has the number on the timeline for each event.
    pub(super) fn data(&self, shown: &[Option<usize>]) -> Value {
        let layouts = [drawing::WIDTH, NARROW_WIDTH].map(|width| Layout::of(&self.story, width));

        let mut lines = Vec::new();
        for line in &self.story.lines {
            let fault = line.rows.iter().find(|row| row.shape == Shape::Fault);
            lines.push(json!({
                "event": line.event,
                "shown": shown.get(line.event),
                "us": line.at_ns / 1_000,
                "sentence": line.sentence,
                "is_surprise": line.is_surprise,
                "is_failure": line.rows.iter().any(|row| row.shape == Shape::Failure),
                "has_lane": line.rows.iter().any(has_lane),
                "fault": fault.map(|row| &row.label),
                "drawings": layouts.each_ref().map(|layout| layout.element(&layout.rows(line))),
                "replicas": Vec::from_iter(line.replicas.iter().map(replica_data)),
            }));
        }

        json!({
            "layouts": layouts.each_ref().map(layout_data),
            "lines": lines,
            "commands": Vec::from_iter(self.commands.iter().map(command_data)),
            "cuts": Vec::from_iter(self.cuts.iter().map(cut_data)),
        })
    }
}

fn is_fault(line: &Line) -> bool {
    line.rows.iter().any(|row| row.shape == Shape::Fault)
}

fn has_lane(row: &Row) -> bool {
    matches!(row.shape, Shape::Message { .. } | Shape::Step(_))
}

fn cuts(events: &[Event]) -> Vec<Cut> {
    let mut cuts: Vec<Cut> = Vec::new();
    let mut blocked = BTreeSet::new();
    // The index of each machine's cut that has not ended.
    let mut lasting: BTreeMap<String, usize> = BTreeMap::new();

    for (index, event) in events.iter().enumerate() {
        let Some(WorldFact::Link { from, to, state }) = fact_of(events, index) else {
            continue;
        };
        let link = (from.clone(), to.clone());
        let has_changed = match state {
            LinkState::Blocked => blocked.insert(link),
            _ => blocked.remove(&link),
        };
        if !has_changed {
            continue;
        }

        for machine in [from, to] {
            if let Some(earlier) = lasting.remove(&machine) {
                cuts[earlier].to_ns = Some(event.at_ns);
            }

            let others = others_of(&machine, &blocked);
            if !others.is_empty() {
                lasting.insert(machine.clone(), cuts.len());
                cuts.push(Cut {
                    machine,
                    others,
                    from_ns: event.at_ns,
                    to_ns: None,
                });
            }
        }
    }

    // One fault changes several links, each with an event of its own.
    cuts.retain(|cut| cut.to_ns != Some(cut.from_ns));
    cuts
}

/// The machines at the other end of those `links` that begin or end at `machine`.
fn others_of(machine: &str, links: &BTreeSet<(String, String)>) -> BTreeSet<String> {
    let mut others = BTreeSet::new();
    for (from, to) in links {
        if from == machine {
            others.insert(to.clone());
        } else if to == machine {
            others.insert(from.clone());
        }
    }
    others
}

fn layout_data(layout: &Layout) -> Value {
    json!({
        "width": layout.width,
        "centres": Vec::from_iter(layout.centres()),
        "titles": layout.element(&layout.titles()),
    })
}

fn replica_data(replica: &ReplicaState) -> Value {
    json!({
        "node": replica.node,
        "partition": replica.partition,
        "role": replica.role,
        "high_watermark": replica.high_watermark,
        "records": replica.records,
        "earlier": replica.earlier,
    })
}

fn command_data(command: &Command) -> Value {
    json!({ "event": command.event, "comment": command.comment, "text": command.text })
}

fn cut_data(cut: &Cut) -> Value {
    json!({
        "machine": cut.machine,
        "others": cut.others,
        "from": cut.from_ns / 1_000,
        "to": cut.to_ns.map(|ns| ns / 1_000),
    })
}
