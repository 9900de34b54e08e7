//! What a round has seen at one moment, and which of the program's writes explain its results.

use std::collections::BTreeSet;
use std::time::Duration;

use super::TestOptions;
use super::results::{Breach, Difference, Item, Results};
use crate::judge::{Action, Cause, Evidence, Finding, Log, Transcript};

const LOST_WRITES: [Cause; 4] = [
    Cause::WeakAcks,
    Cause::LostByCluster,
    Cause::FailedWrite,
    Cause::AbortedWrite,
];

/// The state of a round during a silence of the program.
pub(super) struct Look {
    pub transcript: Transcript,
    pub logs: Vec<Log>,
    pub results: Results,
    pub silence: Duration,
    /// Why the results cannot be complete, such as input that no living process has fetched.
    pub pending: Option<String>,
    /// Whether the program has committed all that it reads, or has exited for good.
    pub is_done: bool,
}

impl Look {
    pub fn evidence(&self) -> Evidence<'_> {
        Evidence {
            transcript: &self.transcript,
            logs: &self.logs,
            settled_until: Duration::MAX,
        }
    }

    pub fn has(&self, is_meant: impl Fn(&Action) -> bool) -> bool {
        self.transcript
            .events
            .iter()
            .any(|event| is_meant(&event.action))
    }

    pub fn subscriptions(&self) -> BTreeSet<(String, String)> {
        let commits = self.transcript.commits.keys();
        commits
            .map(|(group, place)| (group.clone(), place.topic().to_owned()))
            .collect()
    }
}

/// The write that has lost one of the missing results.
pub(super) fn lost_write(
    look: &Look,
    difference: &Difference,
    options: &TestOptions,
) -> Option<Finding> {
    matching(look, difference, Breach::Missing, &LOST_WRITES, options)
}

/// The finding of the wire that has one of `causes`, and is about a result that shows `breach`.
pub(super) fn matching(
    look: &Look,
    difference: &Difference,
    breach: Breach,
    causes: &[Cause],
    options: &TestOptions,
) -> Option<Finding> {
    let wanted = BTreeSet::from_iter(difference.items(breach));
    for mut finding in look.evidence().judge().findings {
        // A write that died with its process could not be sent again.
        let was_refused = || {
            look.has(|action| matches!(action, Action::Wrote(write) if write.answer.is_refused()))
        };
        let was_restarted = look.transcript.peers.iter().any(|peer| peer.start > 1);
        let has_died = finding.cause == Cause::FailedWrite && was_restarted && !was_refused();
        if has_died || !causes.contains(&finding.cause) {
            continue;
        }

        let mut items = finding
            .records
            .iter()
            .map(|record| Item::of_record(&finding.topic, record, &options.ignored));
        if let Some(item) = items.find(|item| wanted.contains(item)) {
            finding.what = difference.describe(breach, Some(&item));
            return Some(finding);
        }
    }
    None
}
