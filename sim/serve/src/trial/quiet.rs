//! The two runs without faults. They show what is due, and are judged themselves.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Promise;
use super::baseline::Baseline;
use super::input::WAVES;
use super::look::Look;
use super::results::{Breach, Difference, Item, QUERY};
use super::round::{Round, WAVE_INTERVAL};
use super::strike::UNTIL_AUTO_COMMIT;
use crate::judge::{self, Cause, Event, Finding};

/// How long the first run waits for a member's commit. Kafka Streams commits every 30 s.
const COMMIT_INTERVAL_MAX: Duration = Duration::from_secs(35);

/// What the user is told of a quiet run.
#[derive(Default)]
pub(super) struct QuietRun {
    pub finding: Option<Finding>,
    pub warnings: Vec<String>,
}

impl Round {
    /// Learns what the program does without faults.
    pub async fn first_quiet(&self) -> Result<(Baseline, QuietRun), String> {
        self.start_all().await?;
        self.drive().await?;
        if self.is_fed() {
            // With input on both sides of a commit, a timer fires twice and shows its interval.
            self.feed_until(WAVES / 2).await?;
            self.wait(UNTIL_AUTO_COMMIT, || {
                self.latest(Event::is_commit).is_some()
            })
            .await;
            self.feed_until(WAVES).await?;
        }

        let baseline = self.learn().await?;
        let has_sequence = baseline
            .look
            .results
            .by_key()
            .values()
            .any(|items| items.len() > 1);
        if self.options().promises.contains(&Promise::Order) && !has_sequence {
            return Err(
                "the order cannot be judged, since no two results have the same key".to_owned(),
            );
        }

        self.write_ledger(&baseline, &baseline.look)?;
        let mut warnings = self.warnings(&baseline);
        if let Some(item) = first_double(&baseline) {
            let what = format!(
                "{item} is duplicated in {} even without a fault",
                item.source
            );
            if self.options().promises.contains(&Promise::ExactlyOnce) {
                return Err(format!(
                    "{what}; if that is meant, exactly-once needs results that differ"
                ));
            }
            warnings.push(what);
        }

        let finding = match self.refused_result(&baseline, &mut warnings) {
            None => silent_loss(&baseline, &baseline.look)
                .or(self.skipped_input(&baseline.look))
                .or(self.unanswered_input(&baseline)?),
            found => found,
        };
        let finding = finding.map(|finding| self.publish(finding));
        Ok((baseline, QuietRun { finding, warnings }))
    }

    /// Fails unless the program repeats its results, or the difference is a finding.
    pub async fn second_quiet(&self, first: &Baseline) -> Result<QuietRun, String> {
        let warnings = Vec::from_iter(self.look_for_leftovers(first).await?);
        self.start_all().await?;
        self.drive().await?;

        // Faults change the size of fetches, and the order among partitions. So does this run, or
        // results that depend on them would be taken for findings.
        let mut records = self.records.clone();
        records.sort_by_key(|record| std::cmp::Reverse(record.partition));
        for part in records.chunk_by(|left, right| left.partition == right.partition) {
            self.write(part).await?;
            self.sleep(WAVE_INTERVAL).await;
        }

        let promises = [&self.options().promises[..], &[Promise::ExactlyOnce]].concat();
        let look = self.settle(first, &promises).await?;
        self.check_accepted(first, &look)?;
        if look.accepted.as_ref().map(Vec::len) != first.look.accepted.as_ref().map(Vec::len) {
            return Err(self.about(
                0,
                "two runs without faults differ in the calls that were accepted",
            ));
        }

        self.write_ledger(first, &look)?;
        let difference = first.compare(&look);
        let Some(breach) = difference.breach(&promises) else {
            return Ok(QuietRun {
                finding: None,
                warnings,
            });
        };

        let second = Baseline::new(look, &self.trial.input, first.outputs.clone());
        let in_second = silent_loss(first, &second.look)
            .or_else(|| self.harm_between(first, &second))
            .map(|finding| self.publish(finding));
        let finding = in_second.or_else(|| {
            let mut finding = self.harm_between(&second, first)?;
            finding.what.push_str(", in the first run");
            Some(finding)
        });
        if finding.is_some() {
            return Ok(QuietRun { finding, warnings });
        }

        let results = &second.look.results;
        let varying = results.varying_fields(&first.look.results);
        let advice = if results.items.len() != first.look.results.items.len() {
            "; --setup clears what a run leaves behind, and --settle waits for late results"
                .to_owned()
        } else if varying.is_empty() {
            String::new()
        } else {
            format!("; `--ignore {}` leaves out what varies", varying.join(","))
        };
        let what = difference.describe(breach, None);
        Err(self.about(
            0,
            &format!("two runs without faults differ: in the second, {what}{advice}"),
        ))
    }

    /// Fails if the driving script has printed a line whose results nobody knows.
    pub fn check_accepted(&self, baseline: &Baseline, look: &Look) -> Result<(), String> {
        let known = BTreeSet::from_iter(&baseline.origins.inputs);
        match look
            .accepted
            .iter()
            .flatten()
            .find(|line| !known.contains(line))
        {
            Some(line) => Err(format!(
                "--drive has printed `{line}`, which it did not in the first run; it must make the \
                 same calls in each run, and print only the ids of the accepted ones"
            )),
            None => Ok(()),
        }
    }

    /// Waits for the end of the first run, whose results nobody knows.
    async fn learn(&self) -> Result<Baseline, String> {
        let options = self.options();
        let mut longest_pause = Duration::ZERO;
        let mut look = self.look(None, None).await?;

        loop {
            let settle = options.settle.max(2 * longest_pause);
            let needed = match look.is_done || look.commits_one_short() {
                true => settle,
                false if look.transcript.members.is_empty() => 2 * settle,
                false => COMMIT_INTERVAL_MAX.max(2 * settle),
            };
            let is_at_rest = look.silence >= needed.min(options.patience);

            let is_empty = look.results.items.is_empty() && options.check.is_none();
            let lack = is_empty.then(|| {
                "the program has no results: it may need an --input, or a --query or --check for \
                 results outside Kafka"
                    .to_owned()
            });
            match look
                .pending
                .clone()
                .or(look.results.failed_check.clone())
                .or(lack)
            {
                Some(what) => self.keep_waiting(look.silence, &what)?,
                None if is_at_rest => break,
                None => self.keep_waiting(look.silence, "more results or a commit may come")?,
            }

            let next = self.look(None, Some(&look)).await?;
            let has_mended_check =
                look.results.failed_check.is_some() && next.results.failed_check.is_none();
            if look.is_done && (has_mended_check || next.results.items != look.results.items) {
                longest_pause = longest_pause.max(look.silence);
            }
            look = next;
        }

        let outputs = self.outputs(&look);
        let mut baseline = Baseline::new(look, &self.trial.input, outputs);
        baseline.longest_pause = longest_pause;
        baseline.uses_registry = self.served.lock().registry_port.is_used;

        // Beside a script, a topic counts too if most inputs lead to it.
        for topic in self.own_topics(&baseline.look) {
            let is_usual = 2 * baseline.by_origin(&baseline.look, &topic).len()
                > baseline.origins.inputs.len();
            if options.outputs.is_empty() && is_usual && !baseline.compares(&topic) {
                baseline.followed.push(topic);
            }
        }
        Ok(baseline)
    }

    fn warnings(&self, baseline: &Baseline) -> Vec<String> {
        let look = &baseline.look;
        let mut warnings = judge::warnings(&look.transcript);
        if !look.is_done && !look.transcript.commits.is_empty() {
            let mut sentence = "the program has not committed the end of its input, so a restart \
                                repeats work."
                .to_owned();
            if look.commits_one_short() {
                sentence.push_str(" Commit the offset of the last record plus one.");
            }
            warnings.push(sentence);
        }

        for topic in &baseline.outputs {
            if look.results.items.iter().all(|item| item.source != *topic) {
                warnings.push(format!(
                    "{topic} has no results, so none can be missed there"
                ));
            }
        }
        for topic in self.own_topics(look) {
            if !baseline.compares(&topic) {
                warnings.push(format!(
                    "{topic} is not compared, since no --output names it"
                ));
            }
        }

        if baseline.has_origins
            && let without_result @ [first, ..] = &baseline.unanswered()[..]
        {
            let input = &baseline.origins.inputs[*first];
            warnings.push(format!(
                "{} of {} inputs have no result even without a fault, such as {input}. Unless the \
                 program filters them, they are lost: --promise every-input forbids that.",
                without_result.len(),
                baseline.origins.inputs.len()
            ));
        }
        warnings
    }

    /// The finding for results that a broker has refused, and that nothing has made up for.
    fn refused_result(&self, baseline: &Baseline, warnings: &mut Vec<String>) -> Option<Finding> {
        let look = &baseline.look;
        let origins = &baseline.origins;
        let stored = BTreeSet::from_iter(look.all_items());

        let mut refused = BTreeSet::new();
        for sent in &look.sent {
            let write = look.transcript.events[sent.event].write();
            if write.is_some_and(|write| write.answer.is_refused()) && !stored.contains(&sent.item)
            {
                refused.insert(&sent.item);
            } else if write
                .is_some_and(|write| write.answer.is_accepted() && !write.is_transactional)
            {
                // The retry was acknowledged, so the refusal is not why the record is missing.
                refused.remove(&sent.item);
            }
        }

        let mut difference = Difference::default();
        for item in refused {
            // The program may have sent a smaller result instead. Without an origin, nobody can tell.
            let origin = origins.of(item);
            let is_substitute =
                |other: &&Item| other.source == item.source && origins.of(other) == origin;
            if stored.iter().any(is_substitute) || !baseline.compares(&item.source) {
                difference.excused.push(item.clone());
            } else {
                difference.missing.push(item.clone());
            }
        }
        for letter in baseline.possible_letters(look) {
            // Without a run to compare with, a row of the query may be an ordinary result.
            if letter.source != QUERY || !baseline.has_origins {
                difference
                    .excused
                    .extend(origins.excuse(letter, &mut difference.missing));
            }
        }

        if let Some(item) = difference.excused.first() {
            warnings.push(format!(
                "even without a fault, {} refused {item}, and it was never sent again ({} in all)",
                item.source,
                difference.excused.len()
            ));
        }
        let breach = difference.breach(&[])?;
        Some(self.inquiry(baseline, look, &difference).explain(breach))
    }

    /// The finding for an input without a result, if the program has accepted it or filters nothing.
    fn unanswered_input(&self, baseline: &Baseline) -> Result<Option<Finding>, String> {
        let look = &baseline.look;
        let demand = if look.accepted.is_some() {
            "--drive must print a line for each accepted call, with an id that its results contain"
        } else if self.options().promises.contains(&Promise::EveryInput) {
            "every-input can be judged only if each result contains an id of its input"
        } else {
            return Ok(None);
        };

        let inputs = &baseline.origins.inputs;
        let unanswered = baseline.unanswered();
        let are_all_equal = inputs.len() > 1 && inputs.iter().all(|input| *input == inputs[0]);
        if inputs.is_empty() || are_all_equal || !(baseline.has_origins || unanswered.is_empty()) {
            return Err(demand.to_owned());
        }

        let Some(&first) = unanswered.first() else {
            return Ok(None);
        };
        let mut finding = self
            .inquiry(baseline, look, &Difference::default())
            .why_unanswered(first);
        finding.what = format!(
            "{} has no result ({} in all)",
            inputs[first],
            unanswered.len()
        );
        Ok(Some(finding))
    }

    /// What `run` has lost or reordered, if the results of `other` prove that.
    fn harm_between(&self, other: &Baseline, run: &Baseline) -> Option<Finding> {
        let difference = other.compare(&run.look);
        let breach = difference.breach(&self.options().promises)?;
        let finding = self.inquiry(other, &run.look, &difference).explain(breach);

        // Results that vary, and rows that a run has left behind, are mistakes of the set-up.
        let is_harm = match breach {
            Breach::Missing => 2 * difference.missing.len() <= other.look.results.items.len(),
            Breach::Reordered => true,
            Breach::Doubled | Breach::New | Breach::FailedCheck => false,
        };
        let is_explained = !matches!(finding.cause, Cause::Unknown | Cause::ChangedResult);
        (other.is_traced && run.is_traced && is_harm && is_explained).then_some(finding)
    }

    /// Looks at the results before the program starts. If a table keeps the rows of the first run
    /// and the program only overwrites them, every round would pass, whatever it loses.
    async fn look_for_leftovers(&self, baseline: &Baseline) -> Result<Option<String>, String> {
        let results = self.look_now(Some(baseline)).await?.results;
        let consequence = "before the program has started, so it cannot show a loss; --setup \
                           clears what a run leaves behind";
        if results.has_all_lines_of(&baseline.look.results) {
            return Err(format!("--query prints all results {consequence}"));
        }

        // A check that only looks for duplicates is right to pass.
        let passes = self.options().check.is_some() && results.failed_check.is_none();
        Ok(passes.then(|| format!("--check passes {consequence}")))
    }
}

/// The finding for results that were sent without an error, and are not stored. No comparison of
/// runs shows them if each run loses the same ones.
fn silent_loss(baseline: &Baseline, look: &Look) -> Option<Finding> {
    let mut findings = look.evidence().judge().findings.into_iter();
    let mut finding = findings
        .find(|finding| finding.cause.is_silent_loss() && baseline.compares(&finding.topic))?;
    finding.what += &format!(" ({} in all)", finding.count);
    Some(finding)
}

/// A result that occurs twice, though its input does not.
fn first_double(baseline: &Baseline) -> Option<&Item> {
    let inputs = &baseline.origins.inputs;
    if !baseline.is_traced || BTreeSet::from_iter(inputs).len() < inputs.len() {
        return None;
    }

    let mut seen = BTreeSet::new();
    baseline
        .look
        .results
        .items
        .iter()
        .find(|item| !seen.insert(*item))
}
