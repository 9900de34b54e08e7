//! Brokers register, send heartbeats, are fenced and leave.

pub(super) mod heartbeat;
pub(super) mod register_broker;
mod simultaneous_crash;
pub(super) mod unregister_broker;
