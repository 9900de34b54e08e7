//! The counters in the metrics of a node never fall while its process lives (M1). Prometheus would
//! take a fall for a restart, and count everything again.

use std::collections::BTreeMap;

use crate::observation::{Observation, Scrape};
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "counters",
    promise: "No counter in the metrics of a process falls",
    guarantees: &["M1"],
    observes: &["Scraped"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Counters::default())
}

#[derive(Default)]
struct Counters {
    /// The last scrape of each node, and the tick of its answer.
    last: BTreeMap<String, (Scrape, u64)>,
}

impl Oracle for Counters {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Scraped(scrape) = seen else {
            return Ok(());
        };
        let last = self
            .last
            .insert(scrape.node.clone(), (scrape.clone(), tick));
        let Some((earlier, answered)) = last else {
            return Ok(());
        };

        // Scrapes that overlap have no order.
        if earlier.incarnation != scrape.incarnation || scrape.asked < answered {
            return Ok(());
        }

        for (series, value) in &scrape.counters {
            if let Some(before) = earlier.counters.get(series)
                && value < before
            {
                let node = &scrape.node;
                return Err(format!("{series} of {node} fell from {before} to {value}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn scraped(incarnation: u64, asked: u64, value: u64) -> Observation {
        Observation::Scraped(Scrape {
            node: "n1".to_owned(),
            incarnation,
            asked,
            counters: BTreeMap::from([("requests_total".to_owned(), value)]),
        })
    }

    #[test]
    fn a_counter_may_fall_only_with_a_restart() {
        assert!(fires(&[scraped(1, 0, 5), scraped(1, 9, 5), scraped(2, 9, 0)]).is_empty());
        assert_eq!(fires(&[scraped(1, 0, 5), scraped(1, 9, 4)]), ["counters"]);
    }
}
