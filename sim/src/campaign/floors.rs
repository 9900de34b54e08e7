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
    let runs = tally.runs.max(1);
    let prefix = if nodes == 1 { "" } else { "cluster-" };
    let mut floors = Vec::new();

    for (name, least) in settings.numbers(&format!("{prefix}per-run")) {
        let (sum, _) = tally.get(name);
        floors.push(Floor {
            name: format!("{name}, a run"),
            least,
            reached: sum / runs,
        });
    }

    // Rare events need a long campaign.
    let scales: &[u64] = if runs >= RARE_RUNS {
        &[1000, 10_000]
    } else {
        &[1000]
    };
    for scale in scales {
        for (name, least) in settings.numbers(&format!("{prefix}runs-per-{scale}")) {
            let (_, runs_with_it) = tally.get(name);
            floors.push(Floor {
                name: format!("{name}, runs of {scale}"),
                least,
                reached: runs_with_it * scale / runs,
            });
        }
    }

    floors
}

/// A table with one line for each floor.
pub fn table(floors: &[Floor]) -> String {
    let width = floors
        .iter()
        .map(|floor| floor.name.chars().count())
        .max()
        .unwrap_or(0);

    let mut table = String::new();
    for floor in floors {
        let Floor {
            name,
            least,
            reached,
        } = floor;
        let verdict = if floor.holds() { "" } else { "  BELOW" };
        table += &format!("{name:<width$}  {reached:>9}  floor {least:>6}{verdict}\n");
    }
    table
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
