//! A replay of the journal only writes what the segments have already. An entry that still counts
//! after its log was truncated or cleaned would bring old records back at the next crash, or write
//! them over newer ones. This oracle does not wait for that crash.

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "stale-journal",
    promise: "The journal has no entry for a replay that differs from its segment",
    guarantees: &["L15"],
    observes: &["JournalCompared"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(StaleJournal)
}

struct StaleJournal;

impl Oracle for StaleJournal {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::JournalCompared { stale: Some(place) } => Err(format!(
                "a replay of the journal would write other bytes than there are to {place}"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn an_entry_that_differs_from_its_segment_is_reported() {
        let compared = |stale| Observation::JournalCompared { stale };
        assert!(fires(&[compared(None)]).is_empty());

        let stale = Some("t0-0/00000000000000000000.log at 72".to_owned());
        assert_eq!(fires(&[compared(stale)]), ["stale-journal"]);
    }
}
