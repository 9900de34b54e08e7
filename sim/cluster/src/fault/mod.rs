//! Faults. A fault is a value with a time and belongs to a family. A family is one file: it draws
//! faults for a seed and implements them. A fault ends by itself, and everything is repaired at the
//! end of the fault phase. Faults must not depend on the state of the system under test, except
//! that some wait for the moment at which they strike, or for the role of their node.

mod clock;
mod coordinator;
pub mod disk;
pub mod draw;
pub mod impact;
mod kind;
mod mid_call;
mod network;
pub mod process;
mod schedule;
mod tiering;

pub use disk::Op;
pub use kind::{Act, Kind, Target};
pub use network::Way;
pub use schedule::FaultSchedule;

use milena_runtime::BoxFuture;

use self::kind::{Outage, Span, kind};
use crate::cluster::Cluster;
use crate::plan::drills::{ROUND, SITE};
use crate::plan::fault::{DISK, Harm, MACHINE, NODE};
use crate::plan::{Args, Fault, Machine, PlanError};

/// A family of faults. A seed uses all of it or nothing.
pub struct Family {
    /// Its name in tables and floors. Its random stream is derived from the name, so renaming
    /// changes the faults.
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
    /// Only in seeds whose subject names it, and in most of those.
    Aimed,
    /// Only in seeds that go beyond the promises. Each of them uses one such family, so that
    /// effects can be told apart; this is the weight of the family.
    Beyond(u64),
}

/// Every family. To add one, write its file and add it here and to its folder's `mod.rs`.
pub const FAMILIES: &[&Family] = TABLE;

// Without the static, each crate that names the constant would compile all code behind it again.
static TABLE: &[&Family] = &[
    &process::kill::FAMILY,
    &process::power::FAMILY,
    &process::stop::FAMILY,
    &process::pause::FAMILY,
    &network::cut::FAMILY,
    &network::reset::FAMILY,
    &network::slow_network::FAMILY,
    &network::accept::FAMILY,
    &disk::disk_error::FAMILY,
    &disk::failed_sync::FAMILY,
    &disk::short_reads::FAMILY,
    &disk::full_disk::FAMILY,
    &disk::slow_disk::FAMILY,
    &clock::FAMILY,
    &disk::rot::FAMILY,
    &disk::rot_vouched::FAMILY,
    &process::stop_power::FAMILY,
    &process::hang_power::FAMILY,
    &disk::one_file::FAMILY,
    &network::hold::FAMILY,
    &network::swizzle::FAMILY,
    &network::broken_client::FAMILY,
    &disk::misdirect::FAMILY,
    &disk::lying_sync::FAMILY,
    &disk::replaced_disk::FAMILY,
    &disk::unmounted_disk::FAMILY,
    &network::node_links::FAMILY,
    &process::long_outage::FAMILY,
    &process::successive_failures::FAMILY,
    &process::quorum_timing::FAMILY,
    &network::late_isr_change::FAMILY,
    &process::few_descriptors::FAMILY,
    &process::maintenance::FAMILY,
    &process::hold_task::FAMILY,
    &disk::journal::FAMILY,
    &disk::lost_journal::FAMILY,
    &disk::side_file::DERIVED,
    &disk::side_file::ANY,
    &coordinator::GROUPS,
    &coordinator::TRANSACTIONS,
    &coordinator::SHARE_STATE,
    &coordinator::SHARE_GROUPS,
    &coordinator::SHARE_LEADERS,
    &tiering::STORE_FAULTS,
    &tiering::STEP_FAULTS,
    &disk::tamper::FAMILY,
    &process::unregister::FAMILY,
    &disk::old_disk::FAMILY,
    &process::strike::FAMILY,
    &mid_call::FAMILY,
    &process::broken_invariant::FAMILY,
    &disk::folders::MOVED,
    &disk::folders::REMOVED,
];

fn kinds() -> impl Iterator<Item = &'static Kind> {
    FAMILIES.iter().flat_map(|family| family.kinds)
}

pub(crate) fn kind_named(name: &str) -> Option<&'static Kind> {
    kinds().find(|kind| kind.name == name)
}

impl Fault {
    /// A fault of the kind `name`.
    ///
    /// # Panics
    /// If no family has such a kind.
    pub fn new(at_us: u64, name: &str, args: Args) -> Fault {
        let kind = kind_named(name).unwrap_or_else(|| panic!("no fault is called `{name}`"));

        Fault {
            at_us,
            kind: name.to_owned(),
            args,
            harm: Harm {
                data_loss: kind.data_loss,
                needs_restart: kind.needs_restart,
                affects_disk: kind.affects_disk,
                may_be_silent: kind.may_be_silent,
                moves_coordinators: kind.moves_coordinators,
            },
        }
    }

    /// The definition of its kind.
    pub fn definition(&self) -> &'static Kind {
        kind_named(&self.kind).expect("plans have known kinds only")
    }

    /// Performs the fault on `cluster` and returns when it is over.
    pub fn act(&self, cluster: &Cluster) -> BoxFuture<'static, ()> {
        let target = cluster.at_disk(self.machine(), self.disk());
        (self.definition().act)(target, self.args.clone())
    }

    /// Whether it affects links between nodes, or needs other nodes to recover from it.
    pub fn is_between_nodes(&self) -> bool {
        let mut between = FAMILIES
            .iter()
            .filter(|family| matches!(family.chance, Chance::Between));
        between.any(|family| family.kinds.iter().any(|kind| kind.name == self.kind))
    }

    /// Whether it is possible with this number of nodes. Without its first disk, which has the
    /// metadata log, a node does not start, and a single node would begin a new cluster. A voter
    /// that forgot its vote may vote twice, unless its new disk makes it another voter (KIP-853),
    /// which a static list of voters cannot express.
    pub fn is_possible(&self, nodes: u16) -> bool {
        let needs_the_rest = self.kind == disk::unmounted_disk::NAME
            || (nodes > 1 && self.kind == disk::replaced_disk::NAME);
        !needs_the_rest || self.disk() > 0
    }

    pub(crate) fn from_args(mut args: Args) -> Result<Fault, PlanError> {
        let at_us: u64 = args.take("at_us")?;
        let name: String = args.take("kind")?;
        let names = kinds().map(|kind| kind.name);
        let unknown = || PlanError::new(format!("unknown fault `{name}`")).among(&name, names);
        let kind = kind_named(&name).ok_or_else(unknown)?;

        let node = args.find::<u16>(NODE)?;
        let machine = args.find::<Machine>(MACHINE).map_err(|error| {
            error.expected("the name of a machine, such as `n1`, `registry1` or `c0`")
        })?;
        if node.is_some() && machine.is_some() {
            return Err(PlanError::new(
                "a fault has `node=` or `machine=`, not both",
            ));
        }

        let mut own = args.clone().without(NODE).without(MACHINE);
        if kind.affects_disk {
            own.find::<u16>(DISK)?;
            own = own.without(DISK);
        }

        if own.has(ROUND) {
            own.take::<u16>(ROUND)?;
            own.take::<u16>(SITE)?;
        }

        own.check(kind.numbers, kind.words)?;
        let fault = Fault::new(at_us, &name, args);
        Ok(match machine {
            Some(machine) => fault.on_machine(machine),
            None => fault,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::impact::Impact;
    use super::*;
    use crate::plan::Plan;

    #[test]
    fn names_of_families_and_kinds_are_unique() {
        let mut names: Vec<&str> = FAMILIES.iter().map(|family| family.name).collect();
        let mut kinds: Vec<&str> = kinds().map(|kind| kind.name).collect();
        let counts = (names.len(), kinds.len());
        names.sort_unstable();
        names.dedup();
        kinds.sort_unstable();
        kinds.dedup();
        assert_eq!((names.len(), kinds.len()), counts);
    }

    #[test]
    fn a_kind_says_how_it_delays_clients() {
        let impact = |kind, line: &str| Fault::new(0, kind, line.split(' ').collect()).impact();
        let seconds = std::time::Duration::from_secs;

        assert_eq!(impact("kill", "down_us=5"), Impact::Brief(seconds(0)));
        assert_eq!(impact("rot", "which=0"), Impact::Unbounded);
        let lossy = "us=1 other=-1 latency_us=1000000 loss_percent=5";
        assert_eq!(impact("node-slow", lossy), Impact::Slow(seconds(14)));
    }

    #[test]
    fn the_removal_of_a_voter_may_leave_two_leaders() {
        let may_have_two = |line: &str| {
            let plan: Plan = format!("milena-plan form=2\nworld seed=1 nodes=3\ntopic\n{line}")
                .parse()
                .unwrap();
            plan.may_have_two_leaders()
        };
        assert!(may_have_two(
            "act at_us=1 client=0 kind=voters away_us=1 which=0"
        ));
        assert!(!may_have_two(
            "act at_us=1 client=0 kind=create-topic number=8 partitions=1"
        ));
    }
}
