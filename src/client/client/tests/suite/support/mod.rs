//! The brokers that the tests of consumers and of groups talk to.

pub mod consumer_brokers;
pub mod group;
pub mod group_brokers;
