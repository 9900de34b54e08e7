//! The answers that clients got, each with the metadata offsets at which it may have been decided,
//! and their check.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::Offset;
use milena_wire::metadata_record::MetadataRecord;
use milena_world::World;

use super::model::{Fact, Model};
use super::requests::Work;
use crate::companion::Counts;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Phase {
    /// Nodes fail, and the operator changes anything.
    #[default]
    Faults,
    /// All nodes serve, and the operator is about to permit everything.
    Settling,
    /// Everything is permitted, under small quotas.
    Settled,
}

/// An answer of a broker.
#[derive(Debug)]
pub(super) struct Answer {
    pub(super) fact: Fact,
    pub(super) broker: String,
    pub(super) at: Duration,
    /// When the request was sent, the broker had to know all records before this offset.
    pub(super) from: Offset,
    /// When the answer arrived, no broker knew the record at this offset.
    pub(super) to: Offset,
}

#[derive(Default)]
pub(super) struct History {
    pub(super) phase: Phase,
    pub(super) answers: Vec<Answer>,
    /// By user, the mechanisms and passwords that the operator has tried to set, the newest last.
    pub(super) passwords: BTreeMap<&'static str, Vec<(i8, String)>>,
    /// What users have achieved since everything is permitted.
    done: BTreeSet<(&'static str, Work)>,
    counts: Counts,
}

impl History {
    pub(super) fn count(&mut self, event: &'static str) {
        *self.counts.entry(event).or_default() += 1;
    }

    pub(super) fn succeeded(&mut self, user: &'static str, work: Work) {
        if self.phase == Phase::Settled {
            self.done.insert((user, work));
        }
    }

    pub(super) fn missing(&self, user: &'static str) -> Vec<Work> {
        Work::ALL
            .into_iter()
            .filter(|work| !self.done.contains(&(user, *work)))
            .collect()
    }

    /// Fails the run unless some state of the metadata between its offsets explains each answer.
    /// `log` has the records from offset 0 on.
    pub(super) fn judge(
        &mut self,
        world: &World,
        log: &[(Offset, MetadataRecord)],
        is_open: bool,
    ) -> Counts {
        let mut model = Model::new(is_open);

        // each state with the first offset that it does not cover
        let mut states = vec![(Offset::ZERO, model.clone())];
        for (offset, record) in log {
            if model.apply(record) {
                states.push((offset.next(), model.clone()));
            }
        }

        let state_at = |end: Offset| states.partition_point(|(since, _)| *since <= end) - 1;
        for answer in std::mem::take(&mut self.answers) {
            let (earlier, possible) =
                states[..=state_at(answer.to)].split_at(state_at(answer.from));
            let explaining = possible
                .iter()
                .filter(|(_, model)| model.explains(&answer.fact))
                .count();

            if explaining == 0 {
                let check = match answer.fact {
                    Fact::Login { .. } => "security-login",
                    Fact::Access { .. } => "security-access",
                    Fact::Charge { .. } => "security-quota",
                };

                let Answer {
                    fact,
                    broker,
                    at,
                    from,
                    to,
                } = &answer;
                let message = format!(
                    "{broker} answered {fact:?} at {at:?}, against the metadata from {from} to {to}"
                );
                world.fail(check, message);
            }

            if explaining < possible.len() {
                self.count("answers during a change");
            }

            if let Fact::Login {
                user,
                mechanism,
                password,
                is_accepted: false,
            } = &answer.fact
                && earlier
                    .iter()
                    .any(|(_, model)| model.password(user, *mechanism) == Some(password.as_bytes()))
            {
                let exists = possible[0].1.password(user, *mechanism).is_some();
                self.count(if exists {
                    "old passwords refused"
                } else {
                    "deleted users refused"
                });
            }
        }

        self.counts.clone()
    }
}
