//! The course of each kind of round, from its start to its verdict.

use std::future::pending;
use std::sync::Arc;

use milena_runtime::select;

use super::fault::Fault;
use super::folder::failure;
use super::input::WAVES;
use super::round::{POLL_INTERVAL, Round, WAVE_INTERVAL};
use super::{Baseline, Promise, Trial, Verdict};
use crate::judge::Finding;
use crate::{Extras, aim};

/// A round may take this many times the patience.
const PATIENCES_MAX: u32 = 5;

/// Learns what the program does without faults.
pub(super) fn first_quiet(trial: &Arc<Trial>) -> Result<Baseline, String> {
    run(trial, "quiet-1", 0, async |round| {
        round.start_all().await?;
        round.feed(0..WAVES).await?;
        let baseline = round.learn().await?;

        let has_sequence = baseline
            .results
            .by_key()
            .values()
            .any(|items| items.len() > 1);
        if round.options().promises.contains(&Promise::Order) && !has_sequence {
            return Err(
                "the order cannot be judged, since no two results have the same key".to_owned(),
            );
        }
        Ok(baseline)
    })
}

/// Fails unless the program repeats its results. It may return a warning.
pub(super) fn second_quiet(
    trial: &Arc<Trial>,
    baseline: &Arc<Baseline>,
) -> Result<Option<String>, String> {
    let baseline = baseline.clone();
    run(trial, "quiet-2", 0, async move |round| {
        let warning = round.look_for_leftovers(&baseline).await?;
        round.start_all().await?;

        // Faults change the size of fetches, and the order among partitions. So does this run, or
        // results that depend on them would be taken for findings.
        let mut records = round.trial.input.waves(0..WAVES, round.options());
        records.sort_by_key(|record| std::cmp::Reverse(record.partition));
        for part in records.chunk_by(|left, right| left.partition == right.partition) {
            round.write(part.to_vec()).await?;
            round.sleep(WAVE_INTERVAL).await;
        }

        let promises = [&round.options().promises[..], &[Promise::ExactlyOnce]].concat();
        let results = round.settle(&baseline, &promises).await?.results;
        let difference = results.compare(&baseline.results);
        let Some(breach) = difference.breach(&promises) else {
            return Ok(warning);
        };

        let varying = results.varying_fields(&baseline.results);
        let advice = if results.items.len() != baseline.results.items.len() {
            "; --setup clears what a run leaves behind, and --settle waits for late results"
                .to_owned()
        } else if varying.is_empty() {
            String::new()
        } else {
            format!("; `--ignore {}` leaves out what varies", varying.join(","))
        };
        let what = difference.describe(breach, None);
        Err(round.about(
            0,
            &format!("two runs without faults differ: in the second, {what}{advice}"),
        ))
    })
}

/// Judges the program under `fault`. Each `variation` has other leaders, and strikes at another
/// part of the input.
pub(super) fn with_fault(
    trial: &Arc<Trial>,
    name: &str,
    baseline: &Arc<Baseline>,
    fault: Fault,
    variation: usize,
) -> Result<Verdict, String> {
    // A consumer is most exposed before its first commit.
    let first_wave = if fault == Fault::KillAfterFetch { 0 } else { 3 };
    let wave = (first_wave + variation * 5) % (WAVES - 2);

    let baseline = baseline.clone();
    run(trial, name, variation as u64, async move |round| {
        let mut verdict = match fault {
            Fault::Retention => round.delete_unread_input(&baseline).await?,
            Fault::AbortedInput => {
                round.start_all().await?;
                round.feed(0..WAVES).await?;
                round.abort_input().await?;
                round.judge(&baseline, fault).await?
            }
            _ => round.feed_and_strike(&baseline, fault, wave).await?,
        };

        if let Verdict::Found(finding) = &mut verdict {
            finding.add_history(&round.served.history(), round.served.started_at());
            round.finding.replace(Some(Finding::clone(finding)));
        }
        Ok(verdict)
    })
}

/// Lets `script` direct a new cluster. Then it ends the program, and writes the page.
fn run<T: Send + 'static>(
    trial: &Arc<Trial>,
    name: &str,
    seed: u64,
    script: impl AsyncFnOnce(&Round) -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let folder = trial.folder.create_round(name)?;
    let page = trial.folder.page(name);
    let cluster = trial.options.cluster(seed);
    let extras = Extras {
        copies: Some(trial.options.copies),
        ..trial.options.extras.clone()
    };

    let trial = trial.clone();
    let directed = crate::direct(cluster, extras, async move |served| {
        let round = Round::new(trial, served, folder);
        let result = round.play(script).await;

        let html = aim::page(&round.served, round.finding.borrow().as_ref());
        std::fs::write(&page, html).map_err(|error| failure(&page, &error))?;
        result
    });
    directed?.expect("the cluster of a test handles no signals")
}

impl Round {
    async fn play<T>(
        &self,
        script: impl AsyncFnOnce(&Round) -> Result<T, String>,
    ) -> Result<T, String> {
        // This creates the topic of the coordinators. Clients back off for seconds if it is missing.
        let warmed_up = self.client.committed_offsets(&["milena-sim"]).await;
        warmed_up.map_err(|error| format!("the cluster has no coordinator: {error}"))?;
        if let Some(setup) = &self.options().setup {
            self.run_script("setup", setup).await??;
        }

        let limit = self.options().patience * PATIENCES_MAX;
        let value = select! {
            result = script(self) => result?,
            Err(problem) = self.supervise() => return Err(problem),
            () = self.sleep(limit) => {
                let sentence = format!("the program has not come to rest in {limit:?}");
                return Err(self.about(0, &sentence));
            }
        };

        for copy in 0..self.options().copies {
            self.until_disconnected(self.kill(copy)).await?;
        }
        Ok(value)
    }

    /// Looks at the results before the program starts. If a table keeps the rows of the first run
    /// and the program only overwrites them, every round would pass, whatever it loses.
    async fn look_for_leftovers(&self, baseline: &Baseline) -> Result<Option<String>, String> {
        let results = self.look_now(Some(baseline)).await?.results;
        let consequence = "before the program has started, so it cannot show a loss; --setup \
                           clears what a run leaves behind";
        if results.has_all_lines_of(&baseline.results) {
            return Err(format!("--query prints all results {consequence}"));
        }

        // A check that only looks for duplicates is right to pass.
        let passes = self.options().check.is_some() && results.failed_check.is_none();
        Ok(passes.then(|| format!("--check passes {consequence}")))
    }

    /// Starts all copies, and waits until they are ready for input.
    pub async fn start_all(&self) -> Result<(), String> {
        for copy in 0..self.options().copies {
            self.start(copy)?;
        }
        self.until_ready().await
    }

    /// Feeds the input, and lets `fault` strike from `wave` on.
    async fn feed_and_strike(
        &self,
        baseline: &Baseline,
        fault: Fault,
        wave: usize,
    ) -> Result<Verdict, String> {
        // A program that needs no input may be done before it is seen to be ready.
        let is_fed = !self.options().inputs.is_empty();
        if is_fed {
            self.start_all().await?;
            self.feed(0..wave).await?;
        }
        let trap = self.set_trap(fault, baseline).await?;

        let striking = async {
            if let Ok(caught) = trap.await {
                self.strike(fault, caught).await?;
            }
            pending().await
        };
        let feeding = async {
            if is_fed {
                self.feed(wave..WAVES - 1).await?;

                // The last wave shows whether the program goes on after the fault.
                while self.is_striking.get()
                    || (self.is_quiet.get() && self.silence() < self.options().settle)
                {
                    self.sleep(POLL_INTERVAL).await;
                }
                self.feed(WAVES - 1..WAVES).await?;
            } else {
                self.start_all().await?;
            }
            self.judge(baseline, fault).await
        };
        select! {
            failed = striking => failed,
            verdict = feeding => verdict,
        }
    }
}
