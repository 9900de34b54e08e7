//! What decisions know of the metadata quorum.

use milena_types::NodeId;

/// The state of the metadata quorum, which is not in the image.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Quorum {
    /// The level of `kraft.version`.
    pub kraft_version: i16,
    /// Voters that prevent a higher level: the leader does not know their directory ids, or they do
    /// not support it.
    pub unready: Vec<NodeId>,
    /// The active controller.
    pub own: NodeId,
    /// The other voters.
    pub others: Vec<NodeId>,
}
