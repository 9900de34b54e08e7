//! The drawings of the manual's chapters on how Kafka works. Each is the story of a part of the
//! tour, so only a change of behaviour outdates it.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use milena_world::RunResult;

use crate::plan_file::SavedPlan;
use crate::run::{How, execute};
use crate::scenario::{self, Scenario};
use crate::view::{Line, Scope, Story};

const TOUR: &str = "scenarios/tour";
const CHAPTERS: &str = "docs/concepts";

struct Drawing {
    /// The name of its chapter.
    name: &'static str,
    /// A file of the tour.
    file: &'static str,
    /// The parts of a scenario that it shows, each by how its first and its last command begin. A
    /// plan has no commands, and so no parts.
    parts: &'static [(&'static str, &'static str)],
    /// It ends after this many lines. None before them is left out, so each follows from the last.
    lines_max: usize,
    /// Whether it also shows appends, copies and syncs.
    is_detailed: bool,
}

const DRAWINGS: [Drawing; 8] = [
    Drawing {
        name: "log",
        file: "05-segments-and-recovery.txt",
        parts: &[("produce torn-0", "restart n1")],
        lines_max: 14,
        is_detailed: true,
    },
    Drawing {
        name: "partitions",
        file: "12-partitions.txt",
        parts: &[("produce orders-0", "fetch orders-0")],
        lines_max: 4,
        is_detailed: false,
    },
    Drawing {
        name: "replication",
        file: "08-replication.txt",
        parts: &[("cut n3 n1", "tick 10s")],
        lines_max: 24,
        is_detailed: true,
    },
    Drawing {
        name: "controller",
        file: "09-an-election.txt",
        parts: &[("isolate n1", "expect records")],
        lines_max: 16,
        is_detailed: false,
    },
    Drawing {
        name: "groups",
        file: "10-a-rebalance.txt",
        parts: &[
            ("commit alice", "produce jobs-1"),
            ("crash bob", "poll alice for=10s"),
        ],
        lines_max: 20,
        is_detailed: false,
    },
    Drawing {
        name: "transactions",
        file: "11-exactly-once.txt",
        parts: &[
            ("begin first", "begin first"),
            ("send first", "send first"),
            ("pause first", "begin second"),
            ("send second", "commit first"),
        ],
        lines_max: 12,
        is_detailed: false,
    },
    Drawing {
        name: "queues",
        file: "13-a-queue.plan",
        parts: &[],
        lines_max: 8,
        is_detailed: false,
    },
    Drawing {
        name: "acknowledgements",
        file: "03-a-crash.txt",
        parts: &[("produce letters-0 kept", "restart n1")],
        lines_max: 13,
        is_detailed: true,
    },
];

/// The path of each drawing in the checkout at `root`, and the text that it should have.
pub fn manual_drawings(root: &Path) -> Result<Vec<(PathBuf, String)>, String> {
    let mut files = Vec::new();
    for drawing in &DRAWINGS {
        let story = drawing
            .story(&root.join(TOUR).join(drawing.file))
            .map_err(|problem| format!("{TOUR}/{}: {problem}", drawing.file))?;
        let path = root.join(CHAPTERS).join(format!("{}.svg", drawing.name));
        files.push((path, story.drawing()));
    }
    Ok(files)
}

impl Drawing {
    fn story(&self, file: &Path) -> Result<Story, String> {
        let text = fs::read_to_string(file).map_err(|error| error.to_string())?;
        let (result, parts) = if self.parts.is_empty() {
            (run_plan(&text)?, None)
        } else {
            let (result, parts) = self.run_scenario(&text)?;
            (result, Some(parts))
        };
        if let Some(failure) = &result.failure {
            return Err(format!("the run failed: {failure}"));
        }

        let mut scope = Scope::default();
        scope.lines_max = usize::MAX;
        scope.is_detailed = self.is_detailed;
        let mut story = Story::within(&result.trace, None, &scope);

        if let Some(parts) = parts {
            let is_shown = |line: &Line| parts.iter().any(|part| part.contains(&line.event));
            story.lines.retain(is_shown);
        }
        story.lines.truncate(self.lines_max);
        Ok(story)
    }

    /// The run, and the indexes of the events of each part.
    fn run_scenario(&self, text: &str) -> Result<(RunResult, Vec<Range<usize>>), String> {
        let scenario = Scenario::read(text).map_err(|error| error.to_string())?;
        let played = scenario::play(&scenario);
        let starts = played.command_events();
        let start_of = |command: usize| starts.get(command).copied().unwrap_or(usize::MAX);

        let mut parts = Vec::new();
        let mut next = 0;
        for (first, last) in self.parts {
            let first = find_command(&scenario, first, next)?;
            next = find_command(&scenario, last, first)? + 1;
            parts.push(start_of(first)..start_of(next));
        }
        Ok((played.result, parts))
    }
}

fn run_plan(text: &str) -> Result<RunResult, String> {
    let saved = text
        .parse::<SavedPlan>()
        .map_err(|error| error.to_string())?;
    let how = How {
        only: None,
        record: true,
        log: Some(tracing::Level::TRACE),
    };
    Ok(execute(saved.plan, &how).result)
}

/// The index of the first command that begins with `text`, from the index `from` on.
fn find_command(scenario: &Scenario, text: &str, from: usize) -> Result<usize, String> {
    let blocks = &scenario.blocks;
    (from..blocks.len())
        .find(|index| blocks[*index].command.to_string().starts_with(text))
        .ok_or_else(|| format!("its drawing needs a command `{text}`"))
}
