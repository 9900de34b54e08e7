//! Client quotas: the stored settings, and the usage that is measured against them (KIP-13, 124,
//! 599 and 612). Time is passed in. Memory is bounded, however many clients appear.

mod mutations;
mod producers;
mod rate;
mod recent;
mod settings;
#[cfg(test)]
mod tests;
mod usage;

pub use mutations::{MutationUsage, Overdraft};
pub use producers::{FirstBatch, ProducerBudget, ProducerOwner};
pub use rate::Windows;
pub use settings::{Client, ClientQuotas, Entity, Kind, Limit, Name};
pub use usage::{ConnectionUsage, FetchVerdict, Usage};
