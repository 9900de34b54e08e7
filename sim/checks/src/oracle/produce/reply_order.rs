//! Replies on a connection have the order of its requests (D4), whatever their correlation ids are:
//! a client that pipelines takes each reply for the answer to its oldest request.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "reply-order",
    promise: "Replies on a connection have the order of its requests",
    guarantees: &["D4"],
    observes: &["Replied"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ReplyOrder)
}

pub(super) struct ReplyOrder;

impl Oracle for ReplyOrder {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Replied { asked, got } if asked != got => Err(format!(
                "a reply to request {got} came instead of the one to {asked}"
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
    fn reordered_replies_are_reported() {
        assert!(fires(&[Observation::Replied { asked: 3, got: 3 }]).is_empty());
        assert_eq!(
            fires(&[Observation::Replied { asked: 3, got: 6 }]),
            ["reply-order"]
        );
    }
}
