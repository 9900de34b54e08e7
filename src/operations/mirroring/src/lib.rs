//! The procedures of `milena mirror`. They keep no state of their own: one that was interrupted goes
//! on when it is called again.
//!
//! None of them writes to the source of a mirror, and [`reverse`] deletes no committed record that it
//! has not saved or found on the other side.

mod batches;
mod lifecycle;
mod pair;
mod promotion;
mod reversal;
mod verification;

pub use lifecycle::{create, delete, resume, until_created};
pub use pair::{Pair, Say};
pub use promotion::{Outcome, Patience, failover, promote};
pub use reversal::{Tail, find_tails, reverse};
pub use verification::{Compared, Verification, verify};
