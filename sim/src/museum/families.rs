//! Which fault families are needed to find a planted bug: it is searched with these families only,
//! and again with each of them left out.

use std::path::Path;

use super::measure::{EXPLORED, Progress};
use super::record::range;
use super::search::Searcher;
use super::{Build, PlantedBug, RANGES};
use crate::fault::FAMILIES;

/// In how many ranges of seeds each set of families is tried. They follow all other ranges.
const TRIED: u64 = 5;
/// With a family left out, a range is as long as the longest search with it took, and at least this
/// long.
const WITHOUT_MIN: u64 = 30;

/// The sets of families that `bug.toml` lists: each a string of family names with spaces between
/// them.
pub(super) fn sets(listed: &[String]) -> Result<Vec<Vec<String>>, String> {
    let mut sets = Vec::new();
    for text in listed {
        let set: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        let unknown = set
            .iter()
            .find(|name| !FAMILIES.iter().any(|family| family.name == **name));
        if let Some(name) = unknown {
            return Err(format!("no fault family is called {name}"));
        }
        if set.is_empty() || sets.contains(&set) {
            return Err(format!(
                "`families` has `{text}`, which is empty or listed twice"
            ));
        }

        sets.push(set);
    }

    Ok(sets)
}

/// The measurement of a set of families.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct FamilySet {
    /// The families.
    pub families: Vec<String>,
    /// For each range: after how many seeds the bug was found with these families only.
    pub found: Vec<Option<u64>>,
    /// For each family: in how many ranges the bug was found without it.
    pub without: Vec<(String, u64)>,
}

impl FamilySet {
    /// Whether the families together find the bug, and each of them is needed.
    pub fn is_needed(&self) -> bool {
        let found = self.found.iter().flatten().count();
        found * 2 > self.found.len() && self.without.iter().all(|(_, found)| *found == 0)
    }
}

/// Measures the sets of families that `bug` lists, at `commit`.
pub fn measure_families(
    root: &Path,
    bug: &PlantedBug,
    commit: &str,
    jobs: usize,
    report: impl FnMut(Progress<'_>),
) -> Result<Vec<FamilySet>, String> {
    Build::with(root, bug, commit).measure_families(bug, jobs, report)
}

impl Build {
    /// Measures the sets of families that `bug` lists.
    pub fn measure_families(
        &self,
        bug: &PlantedBug,
        jobs: usize,
        mut report: impl FnMut(Progress<'_>),
    ) -> Result<Vec<FamilySet>, String> {
        let mut searcher = self.searcher(bug, jobs)?;
        let mut sets = Vec::new();
        for set in &bug.families {
            report(Progress::Begins("searching with some families only"));
            sets.push(measure(&mut searcher, bug, set, &mut report)?);
        }
        Ok(sets)
    }
}

fn measure(
    searcher: &mut Searcher<'_>,
    bug: &PlantedBug,
    families: &[String],
    report: &mut impl FnMut(Progress<'_>),
) -> Result<FamilySet, String> {
    let mut search_all = |families: &[String], within: u64| {
        let mut found = Vec::new();
        for number in 0..TRIED {
            let seeds = range(RANGES + EXPLORED + number, within);
            let hit = searcher.first(seeds, Some(families))?;
            found.push(hit.map(|(seeds, _)| seeds));
            report(Progress::Done(number + 1, TRIED));
        }

        Ok::<_, String>(found)
    };

    let found = search_all(families, bug.seeds)?;
    let most = found.iter().flatten().max().copied().unwrap_or(0);
    let within = most.clamp(WITHOUT_MIN, bug.seeds.max(WITHOUT_MIN));

    let mut without = Vec::new();
    for family in families {
        let others: Vec<String> = families
            .iter()
            .filter(|other| *other != family)
            .cloned()
            .collect();
        let found = search_all(&others, within)?.iter().flatten().count() as u64;
        without.push((family.clone(), found));
    }

    Ok(FamilySet {
        families: families.to_vec(),
        found,
        without,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_lists_known_families_once() {
        let read =
            |text: &[&str]| sets(&text.iter().map(|set| (*set).to_owned()).collect::<Vec<_>>());
        assert_eq!(
            read(&["kill", "slow-disk stop"]).unwrap(),
            [vec!["kill"], vec!["slow-disk", "stop"]]
        );
        assert!(read(&["kil"]).unwrap_err().contains("kil"));
        assert!(read(&["kill", "kill"]).is_err());
        assert!(read(&[""]).is_err());
    }

    #[test]
    fn a_family_is_not_needed_if_the_bug_is_found_without_it() {
        let set = |found: &[Option<u64>], without: u64| FamilySet {
            found: found.to_vec(),
            without: vec![(String::new(), without)],
            ..FamilySet::default()
        };
        assert!(set(&[Some(1), Some(9), None], 0).is_needed());
        assert!(!set(&[Some(1), Some(9), None], 1).is_needed());
        assert!(!set(&[Some(1), None, None], 0).is_needed());
    }
}
