//! The core: the nodes that must make progress while other nodes or links stay broken. If there is
//! no core, nothing is required, and a partition with too few replicas in it may stop. Pure, for
//! any number of nodes.

use std::collections::BTreeSet;

use crate::plan::Plan;

/// What is broken.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Broken {
    /// Nodes that are down, paused or without their disk.
    pub dead: BTreeSet<usize>,
    /// Directions in which nothing passes: from, to.
    pub cut: BTreeSet<(usize, usize)>,
}

impl Broken {
    /// Whether two nodes reach each other in both directions.
    fn joined(&self, node: usize, other: usize) -> bool {
        !self.cut.contains(&(node, other)) && !self.cut.contains(&(other, node))
    }
}

/// The nodes that must elect a leader and serve: a majority of `voters` that are alive and all
/// reach each other. It is the largest one, then the one with the lowest numbers. `None` if there
/// is no such majority.
pub fn core(voters: &[usize], broken: &Broken) -> Option<BTreeSet<usize>> {
    let connected = largest_connected(voters, broken);
    (connected.len() * 2 > voters.len()).then_some(connected)
}

/// The core of the nodes of `plan`. With separate controllers, it is their core and the most brokers
/// that reach it and each other. The brokers need not be a majority.
pub fn core_of(plan: &Plan, broken: &Broken) -> Option<BTreeSet<usize>> {
    let voters: Vec<usize> = plan.voters().map(usize::from).collect();
    let quorum = core(&voters, broken)?;
    if plan.controllers == 0 {
        return Some(quorum);
    }

    let brokers: Vec<usize> = (0..usize::from(plan.nodes))
        .filter(|broker| quorum.iter().all(|voter| broken.joined(*broker, *voter)))
        .collect();
    Some(&quorum | &largest_connected(&brokers, broken))
}

/// The most of `nodes` that are alive and all reach each other, then those with the lowest numbers.
fn largest_connected(nodes: &[usize], broken: &Broken) -> BTreeSet<usize> {
    assert!(
        nodes.len() <= 16,
        "all subsets are tried, which only works for small quorums"
    );

    let mut connected = Vec::new();
    for bits in 0_u32..1 << nodes.len() {
        let mut set = BTreeSet::new();
        for (index, node) in nodes.iter().enumerate() {
            if bits >> index & 1 == 1 {
                set.insert(*node);
            }
        }

        let reaches_all = |node: &usize| set.iter().all(|other| broken.joined(*node, *other));
        if set.is_disjoint(&broken.dead) && set.iter().all(reaches_all) {
            connected.push(set);
        }
    }

    connected
        .into_iter()
        .min_by_key(|set| (nodes.len() - set.len(), set.clone()))
        .unwrap_or_default()
}

/// Whether a partition must accept records with acks=all: enough of its replicas with all committed
/// records are in the core.
pub fn must_take_records(core: &BTreeSet<usize>, eligible: &[usize], min_isr: usize) -> bool {
    let in_core = eligible.iter().filter(|replica| core.contains(replica));
    in_core.count() >= min_isr.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken(dead: &[usize], cut: &[(usize, usize)]) -> Broken {
        Broken {
            dead: dead.iter().copied().collect(),
            cut: cut.iter().copied().collect(),
        }
    }

    fn found(dead: &[usize], cut: &[(usize, usize)]) -> Option<Vec<usize>> {
        core(&[1, 2, 3], &broken(dead, cut)).map(|set| set.into_iter().collect())
    }

    #[test]
    fn a_connected_majority_is_the_core() {
        assert_eq!(found(&[], &[]), Some(vec![1, 2, 3]));
        assert_eq!(found(&[2], &[]), Some(vec![1, 3]));
        assert_eq!(core(&[1], &Broken::default()), Some([1].into()));
    }

    #[test]
    fn there_is_no_core_without_a_connected_majority() {
        assert_eq!(found(&[1, 3], &[]), None);
        assert_eq!(found(&[3], &[(1, 2)]), None);
        assert_eq!(core(&[1], &broken(&[1], &[])), None);
        assert_eq!(
            core(&[1, 2], &broken(&[2], &[])),
            None,
            "half is not a majority"
        );
    }

    #[test]
    fn a_link_in_one_direction_is_not_enough() {
        // node 1 hears no other node, and must not stop 2 and 3 (C7)
        assert_eq!(found(&[], &[(2, 1), (3, 1)]), Some(vec![2, 3]));
        assert_eq!(
            found(&[], &[(1, 2)]),
            Some(vec![1, 3]),
            "the lowest of equally large ones"
        );
    }

    #[test]
    fn with_separate_controllers_one_broker_is_enough() {
        let plan = Plan {
            nodes: 3,
            controllers: 1,
            ..Plan::default()
        };
        assert_eq!(core_of(&plan, &broken(&[0, 1], &[])), Some([2, 3].into()));
        assert_eq!(
            core_of(&plan, &broken(&[0], &[(3, 1)])),
            Some([2, 3].into())
        );
        assert_eq!(core_of(&plan, &broken(&[3], &[])), None);
    }

    #[test]
    fn a_partition_may_stop_if_too_few_replicas_are_in_the_core() {
        let core = [1, 2].into();
        assert!(must_take_records(&core, &[1, 2, 3], 2));
        assert!(!must_take_records(&core, &[2, 3], 2));
        assert!(!must_take_records(&core, &[3], 0), "a leader is needed");
    }
}
