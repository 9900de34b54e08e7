//! The risky settings that requests show, whether or not they have done harm yet.

use std::collections::BTreeSet;

use super::{Action, Cause, Transcript};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Risk {
    WeakAcks,
    NoIdempotence,
    BeginsAtEnd,
    ReadsUncommitted,
}

/// Each risk with the `client.id` that takes it.
pub(crate) fn risks(transcript: &Transcript) -> BTreeSet<(Risk, &str)> {
    let mut risks = BTreeSet::new();
    let mut asked_for_end = BTreeSet::new();
    let mut asked_for_start = BTreeSet::new();
    let mut committed = BTreeSet::new();

    for event in &transcript.events {
        let client = event.sender.client.as_str();
        match &event.action {
            Action::Wrote(write) if write.acks != -1 => risks.insert((Risk::WeakAcks, client)),
            Action::Wrote(write) if write.sequence.is_none() => {
                risks.insert((Risk::NoIdempotence, client))
            }
            Action::Fetched {
                is_read_committed: false,
                ..
            } => risks.insert((Risk::ReadsUncommitted, client)),
            Action::Committed { .. } => committed.insert(&event.place),
            Action::LookedUp { is_end: true } if !committed.contains(&event.place) => {
                asked_for_end.insert((client, &event.place))
            }
            Action::LookedUp { is_end: false } => asked_for_start.insert((client, &event.place)),
            Action::Began { .. } => {
                // A client that asks for both ends may begin at either.
                let reader = (client, &event.place);
                if !asked_for_end.contains(&reader) || asked_for_start.contains(&reader) {
                    continue;
                }
                risks.insert((Risk::BeginsAtEnd, client))
            }
            _ => continue,
        };
    }
    risks
}

/// Each risk and its cure, in words.
pub(crate) fn warnings(transcript: &Transcript) -> Vec<String> {
    let mut warnings = Vec::new();
    for (risk, client) in risks(transcript) {
        let (cause, what) = match risk {
            Risk::WeakAcks => (
                Cause::WeakAcks,
                "does not wait for all replicas, so a change of leaders can lose records",
            ),
            Risk::NoIdempotence => (
                Cause::NoIdempotence,
                "writes without idempotence, so a retry can double or reorder records",
            ),
            Risk::BeginsAtEnd => (
                Cause::ResetToLatest,
                "begins at the end of the log, so it skips records if it has no committed offset",
            ),
            Risk::ReadsUncommitted => (
                Cause::AbortedRead,
                "would read aborted records, if its input were written in transactions",
            ),
        };
        let cure = cause.cure(client, &[], transcript);
        let who = match client {
            "" => "a client without an id".to_owned(),
            _ => format!("client {client:?}"),
        };
        warnings.push(format!("{who} {what}. {cure}"));
    }
    warnings
}
