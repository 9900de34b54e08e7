//! Compares the leader epoch in a request with the known one (KIP-320). An older epoch means that
//! the sender has missed a leader change, a newer one that this node has. A request without an
//! epoch is never rejected here.

use milena_probe::sometimes;
use milena_types::{ErrorCode, LeaderEpoch};

/// Compares `requested` (-1 if the request has no epoch) with `known`. `FENCED_LEADER_EPOCH`: the
/// sender's epoch is older. `UNKNOWN_LEADER_EPOCH`: it is newer.
pub fn check_leader_epoch(known: LeaderEpoch, requested: LeaderEpoch) -> Result<(), ErrorCode> {
    if requested.get() < 0 || requested == known {
        return Ok(());
    }
    if requested < known {
        sometimes!("a request with an old leader epoch was fenced");
        return Err(ErrorCode::FencedLeaderEpoch);
    }

    sometimes!("a request knew a newer leader epoch");
    Err(ErrorCode::UnknownLeaderEpoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_is_fenced_newer_is_unknown_none_passes() {
        let known = LeaderEpoch(5);
        assert_eq!(check_leader_epoch(known, LeaderEpoch(5)), Ok(()));
        assert_eq!(check_leader_epoch(known, LeaderEpoch::UNKNOWN), Ok(()));
        assert_eq!(
            check_leader_epoch(known, LeaderEpoch(4)),
            Err(ErrorCode::FencedLeaderEpoch)
        );
        assert_eq!(
            check_leader_epoch(known, LeaderEpoch(6)),
            Err(ErrorCode::UnknownLeaderEpoch)
        );
        assert_eq!(
            check_leader_epoch(LeaderEpoch::UNKNOWN, LeaderEpoch(0)),
            Err(ErrorCode::UnknownLeaderEpoch)
        );
    }
}
