//! The names of the product's marks and `buggify!` sites that faults and oracles refer to.

/// The site that is a fault. With a short session, lost heartbeats move coordinators faster than a
/// group rebalances.
pub(crate) const HEARTBEAT_LEFT_OUT: &str = "heartbeat: one is left out";
/// The sites that cost a client up to half a second: for a retry, or for a follower's next fetch.
pub(crate) const DELAYING: [&str; 2] = [
    "produce: no time to wait",
    "fetcher: the next request does not wait for the disk",
];
/// The mark of a leader that appends a new set of voters.
pub(crate) const VOTERS_CHANGE: &str = "quorum: the voter set changes";
/// The mark of a follower that truncates its metadata log.
pub(crate) const TRUNCATION: &str =
    "quorum: a follower truncated records that its leader does not have";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sites_and_marks_that_are_named_here_exist() {
        for (name, source) in [
            (
                HEARTBEAT_LEFT_OUT,
                include_str!("../../src/server/broker/src/lifecycle.rs"),
            ),
            (
                DELAYING[0],
                include_str!("../../src/server/broker/src/handler/produce/mod.rs"),
            ),
            (
                DELAYING[1],
                include_str!("../../src/server/broker/src/replication/fetcher.rs"),
            ),
            (
                VOTERS_CHANGE,
                include_str!("../../src/rules/quorum/src/membership/change.rs"),
            ),
            (
                TRUNCATION,
                include_str!("../../src/rules/quorum/src/fetch/take.rs"),
            ),
        ] {
            // rustfmt may put the name on a line of its own.
            let joined: String = source.lines().map(str::trim).collect();
            assert!(joined.contains(&format!("!(\"{name}\")")), "{name}");
        }
    }
}
