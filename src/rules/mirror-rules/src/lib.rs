//! The rules of mirrors: read-only copies of another cluster's topics, at equal offsets. Pure.
//!
//! A [`Mirror`], the [`Origin`] of each copy and the [`PartitionState`] of its partitions are stored
//! in the metadata log. [`follow`] decides what a leader does with the batches of its source.
//! [`cut_over`] ends the copying, and does not know where the batches came from. Decision 0039 has
//! the reasons.
//!
//! A copy is never truncated or overwritten because of what its source does, and it takes no
//! client's write before it has forgotten the producers of its source.

pub mod backup;
pub mod compare;
pub mod cut_over;
mod definition;
mod fetch_size;
pub mod follow;
pub mod hold;
mod login;
pub mod offsets;
pub mod patterns;
mod problem;
pub mod protocol;
mod report;
pub mod settings;
mod state;

pub use definition::{Mirror, Options, Phase, Selection, Source, belongs_to_cluster};
pub use fetch_size::FetchSize;
pub use login::Login;
pub use problem::{Problem, ProblemKind};
pub use report::{BrokerReport, CopyError, MirrorReport, PartitionReport, Progress, TopicReport};
pub use state::{
    CutOverPoint, Gate, LastKnown, OpenTransaction, Origin, PartitionState, Position, Truncation,
};
