//! Searches for a planted bug. A seed finds it only if the seed fails with the bug on, and passes
//! every check with the bug off.

use std::ops::Range;
use std::time::Duration;

use super::{Build, PlantedBug};
use crate::campaign::{Pool, Report, Request};

/// The workers that search for one bug.
pub(super) struct Searcher<'a> {
    bug: &'a PlantedBug,
    with_bug: Pool,
    without_bug: Pool,
    /// The seeds that failed with the bug and without it, each with the rule that it broke without.
    pub failing_anyway: Vec<(u64, String)>,
}

/// The result of a search with a budget of CPU time.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TimedSearch {
    /// The run of the first seed that finds the bug within the budget.
    pub found: Option<Report>,
    /// How many seeds were run, up to that one.
    pub seeds: u64,
    /// Their CPU time.
    pub cpu: Duration,
    /// The seeds that failed with the bug and without it, each with the rule that it broke without.
    pub failing_anyway: Vec<(u64, String)>,
}

impl Build {
    /// Runs the seeds from `from` on with all checks, until one finds `bug` or they have taken
    /// `budget` of CPU time. The number of `jobs` does not change which seeds count. It needs Linux.
    pub fn search_for(
        &self,
        bug: &PlantedBug,
        from: u64,
        budget: Duration,
        jobs: usize,
    ) -> Result<TimedSearch, String> {
        if !cfg!(target_os = "linux") {
            return Err("only Linux tells the CPU time of a seed".to_owned());
        }
        self.searcher(bug, jobs)?.within_budget(from, budget)
    }

    pub(super) fn searcher<'a>(
        &self,
        bug: &'a PlantedBug,
        jobs: usize,
    ) -> Result<Searcher<'a>, String> {
        Ok(Searcher {
            bug,
            with_bug: Pool::of(&self.simulator(bug)?, jobs),
            without_bug: Pool::of(&self.program()?, 1),
            failing_anyway: Vec::new(),
        })
    }
}

impl Searcher<'_> {
    /// The first of `seeds` that finds the bug by the bug's own check, with its number from 1.
    /// `families` limits the faults to these families.
    pub(super) fn first(
        &mut self,
        seeds: Range<u64>,
        families: Option<&[String]>,
    ) -> Result<Option<(u64, Report)>, String> {
        let bug = self.bug;
        let request = |seed| Request {
            only: Some(bug.check.clone()),
            families: families.map(<[String]>::to_vec),
            ..bug.request(seed)
        };

        let mut next = seeds.start;
        loop {
            let requests = (next..seeds.end).map(request);
            let failed = self
                .with_bug
                .first(requests, |report| bug.is_found_by(report));
            let Some((number, report)) = failed.map_err(|error| error.to_string())? else {
                return Ok(None);
            };

            let seed = next + number as u64;
            next = seed + 1;
            if self.passes_without_bug(request(seed))? {
                return Ok(Some((next - seeds.start, report)));
            }
        }
    }

    /// Whether `request` passes every check with the bug off.
    pub(super) fn passes_without_bug(&mut self, request: Request) -> Result<bool, String> {
        let seed = request.seed;
        let with_all_checks = Request {
            only: None,
            ..request
        };
        let failed = self
            .without_bug
            .first([with_all_checks].into_iter(), |report| {
                report.broken.is_some()
            })
            .map_err(|error| error.to_string())?;

        let Some(broken) = failed.and_then(|(_, report)| report.broken) else {
            return Ok(true);
        };
        self.failing_anyway.push((seed, broken.rule));
        Ok(false)
    }

    fn within_budget(mut self, from: u64, budget: Duration) -> Result<TimedSearch, String> {
        let mut search = TimedSearch::default();
        while search.found.is_none() && search.cpu < budget {
            let next = from.saturating_add(search.seeds);
            let runs = self.run_until_failure(next, budget - search.cpu)?;
            if runs.is_empty() {
                break;
            }

            for (report, cpu) in runs {
                search.seeds += 1;
                search.cpu += cpu;
                if search.cpu > budget {
                    break;
                }
                let is_failure = report.broken.is_some();
                if is_failure && self.passes_without_bug(self.bug.request(report.seed))? {
                    search.found = Some(report);
                    break;
                }
            }
        }

        search.failing_anyway = self.failing_anyway;
        Ok(search)
    }

    /// Runs the seeds from `from` on until one fails or `budget` is spent. Returns them in order,
    /// each with its CPU time.
    fn run_until_failure(
        &mut self,
        from: u64,
        budget: Duration,
    ) -> Result<Vec<(Report, Duration)>, String> {
        let bug = self.bug;
        let requests = (from..u64::MAX).map(|seed| bug.request(seed));

        let mut runs = Vec::new();
        let mut spent = Duration::ZERO;
        let take = |_: usize, report: Report, cpu: Duration| {
            spent += cpu;
            let goes_on = report.broken.is_none() && spent < budget;
            runs.push((report, cpu));
            goes_on
        };
        let ran = self.with_bug.run_timed(requests, take);
        ran.map_err(|error| error.to_string())?;

        runs.sort_by_key(|(report, _)| report.seed);
        Ok(runs)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::process::Command;

    use super::*;
    use crate::campaign::Broken;
    use crate::museum::copy::run;
    use crate::museum::planted_bugs;

    /// A pool whose workers count to 2,000 for each seed, and say that the seeds `failing` break `rule`.
    fn scripted(script: &Path, failing: &str, rule: &str) -> Pool {
        let answer = |broken| {
            let report = Report {
                broken,
                ..Report::default()
            };
            let json = serde_json::to_string(&report).unwrap();
            json.replacen("\"seed\":0", "\"seed\":'$seed'", 1)
        };
        let passed = answer(None);
        let failed = answer(Some(Broken {
            rule: rule.to_owned(),
            fingerprint: String::new(),
            message: String::new(),
            at_ns: 0,
            plan: String::new(),
        }));

        let text = format!(
            "#!/bin/sh\nwhile IFS=:, read -r key seed rest; do\n\
             n=0; while [ $n -lt 2000 ]; do n=$((n + 1)); done\n\
             case $seed in {failing}) echo '{failed}';; *) echo '{passed}';; esac\ndone\n"
        );

        // A file that this process writes could still be open in the child of another test.
        let mut writer = Command::new("sh");
        writer.args(["-c", r#"printf %s "$1" > "$0" && chmod +x "$0""#]);
        run(writer.arg(script).arg(text), "writing the worker").unwrap();
        Pool::of(script, 2)
    }

    #[test]
    fn a_seed_that_fails_without_the_bug_does_not_find_it() {
        let folder = std::env::temp_dir().join(format!("milena-search-{}", std::process::id()));
        fs::create_dir(&folder).unwrap();
        let bugs = planted_bugs(&crate::checkout::root(), &["kip-101".to_owned()]).unwrap();
        let bug = &bugs[0];
        let searcher = || Searcher {
            bug,
            with_bug: scripted(&folder.join("on"), "12|15|16", &bug.check),
            without_bug: scripted(&folder.join("off"), "12", "liveness"),
            failing_anyway: Vec::new(),
        };

        let (number, report) = searcher().first(10..20, None).unwrap().unwrap();
        assert_eq!((number, report.seed), (6, 15));
        assert_eq!(searcher().first(10..15, None).unwrap(), None);

        let search = searcher().within_budget(10, Duration::MAX).unwrap();
        assert_eq!((search.seeds, search.found.unwrap().seed), (6, 15));
        assert_eq!(search.failing_anyway, [(12, "liveness".to_owned())]);

        // No later seed fails, so only the budget ends this search.
        if cfg!(target_os = "linux") {
            let search = searcher().within_budget(17, Duration::from_millis(50));
            assert_eq!(search.unwrap().found, None);
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
