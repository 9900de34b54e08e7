//! Oracles of tiered storage. They judge where the records of a partition are. What consumers get
//! from the store is judged by the same oracles as what they get from disks.

pub(super) mod covered;
pub(super) mod garbage;
#[cfg(test)]
mod history;
pub(super) mod local_limit;
pub(super) mod memory;
pub(super) mod recalled;

use crate::observation::TieredPartition;

/// Whether brokers have nothing left to copy or delete in `partition`.
pub(crate) fn is_cleaned_up(partition: &TieredPartition) -> bool {
    garbage::check(partition).is_ok()
        && local_limit::check(partition).is_ok()
        && covered::check_from_log_start(partition).is_ok()
}
