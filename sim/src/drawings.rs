//! The drawings of the manual's chapters on how Kafka works. Each is the story of a part of the
//! tour, so only a change of behaviour outdates it.

use std::fs;
use std::path::{Path, PathBuf};

use crate::plan_file::SavedPlan;
use crate::run::{How, execute};
use crate::scenario::{self, Scenario};
use crate::view::{Scope, Story};

const TOUR: &str = "scenarios/tour";
const CHAPTERS: &str = "docs/concepts";

struct Drawing {
    /// The name of its chapter.
    name: &'static str,
    /// A file of the tour.
    file: &'static str,
    /// How the first and the last command that it shows begin. A plan has no commands, and is shown
    /// whole.
    commands: Option<(&'static str, &'static str)>,
    lines_max: usize,
    /// Whether it also shows appends, copies and syncs.
    is_detailed: bool,
}

const DRAWINGS: [Drawing; 8] = [
    Drawing {
        name: "log",
        file: "05-segments-and-recovery.txt",
        commands: Some(("produce torn-0", "restart n1")),
        lines_max: 12,
        is_detailed: true,
    },
    Drawing {
        name: "partitions",
        file: "12-partitions.txt",
        commands: Some(("produce orders-0", "fetch orders-0")),
        lines_max: 3,
        is_detailed: false,
    },
    Drawing {
        name: "replication",
        file: "08-replication.txt",
        commands: Some(("cut n3 n1", "tick 10s")),
        lines_max: 14,
        is_detailed: true,
    },
    Drawing {
        name: "controller",
        file: "09-an-election.txt",
        commands: Some(("isolate n1", "expect records")),
        lines_max: 12,
        is_detailed: false,
    },
    Drawing {
        name: "groups",
        file: "10-a-rebalance.txt",
        commands: Some(("commit alice", "poll alice for=10s")),
        lines_max: 14,
        is_detailed: false,
    },
    Drawing {
        name: "transactions",
        file: "11-exactly-once.txt",
        commands: Some(("begin first", "commit first")),
        lines_max: 14,
        is_detailed: false,
    },
    Drawing {
        name: "queues",
        file: "13-a-queue.plan",
        commands: None,
        lines_max: 8,
        is_detailed: false,
    },
    Drawing {
        name: "acknowledgements",
        file: "03-a-crash.txt",
        commands: Some(("produce letters-0 kept", "fetch letters-0")),
        lines_max: 12,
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
        let mut scope = Scope::default();
        scope.lines_max = self.lines_max;
        scope.is_detailed = self.is_detailed;

        let result = match self.commands {
            Some((first, last)) => {
                let scenario = Scenario::read(&text).map_err(|error| error.to_string())?;
                let first = find_command(&scenario, first, 0)?;
                let last = find_command(&scenario, last, first)?;

                let played = scenario::play(&scenario);
                let starts = played.command_events();
                let start_of = |number: usize| starts.get(number).copied().unwrap_or(usize::MAX);
                scope.events = start_of(first)..start_of(last + 1);
                played.result
            }
            None => {
                let saved = text.parse::<SavedPlan>();
                let plan = saved.map_err(|error| error.to_string())?.plan;
                let how = How {
                    only: None,
                    record: true,
                    log: Some(tracing::Level::TRACE),
                };
                execute(plan, &how).result
            }
        };

        match &result.failure {
            Some(failure) => Err(format!("the run failed: {failure}")),
            None => Ok(Story::within(&result.trace, None, &scope)),
        }
    }
}

/// The index of the first command that begins with `text`, from the index `from` on.
fn find_command(scenario: &Scenario, text: &str, from: usize) -> Result<usize, String> {
    let blocks = &scenario.blocks;
    (from..blocks.len())
        .find(|index| blocks[*index].command.to_string().starts_with(text))
        .ok_or_else(|| format!("its drawing needs a command `{text}`"))
}
