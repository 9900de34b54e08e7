//! What the reader of plans knows about the lines of a drill.

use milena_sim_cluster::plan::typed::Arguments;
use milena_sim_cluster::plan::{Args, PlanError};

/// A kind of `act` in the plan of a drill.
#[non_exhaustive]
pub struct Kind {
    /// Its name in plans.
    pub name: &'static str,
    /// What happens, for tables.
    pub what: &'static str,
    /// Checks the arguments.
    pub check: fn(&Args) -> Result<(), PlanError>,
}

impl Kind {
    /// A kind with the arguments `A`.
    pub(crate) const fn taking<A: Arguments>(name: &'static str, what: &'static str) -> Kind {
        Kind {
            name,
            what,
            check: |args| {
                args.check(A::NUMBERS, A::WORDS)?;
                A::read(args).map(drop)
            },
        }
    }
}
