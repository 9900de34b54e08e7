//! The measurements of a planted bug, kept beside it. They are saved while they are made, so that
//! an interrupted measurement continues where it stopped.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use milena_world::digest;
use serde::{Deserialize, Serialize};

use super::{FOLDER, PlantedBug};

/// In how many ranges of seeds a bug is searched.
pub const RANGES: u64 = 20;
/// The first seed of the first range. It was chosen before any bug was measured.
pub const FIRST_SEED: u64 = 10_000_000;
/// The distance between the starts of two ranges; larger than any range.
const DISTANCE: u64 = 10_000;

/// What was measured of a bug.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Record {
    /// The commit that was measured.
    pub commit: String,
    /// A digest of the patch.
    pub patch: String,
    /// The length of a range.
    pub seeds: u64,
    /// Whether the unit tests of the changed crates pass with the bug.
    pub passes_unit_tests: Option<bool>,
    /// Whether the seeds that fail the check with the bug pass that check without it.
    pub clean: Option<bool>,
    /// Whether a failure was shrunk.
    pub shrunk: bool,
    /// For each range so far: after how many seeds the check failed; nothing if it did not.
    pub found_after: Vec<Option<u64>>,
}

/// The file with the record of `bug`.
fn record_file(root: &Path, bug: &PlantedBug) -> PathBuf {
    root.join(FOLDER).join(&bug.id).join("measured.json")
}

/// The plan of a shrunk failure of `bug`.
pub fn shrunk_file(root: &Path, bug: &PlantedBug) -> PathBuf {
    root.join(FOLDER).join(&bug.id).join("shrunk.plan")
}

/// The first `count` seeds of range `number`.
pub(super) fn range(number: u64, count: u64) -> Range<u64> {
    let from = FIRST_SEED + number * DISTANCE;
    from..from.saturating_add(count)
}

impl Record {
    /// The saved record of `bug`, or an empty one.
    pub fn load(root: &Path, bug: &PlantedBug) -> Record {
        let text = fs::read_to_string(record_file(root, bug)).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// The saved record if it was made with this commit and patch, else a new one.
    pub(super) fn resume(root: &Path, bug: &PlantedBug, commit: &str) -> Record {
        let fresh = Record {
            commit: commit.to_owned(),
            patch: format!("{:016x}", digest(bug.patch_text.as_bytes())),
            seeds: bug.seeds,
            ..Record::default()
        };
        let saved = Record::load(root, bug);

        // uncommitted sources may differ from one call to the next
        let is_committed = !commit.ends_with('+');
        if !is_committed || saved.commit != fresh.commit || saved.patch != fresh.patch {
            return fresh;
        }
        if saved.seeds == bug.seeds {
            return saved;
        }

        // Only the result of the unit tests does not depend on the length of a range.
        Record {
            passes_unit_tests: saved.passes_unit_tests,
            ..fresh
        }
    }

    pub(super) fn save(&self, root: &Path, bug: &PlantedBug) -> Result<(), String> {
        let file = record_file(root, bug);
        let text = serde_json::to_string(self).map_err(|error| error.to_string())?;
        fs::write(&file, text + "\n").map_err(|error| format!("{}: {error}", file.display()))
    }

    /// The median number of seeds until the check fails. A range without a failure counts as
    /// infinite; nothing if the median is.
    pub fn median(&self) -> Option<u64> {
        let mut seeds: Vec<u64> = self
            .found_after
            .iter()
            .map(|seeds| seeds.unwrap_or(u64::MAX))
            .collect();
        seeds.sort_unstable();

        // of an even number the larger of the two in the middle
        seeds
            .get(seeds.len() / 2)
            .copied()
            .filter(|median| *median < u64::MAX)
    }

    /// In how many ranges the bug was not found.
    pub fn misses(&self) -> usize {
        self.found_after
            .iter()
            .filter(|seeds| seeds.is_none())
            .count()
    }

    /// Whether every measurement was made.
    pub fn is_complete(&self) -> bool {
        self.found_after.len() as u64 == RANGES
            && self.clean.is_some()
            && self.passes_unit_tests.is_some()
    }

    /// Whether the simulator finds the bug, only with the bug in the sources, and unit tests do not
    /// find it.
    pub fn counts(&self) -> bool {
        self.is_complete()
            && self.passes_unit_tests == Some(true)
            && self.clean == Some(true)
            && self.median().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(seeds: &[Option<u64>]) -> Record {
        Record {
            found_after: seeds.to_vec(),
            ..Record::default()
        }
    }

    #[test]
    fn misses_count_as_infinite_in_the_median() {
        assert_eq!(record(&[Some(3), Some(1), Some(9)]).median(), Some(3));
        assert_eq!(record(&[Some(3), None, Some(1), Some(9)]).median(), Some(9));
        assert_eq!(record(&[None, None, Some(1)]).median(), None);
        assert_eq!(record(&[None, None, Some(1)]).misses(), 2);
    }
}
