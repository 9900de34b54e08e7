//! Certificates: what they say, and whether a chain of them is trusted. The rules are those of
//! Java.

pub(crate) mod algorithms;
pub(crate) mod certificate;
pub(crate) mod chain;
pub(crate) mod name_constraints;
pub(crate) mod names;
pub(crate) mod policies;
pub(crate) mod revocation;
pub(crate) mod signature;
pub(crate) mod trust;
