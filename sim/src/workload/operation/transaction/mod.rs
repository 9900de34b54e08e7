//! Operations of transactional and idempotent producers.

pub(super) mod resend;
pub(super) mod transaction_requests;
pub(super) mod transactional_producer;
pub(super) mod transactions;
