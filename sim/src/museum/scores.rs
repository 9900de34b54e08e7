//! What `museum --cpu TIME --table` has found. The museum's page shows it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use super::{FOLDER, TimedSearch};

const FILE: &str = "scores.json";

/// The results of searches that all had the same budget.
#[derive(PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Scores {
    /// The CPU time that each search was allowed.
    pub budget_seconds: u64,
    /// By the name of the bug.
    pub bugs: BTreeMap<String, Score>,
}

/// The result of the search for one bug.
#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Score {
    /// How many seeds ran, including the one that found the bug.
    pub seeds: u64,
    /// The first rule that this seed broke. `None` if no seed found the bug.
    pub rule: Option<String>,
}

impl Scores {
    /// The saved scores. There are none before the first search.
    pub fn load(root: &Path) -> Result<Scores, String> {
        let file = file(root);
        let problem = |error: &dyn std::error::Error| format!("{}: {error}", file.display());
        match fs::read_to_string(&file) {
            Ok(text) => serde_json::from_str(&text).map_err(|error| problem(&error)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Scores::default()),
            Err(error) => Err(problem(&error)),
        }
    }

    /// Prepares for searches with `budget`. Fails if the saved ones had another, since the results
    /// would not compare.
    pub fn with_budget(mut self, budget: Duration) -> Result<Scores, String> {
        if !self.bugs.is_empty() && self.budget_seconds != budget.as_secs() {
            return Err(format!(
                "the table is for --cpu {}s; to begin a new one, delete {FOLDER}/{FILE}",
                self.budget_seconds
            ));
        }
        self.budget_seconds = budget.as_secs();
        Ok(self)
    }

    /// Replaces the score of `bug` with the result of `search`.
    pub fn add(&mut self, bug: &str, search: &TimedSearch) {
        let broken = search.found.as_ref().and_then(|run| run.broken.as_ref());
        let score = Score {
            seeds: search.seeds,
            rule: broken.map(|broken| broken.rule.clone()),
        };
        self.bugs.insert(bug.to_owned(), score);
    }

    pub fn save(&self, root: &Path) -> Result<(), String> {
        let file = file(root);
        let text = serde_json::to_string_pretty(self).map_err(|error| error.to_string())?;
        fs::write(&file, text + "\n").map_err(|error| format!("{}: {error}", file.display()))
    }
}

fn file(root: &Path) -> PathBuf {
    root.join(FOLDER).join(FILE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_of_different_budgets_are_not_mixed() {
        let mut scores = Scores::default()
            .with_budget(Duration::from_secs(90))
            .unwrap();
        scores.add("first", &TimedSearch::default());

        let scores = scores.with_budget(Duration::from_secs(90)).unwrap();
        assert_eq!(Vec::from_iter(scores.bugs.keys()), ["first"]);

        let refusal = scores.with_budget(Duration::from_secs(10)).unwrap_err();
        assert!(refusal.contains("--cpu 90s"), "{refusal}");
    }
}
