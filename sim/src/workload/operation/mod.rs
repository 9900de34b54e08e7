//! Operations of clients beside producing and consuming. Each happens once, at a given time on one client machine.
//! An operation is one file: it draws operations for a seed, performs them, and reports to the judge. Oracles
//! decide what is right.

mod alter_configs;
mod commit_offsets;
mod compact;
mod compact_groups;
mod create_topic;
mod crowd;
mod delete_cleaned;
mod delete_records;
mod disturb_member;
mod drip;
mod group_member;
mod heartbeats;
mod malformed;
mod move_directory;
mod noise;
mod pipeline;
mod raw;
mod reassign;
mod recreate_topic;
mod resend;
mod search_by_time;
mod transaction_requests;
mod transactional_producer;
mod transactions;
mod voters;

pub(crate) use alter_configs::{ALTERED, show_configs};
pub(crate) use commit_offsets::{NAME as COMMIT_OFFSETS, Register, register_groups};
pub(crate) use compact::{COMPACTED, read_back, retention_ms};
pub(crate) use compact_groups::NAME as COMPACT_GROUPS;
pub(crate) use create_topic::UNUSED_TOPICS;
pub(crate) use delete_cleaned::is_cleaned_and_deleted;
pub(crate) use disturb_member::NAME as DISTURB_MEMBER;
pub(crate) use group_member::NAME as GROUP_MEMBER;
pub(crate) use heartbeats::NAME as HEARTBEATS;
use milena_runtime::{BoxFuture, Runtime};
pub(crate) use reassign::NAME as REASSIGN;
pub(crate) use recreate_topic::{RECREATED_TOPICS, read_lives, reborn};
pub(crate) use voters::{NAME as VOTERS, Operator as VoterOperator};

use crate::campaign::RunContext;
use crate::entropy::Stream;
use crate::plan::{Args, PlanError};

/// A kind of operation.
pub struct Operation {
    /// Its name in plans. Its random stream is derived from the name, so renaming changes the operations.
    pub name: &'static str,
    /// What it does, for tables.
    pub what: &'static str,
    /// The guarantees that it tests, by their ids in `docs/guarantees.md`.
    pub guarantees: &'static [&'static str],
    /// The arguments that are numbers.
    pub numbers: &'static [&'static str],
    /// The arguments that are words, with their allowed values.
    pub words: &'static [(&'static str, &'static [&'static str])],
    /// Draws the operations of a seed that has it.
    pub draw: fn(&mut Work<'_>),
    /// Performs it. It may still be unfinished when the run ends.
    pub(crate) act: fn(RunContext, Runtime, Args) -> BoxFuture<'static, ()>,
}

/// The operations in these modules.
macro_rules! operations {
    ($($module:ident,)+) => {
        /// Every operation. To add one, write its file and add it here and to the modules above.
        pub const OPERATIONS: &[&Operation] = &[$(&$module::OPERATION,)+];
    };
}

operations! {
    alter_configs,
    commit_offsets,
    compact,
    compact_groups,
    create_topic,
    crowd,
    delete_cleaned,
    delete_records,
    disturb_member,
    drip,
    group_member,
    heartbeats,
    malformed,
    move_directory,
    noise,
    pipeline,
    reassign,
    recreate_topic,
    resend,
    search_by_time,
    transaction_requests,
    transactional_producer,
    transactions,
    voters,
}

/// One operation in a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Act {
    /// The time in microseconds of virtual time.
    pub at_us: u64,
    /// The client machine.
    pub client: u16,
    /// The kind of operation.
    pub kind: String,
    /// The arguments.
    pub args: Args,
}

fn operation(name: &str) -> Option<&'static Operation> {
    OPERATIONS.iter().find(|operation| operation.name == name).copied()
}

impl Act {
    /// Performs it on the machine of `runtime`.
    pub(crate) fn act(&self, context: &RunContext, runtime: &Runtime) -> BoxFuture<'static, ()> {
        let operation = operation(&self.kind).expect("plans have known operations only");
        (operation.act)(context.clone(), runtime.clone(), self.args.clone())
    }

    pub(crate) fn from_args(mut args: Args) -> Result<Act, PlanError> {
        let (at_us, client, name): (u64, u16, String) =
            (args.take("at_us")?, args.take("client")?, args.take("kind")?);
        let operation = operation(&name).ok_or_else(|| {
            let names = OPERATIONS.iter().map(|operation| operation.name);
            PlanError::new(format!("unknown operation `{name}`")).among(&name, names)
        })?;
        args.check(operation.numbers, operation.words)?;
        Ok(Act { at_us, client, kind: name, args })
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
        let (at_us, client) =
            (self.random.below(self.duration_us), self.random.below(u64::from(self.clients)));
        self.acts.push(Act { at_us, client: client as u16, kind: kind.to_owned(), args });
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
    use crate::campaign::Settings;

    #[test]
    fn every_operation_has_a_unique_name_and_a_floor() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/floors.toml");
        let floors = Settings::read(&std::fs::read_to_string(path).unwrap()).unwrap();
        let mut names: Vec<&str> = OPERATIONS.iter().map(|operation| operation.name).collect();
        for name in &names {
            let floor = floors.number("runs-per-1000", &format!("did: {name}"));
            assert!(floor.is_some_and(|floor| floor > 0), "no floor for `did: {name}`");
        }
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count);
    }
}
