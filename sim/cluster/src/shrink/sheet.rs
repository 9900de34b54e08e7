//! A plan as lines of arguments, so that parts can be removed without knowing their meaning. A
//! missing argument has its default value, so fewer lines and arguments are a simpler plan. The
//! result may not be a valid plan.

use std::fmt::{Display, Write};

use super::size::{count_keys, operations_of};
use crate::plan::act::STEPS;
use crate::plan::companions::service_of;
use crate::plan::steps::{ONLY, Selection};
use crate::plan::{Args, Machine, Plan, Producer, ServiceKind, read_line};

/// A line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Line {
    pub(super) word: String,
    pub(super) args: Args,
}

impl Line {
    /// The argument `key`. If it is missing, that is 0, or the default of a producer.
    pub(super) fn number(&self, key: &str) -> u64 {
        let default = match (self.word.as_str(), key) {
            ("producer", "records") => Producer::default().records,
            ("producer", "pause_us") => Producer::default().pause_us,
            _ => 0,
        };
        self.args.get(key).unwrap_or(default)
    }

    pub(super) fn set(&mut self, key: &str, value: impl Display) {
        self.args = std::mem::take(&mut self.args).with(key, value);
    }

    /// The kind of a fault or an act; empty for other lines.
    pub(super) fn kind(&self) -> String {
        match self.word.as_str() {
            "fault" | "act" => self.args.get("kind").unwrap_or_default(),
            _ => String::new(),
        }
    }

    /// The arguments that say how often a client does something.
    pub(super) fn count_keys(&self) -> Vec<&'static str> {
        match self.word.as_str() {
            "producer" => vec!["records"],
            "act" => count_keys(&self.kind()).collect(),
            _ => Vec::new(),
        }
    }

    /// How many operations it stands for, at least one.
    pub(super) fn operations(&self) -> u64 {
        match self.word.as_str() {
            "producer" => self.number("records").max(1),
            "act" => operations_of(&self.kind(), &self.args),
            _ => 1,
        }
    }

    /// The numbers of the steps that it performs, if it is an act `steps`.
    pub(super) fn steps(&self) -> Vec<u32> {
        match Selection::of(&self.args) {
            Ok(selection) if self.kind() == STEPS => selection.numbers().collect(),
            _ => Vec::new(),
        }
    }

    /// Lets an act `steps` perform only the steps with these `numbers`.
    pub(super) fn keep_steps(&mut self, numbers: &[u32]) {
        let count = numbers.last().map_or(0, |last| last + 1);
        self.set("count", count);
        if numbers.len() == count as usize {
            self.args = std::mem::take(&mut self.args).without(ONLY);
        } else {
            self.set(ONLY, Selection::from_iter(numbers.iter().copied()));
        }
    }

    /// Lowers the count `key` to `percent` of its value, but not to 0.
    pub(super) fn lower_count(&mut self, key: &str, percent: u64) {
        let count = self.number(key);
        self.set(key, (count.saturating_mul(percent) / 100).max(count.min(1)));
        if self.args.has(ONLY) {
            self.keep_steps(&self.steps());
        }
    }
}

/// All lines of a plan, starting with the version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sheet(pub(super) Vec<Line>);

impl Sheet {
    /// The lines of `plan`.
    pub fn of(plan: &Plan) -> Sheet {
        let mut lines = Vec::new();
        for line in plan.to_string().lines() {
            let (word, args) = read_line(line).expect("a printed plan can be read");
            lines.push(Line {
                word: word.to_owned(),
                args,
            });
        }
        Sheet(lines)
    }

    /// The plan of these lines with `seed`, if they are valid.
    pub fn plan(&self, seed: u64) -> Option<Plan> {
        let mut text = String::new();
        for Line { word, args } in &self.0 {
            // writing to a string cannot fail
            let _ = writeln!(text, "{word}{args}");
        }
        text.parse().ok().map(|plan| Plan { seed, ..plan })
    }

    /// The indices of lines that begin with one of `words`.
    pub fn lines_of(&self, words: &[&str]) -> Vec<usize> {
        (0..self.0.len())
            .filter(|index| words.contains(&self.0[*index].word.as_str()))
            .collect()
    }

    /// Removes the lines with these indices.
    pub fn without_lines(&self, dropped: &[usize]) -> Sheet {
        let left = self
            .0
            .iter()
            .enumerate()
            .filter(|(index, _)| !dropped.contains(index));
        Sheet(left.map(|(_, line)| line.clone()).collect())
    }

    pub(super) fn without_keys(&self, dropped: &[(usize, String)]) -> Sheet {
        let mut sheet = self.clone();
        for (index, key) in dropped {
            let line = &mut sheet.0[*index];
            line.args = std::mem::take(&mut line.args).without(key);
        }
        sheet
    }

    /// Sets `key` of line `index` to `value`.
    pub(super) fn with_value(&self, index: usize, key: &str, value: i64) -> Sheet {
        let mut sheet = self.clone();
        sheet.0[index].set(key, value);
        sheet
    }

    /// Moves each fault and act to the time that `new_us` gives for its old one. The time for faults,
    /// which has ended at `safety_us`, moves likewise.
    pub(super) fn retimed(&self, safety_us: u64, new_us: impl Fn(u64) -> u64) -> Sheet {
        let mut sheet = self.clone();
        for line in &mut sheet.0 {
            match line.word.as_str() {
                "fault" | "act" => line.set("at_us", new_us(line.number("at_us"))),
                "world" => line.set("safety_ms", new_us(safety_us).div_ceil(1_000)),
                _ => {}
            }
        }
        sheet
    }

    /// Lowers all counts to `percent` of their values.
    pub(super) fn with_lower_counts(&self, percent: u64) -> Sheet {
        let mut sheet = self.clone();
        for line in &mut sheet.0 {
            for key in line.count_keys() {
                line.lower_count(key, percent);
            }
        }
        sheet
    }

    /// Removes topic `topic` with its producers and consumers.
    pub fn without_topic(&self, topic: u64) -> Sheet {
        let topic_line = self.lines_of(&["topic"]).get(topic as usize).copied();

        let mut lines = Vec::new();
        for (index, line) in self.0.iter().enumerate() {
            if Some(index) == topic_line {
                continue;
            }

            // The topics after it move down by one.
            let mut line = line.clone();
            if line.word == "producer" || line.word == "reader" {
                let used = line.number("topic");
                if used == topic {
                    continue;
                }
                if used > topic {
                    line.args = line.args.with("topic", used - 1);
                }
            }
            lines.push(line);
        }

        Sheet(lines)
    }

    /// Removes the service of this kind with its operations and the faults of its machines.
    pub(super) fn without_service(&self, kind: ServiceKind) -> Sheet {
        let mut sheet = self.clone();
        sheet.0.retain(|line| match line.word.as_str() {
            "service" => line.args.get("kind") != Ok(kind),
            "act" => {
                let operation: String = line.args.get("kind").unwrap_or_default();
                service_of(&operation) != Some(kind)
            }
            _ => !matches!(line.args.get("machine"), Ok(Machine::Instance(own, _)) if own == kind),
        });
        sheet
    }

    /// Makes the `brokers` controllers too. The faults of separate controllers strike them.
    pub(super) fn without_controllers(&self, brokers: u16) -> Sheet {
        let mut sheet = self.clone();
        for line in &mut sheet.0 {
            let mut args = std::mem::take(&mut line.args).without("controllers");
            for key in ["node", "other"] {
                if line.word == "fault"
                    && let Ok(node) = args.get::<u16>(key)
                {
                    args = args.with(key, node % brokers);
                }
            }
            line.args = args;
        }
        sheet
    }

    /// Moves everything to one client machine.
    pub fn on_one_client(&self) -> Sheet {
        let mut sheet = self.clone();
        for line in &mut sheet.0 {
            let mut args = std::mem::take(&mut line.args).without("clients");
            if let Ok(Machine::Client(_)) = args.get("machine") {
                args = args.with("machine", Machine::Client(0));
            }

            match line.word.as_str() {
                "fault" | "act" if args.get::<u64>("client").is_ok() => {
                    args = args.with("client", 0)
                }
                "producer" | "reader" => args = args.without("client"),
                _ => {}
            }

            line.args = args;
        }

        sheet
    }
}
