//! A sample of mutants, and all its runs so far.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::catalogue::{Outcome, Test};
use super::site::{Choice, Site};
use super::{failed, read, write};
use crate::draw::Focus;

/// The simulator with the mutants, in the folder of a sample.
pub(crate) const PROGRAM: &str = "sim";
const FILE: &str = "sample.json";

#[derive(PartialEq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub commit: String,
    pub choice: Choice,
    /// The number of sites from which it was drawn.
    pub(super) population: usize,
    pub(super) mutants: Vec<Mutant>,
    #[serde(default)]
    pub(super) tests: Vec<Test>,
    /// The runs without a mutant, by seed.
    pub(super) survey: BTreeMap<u64, Run>,
    /// The file of each mark in the sources.
    pub(super) marks: BTreeMap<String, String>,
    pub(super) reached_marks: BTreeSet<String>,
}

#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Mutant {
    pub site: Site,
    /// For each seed that passed the survey and reached the site: about how often the mutant would
    /// have made a difference.
    pub differences: BTreeMap<u64, u64>,
    /// The runs with this mutant on.
    pub trials: Vec<Run>,
    /// The differences in tests, by the position of the test in the sample.
    #[serde(default)]
    pub test_differences: BTreeMap<usize, u64>,
    /// The tests that ran with this mutant on.
    #[serde(default)]
    pub test_trials: BTreeMap<usize, Outcome>,
}

/// What draws a plan.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Seed {
    pub number: u64,
    pub focus: Focus,
    pub nodes: u16,
}

#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Run {
    pub seed: Seed,
    pub cpu_ms: u64,
    /// The hash of all events.
    pub hash: u64,
    pub failure: Option<Failure>,
}

#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Failure {
    pub check: String,
    pub fingerprint: String,
    pub message: String,
}

impl Mutant {
    pub(super) fn new(site: Site) -> Mutant {
        Mutant {
            site,
            differences: BTreeMap::new(),
            trials: Vec::new(),
            test_differences: BTreeMap::new(),
            test_trials: BTreeMap::new(),
        }
    }

    /// The position of the test that found it.
    pub(super) fn failed_test(&self) -> Option<usize> {
        let (index, _) = self.test_trials.iter().find(|(_, trial)| !trial.passed)?;
        Some(*index)
    }
}

impl Sample {
    /// The sample in `folder`, if there is one.
    pub(crate) fn load(folder: &Path) -> Result<Option<Sample>, String> {
        let file = folder.join(FILE);
        if !file.exists() {
            return Ok(None);
        }
        serde_json::from_str(&read(&file)?).map_err(|error| failed(&file, error))
    }

    pub(crate) fn save(&self, folder: &Path) -> Result<(), String> {
        let json = serde_json::to_string(self).map_err(|error| error.to_string())?;
        write(&folder.join(FILE), &json)
    }

    pub(super) fn mutant(&mut self, id: &str) -> &mut Mutant {
        let mutant = self.mutants.iter_mut().find(|mutant| mutant.site.id == id);
        mutant.expect("a trial is made for a mutant of the sample")
    }

    /// The CPU time of all tests.
    pub(super) fn test_cpu_ms(&self) -> u64 {
        let surveys = self.tests.iter().flat_map(|test| &test.survey);
        let trials = self
            .mutants
            .iter()
            .flat_map(|mutant| mutant.test_trials.values());
        surveys.chain(trials).map(|outcome| outcome.cpu_ms).sum()
    }

    /// The CPU time of all seeds.
    pub(crate) fn cpu_ms(&self) -> u64 {
        let trials = self.mutants.iter().flat_map(|mutant| &mutant.trials);
        self.survey
            .values()
            .chain(trials)
            .map(|run| run.cpu_ms)
            .sum()
    }

    /// The trial that found `mutant`.
    ///
    /// Even a harmless mutant can send a run down another path, where it meets a real bug or a
    /// false alarm. So a kind of failure that the survey has seen proves nothing.
    pub(super) fn finding<'a>(&self, mutant: &'a Mutant) -> Option<&'a Run> {
        let is_new = |failure: &Failure| {
            let mut known = self.survey.values().filter_map(|run| run.failure.as_ref());
            known.all(|known| known.fingerprint != failure.fingerprint)
        };
        mutant
            .trials
            .iter()
            .find(|trial| trial.failure.as_ref().is_some_and(is_new))
    }
}
