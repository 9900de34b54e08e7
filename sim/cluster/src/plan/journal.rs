//! The journal of simulated nodes. It is off unless a plan or a scenario switches it on, so that a
//! fault for the sync of a segment meets the next commit.

use super::Plan;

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
    /// Whether any start of a node switches the journal on.
    pub(crate) fn has_journal(&self) -> bool {
        self.knobs
            .iter()
            .any(|knobs| knobs.get(ENABLE).unwrap_or(false))
    }
}
