//! The state of a node: its power, clocks and disks, and the tasks of its process.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Waker;

use milena_runtime::{BoxFuture, Runtime};

use super::State;
use super::network::NodeFaults;
use super::slot::Slot;
use super::threads::BlockedThreads;
use crate::clock::Clocks;
use crate::entropy::Salt;
use crate::volume::model::Volume;

/// The main task of a process. The process exits when it ends.
pub type Start = Arc<dyn Fn(Runtime) -> BoxFuture<'static, ()> + Send + Sync>;

/// What happened to all nodes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NodeStats {
    /// Processes started.
    pub boots: u64,
    /// Processes killed.
    pub kills: u64,
    /// Machines that lost power.
    pub power_losses: u64,
    /// Processes that ended by themselves.
    pub exits: u64,
    /// Processes stopped for a while.
    pub pauses: u64,
    /// Changes of a clock's drift and jumps of a wall clock.
    pub clock_faults: u64,
    /// Calls that failed because their process had reached its limit of descriptors.
    pub descriptors_denied: u64,
}

pub(crate) struct NodeState {
    pub(crate) name: Arc<str>,
    /// Counts processes. Each process knows its own number.
    pub(crate) incarnation: u64,
    pub(crate) up: bool,
    /// Counts power cycles. The kernel does not know connections from before the last one.
    pub(crate) machine: u64,
    pub(crate) powered: bool,
    pub(crate) paused: bool,
    /// The tasks that were woken while the process is paused.
    pub(crate) parked: Vec<Waker>,
    pub(crate) tasks: BTreeMap<u64, Arc<Slot>>,
    pub(crate) threads: BlockedThreads,
    /// The number of cores that its processes see.
    pub(crate) cores: usize,
    /// Whether calls to its disks block their threads.
    pub(crate) calls_block: bool,
    /// Whether the costs of its tasks are counted.
    pub(crate) is_counted: bool,
    pub(crate) clocks: Clocks,
    pub(crate) volumes: BTreeMap<String, Volume>,
    pub(crate) faults: NodeFaults,
    /// How many descriptors the process has, and how many any process here may have.
    pub(crate) descriptors: usize,
    pub(crate) descriptor_limit: Option<usize>,
    pub(crate) start: Option<Start>,
    pub(crate) stats: NodeStats,
}

impl NodeState {
    pub(crate) fn new(name: &str) -> NodeState {
        NodeState {
            name: name.into(),
            incarnation: 0,
            up: false,
            machine: 0,
            powered: false,
            paused: false,
            parked: Vec::new(),
            tasks: BTreeMap::new(),
            threads: BlockedThreads::default(),
            cores: 1,
            calls_block: false,
            is_counted: false,
            clocks: Clocks::start(0, 0, 0),
            volumes: BTreeMap::new(),
            faults: NodeFaults::default(),
            descriptors: 0,
            descriptor_limit: None,
            start: None,
            stats: NodeStats::default(),
        }
    }
}

impl State {
    /// Whether process `incarnation` of `node` still runs.
    pub(crate) fn alive(&self, node: usize, incarnation: u64) -> bool {
        self.nodes[node].up && self.nodes[node].incarnation == incarnation && !self.over
    }

    pub(crate) fn node_stats(&self) -> NodeStats {
        let mut sum = NodeStats::default();
        for NodeState { stats, .. } in &self.nodes {
            sum.boots += stats.boots;
            sum.kills += stats.kills;
            sum.power_losses += stats.power_losses;
            sum.exits += stats.exits;
            sum.pauses += stats.pauses;
            sum.clock_faults += stats.clock_faults;
            sum.descriptors_denied += stats.descriptors_denied;
        }

        sum
    }

    /// Ends the process of `node`. The caller must destroy its remaining tasks once the world is
    /// unlocked.
    pub(crate) fn process_dies(&mut self, node: usize) -> Vec<Arc<Slot>> {
        let mut random = self.stream(Salt::Crash, node).clone();
        let machine = &mut self.nodes[node];
        machine.up = false;
        machine.paused = false;
        machine.descriptors = 0;

        // wake them, so that they notice that they are gone
        machine.parked.drain(..).for_each(Waker::wake);
        machine.threads.release_all();

        let mut cut = 0;
        for volume in machine.volumes.values_mut() {
            cut += volume.process_died(&mut random);
        }

        let tasks = std::mem::take(&mut machine.tasks).into_values().collect();
        *self.stream(Salt::Crash, node) = random;
        self.note(node, "died", &[cut], || {
            format!("{cut} bytes written of writes under way")
        });
        tasks
    }
}
