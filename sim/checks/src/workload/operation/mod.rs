//! Operations of clients beside producing and consuming. Each happens once, at a given time on one
//! client machine. An operation is one file: it draws operations for a seed, performs them, and
//! reports to the judge. Oracles decide what is right.

mod block_threads;
pub(crate) mod companion;
mod connection;
pub(crate) mod cores;
mod expect_no_loss;
pub(crate) mod group;
pub(crate) mod incident;
pub(crate) mod near_limit;
mod omitted;
pub(crate) mod placement;
pub(crate) mod price_disks;
pub(crate) mod provoke;
pub(crate) mod queue;
pub(crate) mod security;
pub(crate) mod steps;
pub(crate) mod strain;
pub(crate) mod tier;
pub(crate) mod topic;
pub(crate) mod transaction;

use milena_runtime::{BoxFuture, Runtime};
use milena_world::Stream;

pub(crate) use omitted::add_omitted_numbers;
pub(crate) use queue::worker::start_last_worker;
pub(crate) use steps::stories::groups_without_members;
pub(crate) use tier::restore::read_restored;
pub(crate) use topic::admin_requests::AdminConnection;
pub(crate) use topic::alter_configs::show_configs;
pub(crate) use topic::compact::read_back;
pub(crate) use topic::recreate_topic::read_lives;

use super::RunContext;
use crate::plan::act::{CLASSIC_MEMBER, MONITOR, STEPS};
use crate::plan::steps::ONLY;
use crate::plan::typed::Arguments;
use crate::plan::{Act, Args, PlanError};

/// A kind of operation.
pub struct Operation {
    /// Its name in plans. Its random stream is derived from the name, so renaming changes the
    /// operations.
    pub name: &'static str,
    /// What it does, for tables.
    pub what: &'static str,
    /// The guarantees that it tests, by their ids in `docs/internals/guarantees.md`.
    pub guarantees: &'static [&'static str],
    /// The arguments that are numbers.
    pub numbers: &'static [&'static str],
    /// The arguments that are words, with their allowed values.
    pub words: &'static [(&'static str, &'static [&'static str])],
    /// Draws the operations of a seed that has it.
    pub draw: fn(&mut Work<'_>),
    /// Checks that each argument fits its type.
    check: fn(&Args) -> Result<(), PlanError>,
    /// Performs it. It may still be unfinished when the run ends.
    pub(crate) act: Perform,
}

type Perform = fn(RunContext, Runtime, Args) -> BoxFuture<'static, ()>;

/// The fields of an [`Operation`] that follow from the function that performs it, whose last
/// parameter is a struct of `arguments!`. Without a `draw` of its own, `draw/` draws the operation.
macro_rules! performed_by {
    ($function:path) => {
        Operation::taking($function, |context, runtime, args| {
            let args = $crate::plan::typed::Arguments::of(&args);
            Box::pin($function(context, runtime, args))
        })
    };
}
use performed_by;

impl Operation {
    /// For `performed_by!`. The first parameter only tells the type of the arguments.
    const fn taking<A: Arguments, F>(
        _: fn(RunContext, Runtime, A) -> F,
        act: Perform,
    ) -> Operation {
        Operation {
            name: "",
            what: "",
            guarantees: &[],
            numbers: A::NUMBERS,
            words: A::WORDS,
            draw: |_| {},
            check: |args| A::read(args).map(drop),
            act,
        }
    }
}

/// Every operation. To add one, write its file and add it here and to its folder's `mod.rs`.
pub const OPERATIONS: &[&Operation] = TABLE;

// Without the static, each crate that names the constant would compile all code behind it again.
static TABLE: &[&Operation] = &[
    &topic::admin_requests::OPERATION,
    &placement::alter_brokers::OPERATION,
    &topic::alter_configs::OPERATION,
    &group::alter_groups::OPERATION,
    &tier::archive::OPERATION,
    &block_threads::OPERATION,
    &steps::stories::CLASSIC_MEMBER,
    &steps::stories::COMMIT_OFFSETS,
    &topic::compact::OPERATION,
    &group::compact_groups::OPERATION,
    #[cfg(feature = "connect")]
    &companion::connect::OPERATION,
    &cores::OPERATION,
    &topic::create_topic::OPERATION,
    &connection::crowd::OPERATION,
    &topic::delete_cleaned::OPERATION,
    &topic::delete_records::OPERATION,
    &group::disturb_member::OPERATION,
    &connection::drip::OPERATION,
    &expect_no_loss::OPERATION,
    &group::group_member::OPERATION,
    &steps::stories::HEARTBEATS,
    &incident::OPERATION,
    &topic::interrupt_upkeep::OPERATION,
    &transaction::late_requests::OPERATION,
    &connection::malformed::OPERATION,
    &connection::monitor::OPERATION,
    &placement::move_directory::OPERATION,
    &placement::move_replica::OPERATION,
    &steps::multitude::OPERATION,
    &near_limit::OPERATION,
    &connection::noise::OPERATION,
    &connection::pipeline::OPERATION,
    &price_disks::OPERATION,
    &provoke::OPERATION,
    &queue::jobs::OPERATION,
    &queue::admin::OPERATION,
    &queue::growing::OPERATION,
    &queue::jobs::SHARE,
    &queue::lossy::OPERATION,
    &queue::worker::OPERATION,
    &transaction::read_cleaned::OPERATION,
    &placement::reassign::OPERATION,
    &topic::recreate_topic::OPERATION,
    &transaction::resend::OPERATION,
    #[cfg(feature = "registry")]
    &companion::registry::OPERATION,
    &tier::restore::OPERATION,
    &topic::search_by_time::OPERATION,
    &security::changes::ACL,
    &security::changes::NO_ACLS,
    &security::changes::PASSWORD,
    &security::changes::NO_PASSWORD,
    &security::changes::QUOTA,
    &security::users::WORK,
    &security::users::REQUESTS,
    &security::users::MIXES,
    &security::users::FLOODS,
    &transaction::slow_markers::OPERATION,
    #[cfg(feature = "sql")]
    &companion::sql::INPUT,
    #[cfg(feature = "sql")]
    &companion::sql::PROGRAM,
    #[cfg(feature = "sql")]
    &companion::sql::QUERY,
    &steps::OPERATION,
    &strain::OPERATION,
    #[cfg(feature = "streams")]
    &companion::streams::OPERATION,
    #[cfg(feature = "streams")]
    &companion::streams::PROGRAM,
    &tier::switch::OPERATION,
    &transaction::transaction_requests::OPERATION,
    &transaction::transaction_version::OPERATION,
    &transaction::transactional_producer::OPERATION,
    &transaction::transactions::OPERATION,
    &placement::voters::OPERATION,
];

fn operation(name: &str) -> Option<&'static Operation> {
    OPERATIONS
        .iter()
        .find(|operation| operation.name == name)
        .copied()
}

/// Performs `act` on the machine of `runtime`.
pub(crate) fn perform(
    act: &Act,
    context: &RunContext,
    runtime: &Runtime,
) -> BoxFuture<'static, ()> {
    let operation = operation(&act.kind).expect("plans have known operations only");
    (operation.act)(context.clone(), runtime.clone(), act.args.clone())
}

/// Reads the arguments of a line `act`.
pub(crate) fn read_act(mut args: Args) -> Result<Act, PlanError> {
    let at_us: u64 = args.take("at_us")?;
    let client: u16 = args.take("client")?;
    let name: String = args.take("kind")?;
    if let Some(of_drill) = milena_sim_sites::kinds().find(|kind| kind.name == name) {
        (of_drill.check)(&args)?;
        return Ok(Act::new(at_us, client, &name, args));
    }

    let operation = operation(&name).ok_or_else(|| {
        let names = OPERATIONS.iter().map(|operation| operation.name);
        PlanError::new(format!("unknown operation `{name}`")).among(&name, names)
    })?;

    let args = with_defaults(&name, args);
    let mut typed = args.clone();
    if name == STEPS {
        typed = typed.without(ONLY);
    }
    typed.check(operation.numbers, operation.words)?;
    (operation.check)(&args)?;
    Ok(Act::new(at_us, client, &name, args))
}

/// Adds the arguments that a plan may leave out, because older plans lack them. All others are
/// required.
fn with_defaults(kind: &str, args: Args) -> Args {
    match kind {
        MONITOR if !args.has("pushes") => args.with("pushes", 0),
        CLASSIC_MEMBER if !args.has("quiet") => args.with("quiet", 0),
        _ => args,
    }
}

/// The state with which an operation is drawn.
pub struct Work<'a> {
    /// The random stream.
    pub random: &'a mut Stream,
    /// How long clients work, in microseconds.
    pub duration_us: u64,
    /// The number of client machines.
    pub clients: u16,
    /// About how often an operation happens.
    pub intensity: u64,
    /// The operations drawn so far.
    pub acts: &'a mut Vec<Act>,
}

impl Work<'_> {
    /// Adds an operation at a random time on a random client machine.
    pub fn add(&mut self, kind: &str, args: Args) {
        let at_us = self.random.below(self.duration_us);
        let client = self.random.below(u64::from(self.clients));
        self.acts.push(Act::new(at_us, client as u16, kind, args));
    }

    /// How often it happens, at least once.
    pub fn times(&mut self) -> u64 {
        self.random.between(1, self.intensity)
    }

    /// One of `items`.
    pub fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len() as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_that_its_type_cannot_hold_is_refused() {
        let line = "at_us=0 client=0 kind=disturb-member group=65536 member=0 us=1 how=cut";
        let error = read_act(line.split(' ').collect()).unwrap_err();
        assert_eq!(
            error.to_string(),
            "`group=65536` is out of range; expected at most 65535"
        );
    }
}
