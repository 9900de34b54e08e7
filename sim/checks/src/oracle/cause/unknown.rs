//! A correct client gets no final error for which no oracle knows a cause, such as
//! `UNKNOWN_SERVER_ERROR` or `INVALID_REQUEST` (D9). A user who tries every API provokes most
//! errors, but never that first one.

use milena_types::ErrorCode;

use super::{subject, without_cause};
use crate::observation::{Observation, OfAccess};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-unknown",
    promise: "A correct client gets only such final errors as have a known cause",
    guarantees: &["D9"],
    observes: &["Answered", "UserAnswered"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(UnknownCause)
}

struct UnknownCause;

impl Oracle for UnknownCause {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if let Observation::Access(OfAccess::Answered(answer)) = seen
            && answer.reply.errors.contains(&ErrorCode::UnknownServerError)
        {
            return Err(format!("{answer}, although its request is well-formed"));
        }

        let Observation::Answered(reply) = seen else {
            return Ok(());
        };

        for code in reply.final_errors() {
            if subject(&reply.call, code).is_none() {
                let although = "nothing is known to cause that for a correct client";
                return Err(without_cause(reply, code, although));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::ErrorCode;
    use milena_wire::ApiKey;

    use crate::oracle::cause::history::*;
    use crate::oracle::history::fires;
    use crate::oracle::security::examples::{answer, answered, window};

    #[test]
    fn a_final_error_without_a_subject_is_reported() {
        let fires_with = |code| Wire::default().end(code).fires();
        assert!(fires_with(ErrorCode::NotCoordinator).is_empty());
        assert_eq!(fires_with(ErrorCode::UnknownServerError), ["cause-unknown"]);
        assert_eq!(fires_with(ErrorCode::OffsetOutOfRange), ["cause-unknown"]);
    }

    #[test]
    fn an_unknown_error_for_a_user_is_reported() {
        let errors = [ErrorCode::UnknownServerError];
        let failed = answer(ApiKey::ListGroups, &errors, window(0, 0));
        assert_eq!(fires(&[answered(failed)]), ["cause-unknown"]);
    }
}
