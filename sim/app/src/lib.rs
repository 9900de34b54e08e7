//! Runs an application's own code in the simulated world, from `cargo test`. The code is written
//! with `milena-client` or `milena-streams`, and runs on machines beside a cluster. Each seed draws
//! other faults for both, and the test says what must hold at the end.
//!
//! ```ignore
//! Simulation::with_state(Bank::default)
//!     .topic("payments", 2)
//!     .input(|process, _| send_payments(process))
//!     .machines(2, |process, bank| bill(process, bank))
//!     .check(|process, bank| async move {
//!         process.until_consumed("billing", "payments").await?;
//!         assert_eq!(bank.charges(), PAYMENTS);
//!         Ok(())
//!     });
//! ```
//!
//! `docs/simulate/cargo-test.md` is the manual. `run.rs` runs one plan, `search.rs` tries seeds and
//! shrinks, `failure.rs` reports, and `escape.rs` notices code that leaves the simulated world.

mod choice;
mod draw;
mod escape;
mod failure;
mod process;
mod run;
mod search;
mod simulation;

pub use failure::Failure;
pub use process::Process;
pub use simulation::Simulation;

/// Any error of the application.
pub type Error = Box<dyn std::error::Error + Send + Sync>;
