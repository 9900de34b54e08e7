//! Changes the configurations of topics, brokers and other resources.

pub(crate) mod alter_configs;
pub(super) mod broker_changes;
mod cordons;
pub(super) mod replace_configs;
