//! Floors: how often a campaign must have reached something, so that a run without failures means
//! something. They are in `sim/floors.toml`.

use super::{Settings, Tally};

/// The least number of runs for the floors of rare events.
const RARE_RUNS: u64 = 10_000;

/// One floor: what a sum must reach, and what it reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Floor {
    /// The sum's name in the tally.
    pub name: String,
    /// What it has to reach.
    pub least: u64,
    /// What it reached.
    pub reached: u64,
}

impl Floor {
    /// Whether it was reached.
    pub fn holds(&self) -> bool {
        self.reached >= self.least
    }
}

/// Compares `tally` with the floors in `settings`. `[per-run]` has averages. `[runs-per-1000]` and,
/// for long campaigns, `[runs-per-10000]` have numbers of runs in which something happened at all.
/// Campaigns of several nodes have their own sections.
pub fn check(settings: &Settings, tally: &Tally, nodes: u16) -> Vec<Floor> {
    let runs = tally.runs;
    let of = |section: &str| {
        if nodes == 1 {
            section.to_owned()
        } else {
            format!("cluster-{section}")
        }
    };

    let sums = settings.numbers(&of("per-run")).map(|(name, least)| Floor {
        name: format!("{name}, a run"),
        least,
        reached: tally.get(name).0 / runs.max(1),
    });

    let rates = settings
        .numbers(&of("runs-per-1000"))
        .map(|(name, least)| Floor {
            name: format!("{name}, runs of 1000"),
            least,
            reached: tally.get(name).1 * 1000 / runs.max(1),
        });

    // rare events need a long campaign
    let rare = settings
        .numbers(&of("runs-per-10000"))
        .filter(|_| runs >= RARE_RUNS)
        .map(|(name, least)| Floor {
            name: format!("{name}, runs of 10000"),
            least,
            reached: tally.get(name).1 * 10_000 / runs.max(1),
        });
    sums.chain(rates).chain(rare).collect()
}

/// A table with one line for each floor.
pub fn table(floors: &[Floor]) -> String {
    let width = floors
        .iter()
        .map(|floor| floor.name.chars().count())
        .max()
        .unwrap_or(0);

    let line = |floor: &Floor| {
        let Floor {
            name,
            least,
            reached,
        } = floor;
        let verdict = if floor.holds() { "" } else { "  BELOW" };
        format!("{name:<width$}  {reached:>9}  floor {least:>6}{verdict}\n")
    };
    floors.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_floor_above_the_tally_fails() {
        let settings =
            Settings::read("[per-run]\n\"events\" = 1\n[runs-per-1000]\n\"virtual seconds\" = 0\n");
        let floors = check(&settings.unwrap(), &Tally::default(), 1);
        assert_eq!(
            floors.iter().map(Floor::holds).collect::<Vec<_>>(),
            [false, true]
        );
        assert!(table(&floors).contains("BELOW"));
    }
}
