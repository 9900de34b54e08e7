//! A client that ignores its throttle time gains nothing: the broker does not answer its connection
//! before that time is over (A6).

use std::sync::Arc;

use crate::excuses::Excuses;
use crate::observation::{Observation, OfAccess};
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "security-mute",
    promise: "A broker does not answer a connection before its throttle time is over",
    guarantees: &["A6"],
    observes: &["Held"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Mute { clock_speed: 1.0 })
}

struct Mute {
    /// How fast the clock of a broker may run.
    clock_speed: f64,
}

impl Oracle for Mute {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.clock_speed = 1.0 + excuses.fastest_drift_ppm() as f64 / 1e6;
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Access(
                held @ OfAccess::Held {
                    throttle, after, ..
                },
            ) if after.mul_f64(self.clock_speed) < *throttle => {
                Err(format!("a throttled connection was served: {held}"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::oracle::history::fires;

    #[test]
    fn an_answer_within_the_throttle_time_is_reported() {
        let held = |after_ms| {
            Observation::Access(OfAccess::Held {
                node: "n1".to_owned(),
                throttle: Duration::from_secs(1),
                after: Duration::from_millis(after_ms),
            })
        };

        assert!(fires(&[held(1_001)]).is_empty());
        assert_eq!(fires(&[held(500)]), ["security-mute"]);
    }
}
