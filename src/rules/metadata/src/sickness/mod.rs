//! Replicas that are alive but cannot do their work. The rule: **such a replica hands over leadership
//! and leaves the ISR, if enough others are in sync.** It is then *sidelined*.
//!
//! 1. Each heartbeat carries the broker's [`Symptoms`]. A broker cannot judge them, since it does
//!    not know whether its peers are any better.
//! 2. `diagnosis` compares them, and names the disks and brokers that are sick now. `restarts` adds
//!    those in a crash loop.
//! 3. `sidelines` keeps those out until they have been well for a while.
//! 4. `decide/partitions/sideline.rs` changes the partitions, and the answer to each heartbeat
//!    carries the [`Verdict`]. A leader is replaced only after it has agreed to a [`Handover`].
//!
//! This is the only judgement of health. Placement, elections of preferred leaders and healing read
//! it in the controller, and tools get it from any broker as a [`BrokerCondition`].
//!
//! All of this is soft state. The metadata log gets only ordinary changes of partitions, so no
//! mistake here can lose a committed record.

mod diagnosis;
mod fitness;
mod messages;
mod restarts;
mod sidelines;

pub use fitness::is_kept_out;
pub(crate) use fitness::{Fitness, fitness, is_cut_off};
pub use messages::{
    BrokerCondition, DiskSymptoms, Handover, LeaderClaim, Sickness, Sidelined, Symptoms, Verdict,
};
pub use restarts::Comeback;
pub(crate) use sidelines::Sidelines;
