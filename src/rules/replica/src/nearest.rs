//! Selects the replica from which a consumer with a rack reads (KIP-392): a follower in the same
//! rack, unless the leader is there too. The follower must be in the ISR and have the requested
//! offset.

use milena_types::{LogEndOffset, NodeId};

/// An in-sync follower that has the requested offset.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    /// The follower.
    pub replica: NodeId,
    /// Its rack.
    pub rack: Option<&'a str>,
    /// Its log end offset.
    pub log_end: LogEndOffset,
}

/// The follower in `rack` with the highest log end offset. `None` means that the consumer reads
/// from the leader, whose rack is `own`.
pub fn nearest<'a>(
    rack: &str,
    own: Option<&str>,
    followers: impl Iterator<Item = Candidate<'a>>,
) -> Option<NodeId> {
    if own == Some(rack) {
        return None;
    }

    let in_rack = followers.filter(|follower| follower.rack == Some(rack));
    in_rack
        .max_by_key(|follower| (follower.log_end, follower.replica))
        .map(|follower| follower.replica)
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use super::*;

    fn found(rack: &str, own: Option<&str>) -> Option<i32> {
        let follower = |id, rack, end| Candidate {
            replica: NodeId(id),
            rack,
            log_end: LogEndOffset(Offset(end)),
        };
        let followers = [
            follower(2, Some("b"), 7),
            follower(3, Some("b"), 9),
            follower(4, None, 10),
        ];
        nearest(rack, own, followers.into_iter()).map(NodeId::get)
    }

    #[test]
    fn the_longest_log_in_the_rack_wins_unless_the_leader_is_there() {
        assert_eq!(found("b", Some("a")), Some(3));
        assert_eq!(found("b", Some("b")), None);
        assert_eq!(found("c", Some("a")), None);
        assert_eq!(found("c", None), None, "no rack is not a rack");
    }
}
