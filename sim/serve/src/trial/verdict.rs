//! The verdict of a round, and its ledger as a file.

use std::collections::BTreeMap;

use super::baseline::Baseline;
use super::diagnose::Inquiry;
use super::fault::Fault;
use super::folder::failure;
use super::look::Look;
use super::results::{Breach, Difference};
use super::round::{POLL_INTERVAL, Round};
use super::{Promise, Verdict};
use crate::judge::{Action, Cause, Event, Finding, counted};

impl Round {
    pub async fn judge(&self, baseline: &Baseline, fault: Fault) -> Result<Verdict, String> {
        // A service that was started again may still have to send what it has stored.
        if self.options().drive.is_some() {
            self.start_all().await?;
        }

        let promises = &self.options().promises;
        let look = self.settle(baseline, promises).await?;
        self.check_accepted(baseline, &look)?;
        self.write_ledger(baseline, &look)?;

        let difference = baseline.compare(&look);
        let Some(breach) = difference.breach(promises) else {
            return Ok(self.pass(baseline, &look, &difference));
        };
        let what = difference.describe(breach, None);

        // Results that vary are a mistake of the set-up, but a loss needs no fault to be a finding.
        let is_loss = breach == Breach::Missing && difference.new.is_empty();
        if self.is_quiet.get() && !is_loss {
            return Err(format!("no fault has struck, and yet {what}"));
        }

        // It is right to stop at an error. That the program then begins anew is our doing.
        let was_restarted = look.transcript.peers.iter().any(|peer| peer.start > 1);
        let began_anew = was_restarted && !baseline.reads() && look.accepted.is_none();
        if began_anew && (difference.failed_check.is_some() || !difference.new.is_empty()) {
            return Err(format!("the program began anew, which may be why {what}"));
        }
        if began_anew && breach != Breach::Missing {
            self.remark("only losses were judged, since the program began anew".to_owned());
            return Ok(self.pass(baseline, &look, &difference));
        }

        let mut inquiry = self.inquiry(baseline, &look, &difference);
        inquiry.fault = (!self.is_quiet.get()).then_some(fault);
        Ok(Verdict::Found(Box::new(
            self.publish(inquiry.explain(breach)),
        )))
    }

    /// Judges by the wire alone, since no program can give the results of deleted input.
    pub async fn judge_gap(&self, baseline: &Baseline) -> Result<Verdict, String> {
        let forbids_gaps = self.options().promises.contains(&Promise::NoGaps);
        let restarted = self.served.peer(0);
        let look = loop {
            self.sleep(20 * POLL_INTERVAL).await;
            let look = self.look_now(Some(baseline)).await?;
            if look.pending.is_none() {
                break look;
            }

            // A program may check the offsets itself, and end without a fetch.
            let was_told = look.has(|action| matches!(action, Action::OutOfRange { .. }));
            let has_jumped = look.has(|action| matches!(action, Action::Jumped { .. }));
            let has_ended = self.served.peer(0) != restarted || !self.finished().is_empty();
            let stands_still = was_told && look.silence >= 2 * self.options().settle;
            if !has_jumped && (has_ended || stands_still) {
                let remark = (!forbids_gaps).then(|| "the program stops at the gap".to_owned());
                return Ok(Verdict::Passed(remark));
            }
            self.keep_waiting(look.silence, look.pending.as_deref().unwrap_or_default())?;
        };

        if let Some(skipped) = self.skipped_input(&look) {
            return Ok(Verdict::Found(Box::new(self.publish(skipped))));
        }
        if !forbids_gaps {
            let remark = "the program goes on after deleted input, which no-gaps would forbid";
            return Ok(Verdict::Passed(Some(remark.to_owned())));
        }

        let mut findings = look.evidence().judge().findings.into_iter();
        let found = findings.find(|finding| finding.cause == Cause::BehindRetention);
        let finding = found.unwrap_or_else(|| {
            let what = "input was deleted before it was read".to_owned();
            Finding::new(Cause::BehindRetention, what, &[], &look.transcript)
        });
        Ok(Verdict::Found(Box::new(self.publish(finding))))
    }

    pub fn inquiry<'i>(
        &'i self,
        baseline: &'i Baseline,
        look: &'i Look,
        difference: &'i Difference,
    ) -> Inquiry<'i> {
        Inquiry {
            input: &self.trial.input,
            baseline,
            look,
            difference,
            on_the_wire: look.evidence().judge().findings,
            fault: None,
        }
    }

    /// Adds the faults to a finding, and lets the page open at it.
    pub fn publish(&self, mut finding: Finding) -> Finding {
        finding.add_history(&self.served.history(), self.served.started_at());
        self.finding.replace(Some(finding.clone()));
        finding
    }

    /// Writes a line for each record that the program has to read: its fetches, commit and results.
    pub fn write_ledger(&self, baseline: &Baseline, look: &Look) -> Result<(), String> {
        let mut results: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for item in look.all_items() {
            if let Some(record) = baseline
                .origins
                .of(item)
                .and_then(|origin| self.trial.input.records.get(origin))
            {
                results
                    .entry(record.place())
                    .or_default()
                    .push(format!("{}: {item}", item.source));
            }
        }

        let when = |event: &Event| format!("{:.3}s {}", event.at.as_secs_f64(), event.sender);
        let mut text = "record\tfetched\tcommitted\tresults\n".to_owned();
        for log in look.logs.iter().filter(|log| look.reads(log.place.topic())) {
            for entry in look.evidence().ledger(log, |_| true) {
                let place = format!("{}@{}", log.place.partition, entry.offset());
                let fetches = Vec::from_iter(entry.fetches.into_iter().map(when)).join(", ");
                let commit = entry.commit.map(when).unwrap_or_default();
                let results = results.remove(&place).unwrap_or_default().join(", ");
                text += &format!("{place}\t{fetches}\t{commit}\t{results}\n");
            }
        }

        let path = self.folder.join("milena-ledger.tsv");
        std::fs::write(&path, text).map_err(|error| failure(&path, &error))
    }

    /// The verdict if no promise is broken, with all that has happened nonetheless.
    fn pass(&self, baseline: &Baseline, look: &Look, difference: &Difference) -> Verdict {
        self.tally.borrow_mut().doubled_results = difference.doubled.len();
        if !self.has_struck.get() || look.accepted.as_ref().is_some_and(Vec::is_empty) {
            return Verdict::Missed;
        }

        let mut remarks = Vec::from_iter(self.remarks.take());
        let calls = baseline.origins.inputs.len();
        if let Some(accepted) = look
            .accepted
            .as_ref()
            .filter(|accepted| accepted.len() < calls)
        {
            remarks.push(format!(
                "only {} of {calls} calls were accepted",
                accepted.len()
            ));
        }
        for breach in [Breach::Doubled, Breach::New] {
            if !difference.items(breach).is_empty() {
                remarks.push(difference.describe(breach, None));
            }
        }
        if !difference.excused.is_empty() {
            remarks.push(format!(
                "dead letters stand for {}, and no fault struck them",
                counted(difference.excused.len(), "result")
            ));
        }
        for topic in self.own_topics(&baseline.look) {
            let count = |look: &Look| {
                look.stored
                    .iter()
                    .filter(|stored| stored.item.source == topic)
                    .count()
            };
            let fewer = count(&baseline.look).saturating_sub(count(look));
            if fewer > 0 && !baseline.compares(&topic) {
                remarks.push(format!(
                    "{topic}, which no --output names, lacks {}",
                    counted(fewer, "record")
                ));
            }
        }
        Verdict::Passed((!remarks.is_empty()).then(|| remarks.join("; ")))
    }
}
