//! What nodes spend and hold, and how much of it they may.

use std::collections::BTreeMap;

use milena_world::Node;

use crate::cluster::Cluster;

/// The large history is this many times the small one.
pub(super) const SCALE: u64 = 10;
/// Trees get deeper and buffers double, so a cost may exceed its proportion by this factor.
const TOLERANCE: u64 = 2;

/// The units of work, each with the amount that counts as noise in one request. Each node has its
/// own timers, such as the one that frees its journal, so the noise is that of one node.
const WORK: [(&str, u64); 3] = [
    ("allocated bytes", 8 << 10),
    ("bytes read", 16 << 10),
    ("turns", 20),
];
/// A restart has the noise of this many requests.
const RESTART_NOISE: u64 = 32;

/// The units of a footprint, each with the amount by which two empty nodes may differ. Buffers
/// keep their largest size, so it is the blocks that show a small leak.
const HELD: [(&str, u64); 5] = [
    ("bytes of memory", 512 << 10),
    ("blocks of memory", 250),
    ("tasks", 5),
    ("files", 10),
    ("bytes of files", 16 << 10),
];
/// The place of the blocks of memory in [`HELD`].
const BLOCKS: usize = 1;
/// A controller keeps the last 64 events of three brokers and three internal topics, a block each.
const LASTING_EVENTS: u64 = 6 * 64;

/// The work of each task, in the units of [`WORK`].
#[derive(Default)]
pub(super) struct Costs(BTreeMap<&'static str, [u64; 3]>);

impl Costs {
    pub(super) fn of(node: &Node) -> Costs {
        let mut work = BTreeMap::new();
        for (task, cost) in node.costs() {
            work.insert(task, [cost.allocated_bytes, cost.read_bytes, cost.turns]);
        }
        Costs(work)
    }

    pub(super) fn add(&mut self, other: &Costs) {
        for (task, more) in &other.0 {
            let sums = self.0.entry(task).or_default();
            *sums = std::array::from_fn(|unit| sums[unit] + more[unit]);
        }
    }

    pub(super) fn since(self, earlier: &Costs) -> Costs {
        self.combine(earlier, |now, before| now - before)
    }

    /// The less of two samples, which leaves out what a task does from time to time.
    pub(super) fn least(self, other: &Costs) -> Costs {
        self.combine(other, u64::min)
    }

    /// Four fifths of these costs.
    pub(super) fn less_a_fifth(self) -> Costs {
        self.combine(&Costs::default(), |own, _| own - own / 5)
    }

    /// Checks the cost of a request against that beside the small history. `percent` is the size
    /// of its response, compared with the one there.
    pub(super) fn is_flat(&self, small: &Costs, percent: u64, nodes: u64) -> Result<(), String> {
        self.check(small, |_, unit, small| {
            TOLERANCE * small * percent / 100 + WORK[unit].1 * nodes
        })
    }

    /// Checks the cost of a restart against those without a history and after the small one.
    pub(super) fn is_linear(&self, empty: &Costs, small: &Costs) -> Result<(), String> {
        self.check(small, |task, unit, small| {
            linear_limit(empty.of_task(task)[unit], small) + WORK[unit].1 * RESTART_NOISE
        })
    }

    fn check(&self, small: &Costs, limit: impl Fn(&str, usize, u64) -> u64) -> Result<(), String> {
        for (task, amounts) in &self.0 {
            for (unit, (name, _)) in WORK.iter().enumerate() {
                let before = small.of_task(task)[unit];
                let after = amounts[unit];
                let limit = limit(task, unit, before);
                if after > limit {
                    return Err(format!(
                        "costs the task `{task}` {before} {name}, and {after} after {SCALE} times the history, which is above the limit of {limit}"
                    ));
                }
            }
        }
        Ok(())
    }

    fn of_task(&self, task: &str) -> [u64; 3] {
        self.0.get(task).copied().unwrap_or_default()
    }

    fn combine(mut self, other: &Costs, combine: fn(u64, u64) -> u64) -> Costs {
        for (task, own) in &mut self.0 {
            let others = other.of_task(task);
            *own = std::array::from_fn(|unit| combine(own[unit], others[unit]));
        }
        self
    }
}

fn linear_limit(empty: u64, small: u64) -> u64 {
    TOLERANCE * (empty + SCALE * small.saturating_sub(empty))
}

/// What all nodes hold. Memory passes from task to task, so only sums are judged.
#[derive(Default)]
pub(super) struct Footprint {
    nodes: u64,
    /// For each unit of [`HELD`], the amount of each task or directory.
    holders: [BTreeMap<String, u64>; 5],
}

impl Footprint {
    pub(super) fn of(cluster: &Cluster) -> Footprint {
        let mut footprint = Footprint::default();
        let [bytes, blocks, tasks, files, file_bytes] = &mut footprint.holders;
        for member in cluster.nodes() {
            footprint.nodes += 1;
            for (task, cost) in member.node.costs() {
                *bytes.entry(task.to_owned()).or_default() += cost.held_bytes;
                *blocks.entry(task.to_owned()).or_default() += cost.held_blocks;
                *tasks.entry(task.to_owned()).or_default() += cost.tasks;
            }

            for disk in member.disks() {
                for path in disk.files() {
                    let (directory, _) = path.split_once('/').unwrap_or((&path, ""));
                    let size = disk.contents(&path).map_or(0, |content| content.len());
                    *files.entry(directory.to_owned()).or_default() += 1;
                    *file_bytes.entry(directory.to_owned()).or_default() += size as u64;
                }
            }
        }
        footprint
    }

    /// Whether so many `requests` since `earlier` have each left something in memory or in a file.
    pub(super) fn has_grown(&self, earlier: &Footprint, requests: u64) -> bool {
        let [bytes, .., file_bytes] = self.sums();
        let [bytes_before, .., file_bytes_before] = earlier.sums();
        let least = requests * size_of::<u64>() as u64;
        bytes >= bytes_before + least || file_bytes >= file_bytes_before + least
    }

    /// Checks it against the footprints without a history and after the small one.
    pub(super) fn is_linear(&self, empty: &Footprint, small: &Footprint) -> Result<(), String> {
        let limits =
            std::array::from_fn(|unit| linear_limit(empty.sums()[unit], small.sums()[unit]));
        self.check(small, limits)
            .map_err(|excess| format!("after {SCALE} times the history, the nodes have {excess}"))
    }

    /// Checks it against the footprint before the history.
    pub(super) fn returns_to(&self, new: &Footprint) -> Result<(), String> {
        // A single node has no failovers, and so holds this task to the usual limit.
        let mut limits = new.sums();
        if self.nodes > 1 {
            let growth = self.growth(new, BLOCKS, "controller");
            limits[BLOCKS] += growth.min(LASTING_EVENTS * self.nodes);
        }

        self.check(new, limits)
            .map_err(|excess| format!("when all is deleted or expired, the nodes have {excess}"))
    }

    fn check(&self, earlier: &Footprint, limits: [u64; 5]) -> Result<(), String> {
        for (unit, (name, noise)) in HELD.iter().enumerate() {
            let sum = self.sums()[unit];
            if sum <= limits[unit] + noise * self.nodes {
                continue;
            }

            let holders = self.holders[unit].keys();
            let growths = holders.map(|holder| (self.growth(earlier, unit, holder), holder));
            let (growth, holder) = growths.max().expect("the sum is not zero");
            let before = earlier.sums()[unit];
            return Err(format!(
                "{sum} {name} instead of {before}; `{holder}` has {growth} more"
            ));
        }
        Ok(())
    }

    fn growth(&self, earlier: &Footprint, unit: usize, holder: &str) -> u64 {
        let amount = |of: &Footprint| of.holders[unit].get(holder).copied().unwrap_or(0);
        amount(self).saturating_sub(amount(earlier))
    }

    fn sums(&self) -> [u64; 5] {
        self.holders
            .each_ref()
            .map(|amounts| amounts.values().sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn megabytes(count: u64) -> Costs {
        Costs([("task", [count << 20, 0, 0])].into())
    }

    fn blocks(task: &str, count: u64) -> Footprint {
        let mut footprint = Footprint {
            nodes: 1,
            ..Footprint::default()
        };
        footprint.holders[1].insert(task.to_owned(), count);
        footprint
    }

    #[test]
    fn a_request_may_cost_more_only_if_its_response_has_grown() {
        assert_eq!(megabytes(10).is_flat(&megabytes(1), 1_000, 3), Ok(()));
        let excess = megabytes(10).is_flat(&megabytes(1), 100, 3).unwrap_err();
        assert!(excess.contains("`task`"), "{excess}");
    }

    #[test]
    fn a_fixed_cost_does_not_hide_a_quadratic_one() {
        let check = |large| megabytes(large).is_linear(&megabytes(50), &megabytes(51));
        assert_eq!(check(60), Ok(()));
        assert!(check(150).is_err());

        let check = |large| blocks("a", large).is_linear(&blocks("a", 500), &blocks("a", 600));
        assert_eq!(check(1_500), Ok(()));
        assert!(check(10_500).is_err());
    }

    #[test]
    fn one_block_for_each_name_is_a_leftover() {
        let check = |count| blocks("a", count).returns_to(&blocks("a", 1_000));
        assert_eq!(check(1_100), Ok(()));
        assert!(check(1_300).is_err());
    }
}
