//! A fault as a value, and what it means for the checks of a run. The families in `fault/` create
//! and perform it.

use super::act::VOTERS;
use super::{Args, Machine, Plan};

/// The argument with the number of the node, from 0; the first if it is missing.
pub const NODE: &str = "node";
/// The argument with the name of a machine that is no node, such as `registry1` or `c0`.
pub const MACHINE: &str = "machine";
/// The argument with the number of the disk.
pub const DISK: &str = "disk";
/// The fault of the object store.
pub const STORE: &str = "tier-store";
/// The fault that follows a step of tiered storage.
pub const TIER_STEP: &str = "tier-step";

/// A fault of a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// When it begins, in microseconds of virtual time.
    pub at_us: u64,
    /// The kind.
    pub kind: String,
    /// The arguments.
    pub args: Args,
    /// What faults of its kind may do.
    pub(crate) harm: Harm,
}

/// What a fault may do to a node. The fields are those of its `Kind`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Harm {
    pub(crate) data_loss: DataLoss,
    pub(crate) needs_restart: bool,
    pub(crate) affects_disk: bool,
    pub(crate) may_be_silent: bool,
    pub(crate) moves_coordinators: bool,
}

/// The data that a fault may destroy on a disk, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DataLoss {
    /// Nothing that was written.
    Nothing,
    /// Nothing, but the process did not stop cleanly, and other nodes cannot tell that from a power
    /// loss.
    Unclean,
    /// Data that was not synced.
    Unsynced,
    /// Any bytes: the disk has others than were synced.
    Corruption,
    /// Everything.
    Disk,
}

impl Fault {
    /// The data that it may destroy.
    pub fn data_loss(&self) -> DataLoss {
        self.harm.data_loss
    }

    /// Whether the node may need a restart after the repair.
    pub fn needs_restart(&self) -> bool {
        self.harm.needs_restart
    }

    /// Whether it affects a disk.
    pub fn affects_disk(&self) -> bool {
        self.harm.affects_disk
    }

    /// The machine that it affects, or whose link to a client it affects.
    pub fn machine(&self) -> Machine {
        let named = self.args.find(MACHINE).ok().flatten();
        named.unwrap_or(Machine::Node(self.node()))
    }

    /// The same fault of another machine.
    #[must_use]
    pub fn on_machine(self, machine: Machine) -> Fault {
        if let Machine::Node(node) = machine {
            return self.on_node(node);
        }

        let args = self.args.without(NODE).with(MACHINE, machine);
        Fault { args, ..self }
    }

    /// The number of its machine, for one of [`Plan::faults_of_nodes`].
    pub fn node(&self) -> u16 {
        self.args.find(NODE).ok().flatten().unwrap_or(0)
    }

    /// Whether it has an argument for the node.
    pub fn has_node(&self) -> bool {
        matches!(self.args.find::<u16>(NODE), Ok(Some(_)))
    }

    /// The same fault of another node.
    #[must_use]
    pub fn on_node(self, node: u16) -> Fault {
        let mut args = self.args.without(NODE).without(MACHINE);
        if node > 0 {
            args = args.with(NODE, node);
        }
        Fault { args, ..self }
    }

    /// Whether the node may go on without being heard, so that another node leads in its place.
    fn may_be_silent(&self) -> bool {
        self.harm.may_be_silent
    }

    /// The disk of the node that it affects, if any.
    pub fn disk(&self) -> u16 {
        self.args.find(DISK).ok().flatten().unwrap_or(0)
    }

    /// The same fault of another disk. A fault that affects no disk stays as it is.
    #[must_use]
    pub fn on_disk(self, disk: u16) -> Fault {
        if self.affects_disk() && disk > 0 {
            Fault {
                args: self.args.with(DISK, disk),
                ..self
            }
        } else {
            self
        }
    }
}

impl Plan {
    /// The faults of brokers and controllers.
    pub fn faults_of_nodes(&self) -> impl Iterator<Item = &Fault> {
        let is_of_node = |fault: &&Fault| matches!(fault.machine(), Machine::Node(_));
        self.faults.iter().filter(is_of_node)
    }

    /// Whether an operator may elect other coordinators and move their partitions.
    pub fn moves_coordinators(&self) -> bool {
        let is_aimed = |fault: &Fault| fault.harm.moves_coordinators;
        self.nodes > 1 && self.faults.iter().any(is_aimed)
    }

    /// Whether a former leader may go on answering clients that have not heard of the new one, with
    /// old but true data.
    pub fn may_have_two_leaders(&self) -> bool {
        // a controller that is removed while it leads looks for its successor only after an
        // election timeout, and a short session of its broker expires before that
        let removes_voters = self.acts.iter().any(|act| act.kind == VOTERS);
        self.nodes > 1 && (removes_voters || self.faults_of_nodes().any(Fault::may_be_silent))
    }
}
