//! Observations of the metrics of a node.

use std::collections::BTreeMap;
use std::fmt;

/// The counters in one answer of `/metrics`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scrape {
    /// The name of the node.
    pub node: String,
    /// The process that has answered.
    pub incarnation: u64,
    /// The tick at which the client asked.
    pub asked: u64,
    /// The value of each series, by its name and labels.
    pub counters: BTreeMap<String, u64>,
}

impl fmt::Display for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} reports {} counters", self.node, self.counters.len())
    }
}
