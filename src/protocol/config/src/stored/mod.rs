//! Configuration that the cluster stores, for brokers and for topics. It may be invalid, and cannot
//! be refused.

pub(crate) mod dynamic;
pub(crate) mod readable;
pub(crate) mod topic;
