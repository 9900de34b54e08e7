//! Parallel reads from the store must not fill a broker's memory (KAFKA-19763). The store sees
//! what a broker downloads at once, and all of that must fit into the broker's cache.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;
use crate::plan::tiering::CACHE_BYTES;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-memory",
    promise: "A broker never downloads more at once than its cache holds, however many consumers \
              read from the store",
    guarantees: &["T6"],
    observes: &["Downloaded"],
    holds: ALWAYS,
};

/// The size of the cache, unless a plan sets it.
const DEFAULT_BYTES: u64 = 64 << 20;

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let sizes = plan.knobs.iter();
    let largest = sizes
        .map(|knobs| knobs.get(CACHE_BYTES).unwrap_or(DEFAULT_BYTES))
        .max();
    Box::new(Memory {
        limit: largest.unwrap_or(DEFAULT_BYTES),
    })
}

struct Memory {
    limit: u64,
}

impl Oracle for Memory {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Downloaded { peak_bytes } if *peak_bytes > self.limit => Err(format!(
                "a broker downloaded {peak_bytes} bytes at once, and {CACHE_BYTES} is {}",
                self.limit
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::{fires_in, plan};
    use crate::plan::Args;

    #[test]
    fn downloads_beyond_the_cache_are_reported() {
        let mut plan = plan();
        plan.knobs = vec![Args::new().with(CACHE_BYTES, 100)];
        let fires = |peak_bytes| fires_in(&plan, &[Observation::Downloaded { peak_bytes }]);

        assert!(fires(100).is_empty());
        assert_eq!(fires(101), ["tier-memory"]);
    }
}
