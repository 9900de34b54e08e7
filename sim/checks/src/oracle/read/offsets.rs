//! The offsets that a fetch returns are contiguous (L1, E6 int-poll-skip): no record is skipped or
//! repeated.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "offsets",
    promise: "A fetch returns every offset from the requested one on",
    guarantees: &["L1"],
    observes: &["Fetched"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Offsets)
}

pub(super) struct Offsets;

impl Oracle for Offsets {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Fetched {
            tp,
            from,
            records,
            next,
            ..
        } = seen
        else {
            return Ok(());
        };

        let mut expected = *from;
        for record in records {
            if record.offset != expected {
                return Err(format!(
                    "a fetch of {tp}@{from} returned {} instead of {expected}",
                    record.offset
                ));
            }
            expected = expected.next();
        }

        if *next != expected {
            return Err(format!(
                "a fetch of {tp}@{from} returned records below {expected} and continues at {next}"
            ));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::history::*;

    #[test]
    fn a_skipped_offset_is_reported() {
        let a = record(2, 0);
        let b = record(2, 1);
        assert_eq!(
            fires(&[sent(a), sent(b), fetched(vec![at(0, a), at(2, b)])]),
            ["offsets"]
        );
    }
}
