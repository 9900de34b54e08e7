//! Which worker runs which task. Tasks stay where they are as far as the balance allows, and a task
//! that moves gets its new owner only after the old one has stopped it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// A task of a connector.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct TaskId {
    pub connector: String,
    pub task: usize,
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.connector, self.task)
    }
}

/// What a worker says when it joins its group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Member {
    /// Its address, which several workers may share.
    pub worker_id: String,
    /// The tasks that it runs, may start, or is still stopping.
    pub held: BTreeSet<TaskId>,
}

/// What the leader sends to all members.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Assignment {
    /// The version of the configurations that the leader saw.
    pub version: i64,
    /// The worker id of the leader.
    pub leader: String,
    /// The tasks of each member id.
    pub members: BTreeMap<String, Member>,
    /// Tasks that a worker must stop first. Another rebalance follows.
    pub withheld: BTreeSet<TaskId>,
}

impl Assignment {
    /// Spreads `wanted` over `members`, so that their numbers of tasks differ by at most one.
    pub fn new(members: &BTreeMap<String, Member>, wanted: &BTreeSet<TaskId>) -> Assignment {
        // The members that hold the most come first, and get the larger quotas.
        let mut order: Vec<(&String, &Member)> = members.iter().collect();
        order.sort_by_cached_key(|(_, member)| {
            std::cmp::Reverse(member.held.intersection(wanted).count())
        });
        let member_count = order.len().max(1);
        let quota = |rank: usize| {
            let takes_remainder = rank < wanted.len() % member_count;
            wanted.len() / member_count + usize::from(takes_remainder)
        };

        // Each member keeps what it holds, up to its quota.
        let mut free = wanted.clone();
        let mut kept: Vec<BTreeSet<TaskId>> = Vec::new();
        for (rank, (_, member)) in order.iter().enumerate() {
            let mut tasks = BTreeSet::new();
            for task in &member.held {
                if tasks.len() < quota(rank)
                    && let Some(task) = free.take(task)
                {
                    tasks.insert(task);
                }
            }
            kept.push(tasks);
        }

        // A task that is held but no longer wanted must be stopped.
        let held: BTreeSet<&TaskId> = members.values().flat_map(|member| &member.held).collect();
        let mut withheld: BTreeSet<TaskId> = held
            .iter()
            .copied()
            .filter(|task| !wanted.contains(task))
            .cloned()
            .collect();

        // The rest goes to the members with the fewest tasks. A task that another member still
        // holds takes its place there, but is assigned only by the next rebalance.
        let mut loads: Vec<usize> = kept.iter().map(BTreeSet::len).collect();
        for task in free {
            let with_room = (0..order.len()).filter(|rank| loads[*rank] < quota(*rank));
            let Some(rank) = with_room.min_by_key(|rank| loads[*rank]) else {
                break;
            };

            loads[rank] += 1;
            if held.contains(&task) {
                withheld.insert(task);
            } else {
                kept[rank].insert(task);
            }
        }

        let mut assigned = BTreeMap::new();
        for ((id, member), held) in order.into_iter().zip(kept) {
            let worker_id = member.worker_id.clone();
            assigned.insert(id.clone(), Member { worker_id, held });
        }

        Assignment {
            members: assigned,
            withheld,
            ..Default::default()
        }
    }

    /// All tasks that a worker may be running.
    pub fn tasks(&self) -> impl Iterator<Item = &TaskId> {
        self.members
            .values()
            .flat_map(|member| &member.held)
            .chain(&self.withheld)
    }

    /// The worker id of the owner of `task`.
    pub fn owner(&self, task: &TaskId) -> Option<&str> {
        self.members
            .values()
            .find(|member| member.held.contains(task))
            .map(|member| &*member.worker_id)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;

    fn tasks(numbers: BTreeSet<usize>) -> BTreeSet<TaskId> {
        numbers
            .into_iter()
            .map(|task| TaskId {
                connector: "c".to_owned(),
                task,
            })
            .collect()
    }

    proptest! {
        #[test]
        fn tasks_move_only_when_stopped_and_are_balanced_after_two_rounds(
            held in vec(btree_set(0..12usize, 0..8), 1..5),
            wanted in btree_set(0..12usize, 0..12),
        ) {
            let mut members = BTreeMap::new();
            for (id, held) in held.into_iter().enumerate() {
                let member = Member { held: tasks(held), ..Default::default() };
                members.insert(id.to_string(), member);
            }
            let wanted = tasks(wanted);

            let first = Assignment::new(&members, &wanted);
            for (id, member) in &first.members {
                for new in member.held.difference(&members[id].held) {
                    prop_assert!(members.values().all(|other| !other.held.contains(new)));
                }
            }
            let second = Assignment::new(&first.members, &wanted);
            prop_assert!(second.withheld.is_empty());
            let mut all: Vec<&TaskId> = second.tasks().collect();
            all.sort();
            prop_assert_eq!(all, wanted.iter().collect::<Vec<_>>());
            let loads = || second.members.values().map(|member| member.held.len());
            prop_assert!(loads().max() <= loads().min().map(|min| min + 1));
            for (id, member) in &first.members {
                prop_assert!(member.held.is_subset(&second.members[id].held));
            }
        }
    }
}
