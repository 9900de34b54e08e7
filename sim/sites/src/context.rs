//! The context of a drill: the world, the users' machine, the faults of its plan, and a way to fail.

use std::cell::Cell;
use std::fmt::{Debug, Display};
use std::time::Duration;

use futures_util::future::{join, join_all};
use milena_runtime::{Runtime, Signal};
use milena_sim_cluster::plan::Plan;
use milena_world::{Node, Salt, World};

use crate::fault;

/// After this time without a fault, all nodes know their leaders.
const SETTLING: Duration = Duration::from_secs(5);

/// A promise that a drill checks.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Check {
    /// The rule that a failure names.
    pub id: &'static str,
    /// What must be true.
    pub promise: &'static str,
}

/// The oracle for the commands of all drills.
pub(crate) const CLAIMS: Check = Check {
    id: "exit-code",
    promise: "If a command succeeds, the world confirms what it has claimed",
};

/// Who watches a drill.
pub struct Watch {
    /// Check this rule only.
    pub only: Option<String>,
    /// Counts something that has happened, for the floors of a campaign.
    pub count: Box<dyn Fn(&'static str)>,
}

pub(crate) struct Context {
    pub world: World,
    pub plan: Plan,
    /// The machine of the clients and of the operator, which no fault strikes.
    pub users: Runtime,
    watch: Watch,
    next_round: Cell<u16>,
}

impl Context {
    pub fn new(world: World, plan: Plan, watch: Watch) -> Context {
        let machine = world.node(&Plan::client_name(0));
        machine.boot_idle();

        Context {
            users: machine.runtime().expect("it was just started"),
            world,
            plan,
            watch,
            next_round: Cell::new(0),
        }
    }

    /// A random number below `bound`.
    pub fn draw(&self, bound: u64) -> u64 {
        self.world.random(Salt::Workload).below(bound)
    }

    /// Waits for a random time.
    pub async fn pause(&self, most_ms: u64) {
        let span = Duration::from_millis(self.draw(most_ms));
        self.world.sleep(span).await;
    }

    /// Notes a step of the story. A campaign counts it as `did: WHAT`.
    pub fn did(&self, what: &'static str) {
        self.world.note("op", what);
        (self.watch.count)(what);
    }

    /// Fails the run unless `holds`.
    pub fn require(&self, check: Check, holds: bool, message: impl Display) {
        let only = self.watch.only.as_deref();
        if !holds && only.is_none_or(|id| id == check.id) {
            self.world.fail(check.id, message);
        }
    }

    /// Fails the run unless the world confirms a claim of `command`, which has succeeded.
    pub fn confirm(&self, command: &str, holds: bool, message: impl Display) {
        let message = format!("`{command}` has succeeded, but {message}");
        self.require(CLAIMS, holds, message);
    }

    /// Fails the run with the first difference between `found` and `expected`.
    pub fn require_equal<T>(&self, check: Check, what: impl Display, found: &[T], expected: &[T])
    where
        T: PartialEq + Debug,
    {
        let pairs = found.iter().zip(expected);
        let common = pairs.take_while(|(one, other)| one == other).count();
        let message = format!(
            "{what}: item {common} is {:?} instead of {:?}",
            found.get(common),
            expected.get(common)
        );
        self.require(check, found == expected, message);
    }

    /// Runs `work` while the plan's next round of faults strikes `sites`. Faults that have not begun
    /// when it is done are left out. Afterwards all is repaired.
    pub async fn under_faults<T>(&self, sites: &[&[Node]], work: impl Future<Output = T>) -> T {
        let round = self.next_round.replace(self.next_round.get() + 1);
        let is_done = &Cell::new(false);
        let signal = &Signal::new();

        let of_round = fault::of_plan(&self.plan).filter(|(_, fault)| fault.round == round);
        let faults = of_round.map(|(delay, fault)| async move {
            let done = signal.until(|| is_done.get());
            if self.users.timeout(delay, done).await.is_err() {
                (self.watch.count)(fault::KIND.name);
                fault.strike(&self.world, sites).await;
            }
        });
        let work = async {
            let result = Box::pin(work).await;
            is_done.set(true);
            signal.raise();
            result
        };
        let (result, _) = join(work, join_all(faults)).await;

        self.world.note("heal", format!("round {round} is over"));
        self.world.sleep(SETTLING).await;
        result
    }
}
