//! The journal of simulated nodes. In the text of a plan or a scenario it is off unless the text
//! switches it on, so that a fault for the sync of a segment meets the next commit.

use super::{Args, Plan};

/// The property that switches it on.
pub const ENABLE: &str = "milena.log.journal.enable";
/// The property with its largest size.
pub const BYTES: &str = "milena.log.journal.bytes";
/// The size in simulations, unless they give another. Simulated disks are in memory, and a node
/// with the default size would begin by writing megabytes of zeroes.
const SMALL: u64 = 256 << 10;

/// The lines of properties for a small journal. Later lines may replace them.
pub fn small_journal(is_enabled: bool) -> String {
    format!("{ENABLE}={is_enabled}\n{BYTES}={SMALL}\n")
}

impl Plan {
    /// The same plan with the journal on, as on a real node, at each start that does not switch it off.
    #[must_use]
    pub fn with_journal(mut self) -> Plan {
        if self.knobs.is_empty() {
            self.knobs.push(Args::new());
        }
        for knobs in &mut self.knobs {
            if !knobs.has(ENABLE) {
                *knobs = std::mem::take(knobs).with(ENABLE, true);
            }
        }
        self
    }

    /// Whether any start of a node switches the journal on.
    pub(crate) fn has_journal(&self) -> bool {
        self.knobs
            .iter()
            .any(|knobs| knobs.get(ENABLE).unwrap_or(false))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_journal_is_added_to_each_start_that_does_not_refuse_it() {
        assert!(!Plan::default().has_journal());
        assert!(Plan::default().with_journal().has_journal());

        let enable = |is_enabled: bool| Args::new().with(ENABLE, is_enabled);
        let plan = Plan {
            knobs: vec![Args::new(), enable(false)],
            ..Plan::default()
        };
        assert_eq!(plan.with_journal().knobs, [enable(true), enable(false)]);
    }
}
