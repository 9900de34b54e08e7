//! Oracles of transactions.

pub(super) mod aborted_read;
pub(super) mod all_or_nothing;
pub(super) mod exactly_once;
#[cfg(test)]
mod history;
