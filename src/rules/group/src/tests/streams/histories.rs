//! Random histories of a streams group: lost and repeated heartbeats, slow and crashed members,
//! failovers with compacted logs, and changes of topics and settings. No task is ever active twice,
//! and the group converges.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// The process of each thread.
const PROCESSES: [char; 5] = ['a', 'a', 'b', 'b', 'c'];

#[derive(Clone, Debug)]
enum Step {
    Beat(usize),
    /// The thread goes on with the tasks that it should give up.
    SlowBeat(usize),
    /// The reply is lost, so the thread's next request is the same.
    LostBeat(usize),
    Leave(usize),
    Crash(usize),
    Pass(u64),
    FailOver {
        compacts: bool,
    },
    Resize(&'static str, i32),
    Standbys(usize),
}

fn step() -> impl Strategy<Value = Step> {
    let thread = || 0..PROCESSES.len();
    prop_oneof![
        20 => thread().prop_map(Step::Beat),
        5 => thread().prop_map(Step::SlowBeat),
        5 => thread().prop_map(Step::LostBeat),
        2 => thread().prop_map(Step::Leave),
        1 => thread().prop_map(Step::Crash),
        3 => (1..15u64).prop_map(Step::Pass),
        3 => any::<bool>().prop_map(|compacts| Step::FailOver { compacts }),
        2 => (1..6).prop_map(|partitions| Step::Resize("words keyed counts", partitions)),
        1 => (2..4).prop_map(|partitions| Step::Resize("words", partitions)),
        2 => (0..3usize).prop_map(Step::Standbys),
    ]
}

struct History {
    world: World,
    threads: Vec<Thread>,
    starts: usize,
}

impl History {
    /// Replaces a thread with a new one. The first is a static member.
    fn restart(&mut self, at: usize) {
        self.starts += 1;
        let thread = Thread::new(&format!("{}{}", PROCESSES[at], self.starts));
        self.threads[at] = Thread {
            instance: (at == 0).then(|| "static".into()),
            ..thread
        };
    }

    fn beat(&mut self, at: usize) {
        let response = send(&mut self.world, self.threads[at].request()).response;
        let before = self.threads[at].epoch;

        // One lost reply is enough if it promoted a standby, or revoked more in a new epoch.
        let has_lost_reply = std::mem::take(&mut self.threads[at].has_lost_reply);
        if has_lost_reply && response.error_code == ErrorCode::FencedMemberEpoch.code() {
            let thread = &mut self.threads[at];
            thread.epoch = 0;
            thread.active.clear();
            thread.standby.clear();
            return;
        }
        if response.error_code != ErrorCode::UnreleasedInstanceId.code() {
            self.threads[at].take(&response);
        }
        assert!(self.threads[at].epoch >= before);
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Beat(at) => self.beat(at),
            Step::SlowBeat(at) => {
                let before = self.threads[at].clone();
                self.beat(at);
                if self.threads[at].epoch == 0 {
                    return;
                }

                let Thread {
                    active, standby, ..
                } = &mut self.threads[at];
                active.extend(before.active);
                standby.extend(before.standby);
                standby.retain(|task| !active.contains(task));
            }
            Step::LostBeat(at) => {
                send(&mut self.world, self.threads[at].request());
                self.threads[at].has_lost_reply = true;
            }
            Step::Leave(at) => {
                let epoch = if at == 0 { -2 } else { -1 };
                send(
                    &mut self.world,
                    Thread {
                        epoch,
                        ..self.threads[at].clone()
                    }
                    .request(),
                );

                self.restart(at);
            }
            Step::Crash(at) => self.restart(at),
            Step::Pass(seconds) => self.pass(seconds),
            Step::FailOver { compacts } => {
                let before = describe_stored(&mut self.world);
                if compacts {
                    compact(&mut self.world.log);
                }
                self.world.fail_over();
                assert_eq!(describe_stored(&mut self.world), before);
            }
            Step::Resize(topics, partitions) => create(&mut self.world, topics, partitions),
            Step::Standbys(count) => {
                self.world
                    .change_cluster(|cluster| cluster.config.streams.num_standby_replicas = count);
            }
        }

        let mut active = BTreeSet::new();
        let mut local = BTreeSet::new();
        for (thread, process) in self.threads.iter().zip(PROCESSES) {
            assert!(
                thread.active.iter().all(|task| active.insert(task)),
                "active twice: {:?}",
                self.threads
            );

            let mut all = thread.active.iter().chain(&thread.standby);
            assert!(
                all.all(|task| local.insert((process, task))),
                "twice in a process: {:?}",
                self.threads
            );
        }
    }

    /// Lets time pass. Threads that are removed meanwhile cannot commit, and start again.
    fn pass(&mut self, seconds: u64) {
        self.world.pass(Duration::from_secs(seconds));
        let members = describe(&mut self.world).members;
        for (at, thread) in self.threads.clone().iter().enumerate() {
            if thread.epoch > 0 && members.iter().all(|member| member.member_id != thread.id) {
                assert_ne!(commit(&mut self.world, thread, 0), ErrorCode::None);
                self.restart(at);
            }
        }
    }
}

/// Without the standbys of members that are behind: those that were just demoted are not stored.
fn describe_stored(world: &mut World) -> DescribedGroup {
    let mut group = describe(world);
    for member in &mut group.members {
        if member.member_epoch < group.assignment_epoch {
            member.assignment.standby_tasks.clear();
        }
    }
    group
}

/// Keeps the last record of each key, unless it is a tombstone.
fn compact(log: &mut Vec<Record>) {
    let mut seen = BTreeSet::new();
    log.reverse();

    log.retain(|entry| {
        let Record::Plain(record) = entry else {
            return true;
        };
        let encoded = record.encode(entry.value_version()).unwrap();
        seen.insert(encoded.key) && encoded.value.is_some()
    });

    log.reverse();
}

proptest! {
    #[test]
    fn tasks_have_one_owner_and_the_group_converges(steps in vec(step(), 0..120), has_delays: bool) {
        let world = if has_delays { World::new(SETTINGS) } else { world_with("") };
        let mut history = History { world, threads: vec![Thread::default(); PROCESSES.len()], starts: 0 };
        (0..PROCESSES.len()).for_each(|at| history.restart(at));
        let repair = [Step::Resize("words keyed counts", 3), Step::Standbys(1)];
        let round = (0..PROCESSES.len()).map(Step::Beat).chain([Step::Pass(5)]);
        let calm = std::iter::repeat_n(round, 15).flatten();
        repair.clone().into_iter().chain(steps).chain(repair).chain(calm).for_each(|step| history.take(step));

        let History { mut world, threads, .. } = history;
        prop_assert_eq!(describe(&mut world).group_state, "Stable");
        prop_assert!(threads.iter().all(|thread| (1..=2).contains(&thread.active.len())));
        prop_assert_eq!(threads.iter().map(|thread| thread.active.len()).sum::<usize>(), 6);
        prop_assert_eq!(threads.iter().map(|thread| thread.standby.len()).sum::<usize>(), 3);

        world.pass(SESSION);
        world.ask(Request::DeleteGroup(GROUP.into()));
        compact(&mut world.log);
        prop_assert_eq!(world.log, []);
    }
}
