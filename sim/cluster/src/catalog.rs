//! What only Milena's own checks know: the operations and services that a plan may name, and the
//! promises of the oracles.
//!
//! The checks are in a crate above this one, so that the test of an application does not compile
//! them. Yet `text.parse::<Plan>()` must reject an unknown operation, and it has no parameter for a
//! list of them. So that crate submits its [`Catalog`] to every program that links it. The catalog
//! is a constant, and is in place before `main`.

use crate::plan::{Act, Args, PlanError, Service};

/// The operations, services and oracles of a program.
pub struct Catalog {
    /// Reads the arguments of a line `act`.
    pub read_act: fn(Args) -> Result<Act, PlanError>,
    /// Checks that the program can run a service with its settings.
    pub check_service: fn(&Service) -> Result<(), PlanError>,
    /// The promise of the oracle with this id.
    pub promise_of: fn(&str) -> Option<&'static str>,
}

inventory::collect!(Catalog);

/// The catalog of a program without the checks. It takes each line as it is: the test of an
/// application rejects all operations, and all services but its own.
const WITHOUT_CHECKS: Catalog = Catalog {
    read_act: |mut args| {
        Ok(Act {
            at_us: args.take("at_us")?,
            client: args.take("client")?,
            kind: args.take("kind")?,
            args,
        })
    },
    check_service: |_| Ok(()),
    promise_of: |_| None,
};

/// The catalog of this program.
pub(crate) fn linked() -> &'static Catalog {
    let mut submitted = inventory::iter::<Catalog>.into_iter();
    let catalog = submitted.next().unwrap_or(&WITHOUT_CHECKS);
    assert!(submitted.next().is_none(), "a program has one catalog");
    catalog
}
