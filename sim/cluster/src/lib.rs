//! Milena's nodes in the simulated world of `milena_world`, with plans, faults and views. The other
//! crates of the simulator bring the clients and the checks.
//!
//! Each module uses only those that come before it here:
//!
//! 1. [`plan`] is a run as a value, and [`observation`] is what happened in it. [`facts`] give
//!    the events of a run their types, and [`excuses`] say what its faults allow.
//! 2. [`cluster`] keeps the nodes of a plan running, and [`fault`] harms them.
//! 3. [`plan_file`] reads a plan from a text, with the operations of the [`catalog`].
//! 4. [`shrink`] reduces a plan that fails, and [`view`] shows a run.

pub mod catalog;
pub mod client;
pub mod cluster;
pub mod excuses;
pub mod facts;
pub mod fault;
pub mod fingerprint;
pub mod logs;
pub mod observation;
pub mod plan;
pub mod plan_file;
pub mod probes;
pub mod run;
pub mod shrink;
pub mod span;
pub mod view;
