//! The parts of a client: its connections, their security, and what it remembers about whom to ask.

pub(crate) mod backoff;
pub(crate) mod known_coordinators;
pub(crate) mod pool;
pub(crate) mod preferred_replica;
pub(crate) mod security;
#[cfg(feature = "security")]
pub(crate) mod security_settings;
pub(crate) mod staggered;
