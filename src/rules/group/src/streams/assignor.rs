//! The sticky assignor. Members get equally many active tasks, give or take one. Within that, a
//! task stays where it is, or goes to a process that has its state. No process gets a task twice,
//! because its threads share one state directory. For standbys, another rack counts more than
//! balance or state.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use milena_config::StreamsGroupConfig;
use milena_probe::always;
use milena_wire::Str;
use milena_wire::messages::streams_group_metadata_value::LastAssignmentConfig;

use super::layout::TaskSet;
use super::member::{Member, Role, Session, Task, Tasks};
use super::racks::Racks;

/// Kafka's name of the assignor.
pub(super) const NAME: &str = "sticky";

/// A task while it is placed. Members and processes are indexes.
#[derive(Default)]
struct Placement {
    is_stateful: bool,
    was_active_on: Option<usize>,
    /// The members that have its state: first those that had it in their target.
    warm: Vec<usize>,
    /// The processes that have got it. The first one runs the active task.
    processes: Vec<usize>,
    /// How many tags the process of the next copy must share with those processes.
    least_overlap: usize,
}

/// The members while they get tasks.
struct Assigner {
    /// The process of each member, and the number of the member in it.
    places: Vec<(usize, usize)>,
    /// The members of each process.
    threads: Vec<Vec<usize>>,
    racks: Racks,
    targets: Vec<Tasks>,
    /// Load, number in the process, member. Of equally loaded members, each process offers one in
    /// turn.
    by_load: BTreeSet<(usize, usize, usize)>,
}

/// The settings on which an assignment depends, as the record of a group has them.
pub(super) fn recorded_settings(config: &StreamsGroupConfig) -> Vec<LastAssignmentConfig> {
    let setting = |key: &'static str, value: String| LastAssignmentConfig {
        key: key.into(),
        value: value.into(),
        ..Default::default()
    };

    let standbys = config.num_standby_replicas.to_string();
    let mut settings = vec![setting("num.standby.replicas", standbys)];
    if !config.rack_aware_tags.is_empty() {
        let keys = config.rack_aware_tags.join(",");
        settings.push(setting("rack.aware.assignment.tags", keys));
    }
    settings
}

/// The next target of each of `members`, with the standbys of each stateful task if there are
/// enough processes. `sessions` are those of the members, in the same order.
pub(super) fn assign(
    members: &[&Member],
    sessions: &[&Session],
    sets: &BTreeMap<Str, TaskSet>,
    config: &StreamsGroupConfig,
) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }

    let mut assigner = Assigner::new(members, &config.rack_aware_tags);
    let mut tasks = placements(members, sessions, sets);
    assigner.place_active(&mut tasks);

    // Only stateful tasks have standbys, and each copy needs a process of its own.
    let standbys = config.num_standby_replicas.min(assigner.threads.len() - 1);
    let active = tasks.len();
    tasks.retain(|(_, placement)| placement.is_stateful);
    let share = (active + tasks.len() * standbys).div_ceil(members.len());
    assigner.place_standbys(&mut tasks, standbys, share);
    assigner.targets
}

/// All tasks, with what the members have of each.
fn placements(
    members: &[&Member],
    sessions: &[&Session],
    sets: &BTreeMap<Str, TaskSet>,
) -> Vec<(Task, Placement)> {
    let mut all = BTreeMap::new();
    for (subtopology, set) in sets {
        for partition in 0..set.count {
            let task = Task {
                subtopology: subtopology.clone(),
                partition,
            };
            let placement = Placement {
                is_stateful: set.is_stateful,
                ..Placement::default()
            };
            all.insert(task, placement);
        }
    }

    for (index, member) in members.iter().enumerate() {
        for (task, role) in &member.target {
            let Some(placement) = all.get_mut(task) else {
                continue;
            };

            placement.warm.push(index);
            if *role == Role::Active {
                placement.was_active_on = Some(index);
            }
        }
    }

    // A restarted process has new members, which report the state on its disk. The one with the highest
    // offset has least to restore (KAFKA-20719).
    let mut reports = Vec::new();
    for (index, session) in sessions.iter().enumerate() {
        for (task, offset) in &session.offsets {
            reports.push((Reverse(offset), index, task));
        }
    }
    reports.sort();
    for (_, index, task) in reports {
        if let Some(placement) = all.get_mut(task) {
            placement.warm.push(index);
        }
    }

    all.into_iter().collect()
}

impl Assigner {
    fn new(members: &[&Member], tag_keys: &[String]) -> Assigner {
        let mut processes: BTreeMap<&Str, Vec<usize>> = BTreeMap::new();
        for (index, member) in members.iter().enumerate() {
            processes
                .entry(&member.profile.process_id)
                .or_default()
                .push(index);
        }

        let threads: Vec<Vec<usize>> = processes.into_values().collect();
        let mut places = vec![(0, 0); members.len()];
        for (process, members) in threads.iter().enumerate() {
            for (number, member) in members.iter().enumerate() {
                places[*member] = (process, number);
            }
        }

        let by_load = places
            .iter()
            .enumerate()
            .map(|(member, (_, number))| (0, *number, member))
            .collect();
        let first_threads: Vec<&Member> = threads.iter().map(|all| members[all[0]]).collect();
        Assigner {
            racks: Racks::new(&first_threads, tag_keys),
            places,
            threads,
            targets: vec![Tasks::new(); members.len()],
            by_load,
        }
    }

    fn load(&self, member: usize) -> usize {
        self.targets[member].len()
    }

    /// Gives `member` the active task, or a standby if the active task is placed already.
    fn give(&mut self, member: usize, task: &Task, placement: &mut Placement) {
        always!(
            self.can_take(member, placement),
            "no process gets a task twice"
        );

        let (process, number) = self.places[member];
        self.by_load.remove(&(self.load(member), number, member));
        let role = if placement.processes.is_empty() {
            Role::Active
        } else {
            Role::Standby
        };
        self.targets[member].insert(task.clone(), role);
        placement.processes.push(process);
        placement.least_overlap = self.racks.least_overlap(&placement.processes);
        self.by_load.insert((self.load(member), number, member));
    }

    fn can_take(&self, member: usize, placement: &Placement) -> bool {
        let (process, _) = self.places[member];
        !placement.processes.contains(&process)
            && self.racks.overlap(process, &placement.processes) == placement.least_overlap
    }

    fn least_loaded(&self, placement: &Placement) -> Option<usize> {
        self.by_load
            .iter()
            .map(|(_, _, member)| *member)
            .find(|member| self.can_take(*member, placement))
    }

    /// A member with fewer than `limit` tasks that has the state of the task, or whose process has
    /// it.
    fn warm(&self, placement: &Placement, limit: usize) -> Option<usize> {
        let holders = placement
            .warm
            .iter()
            .copied()
            .filter(|member| self.can_take(*member, placement));
        let same_process = holders.clone().flat_map(|member| {
            let (process, _) = self.places[member];
            self.threads[process].iter().copied()
        });
        holders
            .chain(same_process)
            .find(|member| self.load(*member) < limit)
    }

    fn place_active(&mut self, tasks: &mut [(Task, Placement)]) {
        // Each member gets `share` tasks, and `extra` members get one more.
        let share = tasks.len() / self.places.len();
        let mut extra = tasks.len() % self.places.len();

        // First tasks stay where they were, then they move to where their state is. In this order
        // of the tasks, a member with too many keeps some of each subtopology.
        tasks.sort_by_key(|(task, _)| task.partition);
        for may_move in [false, true] {
            for (task, placement) in tasks.iter_mut() {
                if !placement.processes.is_empty() {
                    continue;
                }

                let limit = share + usize::from(extra > 0);
                let member = if may_move {
                    self.warm(placement, limit)
                } else {
                    placement
                        .was_active_on
                        .filter(|member| self.load(*member) < limit)
                };

                if let Some(member) = member {
                    if self.load(member) == share {
                        extra -= 1;
                    }
                    self.give(member, task, placement);
                }
            }
        }

        // The rest go to the least loaded members. In this order, the tasks of a subtopology go to
        // different members.
        tasks.sort_by(|(left, _), (right, _)| left.cmp(right));
        for (task, placement) in tasks {
            if placement.processes.is_empty()
                && let Some(member) = self.least_loaded(placement)
            {
                self.give(member, task, placement);
            }
        }
    }

    /// `share` is the number of tasks in all roles up to which a member keeps its standbys.
    fn place_standbys(&mut self, tasks: &mut [(Task, Placement)], standbys: usize, share: usize) {
        for (task, placement) in tasks.iter_mut() {
            while placement.processes.len() <= standbys
                && let Some(member) = self.warm(placement, share)
            {
                self.give(member, task, placement);
            }
        }

        // The rest go to the least loaded members, of which one with the state is preferred.
        for (task, placement) in tasks {
            while placement.processes.len() <= standbys
                && let Some(least) = self.least_loaded(placement)
            {
                let member = self.warm(placement, self.load(least) + 1).unwrap_or(least);
                self.give(member, task, placement);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_config::GroupConfig;
    use milena_wire::messages::streams_group_member_metadata_value::KeyValue;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn config(standbys: usize) -> StreamsGroupConfig {
        StreamsGroupConfig {
            num_standby_replicas: standbys,
            rack_aware_tags: vec!["zone".to_owned()],
            ..GroupConfig::default().streams
        }
    }

    fn member(process: usize) -> Member {
        let mut member = Member::default();
        member.profile.process_id = Str::from(process.to_string());
        member
    }

    /// Assigns, and returns the member of each active task.
    fn run(members: &mut [Member], sets: &[(i32, bool)], standbys: usize) -> BTreeMap<Task, usize> {
        let set = |(id, &(count, is_stateful)): (usize, _)| {
            (id.to_string().into(), TaskSet { count, is_stateful })
        };
        let sets = sets.iter().enumerate().map(set).collect();
        let session = Session::default();
        let sessions = vec![&session; members.len()];
        let targets = assign(
            &Vec::from_iter(&*members),
            &sessions,
            &sets,
            &config(standbys),
        );
        let mut active = BTreeMap::new();
        for (index, target) in targets.into_iter().enumerate() {
            for (task, _) in target.iter().filter(|(_, role)| **role == Role::Active) {
                assert_eq!(
                    active.insert(task.clone(), index),
                    None,
                    "{task:?} is active twice"
                );
            }

            members[index].target = target;
        }

        active
    }

    proptest! {
        #[test]
        fn the_copies_of_a_task_are_in_as_many_zones_as_possible(
            zones in vec(0..3usize, 1..8),
            standbys in 1..3usize,
        ) {
            let mut members = Vec::new();
            for (newest, zone) in zones.iter().enumerate() {
                members.push(member(newest));
                members[newest].profile.client_tags.push(KeyValue {
                    key: "zone".into(),
                    value: zone.to_string().into(),
                    ..Default::default()
                });

                let available = BTreeSet::from_iter(&zones[..=newest]).len();
                for task in run(&mut members, &[(7, true)], standbys).keys() {
                    let holders = (0..=newest).filter(|at| members[*at].target.contains_key(task));
                    let used: Vec<usize> = holders.map(|at| zones[at]).collect();
                    prop_assert_eq!(used.len(), members.len().min(standbys + 1));
                    prop_assert_eq!(BTreeSet::from_iter(used).len(), available.min(standbys + 1));
                }
            }
        }

        #[test]
        fn targets_are_complete_balanced_and_sticky(
            processes in vec(0..4usize, 1..8),
            sets in vec((1..9i32, any::<bool>()), 1..4),
            standbys in 0..3usize,
        ) {
            let mut members = Vec::new();
            let mut before = BTreeMap::new();
            for (newest, process) in processes.iter().enumerate() {
                members.push(member(*process));
                let active = run(&mut members, &sets, standbys);
                let tasks: i32 = sets.iter().map(|(count, _)| count).sum();
                prop_assert_eq!(active.len() as i32, tasks);
                let share = active.len() / members.len();
                for index in 0..members.len() {
                    let load = active.values().filter(|owner| **owner == index).count();
                    prop_assert!((share..=share + 1).contains(&load));
                }
                let moved = before.iter().filter(|(task, owner)| active[*task] != **owner).count();
                prop_assert!(moved <= share, "{moved} tasks moved");
                let distinct: BTreeSet<_> = processes[..=newest].iter().collect();
                let most = (standbys + 1).min(distinct.len());
                for task in active.keys() {
                    let copies = members.iter().filter(|member| member.target.contains_key(task));
                    let copies: Vec<&Str> =
                        copies.map(|member| &member.profile.process_id).collect();
                    let (_, is_stateful) = sets[task.subtopology.parse::<usize>().unwrap()];
                    let expected = if is_stateful { most } else { 1 };
                    prop_assert_eq!(copies.len(), expected);
                    prop_assert_eq!(BTreeSet::from_iter(&copies).len(), expected);
                }
                before = active;
            }
        }
    }

    #[test]
    fn the_task_of_a_lost_member_goes_to_its_standby() {
        for lost in 0..4 {
            let mut members: Vec<Member> = (0..4).map(member).collect();
            let (task, _) = run(&mut members, &[(4, true)], 1)
                .into_iter()
                .find(|(_, at)| *at == lost)
                .unwrap();
            members.remove(lost);

            let standby = members
                .iter()
                .position(|member| member.target.contains_key(&task))
                .unwrap();
            assert_eq!(run(&mut members, &[(4, true)], 1)[&task], standby);
        }
    }

    #[test]
    fn of_two_restarted_processes_the_one_with_newer_state_gets_the_task() {
        let members = [&member(0), &member(1)];
        let task = Task {
            subtopology: "0".into(),
            partition: 0,
        };
        let [stale, fresh] = [7, 900].map(|offset| Session {
            offsets: BTreeMap::from([(task.clone(), offset)]),
            ..Session::default()
        });
        let set = TaskSet {
            count: 2,
            is_stateful: true,
        };

        let sets = BTreeMap::from([(task.subtopology.clone(), set)]);
        for (sessions, winner) in [([&stale, &fresh], 1), ([&fresh, &stale], 0)] {
            let targets = assign(&members, &sessions, &sets, &config(0));
            assert_eq!(targets[winner].get(&task), Some(&Role::Active));
        }
    }

    #[test]
    fn a_restarted_process_gets_the_tasks_whose_state_it_reports() {
        let members = [&member(0), &member(1)];
        let task = Task {
            subtopology: "0".into(),
            partition: 0,
        };
        let restarted = Session {
            offsets: BTreeMap::from([(task.clone(), 7)]),
            ..Session::default()
        };
        let set = TaskSet {
            count: 2,
            is_stateful: true,
        };

        let sets = BTreeMap::from([(task.subtopology.clone(), set)]);
        let targets = assign(
            &members,
            &[&Session::default(), &restarted],
            &sets,
            &config(0),
        );
        assert_eq!(targets[1].get(&task), Some(&Role::Active));
    }

    #[test]
    fn the_most_tasks_are_spread_over_a_thousand_members() {
        let mut members: Vec<Member> = (0..1000).map(|index| member(index / 4)).collect();
        let first = run(&mut members, &[(1000, true); 20], 2);
        assert!(
            members
                .iter()
                .all(|member| (59..=61).contains(&member.target.len()))
        );
        assert!(run(&mut members, &[(1000, true); 20], 2) == first);
    }
}
