//! Connect's converters, transforms and predicates.
