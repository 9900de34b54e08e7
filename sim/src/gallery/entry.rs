//! Runs the two scenarios of an entry, and makes sure that they show what the entry claims.

use super::FOLDER;
use crate::scenario::{self, Block, Check, Played, Scenario};
use crate::view::Story;

pub(super) struct Entry {
    /// The name of its files, without their endings.
    pub name: String,
    pub check: Check,
    pub failing: Run,
    pub fixed: Run,
    /// Of the failing scenario.
    pub story: Story,
}

/// A scenario that has run.
pub(super) struct Run {
    /// Its file, from the root of the checkout.
    pub path: String,
    /// The text of that file, with the outputs of this run.
    pub text: String,
    /// The heading of its first comment, and the rest of that comment.
    pub title: String,
    pub explanation: String,
    pub commands: Vec<String>,
    scenario: Scenario,
    played: Played,
}

impl Entry {
    /// Fails unless the scenario `failing` breaks a guarantee in its last line, for the reason that
    /// the comment above that line gives, and the scenario `fixed` passes the same line.
    pub fn play(name: &str, failing: &str, fixed: &str) -> Result<Entry, String> {
        let failing = Run::play(format!("{FOLDER}/{name}.txt"), failing)?;
        let blocks = &failing.scenario.blocks;
        let Some(check) = blocks.last().and_then(|last| Check::of(&last.command)) else {
            return Err(format!(
                "{}: its last line must expect a guarantee, such as `expect no-loss TOPIC`",
                failing.path
            ));
        };

        let Some((index, what)) = failing.played.broken.first() else {
            return Err(format!("{}: it must fail, and passes", failing.path));
        };
        let last = blocks.len() - 1;
        if *index != last {
            return Err(failing.problem(*index, what));
        }

        // No command rewrites a comment, so a new reason cannot slip in with a renewal.
        let reason = format!("This fails: {what}.");
        if failing.scenario.comments()[last].replace('\n', " ") != reason {
            let problem = failing.problem(last, what);
            return Err(format!(
                "{problem}\nIf that is right, write above it: # {reason}"
            ));
        }

        let fixed = Run::play(format!("{FOLDER}/{name}.fixed.txt"), fixed)?;
        if fixed.commands.last() != failing.commands.last() {
            let line = &failing.commands[last];
            return Err(format!("{}: it must end with `{line}` too", fixed.path));
        }
        if let Some((index, what)) = fixed.played.broken.first() {
            return Err(fixed.problem(*index, what));
        }

        Ok(Entry {
            name: name.to_owned(),
            check,
            story: Story::of(&failing.played.result.trace, None),
            failing,
            fixed,
        })
    }
}

impl Run {
    fn play(path: String, text: &str) -> Result<Run, String> {
        let scenario = Scenario::read(text).map_err(|error| format!("{path}:{error}"))?;
        let comments = scenario.comments();
        let header = comments[0].strip_prefix("# ");
        let Some((title, explanation)) = header.and_then(|header| header.split_once("\n\n")) else {
            return Err(format!(
                "{path}: it must begin with `# # A title`, a line `#`, and an explanation"
            ));
        };

        let played = scenario::play(&scenario);
        if let Some(failure) = &played.failure {
            return Err(format!("{path}: the run failed: {failure}"));
        }

        let blocks = scenario.blocks.iter();
        Ok(Run {
            path,
            text: scenario.rewritten(&played.said),
            title: title.to_owned(),
            explanation: explanation.to_owned(),
            commands: blocks.map(|block| block.command.to_string()).collect(),
            scenario,
            played,
        })
    }

    fn problem(&self, index: usize, what: &str) -> String {
        let Block { line, command, .. } = &self.scenario.blocks[index];
        format!(
            "{}:{line}: `{command}` fails in a way that the gallery does not expect: {what}",
            self.path
        )
    }
}
