//! Operations of transactional and idempotent producers.

pub(super) mod late_requests;
pub(super) mod read_cleaned;
pub(super) mod resend;
pub(super) mod slow_markers;
pub(super) mod transaction_requests;
pub(super) mod transaction_version;
pub(super) mod transactional_producer;
pub(super) mod transactions;
