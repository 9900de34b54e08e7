//! The flags that decide which plan a seed draws.

use clap::Args;

use crate::campaign::Request;
use crate::draw::Focus;

#[derive(Args, Clone, Copy)]
pub(super) struct Drawing {
    /// The number of nodes of a cluster [default: 1, or what is usual for the focus]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: Option<u16>,
    /// The subject of the seeds: groups, transactions, queues, replication, storage, tiering,
    /// security, metadata, registry, connect, streams, sql, or none for a mix [default: each seed
    /// has its own]
    #[arg(long, value_name = "SUBJECT")]
    pub focus: Option<Focus>,
}

impl Drawing {
    pub(super) fn nodes(self) -> u16 {
        self.nodes
            .unwrap_or_else(|| self.focus.map_or(1, Focus::usual_nodes))
    }

    /// Refuses a focus that cannot run.
    pub(super) fn check(self) -> Result<(), String> {
        self.focus.map_or(Ok(()), |focus| focus.check(self.nodes()))
    }

    /// The run of `seed`.
    pub(super) fn request(self, seed: u64) -> Request {
        Request {
            nodes: self.nodes(),
            focus: self.focus,
            ..Request::of_seed(seed)
        }
    }
}
