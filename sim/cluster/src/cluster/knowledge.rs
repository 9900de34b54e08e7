//! How much of the metadata log the nodes know. An answer that depends on ACLs or passwords is held
//! against the records between such bounds.

use std::time::Duration;

use milena_types::Offset;

use super::Cluster;

/// A node that is down counts as starting for so long before its start.
const SOON: Duration = Duration::from_secs(1);

impl Cluster {
    /// The end of the metadata that this broker shows, if it serves.
    pub(crate) fn shown_end(&self) -> Option<Offset> {
        Some(self.broker()?.snapshot_now().image.next_offset())
    }

    /// The end of the metadata by which this broker must decide from now on: what it shows, and at
    /// least what was committed before it started.
    pub fn must_know(&self) -> Offset {
        let at_start = self.member(|member| member.committed_at_start);
        at_start.max(self.shown_end().unwrap_or(Offset::ZERO))
    }

    /// The end of the newest metadata that any node is known to have.
    pub fn newest_known(&self) -> Offset {
        let shown = self.members().filter_map(|member| member.shown_end());
        let committed = self.nodes().filter_map(|node| node.quorum()?.1);
        shown
            .chain(committed)
            .fold(self.metadata_reader.end(), Offset::max)
    }

    /// Whether a node that serves is the active controller. Otherwise one that is still starting
    /// may be, and may know more than [`Cluster::newest_known`].
    pub fn has_known_leader(&self) -> bool {
        self.nodes().filter_map(|node| node.running()).any(|node| {
            node.metalog.leadership().is_self && node.metalog.high_watermark().is_some()
        })
    }

    /// The lowest high watermark of the controllers that are up. `None` if that of one is unknown,
    /// or one is paused.
    pub fn lowest_high_watermark(&self) -> Option<Offset> {
        let mut watermarks = Vec::new();
        for controller in self.controllers().filter(|node| node.node.is_up()) {
            if controller.node.is_silent() {
                return None;
            }
            watermarks.push(controller.quorum()?.1?);
        }
        watermarks.into_iter().min()
    }

    /// The cluster once for each node that has a controller listener.
    pub fn controllers(&self) -> impl Iterator<Item = Cluster> {
        self.plan.voters().map(|index| self.at(index))
    }

    /// Whether this node does not serve, and has started or is about to.
    pub fn is_starting(&self) -> bool {
        let soon = self.world.now() + SOON;
        !self.is_up() && self.member(|member| !member.is_away && member.down_until <= soon)
    }
}
