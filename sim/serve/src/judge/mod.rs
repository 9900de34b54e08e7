//! Says what went wrong with the records of applications, why, and what cures it.
//!
//! The `transcript` has what clients sent and got, and `logs` what the cluster has kept. `writes`,
//! `reads` and the `ledger` compare the two without any I/O. Each `finding` has a `cause`, and names
//! its cure in the `dialect` of the client, as do the warnings of `risks`.

mod cause;
mod dialect;
mod finding;
mod ledger;
mod logs;
mod reads;
mod risks;
mod stall;
#[cfg(test)]
mod tests;
mod transcript;
mod writes;

use std::time::Duration;

pub(crate) use cause::Cause;
pub(crate) use dialect::Dialect;
pub(crate) use finding::{Finding, counted, shortened, text_of};
pub(crate) use ledger::Entry;
pub(crate) use logs::{Log, read_logs};
pub(crate) use risks::{Risk, risks, warnings};
pub(crate) use stall::stall_hint;
pub(crate) use transcript::{Action, Answer, Event, Peer, Place, Sender, Transcript, Write};
pub(crate) use writes::content_of;

/// What there is to judge by. The logs must have been read after the transcript was copied, or the
/// latest writes would seem lost.
#[derive(Clone, Copy)]
pub(crate) struct Evidence<'e> {
    pub transcript: &'e Transcript,
    /// The partitions of a topic follow each other.
    pub logs: &'e [Log],
    /// A write that has failed after this time may still be retried.
    pub settled_until: Duration,
}

/// What the evidence shows.
#[derive(Default, Debug)]
pub(crate) struct Judgement {
    /// One for each cause, client and topic.
    pub findings: Vec<Finding>,
    /// What cannot be decided yet.
    pub undecided: Vec<String>,
}

impl Evidence<'_> {
    pub fn judge(&self) -> Judgement {
        let mut judgement = Judgement::default();
        if self.transcript.is_full() {
            let sentence = "no causes are named: clients have sent more than the cluster remembers";
            judgement.undecided.push(sentence.to_owned());
            return judgement;
        }

        let is_same_topic = |left: &Log, right: &Log| left.place.topic_id == right.place.topic_id;
        for topic in self.logs.chunk_by(is_same_topic) {
            writes::judge(self, topic, &mut judgement);
        }
        for log in self.logs {
            reads::judge(self, log, &mut judgement);
        }
        judgement
    }
}

impl Judgement {
    /// Adds a finding, or counts its records with an earlier one of its kind.
    pub fn add(&mut self, finding: Finding) {
        let alike = self.findings.iter_mut().find(|other| {
            other.cause == finding.cause
                && other.client == finding.client
                && other.topic == finding.topic
        });
        match alike {
            Some(earlier) => {
                earlier.count += finding.count;
                earlier.records.extend(finding.records);
            }
            None => self.findings.push(finding),
        }
    }

    fn leave_open(&mut self, sentence: String) {
        if !self.undecided.contains(&sentence) {
            self.undecided.push(sentence);
        }
    }
}
