//! Oracles of what producers get: order, idempotence, and the replies to their requests.

pub(super) mod idempotent_duplicate;
pub(super) mod idempotent_order;
pub(super) mod order;
pub(super) mod producer_id;
pub(super) mod refusals;
pub(super) mod reply_order;
