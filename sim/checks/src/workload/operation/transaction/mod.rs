//! Operations of transactional and idempotent producers.

pub(crate) mod late_requests;
pub(crate) mod read_cleaned;
pub(crate) mod resend;
pub(crate) mod slow_markers;
pub(crate) mod transaction_requests;
pub(crate) mod transaction_version;
pub(crate) mod transactional_producer;
pub(crate) mod transactions;
