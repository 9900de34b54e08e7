//! The procedures of `milena mirror`. They keep no state of their own: one that was interrupted goes
//! on when it is called again.
//!
//! None of them writes to the source of a mirror, and [`reverse`] deletes no committed record that it
//! has not saved or found on the other side.

mod audit;
mod batches;
mod lifecycle;
mod pair;
mod promotion;
mod reversal;

pub use audit::{Audit, Compared, Covered, Finding, Kind, Patterns, patterns, verify};
pub use lifecycle::{check_login, create, deletable_copies, delete, resume, until_created};
pub use pair::{Pair, Say};
pub use promotion::{
    Outcome, Terms, audit_failover, audit_promotion, failover, failover_wave, promote,
};
pub use reversal::{Reversal, Tail, plan_reversal, reverse};
