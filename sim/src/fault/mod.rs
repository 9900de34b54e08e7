//! Faults. A fault is a value with a time and belongs to a family. A family is one file: it draws faults for a seed
//! and implements them. A fault ends by itself, and everything is repaired at the end of the fault phase. Faults
//! must not depend on the state of the system under test, except that some wait for the moment at which they strike.

mod accept;
mod broken_client;
mod clock;
mod cut;
mod damage;
mod disk;
mod disk_error;
mod failed_sync;
mod file_kind;
mod full_disk;
mod hang_power;
mod hold;
pub(crate) mod impact;
mod kill;
mod late_isr_change;
pub(crate) mod long_outage;
mod lying_sync;
mod misdirect;
mod node_links;
mod one_file;
mod pause;
mod power;
pub(crate) mod quorum_timing;
pub(crate) mod replaced_disk;
mod reset;
mod rot;
pub(crate) mod rot_vouched;
mod schedule;
mod short_reads;
mod slow_disk;
mod slow_network;
mod stop;
mod stop_power;
mod successive_failures;
mod swizzle;
mod unmounted_disk;

pub use damage::{Damage, DamagedNodes, DataLoss, Exceeded, Redundancy};
pub use schedule::FaultSchedule;

use milena_runtime::BoxFuture;

use crate::campaign::Cluster;
use crate::plan::{Args, Plan, PlanError};
use crate::workload::VOTERS;

/// A family of faults. A seed uses all of it or nothing.
pub struct Family {
    /// Its name in tables and floors. Its random stream is derived from the name, so renaming changes the faults.
    pub name: &'static str,
    /// What happens, for tables.
    pub what: &'static str,
    /// The sum of a campaign that shows that it had an effect.
    pub counter: &'static str,
    /// How often a seed uses it.
    pub chance: Chance,
    /// Draws the faults of a seed that uses it.
    pub draw: fn(&mut FaultSchedule<'_>),
    /// Its kinds of faults.
    pub kinds: &'static [Kind],
}

/// How often a seed uses a family.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Chance {
    /// As often as the seed uses families at all.
    Usual,
    /// The same, for seeds of several nodes only.
    Between,
    /// Only in seeds that go beyond the promises. Each of them uses one such family, so that effects can be told
    /// apart; this is the weight of the family.
    Beyond(u64),
}

/// A kind of fault.
pub struct Kind {
    /// Its name in plans.
    pub name: &'static str,
    /// The arguments that are numbers.
    pub numbers: &'static [&'static str],
    /// The arguments that are words, with their allowed values.
    pub words: &'static [(&'static str, &'static [&'static str])],
    /// The data that it may destroy.
    pub data_loss: DataLoss,
    /// Whether something stays out of service after the fault until the node is restarted, as Kafka documents it
    /// for log directories.
    pub needs_restart: bool,
    /// Whether it affects one of the node's disks. `disk=` names it if it is not the first.
    pub affects_disk: bool,
    /// Performs the fault and returns when it is over.
    pub act: Act,
}

/// Performs a fault and returns when it is over.
pub type Act = fn(Cluster, Args) -> BoxFuture<'static, ()>;

/// The families in these modules.
macro_rules! families {
    ($($module:ident,)+) => {
        /// Every family. To add one, write its file and add it here and to the modules above.
        pub const FAMILIES: &[&Family] = &[$(&$module::FAMILY,)+];
    };
}

families! {
    kill,
    power,
    stop,
    pause,
    cut,
    reset,
    slow_network,
    accept,
    disk_error,
    failed_sync,
    short_reads,
    full_disk,
    slow_disk,
    clock,
    rot,
    rot_vouched,
    stop_power,
    hang_power,
    one_file,
    hold,
    swizzle,
    broken_client,
    misdirect,
    lying_sync,
    replaced_disk,
    unmounted_disk,
    node_links,
    long_outage,
    successive_failures,
    quorum_timing,
    late_isr_change,
}

/// Faults after which the node is gone or still reachable by the others, so that none of its heartbeats is lost.
const NEVER_SILENT: [&str; 14] = [
    "absent",
    "kill",
    "power",
    "stop",
    "cut",
    "swizzle",
    "reset",
    "slow-network",
    "hold",
    "outcast",
    "clock-jump",
    "short-reads",
    "failed-sync",
    "evict",
];

/// A fault of a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// When it begins, in microseconds of virtual time.
    pub at_us: u64,
    /// The kind.
    pub kind: String,
    /// The arguments.
    pub args: Args,
}

/// The argument with the number of the node, from 0; the first if it is missing.
const NODE: &str = "node";
/// The argument with the number of the disk.
const DISK: &str = "disk";

fn kind(name: &str) -> Option<&'static Kind> {
    FAMILIES.iter().flat_map(|family| family.kinds).find(|kind| kind.name == name)
}

impl Fault {
    /// The data that it may destroy.
    pub fn data_loss(&self) -> DataLoss {
        kind(&self.kind).map_or(DataLoss::Nothing, |kind| kind.data_loss)
    }

    /// Whether the node may need a restart after the repair.
    pub fn needs_restart(&self) -> bool {
        kind(&self.kind).is_some_and(|kind| kind.needs_restart)
    }

    /// Whether it affects a disk.
    pub fn affects_disk(&self) -> bool {
        kind(&self.kind).is_some_and(|kind| kind.affects_disk)
    }

    /// Performs the fault on `cluster` and returns when it is over.
    pub fn act(&self, cluster: &Cluster) -> BoxFuture<'static, ()> {
        let kind = kind(&self.kind).expect("plans have known kinds only");
        (kind.act)(cluster.at_disk(self.node(), self.disk()), self.args.clone())
    }

    /// The node that it affects, or whose link to a client it affects.
    pub fn node(&self) -> u16 {
        self.args.find(NODE).ok().flatten().unwrap_or(0)
    }

    /// Whether it has an argument for the node.
    pub(crate) fn has_node(&self) -> bool {
        matches!(self.args.find::<u16>(NODE), Ok(Some(_)))
    }

    /// The same fault of another node.
    #[must_use]
    pub(crate) fn on_node(self, node: u16) -> Fault {
        let args = self.args.without(NODE);
        Fault { args: if node > 0 { args.with(NODE, node) } else { args }, ..self }
    }

    /// Whether the node may go on without being heard, so that another node leads in its place.
    fn may_be_silent(&self) -> bool {
        !NEVER_SILENT.contains(&self.kind.as_str())
    }

    /// Whether it affects links between nodes, or needs other nodes to recover from it.
    pub(crate) fn is_between_nodes(&self) -> bool {
        let mut between = FAMILIES.iter().filter(|family| matches!(family.chance, Chance::Between));
        between.any(|family| family.kinds.iter().any(|kind| kind.name == self.kind))
    }

    /// The disk of the node that it affects, if any.
    pub fn disk(&self) -> u16 {
        self.args.find(DISK).ok().flatten().unwrap_or(0)
    }

    /// Whether it is possible with this number of nodes. Without its first disk, which has the metadata log, a node
    /// does not start, and a single node would begin a new cluster. A voter that forgot its vote may vote twice,
    /// unless its new disk makes it another voter (KIP-853), which a static list of voters cannot express.
    pub(crate) fn is_possible(&self, nodes: u16) -> bool {
        let needs_the_rest =
            self.kind == unmounted_disk::NAME || (nodes > 1 && self.kind == replaced_disk::NAME);
        !needs_the_rest || self.disk() > 0
    }

    /// The same fault of another disk. A fault that affects no disk stays as it is.
    #[must_use]
    pub(crate) fn on_disk(self, disk: u16) -> Fault {
        let strikes = kind(&self.kind).is_some_and(|kind| kind.affects_disk);
        if strikes && disk > 0 { Fault { args: self.args.with(DISK, disk), ..self } } else { self }
    }

    pub(crate) fn from_args(mut args: Args) -> Result<Fault, PlanError> {
        let (at_us, name): (u64, String) = (args.take("at_us")?, args.take("kind")?);
        let names = FAMILIES.iter().flat_map(|family| family.kinds).map(|kind| kind.name);
        let unknown = || PlanError::new(format!("unknown fault `{name}`")).among(&name, names);
        let kind = kind(&name).ok_or_else(unknown)?;
        args.find::<u16>(NODE)?;
        let mut own = args.clone().without(NODE);
        if kind.affects_disk {
            own.find::<u16>(DISK)?;
            own = own.without(DISK);
        }
        own.check(kind.numbers, kind.words)?;
        Ok(Fault { at_us, kind: name, args })
    }
}

impl Plan {
    /// Whether a former leader may go on answering clients that have not heard of the new one, with old but true
    /// data.
    pub fn may_have_two_leaders(&self) -> bool {
        // a controller that is removed while it leads looks for its successor only after an election timeout, and a
        // short session of its broker expires before that
        let removes_voters = self.acts.iter().any(|act| act.kind == VOTERS);
        self.nodes > 1 && (removes_voters || self.faults.iter().any(Fault::may_be_silent))
    }
}

impl Args {
    /// The numeric argument `key`.
    fn number(&self, key: &str) -> i64 {
        self.get(key).expect("a fault has the arguments of its kind")
    }

    /// The argument `key` in microseconds.
    fn span(&self, key: &str) -> std::time::Duration {
        std::time::Duration::from_micros(u64::try_from(self.number(key)).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::Settings;

    #[test]
    fn names_of_families_and_kinds_are_unique() {
        let mut names: Vec<&str> = FAMILIES.iter().map(|family| family.name).collect();
        let mut kinds: Vec<&str> =
            FAMILIES.iter().flat_map(|family| family.kinds).map(|kind| kind.name).collect();
        let counts = (names.len(), kinds.len());
        names.sort_unstable();
        names.dedup();
        kinds.sort_unstable();
        kinds.dedup();
        assert_eq!((names.len(), kinds.len()), counts);
    }

    #[test]
    fn kinds_that_are_listed_by_name_exist() {
        assert!(NEVER_SILENT.iter().all(|name| kind(name).is_some()));
    }

    #[test]
    fn the_removal_of_a_voter_may_leave_two_leaders() {
        let may_have_two = |line: &str| {
            let plan: Plan =
                format!("milena-plan form=2\nworld seed=1 nodes=3\ntopic\n{line}").parse().unwrap();
            plan.may_have_two_leaders()
        };
        assert!(may_have_two("act at_us=1 client=0 kind=voters away_us=1 which=0"));
        assert!(!may_have_two("act at_us=1 client=0 kind=create-topic number=8 partitions=1"));
    }

    #[test]
    fn every_family_has_a_floor() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/floors.toml");
        let floors = Settings::read(&std::fs::read_to_string(path).unwrap()).unwrap();
        for family in FAMILIES {
            let section = match family.chance {
                Chance::Between => "cluster-runs-per-1000",
                _ => "runs-per-1000",
            };
            let floor = floors.number(section, family.counter);
            assert!(
                floor.is_some_and(|floor| floor > 0),
                "{}: no floor for `{}`",
                family.name,
                family.counter
            );
        }
    }
}
