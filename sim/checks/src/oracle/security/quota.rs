//! A client is throttled only if it has a quota, and always for a request that is above the quota
//! of a whole window (A6).

use super::model::Model;
use super::timeline::Timeline;
use crate::observation::{Charge, Observation, OfAccess};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::security::QUOTA_SAMPLES;

/// The most seconds over which a rate is measured: a sample may have started before the window.
const WINDOW_SECONDS: u64 = QUOTA_SAMPLES as u64 + 2;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "security-quota",
    promise: "A client is throttled above its quota, and never without one",
    guarantees: &["A6"],
    observes: &["AccessChanged", "Charged"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Quotas(Timeline::new(plan)))
}

struct Quotas(Timeline);

impl Oracle for Quotas {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Some(OfAccess::Charged(charge)) = self.0.follow(seen) else {
            return Ok(());
        };

        if self.0.ever(charge.window, |model| explains(model, charge)) {
            Ok(())
        } else {
            Err(format!("a throttle time contradicts the quotas: {charge}"))
        }
    }
}

fn explains(model: &Model, charge: &Charge) -> bool {
    match model.quota(charge.user, charge.client_id, charge.key) {
        Some(rate) => charge.is_throttled || charge.bytes as u64 <= rate * WINDOW_SECONDS,
        None => !charge.is_throttled,
    }
}

#[cfg(test)]
mod tests {
    use super::super::examples::*;
    use super::*;
    use crate::observation::{AccessChange, EntityName, QuotaEntity};
    use crate::oracle::history::fires;
    use crate::plan::security::PRODUCE_RATE;

    #[test]
    fn a_throttle_time_must_fit_the_quota() {
        let fired = |at, bytes, is_throttled| {
            let entity = QuotaEntity {
                user: EntityName::Default,
                client_id: EntityName::Absent,
            };
            let charge = Charge {
                user: USER,
                client_id: "web",
                key: PRODUCE_RATE,
                bytes,
                is_throttled,
                node: "n1".to_owned(),
                window: window(at, at),
            };
            fires(&[
                changed(
                    10,
                    AccessChange::Quota(entity, PRODUCE_RATE.to_owned(), Some(100)),
                ),
                Observation::Access(OfAccess::Charged(charge)),
            ])
        };

        assert_eq!(fired(10, 1_000, true), ["security-quota"]);
        assert!(fired(11, 1_000, true).is_empty());
        assert!(fired(11, 400, false).is_empty());
        assert_eq!(fired(11, 1_000, false), ["security-quota"]);
    }
}
