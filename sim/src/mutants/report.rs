//! The verdict on each mutant and the totals of a sample, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use serde::Serialize;

use super::catalogue::{Stage, Test};
use super::sample::{Mutant, Run, Sample, Seed};
use super::site::Site;
use super::{failed, read, write};
use crate::campaign::Settings;

/// The list of mutants that cannot change behaviour, under the repository.
const EQUIVALENTS: &str = "scenarios/equivalent-mutants.toml";

/// The mutants that cannot change behaviour: a section for each file, and a reason for each id.
#[derive(Default)]
pub(crate) struct Equivalents(pub(super) Settings);

impl Equivalents {
    pub(crate) fn load(root: &Path) -> Result<Equivalents, String> {
        let file = root.join(EQUIVALENTS);
        let settings = Settings::read(&read(&file)?).map_err(|error| failed(&file, error))?;
        Ok(Equivalents(settings))
    }

    pub(super) fn reason(&self, site: &Site) -> Option<&str> {
        self.0.text(&site.file, &site.id)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Verdict {
    Found,
    Unnoticed,
    NotTried,
    NoDifference,
    NeverReached,
    Equivalent,
}

impl Verdict {
    fn title(self) -> &'static str {
        match self {
            Verdict::Found => "found",
            Verdict::Unnoticed => "reached and unnoticed",
            Verdict::NotTried => "reached and not tried yet",
            Verdict::NoDifference => "reached without a difference",
            Verdict::NeverReached => "never reached",
            Verdict::Equivalent => "cannot change behaviour",
        }
    }
}

/// The report of a sample.
#[derive(Serialize)]
pub(crate) struct Summary<'a> {
    commit: &'a str,
    sample_seed: u64,
    sites: usize,
    cpu_seconds: u64,
    survey_seeds: usize,
    survey_failures: Vec<&'a Run>,
    test_cpu_seconds: u64,
    survey_tests: usize,
    survey_test_failures: Vec<String>,
    totals: BTreeMap<Verdict, usize>,
    /// Each found mutant counts for the first stage that finds it.
    found_first: BTreeMap<Stage, usize>,
    found_by_seeds: usize,
    /// By file and line.
    mutants: Vec<Row<'a>>,
    marks: usize,
    marks_reached: usize,
    /// The names by file.
    marks_not_reached: BTreeMap<&'a str, Vec<&'a str>>,
}

#[derive(Serialize)]
struct Row<'a> {
    id: &'a str,
    file: &'a str,
    line: usize,
    function: &'a str,
    change: &'a str,
    code: String,
    verdict: Verdict,
    seeds_reaching: usize,
    seeds_differing: usize,
    trials: usize,
    /// The trials whose events differ from those without the mutant.
    trials_changed: usize,
    found_by: Option<&'a Run>,
    tests_reaching: usize,
    tests_differing: usize,
    tests_tried: usize,
    found_by_test: Option<String>,
    found_first: Option<Stage>,
    equivalent_because: Option<&'a str>,
}

impl<'a> Row<'a> {
    fn of(sample: &Sample, mutant: &'a Mutant, equivalents: &'a Equivalents) -> Row<'a> {
        let site = &mutant.site;
        let found_by = sample.finding(mutant);
        let equivalent_because = equivalents.reason(site);
        let seeds_differing = differing(&mutant.differences);
        let tests_differing = differing(&mutant.test_differences);

        let failed_test = mutant.failed_test().map(|index| &sample.tests[index]);
        let found_first = match failed_test {
            Some(test) => Some(test.stage(site)),
            None => found_by.map(|_| Stage::Seeds),
        };

        let verdict = if found_first.is_some() {
            Verdict::Found
        } else if equivalent_because.is_some() {
            Verdict::Equivalent
        } else if mutant.differences.is_empty() && mutant.test_differences.is_empty() {
            Verdict::NeverReached
        } else if seeds_differing + tests_differing == 0 {
            Verdict::NoDifference
        } else if mutant.trials.is_empty() && mutant.test_trials.is_empty() {
            Verdict::NotTried
        } else {
            Verdict::Unnoticed
        };

        let is_changed = |trial: &&Run| trial.hash != sample.survey[&trial.seed.number].hash;
        Row {
            id: &site.id,
            file: &site.file,
            line: site.line,
            function: &site.function,
            change: &site.change,
            code: site.code.split_whitespace().collect::<Vec<_>>().join(" "),
            verdict,
            seeds_reaching: mutant.differences.len(),
            seeds_differing,
            trials: mutant.trials.len(),
            trials_changed: mutant.trials.iter().filter(is_changed).count(),
            found_by,
            tests_reaching: mutant.test_differences.len(),
            tests_differing,
            tests_tried: mutant.test_trials.len(),
            found_by_test: failed_test.map(Test::title),
            found_first,
            equivalent_because,
        }
    }
}

/// The number of runs in which a mutant would have made a difference.
fn differing<K>(differences: &BTreeMap<K, u64>) -> usize {
    differences.values().filter(|count| **count > 0).count()
}

impl<'a> Summary<'a> {
    pub(crate) fn of(sample: &'a Sample, equivalents: &'a Equivalents) -> Summary<'a> {
        let mut mutants = Vec::new();
        let mut totals = BTreeMap::new();
        let mut found_first = BTreeMap::new();
        for mutant in &sample.mutants {
            let row = Row::of(sample, mutant, equivalents);
            *totals.entry(row.verdict).or_default() += 1;
            if let Some(stage) = row.found_first {
                *found_first.entry(stage).or_default() += 1;
            }
            mutants.push(row);
        }
        mutants.sort_by_key(|row| (row.file, row.line));

        let mut marks_reached = 0;
        let mut marks_not_reached: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (mark, file) in &sample.marks {
            if sample.reached_marks.contains(mark) {
                marks_reached += 1;
            } else {
                marks_not_reached.entry(file).or_default().push(mark);
            }
        }

        Summary {
            commit: &sample.commit,
            sample_seed: sample.choice.seed,
            sites: sample.population,
            cpu_seconds: sample.cpu_ms() / 1_000,
            survey_seeds: sample.survey.len(),
            survey_failures: sample
                .survey
                .values()
                .filter(|run| run.failure.is_some())
                .collect(),
            test_cpu_seconds: sample.test_cpu_ms() / 1_000,
            survey_tests: sample.tests.iter().flat_map(|test| test.survey).count(),
            survey_test_failures: sample
                .tests
                .iter()
                .filter(|test| test.survey.is_some_and(|survey| !survey.passed))
                .map(Test::title)
                .collect(),
            totals,
            found_first,
            found_by_seeds: mutants.iter().flat_map(|row| row.found_by).count(),
            mutants,
            marks: sample.marks.len(),
            marks_reached,
            marks_not_reached,
        }
    }

    /// Whether every test and seed passed without a mutant.
    pub(crate) fn is_survey_clean(&self) -> bool {
        self.survey_failures.is_empty() && self.survey_test_failures.is_empty()
    }

    pub(crate) fn json(&self) -> String {
        serde_json::to_string(self).expect("all keys of a summary are texts")
    }

    pub(crate) fn save(&self, folder: &Path) -> Result<(), String> {
        write(&folder.join("report.txt"), &format!("{self}\n"))?;
        write(&folder.join("report.json"), &self.json())
    }

    fn write_totals(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} of {} mutants at {}, sample seed {}",
            self.mutants.len(),
            self.sites,
            self.commit,
            self.sample_seed,
        )?;
        writeln!(
            f,
            "tests: {} surveyed, {} CPU seconds in all",
            self.survey_tests, self.test_cpu_seconds
        )?;
        writeln!(
            f,
            "seeds: {} surveyed, {} CPU seconds in all",
            self.survey_seeds, self.cpu_seconds
        )?;
        for (verdict, count) in &self.totals {
            writeln!(f, "{count:>5}  {}", verdict.title())?;
        }

        let is_cut_short =
            |row: &&Row<'_>| row.found_first.is_none() && row.tests_tried < row.tests_differing;
        let cut_short = self.mutants.iter().filter(is_cut_short).count();
        if cut_short > 0 {
            writeln!(
                f,
                "{cut_short} of those not found have tests left; a larger --tests runs more"
            )?;
        }

        let count = |verdict| self.totals.get(&verdict).copied().unwrap_or(0);
        let findable = self.mutants.len() - count(Verdict::Equivalent);
        writeln!(
            f,
            "mutants found: {}",
            share(count(Verdict::Found), findable)
        )?;
        for (stage, found) in &self.found_first {
            writeln!(
                f,
                "  first by {}: {}",
                stage.title(),
                share(*found, findable)
            )?;
        }
        writeln!(
            f,
            "found by seeds alone: {}",
            share(self.found_by_seeds, findable)
        )?;
        write!(
            f,
            "marks reached: {}",
            share(self.marks_reached, self.marks)
        )
    }
}

fn share(part: usize, whole: usize) -> String {
    format!("{part} of {whole} ({} %)", part * 100 / whole.max(1))
}

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for verdict in self.totals.keys() {
            writeln!(f, "{}:", verdict.title())?;
            for row in self.mutants.iter().filter(|row| row.verdict == *verdict) {
                write!(f, "{row}")?;
            }
            writeln!(f)?;
        }

        if !self.marks_not_reached.is_empty() {
            writeln!(f, "marks not reached:")?;
            for (file, marks) in &self.marks_not_reached {
                writeln!(f, "  {file}\n    {}", marks.join("\n    "))?;
            }
            writeln!(f)?;
        }

        for test in &self.survey_test_failures {
            writeln!(f, "failed without a mutant: {test}")?;
        }
        for run in &self.survey_failures {
            writeln!(f, "failed without a mutant: {run}")?;
        }
        self.write_totals(f)
    }
}

impl fmt::Display for Row<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {}:{} in {}", self.file, self.line, self.function)?;
        writeln!(f, "    {} {}: {:.120}", self.id, self.change, self.code)?;

        if let Some(reason) = self.equivalent_because {
            writeln!(f, "    listed as equivalent: {reason}")?;
        }
        if let Some(test) = &self.found_by_test {
            writeln!(f, "    fails {test}")?;
        } else if self.tests_reaching > 0 {
            writeln!(
                f,
                "    tests: {} reach it, {} with a difference, {} tried",
                self.tests_reaching, self.tests_differing, self.tests_tried
            )?;
        }
        if let Some(run) = self.found_by {
            writeln!(f, "    trial {}: {run}", self.trials)?;
        } else if self.seeds_reaching > 0 {
            writeln!(
                f,
                "    seeds: {} reach it, {} with a difference, {} tried, {} with other events",
                self.seeds_reaching, self.seeds_differing, self.trials, self.trials_changed
            )?;
        }
        Ok(())
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Seed {
            number,
            focus,
            nodes,
        } = self.seed;
        let result = self
            .failure
            .as_ref()
            .map_or("passed", |failure| &failure.check);
        write!(
            f,
            "{result}, with --seed {number} --focus {focus} --nodes {nodes}"
        )
    }
}
