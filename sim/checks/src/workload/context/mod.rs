//! State that all clients of a run share: the cluster, the judge, and the clients' progress.

mod members;
mod stalls;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::Runtime;
use milena_types::Offset;
use milena_world::Node;

use crate::cluster::Cluster;
use crate::oracle::Judge;
use crate::plan::PlanPartition;
use crate::plan::topics::ADMIN_TOPICS;

pub(crate) use members::MemberKey;
use members::Members;
use stalls::Stalls;
use users::Users;

/// State that all clients of a run share. Clones share it.
#[derive(Clone)]
pub(crate) struct RunContext {
    pub(crate) cluster: Cluster,
    pub(crate) judge: Judge,
    pub(crate) progress: Progress,
    pub(crate) members: Members,
    pub(crate) stalls: Stalls,
    pub(crate) users: Users,
    /// The client machine of this clone.
    pub(crate) client: i64,
}

impl RunContext {
    /// The context of the first client machine, before any client has begun.
    pub(crate) fn new(cluster: Cluster, judge: Judge) -> RunContext {
        RunContext {
            cluster,
            judge,
            progress: Progress::default(),
            members: Members::default(),
            stalls: Stalls::default(),
            users: Users::default(),
            client: 0,
        }
    }

    /// The machine on which a client with this context runs.
    pub(crate) fn client_of(&self, _: &Runtime) -> Node {
        self.cluster.client(self.client)
    }

    /// Reports an observation made on this machine to the judge.
    pub(crate) fn observe(&self, seen: &crate::observation::Observation) {
        self.judge.observe(&self.cluster.client(self.client), seen);
    }

    /// The same context on client machine `index`.
    pub(crate) fn on(&self, index: u16) -> RunContext {
        RunContext {
            client: i64::from(index),
            ..self.clone()
        }
    }
}

/// The progress of all clients. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Progress(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    over: bool,
    readers_end: bool,
    producers_ended: BTreeSet<u16>,
    unanswered: BTreeMap<u16, u64>,
    topics_made: usize,
    /// How far each consumer is, and how often it advanced.
    reached: BTreeMap<(u16, PlanPartition), (Offset, u32)>,
    /// How often each consumer has skipped records that were deleted.
    resets: BTreeMap<(u16, PlanPartition), u32>,
    /// Records below these offsets were requested to be deleted.
    deleted: BTreeMap<PlanPartition, Offset>,
    /// How many operators are removing a voter, and when the last one had finished.
    removals: usize,
    last_removal: Option<Duration>,
    /// The machine of each operator that is adding a voter.
    adding_voters: Vec<u16>,
    /// How many of [`ADMIN_TOPICS`] are taken.
    admin_topics: usize,
    /// What the workers of `queue-lossy` and `queue-growing` have got. A value names its partition.
    got_jobs: BTreeSet<(Offset, Option<Bytes>)>,
    /// Whether the group of `queue-growing` has finished a job, and the jobs written since then.
    has_finished_growing_job: bool,
    owed_jobs: Vec<(PlanPartition, Offset, Bytes)>,
}

impl Progress {
    fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Tells producers to stop.
    pub(crate) fn end_producers(&self) {
        self.with(|state| state.over = true);
    }

    pub(crate) fn is_over(&self) -> bool {
        self.with(|state| state.over)
    }

    /// Tells consumers to stop.
    pub(crate) fn end_readers(&self) {
        self.with(|state| state.readers_end = true);
    }

    pub(crate) fn readers_end(&self) -> bool {
        self.with(|state| state.readers_end)
    }

    /// Producer `producer` has stopped.
    pub(crate) fn producer_ends(&self, producer: u16) {
        self.with(|state| {
            state.producers_ended.insert(producer);
        });
    }

    /// A record of `producer` waits for its result.
    pub(crate) fn sent(&self, producer: u16) {
        self.with(|state| *state.unanswered.entry(producer).or_default() += 1);
    }

    /// A record of `producer` has its result.
    pub(crate) fn answered(&self, producer: u16) {
        self.with(|state| *state.unanswered.get_mut(&producer).expect("it was sent") -= 1);
    }

    /// A client requests to delete the records of `tp` below `to`.
    pub(crate) fn delete(&self, tp: PlanPartition, to: Offset) {
        self.with(|state| {
            let most = state.deleted.entry(tp).or_insert(to);
            *most = to.max(*most);
        });
    }

    /// Records of `tp` below this offset may have been deleted by request.
    pub(crate) fn deleted(&self, tp: PlanPartition) -> Option<Offset> {
        self.with(|state| state.deleted.get(&tp).copied())
    }

    /// An operator begins to remove a voter.
    pub(crate) fn removal_begins(&self) {
        self.with(|state| state.removals += 1);
    }

    /// That operator has finished, with or without success.
    pub(crate) fn removal_ends(&self, now: Duration) {
        self.with(|state| {
            state.removals -= 1;
            state.last_removal = Some(now);
        });
    }

    /// Whether an operator was removing a voter at any time after `time`.
    pub(crate) fn has_removal_after(&self, time: Duration) -> bool {
        self.with(|state| state.removals > 0 || state.last_removal.is_some_and(|last| last > time))
    }

    /// An operator on machine `client` begins to add a voter.
    pub(crate) fn addition_begins(&self, client: u16) {
        self.with(|state| state.adding_voters.push(client));
    }

    /// That operator has seen the node among the voters.
    pub(crate) fn addition_ends(&self, client: u16) {
        self.with(|state| {
            let place = state.adding_voters.iter().position(|own| *own == client);
            state.adding_voters.remove(place.expect("it has begun"));
        });
    }

    /// The machines of the operators that are adding a voter.
    pub(crate) fn adding_voters(&self) -> Vec<u16> {
        self.with(|state| state.adding_voters.clone())
    }

    /// One of [`ADMIN_TOPICS`] that no client has used, if any is left.
    pub(crate) fn next_admin_topic(&self) -> Option<u16> {
        self.with(|state| {
            state.admin_topics += 1;
            ADMIN_TOPICS.clone().nth(state.admin_topics - 1)
        })
    }

    pub(crate) fn got_job(&self, offset: Offset, value: Option<Bytes>) {
        self.with(|state| state.got_jobs.insert((offset, value)));
    }

    pub(crate) fn has_got_job(&self, offset: Offset, value: Option<Bytes>) -> bool {
        self.with(|state| state.got_jobs.contains(&(offset, value)))
    }

    pub(crate) fn finished_growing_job(&self) {
        self.with(|state| state.has_finished_growing_job = true);
    }

    pub(crate) fn has_finished_growing_job(&self) -> bool {
        self.with(|state| state.has_finished_growing_job)
    }

    /// A worker must get this job before the run ends.
    pub(crate) fn owe_job(&self, tp: PlanPartition, offset: Offset, value: Bytes) {
        self.with(|state| state.owed_jobs.push((tp, offset, value)));
    }

    pub(crate) fn owed_jobs(&self) -> Vec<(PlanPartition, Offset, Bytes)> {
        self.with(|state| state.owed_jobs.clone())
    }

    pub(crate) fn topic_made(&self) {
        self.with(|state| state.topics_made += 1);
    }

    pub(crate) fn topics_made(&self) -> usize {
        self.with(|state| state.topics_made)
    }

    /// Whether these producers have stopped and all their records have a result.
    pub(crate) fn all_answered(&self, producers: &[u16]) -> bool {
        self.with(|state| {
            producers.iter().all(|producer| {
                let unanswered = state.unanswered.get(producer).copied().unwrap_or(0);
                state.producers_ended.contains(producer) && unanswered == 0
            })
        })
    }

    /// Consumer `reader` has read everything below `offset`.
    pub(crate) fn reached(&self, reader: u16, tp: PlanPartition, offset: Offset) {
        self.with(|state| {
            let (reached, steps) = state
                .reached
                .entry((reader, tp))
                .or_insert((Offset::ZERO, 0));

            if offset > *reached {
                *reached = offset;
                *steps += 1;
            }
        });
    }

    pub(crate) fn has_reached(&self, reader: u16, tp: PlanPartition, offset: Offset) -> bool {
        self.with(|state| {
            state
                .reached
                .get(&(reader, tp))
                .is_some_and(|(reached, _)| *reached >= offset)
        })
    }

    /// Consumer `reader` has skipped records of `tp` that were deleted.
    pub(crate) fn was_reset(&self, reader: u16, tp: PlanPartition) {
        self.with(|state| *state.resets.entry((reader, tp)).or_default() += 1);
    }

    pub(crate) fn resets(&self, reader: u16, tp: PlanPartition) -> u32 {
        self.with(|state| state.resets.get(&(reader, tp)).copied().unwrap_or(0))
    }

    /// How often `reader` advanced in `tp`.
    pub(crate) fn steps(&self, reader: u16, tp: PlanPartition) -> u32 {
        self.with(|state| {
            state
                .reached
                .get(&(reader, tp))
                .map_or(0, |(_, steps)| *steps)
        })
    }
}
