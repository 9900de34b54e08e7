//! A plan as lines of arguments, so that parts can be removed without knowing their meaning. A
//! missing argument has its default value, so fewer lines and arguments are a simpler plan. The
//! result may not be a valid plan.

use std::fmt::Write;

use crate::plan::companions::service_of;
use crate::plan::{Args, Machine, Plan, ServiceKind, read_line};

/// A line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Line {
    pub(super) word: String,
    pub(super) args: Args,
}

impl Line {
    /// The argument `key`; 0 if it is missing.
    pub(super) fn number(&self, key: &str) -> u64 {
        self.args.get(key).unwrap_or(0)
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
        let line = &mut sheet.0[index];
        line.args = std::mem::take(&mut line.args).with(key, value);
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
