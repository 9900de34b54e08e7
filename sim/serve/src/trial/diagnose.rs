//! The verdict of a round. The results say whether the promise is broken, and the wire says why.

use std::collections::BTreeSet;

use super::fault::Fault;
use super::look::{Look, lost_write, matching};
use super::results::{Breach, Difference};
use super::round::{POLL_INTERVAL, Round};
use super::{Baseline, Promise, Verdict};
use crate::judge::{Action, Cause, Event, Finding, Transcript, counted};

impl Round {
    pub async fn judge(&self, baseline: &Baseline, fault: Fault) -> Result<Verdict, String> {
        let promises = &self.options().promises;
        let look = self.settle(baseline, promises).await?;
        let difference = look.results.compare(&baseline.results);
        let has_missed = self.served.aim.lock().trap.take().is_some();

        let Some(breach) = difference.breach(promises) else {
            let remark =
                (!difference.new.is_empty()).then(|| difference.describe(Breach::New, None));
            return Ok(if has_missed {
                Verdict::Missed
            } else {
                Verdict::Passed(remark)
            });
        };
        if self.is_quiet.get() {
            let what = difference.describe(breach, None);
            return Err(format!("no fault has struck, and yet {what}"));
        }

        // It is right to stop at an error. That the program then begins anew is our doing.
        let was_restarted = look.transcript.peers.iter().any(|peer| peer.start > 1);
        let began_anew = !baseline.reads && was_restarted;
        if began_anew && (difference.failed_check.is_some() || !difference.new.is_empty()) {
            let what = difference.describe(breach, None);
            return Err(format!(
                "the program failed and began anew, which may be why {what}"
            ));
        }
        if began_anew && breach != Breach::Missing {
            let remark = "only losses were judged: the program failed, and began anew";
            return Ok(Verdict::Passed(Some(remark.to_owned())));
        }

        // It is also right to put a record that is refused into a topic of dead letters.
        let elsewhere = look
            .logs
            .iter()
            .filter(|log| !baseline.used_topics.contains(log.place.topic()));
        let dead_letters: usize = elsewhere.map(|log| log.committed.len()).sum();
        if fault == Fault::RefusedWrite && (1..=dead_letters).contains(&difference.missing.len()) {
            let records = counted(difference.missing.len(), "refused record");
            return Ok(Verdict::Passed(Some(format!(
                "another topic is taken to have the {records}"
            ))));
        }

        Ok(Verdict::Found(Box::new(self.diagnose(
            &look,
            &difference,
            breach,
            fault,
        ))))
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
            return Ok(Verdict::Found(Box::new(skipped)));
        }
        if !forbids_gaps {
            let remark = "the program goes on after deleted input, which no-gaps would forbid";
            return Ok(Verdict::Passed(Some(remark.to_owned())));
        }

        let finding = of_cause(&look, Cause::BehindRetention).unwrap_or_else(|| {
            let what = "input was deleted before it was read".to_owned();
            Finding::new(Cause::BehindRetention, what, &[], &look.transcript)
        });
        Ok(Verdict::Found(Box::new(finding)))
    }

    fn diagnose(
        &self,
        look: &Look,
        difference: &Difference,
        breach: Breach,
        fault: Fault,
    ) -> Finding {
        let options = self.options();
        let transcript = &look.transcript;
        let of_writes = |causes: &[Cause]| matching(look, difference, breach, causes, options);
        let from =
            |cause, events: &[&Event]| Finding::new(cause, String::new(), events, transcript);

        let redelivery = transcript.redeliveries().first().copied();
        let repeated = || redelivery.map(|fetches| from(Cause::RepeatedWork, &fetches));
        let aborted = || of_cause(look, Cause::AbortedRead);
        let skipped = || {
            self.skipped_input(look)
                .or_else(|| Some(from(Cause::ResetToLatest, &reset_to_end(transcript)?)))
        };
        let early = || {
            Some(from(
                Cause::EarlyCommit,
                &self.last_commit_of_the_dead(transcript)?,
            ))
        };

        let of_record = match breach {
            Breach::Missing => lost_write(look, difference, options),
            Breach::Doubled => of_writes(&[Cause::NoIdempotence, Cause::RepeatedWork]),
            Breach::Reordered => of_writes(&[Cause::ReorderedRetry]),
            Breach::New | Breach::FailedCheck => None,
        };
        if let Some(finding) = of_record {
            return finding;
        }

        let found = match breach {
            Breach::Missing if difference.new.is_empty() => skipped().or_else(early),
            Breach::Missing => aborted().or_else(skipped).or_else(|| {
                Some(from(
                    Cause::ChangedResult,
                    redelivery.as_ref().map_or(&[], |fetches| fetches),
                ))
            }),
            Breach::Doubled | Breach::New => aborted().or_else(repeated),
            Breach::Reordered => None,

            // The check does not say whether there is too much or too little, but the fault does.
            Breach::FailedCheck => aborted().or_else(skipped).or_else(|| match fault {
                Fault::KillAfterCommit => early(),
                Fault::LostLeader => of_cause(look, Cause::WeakAcks),
                Fault::RefusedWrite => of_cause(look, Cause::FailedWrite).or_else(repeated),
                Fault::LostReply => of_cause(look, Cause::NoIdempotence),
                Fault::RetriedWrite => of_cause(look, Cause::ReorderedRetry),
                _ => repeated(),
            }),
        };

        let mut finding = found.unwrap_or_else(|| from(Cause::Unknown, &[]));
        finding.what = difference.describe(breach, None);
        finding
    }

    /// The last commit of a process that has ended, the fetch before it, and where the next began.
    fn last_commit_of_the_dead<'t>(&self, transcript: &'t Transcript) -> Option<Vec<&'t Event>> {
        let (commit, committed) = transcript.events.iter().rev().find_map(|event| {
            let is_dead = event.sender.peer != self.served.peer(event.sender.peer.copy);
            match event.action {
                Action::Committed { offset, answer, .. } if is_dead && answer.is_accepted() => {
                    Some((event, offset))
                }
                _ => None,
            }
        })?;

        let fetch = transcript.events_in(&commit.place).find(|event| {
            matches!(&event.action, Action::Fetched { offsets, .. } if offsets.contains(&(committed - 1)))
        });
        let next = transcript
            .events_in(&commit.place)
            .find(|event| event.at > commit.at && matches!(event.action, Action::Began { .. }));
        Some([commit].into_iter().chain(fetch).chain(next).collect())
    }
}

fn of_cause(look: &Look, cause: Cause) -> Option<Finding> {
    let mut findings = look.evidence().judge().findings.into_iter();
    findings.find(|finding| finding.cause == cause)
}

/// How a consumer has asked for the end of a partition without a commit, and has begun there.
fn reset_to_end(transcript: &Transcript) -> Option<[&Event; 2]> {
    let mut committed = BTreeSet::new();
    let mut look_ups: Vec<&Event> = Vec::new();
    for event in &transcript.events {
        match event.action {
            Action::Committed { answer, .. } if answer.is_accepted() => {
                committed.insert(&event.place);
            }
            Action::LookedUp { is_end: true } => look_ups.push(event),
            Action::Began { offset: 1.. } if !committed.contains(&event.place) => {
                let is_its_own =
                    |other: &&&Event| other.sender == event.sender && other.place == event.place;
                if let Some(look_up) = look_ups.iter().find(is_its_own) {
                    return Some([look_up, event]);
                }
            }
            _ => {}
        }
    }
    None
}
