//! Sentences about processes and links: faults, starts and ends, and what nodes say themselves.

use std::collections::BTreeSet;

use milena_world::{Closing, FACT, LinkState, WorldFact};

use super::draft::{ASIDE, Draft, FAULT, HINT, SURPRISE, TURN};
use super::line::Shape;
use super::narrator::{Link, Narrator};
use super::words::{agree, beginning, capital, list, names};
use crate::facts::{ClusterFact, Level, Subject};
use crate::fault::FAMILIES;
use crate::view::brief::brief;

/// The kinds of faults that the repair does not end.
const LASTING: [&str; 2] = ["lasting", "outcast"];
/// The most characters of a message that is quoted.
const QUOTE_CHARS_MAX: usize = 330;

impl Narrator<'_> {
    pub(super) fn tell_of_world(&mut self, fact: &WorldFact) {
        let event = self.event();
        let machine = &*event.node;

        match fact {
            WorldFact::Booted => self.tell_start(machine),
            WorldFact::Killed => {
                self.memory.away.insert(machine.to_owned());
                self.fault("kill", format!("{machine} is killed"));
            }
            WorldFact::PowerLost => self.tell_power_loss(machine),
            WorldFact::Paused if self.begins_skip() => self.memory.is_skipping = true,
            WorldFact::Resumed if self.memory.is_skipping => {}
            WorldFact::Paused => {
                self.memory.is_skipping = false;
                self.memory.away.insert(machine.to_owned());
                self.fault("pause", format!("{machine} freezes"));
            }
            WorldFact::Resumed => {
                self.memory.away.remove(machine);
                self.memory.calm_since_ns = event.at_ns;
                self.repair(format!("{machine} wakes up"));
            }
            // Each machine gets its own clock before the run begins.
            WorldFact::ClockJumped(ms) if event.at_ns > 0 => {
                let way = if *ms < 0 { "back" } else { "forward" };
                let seconds = ms.unsigned_abs() as f64 / 1e3;
                self.fault(
                    "clock",
                    format!("The clock of {machine} jumps {way} by {seconds} s"),
                );
            }
            WorldFact::NoDescriptor => {
                let sentence = format!("{machine} needs a file descriptor, and has none left.");
                if let Some(draft) = self.draft_once("descriptor", TURN, sentence) {
                    draft.step("no file descriptor left");
                }
            }
            WorldFact::Link { from, to, state } => self.tell_link(from, to, *state),
            WorldFact::Sent(end) if !end.is_client => {
                self.memory
                    .servers
                    .entry(end.connection)
                    .or_insert_with(|| machine.to_owned());
            }
            WorldFact::Closed(end, Closing::Fault) => self.tell_reset(machine, end.connection),
            WorldFact::Marked(mark) => {
                let machine = self.recording.machine_of(event);
                self.quote("mark", HINT, format!("On {machine}, {mark}."), mark);
            }
            WorldFact::Buggified(site) => {
                let machine = self.recording.machine_of(event);
                let sentence = format!(
                    "The simulator sends {machine} down a rare but allowed path: “{site}”."
                );
                self.quote("rare path", HINT, sentence, site);
            }
            _ => {}
        }
    }

    pub(super) fn tell_of_process(&mut self, fact: &ClusterFact) {
        let event = self.event();
        let machine = &*event.node;

        match fact {
            ClusterFact::Fault { kind, arguments } => self.tell_planned_fault(kind, arguments),
            ClusterFact::Act(kind) => {
                let sentence = format!("A client begins the operation `{kind}`.");
                self.draft("act", HINT, sentence)
                    .row(Shape::Decision, format!("`{kind}` begins"));
            }
            ClusterFact::Repair => {
                let has_faults = self.drafts.iter().any(|draft| draft.weight == FAULT)
                    || self.memory.fault.is_some();
                self.memory.repair = Some(self.now);
                if has_faults {
                    let label = if self.memory.has_lasting_fault {
                        "The faults end, but for one that lasts"
                    } else {
                        "All faults end"
                    };
                    let sentence = format!("{label}.");
                    self.draft("all faults end", TURN, sentence)
                        .row(Shape::Decision, label);
                }
            }
            ClusterFact::Serves { name, .. } => {
                self.memory.away.remove(name);
                self.memory.calm_since_ns = event.at_ns;
                if !self.memory.served.insert(name.clone()) {
                    let draft = self.draft("serves", HINT, format!("{name} serves again."));
                    draft.row(Shape::Step(name.clone()), "serves again");
                }
            }
            ClusterFact::Ended { name, failure } => self.tell_end(name, failure.as_deref()),
            ClusterFact::Logged {
                level,
                message,
                partition,
            } => {
                self.tell_logged(*level, message, partition.as_deref());
            }
            ClusterFact::Sentence { sentence, label } => {
                self.draft("program", TURN, sentence.clone()).step(label);
            }
            ClusterFact::Untrue => {
                let draft = self.draft("failure", SURPRISE, event.detail.clone());
                draft.row(Shape::Failure, &event.detail).is_surprise = true;
            }
            ClusterFact::Controls(epoch) => self.tell_controller(*epoch),
            ClusterFact::Applies {
                end,
                high_watermark,
            } => self.tell_applied(*end, *high_watermark),
            ClusterFact::CoordinatorLoaded { partition, end } if *end > 0 => {
                let sentence = format!(
                    "{machine} becomes the coordinator of {partition}, and loads its state from the records below offset {end}."
                );
                let draft = self.draft("load", TURN, sentence);
                draft
                    .step(format!("loads {partition}"))
                    .about_partition(partition);
            }
            _ => {}
        }
    }

    /// Drafts what a fault does, which says more than its line in the plan.
    pub(super) fn fault(&mut self, kind: &'static str, label: String) -> &mut Draft {
        self.withdraw_planned_fault();
        self.draft(kind, FAULT, format!("{label}."))
            .row(Shape::Fault, label)
    }

    /// As [`Narrator::fault`], for one that may strike again and again.
    pub(super) fn fault_once(&mut self, kind: &'static str, label: String) {
        self.withdraw_planned_fault();
        if let Some(draft) = self.draft_once(kind, FAULT, format!("{label}.")) {
            draft.row(Shape::Fault, label);
        }
    }

    /// Drafts the end of one fault, unless all faults end at this moment.
    pub(super) fn repair(&mut self, label: String) {
        if !self.is_at_repair()
            && let Some(draft) = self.draft_once("repair", TURN, format!("{label}."))
        {
            draft.row(Shape::Decision, label);
        }
    }

    /// Whether the current pause is one of those with which the driver lets time pass.
    fn begins_skip(&self) -> bool {
        let earlier = self.recording.events[..self.now].iter().rev();
        let mut others = earlier.filter(|event| !matches!(event.kind, "pause" | FACT));
        others.next().is_some_and(|event| event.kind == "skip")
    }

    fn is_at_repair(&self) -> bool {
        let repair = self.memory.repair;
        repair.is_some_and(|repair| self.time_at(repair) == self.event().at_ns)
    }

    fn withdraw_planned_fault(&mut self) {
        if let Some(index) = self.memory.fault
            && self.time_at(self.drafts[index].event) == self.event().at_ns
        {
            self.drafts[index].weight = 0.0;
        }
    }

    fn tell_planned_fault(&mut self, kind: &str, arguments: &str) {
        self.memory.has_lasting_fault |= LASTING.contains(&kind);

        let mut families = FAMILIES.iter();
        let family = families.find(|family| family.kinds.iter().any(|known| known.name == kind));
        // The words of a family with several kinds fit only the kind that has its name.
        let family = family.filter(|family| family.name == kind || family.kinds.len() == 1);
        let what = family
            .map(|family| format!(": {}", family.what))
            .unwrap_or_default();
        let line = format!("{kind} {arguments}");

        self.memory.fault = Some(self.drafts.len());
        let sentence = format!("The fault `{}` begins{what}.", line.trim_end());
        self.draft("planned fault", TURN, sentence)
            .row(Shape::Fault, format!("The fault `{kind}` begins"));
    }

    fn tell_start(&mut self, machine: &str) {
        if self.memory.booted.insert(machine.to_owned()) {
            return;
        }

        // A node that cannot start is started hundreds of times.
        let sentence = format!("{machine} starts again.");
        let draft = if self.memory.ended_itself.remove(machine) {
            self.draft_once("start", TURN, sentence)
        } else {
            self.memory.restarts += 1;
            Some(self.draft("start", TURN, sentence))
        };
        if let Some(draft) = draft {
            draft.step("starts again");
        }
    }

    fn tell_end(&mut self, name: &str, failure: Option<&str>) {
        self.memory.away.insert(name.to_owned());
        let Some(reason) = failure else {
            self.fault("stop", format!("{name} stops cleanly"));
            return;
        };

        self.memory.ended_itself.insert(name.to_owned());
        let sentence = format!(
            "{name} ends itself: “{}”.",
            beginning(reason, QUOTE_CHARS_MAX)
        );
        if let Some(draft) = self.draft_once("end", SURPRISE, sentence) {
            draft
                .row(Shape::Step(name.to_owned()), "ends itself")
                .is_surprise = true;
        }
    }

    fn tell_power_loss(&mut self, machine: &str) {
        self.memory.away.insert(machine.to_owned());

        let mut unsynced = Vec::new();
        for (id, replica) in self.partitions.on(machine) {
            let records = replica.within(replica.synced..replica.offsets.end);
            if replica.is_open
                && !records.is_empty()
                && Subject::stored_in(&id.name) != Some(Subject::Quorum)
            {
                unsynced.push(format!("{} of {}", names(&records), id.name));
            }
        }
        unsynced.truncate(2);

        let draft = self.fault("power", format!("{machine} loses power"));
        if !unsynced.is_empty() {
            draft.add(&format!("It has not synced {}.", unsynced.join(", nor ")));
        }
        self.tell_unsynced_files(machine);
    }

    /// All connections that are reset at one moment share a sentence.
    fn tell_reset(&mut self, client: &str, connection: u64) {
        let mut machines = BTreeSet::from([client.to_owned()]);
        machines.extend(self.memory.servers.get(&connection).cloned());

        if let Some((draft, earlier)) = self.memory.reset.take()
            && self.time_at(self.drafts[draft].event) == self.event().at_ns
        {
            self.drafts[draft].weight = 0.0;
            machines.extend(earlier);
        }

        let draft = self.drafts.len();
        let place = agree(machines.len(), "of", "between");
        self.fault(
            "reset",
            format!("Connections {place} {} are reset", list(&machines)),
        );
        self.memory.reset = Some((draft, machines));
    }

    /// All links that change alike at one moment share a sentence.
    fn tell_link(&mut self, from: &str, to: &str, state: LinkState) {
        let link = (from.to_owned(), to.to_owned());
        let before = self.memory.links.insert(link.clone(), state);
        let is_unchanged = before.unwrap_or(LinkState::Sound) == state;
        if !is_unchanged {
            self.memory.calm_since_ns = self.event().at_ns;
        }
        if is_unchanged || self.is_at_repair() {
            return;
        }

        let mut links = BTreeSet::from([link]);
        if let Some((draft, earlier_state, earlier)) = self.memory.changed_links.take()
            && earlier_state == state
            && self.time_at(self.drafts[draft].event) == self.event().at_ns
        {
            self.drafts[draft].weight = 0.0;
            links.extend(earlier);
        }

        let label = describe_links(&links, state);
        let draft = self.drafts.len();
        if state == LinkState::Sound {
            self.draft("repair", TURN, format!("{label}."))
                .row(Shape::Decision, label);
        } else {
            self.fault("link", label);
        }
        self.memory.changed_links = Some((draft, state, links));
    }

    fn tell_logged(&mut self, level: Level, message: &str, partition: Option<&str>) {
        let event = self.event();
        let machine = &*event.node;
        if level != Level::Error
            && !self.memory.served.contains(machine)
            && self.memory.away.is_empty()
        {
            self.memory.first_warnings.insert(message.to_owned());
        }
        if self.memory.first_warnings.contains(message) {
            return;
        }

        let (kind, verb, weight) = match level {
            Level::Error => ("error", "logs an error", TURN),
            Level::Warn => ("warning", "warns", ASIDE),
            Level::Info => ("info", "logs", HINT),
        };
        let place = partition
            .map(|name| format!(" about {name}"))
            .unwrap_or_default();
        let quote = brief(message, QUOTE_CHARS_MAX);

        // Repetitions differ in their fields, so the first one gives those.
        let sentence = format!("{machine} {verb}{place}: “{quote}”.");
        let Some(draft) = self.draft_once(kind, weight, sentence) else {
            return;
        };
        draft.sentence = format!(
            "{machine} {verb}: “{}”.",
            brief(&event.detail, QUOTE_CHARS_MAX)
        );
        draft.step(format!("“{}”", brief(message, QUOTE_CHARS_MAX / 4)));
        if let Some(name) = partition {
            draft.about_partition(name);
        }
    }

    /// Drafts a sentence that quotes the code of a node.
    fn quote(&mut self, kind: &'static str, weight: f64, sentence: String, label: &str) {
        if let Some(draft) = self.draft_once(kind, weight, sentence) {
            draft.step(label);
        }
    }
}

fn describe_links(links: &BTreeSet<Link>, state: LinkState) -> String {
    let is_two_way = |(from, to): &Link| links.contains(&(to.clone(), from.clone()));
    let ends = links.iter().flat_map(|(from, to)| [from, to]);
    let machines = BTreeSet::from_iter(ends);
    let is_in_all = |machine: &&&String| {
        links
            .iter()
            .all(|(from, to)| from == **machine || to == **machine)
    };

    let centre = machines
        .iter()
        .find(is_in_all)
        .filter(|_| links.iter().all(is_two_way));
    let place = match centre {
        Some(centre) => {
            let others = list(machines.iter().filter(|machine| *machine != centre));
            match state {
                LinkState::Blocked => return format!("{centre} is cut off from {others}"),
                LinkState::Sound => return format!("{centre} reaches {others} again"),
                _ => {}
            }
            format!("on the links of {centre} with {others}")
        }
        None if links.len() > 3 => format!("among {}", list(&machines)),
        None => list(
            links
                .iter()
                .map(|(from, to)| format!("from {from} to {to}")),
        ),
    };

    capital(&match state {
        LinkState::Blocked => format!("nothing passes {place}"),
        LinkState::DropsLargePackets => format!("only small packets pass {place}"),
        LinkState::Slow => format!("the network is slow {place}"),
        _ => format!("the network works again {place}"),
    })
}
