//! Which seeds pass without a planted bug. All planted bugs use the same ranges of seeds, so
//! results are kept under cargo's target directory and used again. They are valid for one commit
//! only.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::PlantedBug;
use super::copy::folder;
use crate::campaign::{Pool, Report, Request};

/// Results are saved after this many seeds.
const BATCH: usize = 200;

/// The first check that each seed fails; an empty text for a seed that passes.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Baseline {
    commit: String,
    seeds: BTreeMap<u64, String>,
}

/// The results for the focus and the size of cluster with which `bug` is searched.
fn file(root: &Path, bug: &PlantedBug) -> PathBuf {
    folder(root).join(format!("clean-{}-{}.json", bug.subject(), bug.nodes))
}

impl Baseline {
    fn load(root: &Path, commit: &str, bug: &PlantedBug) -> Baseline {
        let text = fs::read_to_string(file(root, bug)).unwrap_or_default();
        let known: Baseline = serde_json::from_str(&text).unwrap_or_default();

        // uncommitted sources may differ from one call to the next
        let same = known.commit == commit && !commit.ends_with('+');
        if same {
            known
        } else {
            Baseline {
                commit: commit.to_owned(),
                ..Baseline::default()
            }
        }
    }

    fn save(&self, root: &Path, bug: &PlantedBug) -> Result<(), String> {
        let file = file(root, bug);
        let text = serde_json::to_string(self).map_err(|error| error.to_string())?;
        let written = fs::create_dir_all(folder(root)).and_then(|()| fs::write(&file, text));
        written.map_err(|error| format!("{}: {error}", file.display()))
    }
}

/// Runs `seeds` with the sources as they are at `commit`, without the bug. Returns the first seed
/// that fails the bug's check anyway, so that the check does not prove the bug. A seed that
/// fails another check first is run again for this check alone. `report` gets how many seeds are
/// done, of how many.
pub(super) fn check_without_bug(
    (root, commit): (&Path, &str),
    bug: &PlantedBug,
    seeds: impl Iterator<Item = u64>,
    pool: &mut Pool,
    mut report: impl FnMut(u64, u64),
) -> Result<Option<u64>, String> {
    let request = |seed: &u64| bug.request(*seed);
    let mut baseline = Baseline::load(root, commit, bug);
    let wanted: Vec<u64> = seeds.collect();
    let missing: Vec<u64> = wanted
        .iter()
        .copied()
        .filter(|seed| !baseline.seeds.contains_key(seed))
        .collect();

    let mut done = 0;
    for batch in missing.chunks(BATCH) {
        let work: Vec<Request> = batch.iter().map(request).collect();
        let take = |_: usize, result: Report| {
            let failed = result.broken.map(|broken| broken.rule).unwrap_or_default();
            baseline.seeds.insert(result.seed, failed);
            done += 1;
            report(done, missing.len() as u64);
            true
        };
        pool.run(work.into_iter(), take)
            .map_err(|error| error.to_string())?;
        baseline.save(root, bug)?;
    }

    for seed in wanted {
        let failed_check = &baseline.seeds[&seed];
        if failed_check.is_empty() {
            continue;
        }
        if *failed_check == bug.check {
            return Ok(Some(seed));
        }

        let request = Request {
            only: Some(bug.check.clone()),
            ..request(&seed)
        };
        let found = pool.first([request].into_iter(), |report| bug.is_found_by(report));
        if found.map_err(|error| error.to_string())?.is_some() {
            return Ok(Some(seed));
        }
    }

    Ok(None)
}
