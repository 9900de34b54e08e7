//! Observations about the coordinators of groups and transactions. Values only.

// The deprecated items below name each other.
#![allow(deprecated)]

use std::fmt;
use std::time::Duration;

use milena_types::{Offset, Timestamp};
use milena_wire::Str;

/// An event of the coordinator of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfCoordinator {
    /// It has loaded its state, so the soft state of its predecessor is gone.
    Loaded {
        /// The end of its log.
        end: Offset,
    },
    /// Its state is not what its records add up to.
    Differs {
        /// Whether it has just loaded that state. Otherwise it serves it.
        is_loaded: bool,
        /// The first difference.
        difference: String,
    },
    /// It removes a committed offset.
    #[deprecated = "nothing reports this; `offset-expiry` sees the decision itself"]
    Removes(RemovedOffset),
}

/// A committed offset that a coordinator removes.
#[derive(Clone, PartialEq, Eq, Debug)]
#[deprecated = "nothing reports this"]
pub struct RemovedOffset {
    /// Its group.
    pub group: Str,
    /// Its topic.
    pub topic: Str,
    /// Its partition.
    pub partition: i32,
    /// The virtual time.
    pub at: Duration,
    /// The time on the coordinator's wall clock.
    pub wall: Timestamp,
    /// What the records before say about it.
    pub used: OffsetUse,
}

/// How a group uses a committed offset.
#[derive(Clone, PartialEq, Eq, Debug)]
#[deprecated = "nothing reports this"]
pub struct OffsetUse {
    /// When it was committed.
    pub committed_at: Timestamp,
    /// When it expires, if its commit has said so.
    pub expires_at: Option<Timestamp>,
    /// A member that subscribes to its topic.
    pub subscriber: Option<Str>,
    /// When the last member left, if the group is classic and empty.
    pub empty_since: Option<Timestamp>,
}

impl fmt::Display for RemovedOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RemovedOffset {
            group,
            topic,
            partition,
            ..
        } = self;
        write!(f, "the offset of group {group} for {topic}-{partition}")
    }
}

impl fmt::Display for OfCoordinator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OfCoordinator::Loaded { end } => write!(f, "has loaded its log up to offset {end}"),
            OfCoordinator::Differs {
                is_loaded,
                difference,
            } => {
                let verb = if *is_loaded { "has loaded" } else { "serves" };
                write!(f, "{verb} another state than was written: {difference}")
            }
            OfCoordinator::Removes(removed) => write!(f, "removes {removed}"),
        }
    }
}
