//! The names of the marks and `buggify!` sites that faults and oracles refer to.

/// The site that is a fault. With a short session, lost heartbeats move coordinators faster than a
/// group rebalances.
pub const HEARTBEAT_LEFT_OUT: &str = "heartbeat: one is left out";
/// The sites that cost a client up to half a second: for a retry, or for a follower's next fetch.
pub const DELAYING: [&str; 2] = [
    "produce: no time to wait",
    "fetcher: the next request does not wait for the disk",
];
/// The site that starts each transactional id near the highest producer epoch.
pub const FEW_EPOCHS_LEFT: &str = "limit: a transactional id has few epochs left";
/// The site that makes the controller write its decisions as metadata transactions.
pub const SMALL_METADATA_BATCHES: &str = "limit: a decision does not fit into a batch";

/// The mark of a leader that appends a new set of voters.
pub(crate) const VOTERS_CHANGE: &str = "quorum: the voter set changes";
/// The mark of a follower that truncates its metadata log.
pub(crate) const TRUNCATION: &str =
    "quorum: a follower truncated records that its leader does not have";
/// The mark of a node that has written to its metadata log. The judge sees that, and announces it.
pub const METADATA_WRITTEN: &str = "a node wrote to its metadata log";
/// The mark of a log in which the cleaner has replaced segments.
pub const SEGMENT_CLEANED: &str = "log: a cleaned segment was swapped in";

/// A step of a coordinator, after which a fault can strike.
#[derive(Clone, Copy)]
pub(crate) struct Step {
    /// Its name in plans.
    pub(crate) word: &'static str,
    pub(crate) mark: &'static str,
}

const fn step(word: &'static str, mark: &'static str) -> Step {
    Step { word, mark }
}

/// The steps of a group coordinator.
pub(crate) const GROUP_STEPS: [Step; 6] = [
    step("load", "groups: a coordinator has loaded"),
    step("offset", "groups: an offset is written"),
    step("generation", "groups: a classic group is written"),
    step("member", "groups: members or assignments are written"),
    step(
        "pending-offset",
        "groups: an offset of a transaction is written",
    ),
    step("marker", "groups: the end of a transaction is written"),
];
/// The steps of a transaction coordinator.
pub(crate) const TRANSACTION_STEPS: [Step; 7] = [
    step("load", "transactions: a coordinator has loaded"),
    step("init", "transactions: a producer got its epoch"),
    step("add", "transactions: partitions were added"),
    step("prepare", "transactions: an end was decided"),
    step("markers-due", "transactions: markers are due"),
    step("marker", "transactions: a marker was written"),
    step("complete", "transactions: an end was completed"),
];
/// The steps of a share coordinator.
pub(crate) const SHARE_STATE_STEPS: [Step; 4] = [
    step("load", "share state: a coordinator has loaded"),
    step("snapshot", "share state: a snapshot replaced updates"),
    step(
        "idle",
        "share state: an idle share partition got a snapshot",
    ),
    step("prune", "share state: the log was pruned"),
];
/// The steps of the coordinator of a share group.
pub(crate) const SHARE_GROUP_STEPS: [Step; 2] = [
    step("change", "groups: the share state of a group is changed"),
    step("report", "groups: a change of share state is reported"),
];
/// The steps of the leader of a queue.
pub(crate) const SHARE_LEADER_STEPS: [Step; 7] = [
    step("fetch", "a share fetch waited and read again"),
    step("expiry", "the lock of a record expired"),
    step(
        "session",
        "a share session ended while its member held records",
    ),
    step(
        "limit",
        "a record of a share group reached the delivery count limit",
    ),
    step(
        "unload",
        "a share partition was unloaded after its last session",
    ),
    step(
        "load-gaps",
        "a share partition was loaded with gaps in its state",
    ),
    step(
        "load-letters",
        "a share partition was loaded with dead letters to write",
    ),
];
/// A segment has reached the object store.
pub(crate) const COPY_FINISHED: &str = "tier: a copy was finished";

/// The steps of tiered storage.
pub(crate) const TIER_STEPS: [Step; 9] = [
    step("copy", "tier: a copy was started"),
    step("upload", "tier: a segment was uploaded"),
    step("finish", COPY_FINISHED),
    step("retention", "tier: retention raised the log start"),
    step("delete", "tier: a deletion was started"),
    step("download", "tier: a follower has downloaded its state"),
    step("restart", "tier: a follower started from the store"),
    step("restore", "tier: a partition was restored"),
    step("call", milena_world::STORE_CALL),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_of_coordinators_are_marked() {
        let sources = concat!(
            include_str!("../../../src/server/broker/src/coordinators/group_rules.rs"),
            include_str!("../../../src/server/broker/src/coordinators/transaction_rules.rs"),
            include_str!("../../../src/rules/transaction/src/transactions.rs"),
        );
        for Step { mark, .. } in GROUP_STEPS.into_iter().chain(TRANSACTION_STEPS) {
            assert!(sources.contains(&format!("!(\"{mark}\")")), "{mark}");
        }
    }

    #[test]
    fn the_steps_of_share_groups_are_marked() {
        let sources = concat!(
            include_str!("../../../src/rules/share/src/partition/acknowledge.rs"),
            include_str!("../../../src/rules/share/src/partition/react.rs"),
            include_str!("../../../src/rules/share/src/partition/stored.rs"),
            include_str!("../../../src/rules/share/src/partition/transitions.rs"),
            include_str!("../../../src/rules/share/src/state/entry.rs"),
            include_str!("../../../src/rules/share/src/state/states.rs"),
            include_str!("../../../src/server/broker/src/coordinators/share_groups.rs"),
            include_str!("../../../src/server/broker/src/coordinators/state_rules.rs"),
            include_str!("../../../src/server/broker/src/handler/share/fetch.rs"),
            include_str!("../../../src/server/broker/src/share/delivery_task.rs"),
        );
        let steps = [
            &SHARE_STATE_STEPS[..],
            &SHARE_GROUP_STEPS,
            &SHARE_LEADER_STEPS,
        ];
        for Step { mark, .. } in steps.concat() {
            assert!(sources.contains(&format!("!(\"{mark}\"")), "{mark}");
        }
    }

    #[test]
    fn sites_and_marks_that_are_named_here_exist() {
        for (name, source) in [
            (
                HEARTBEAT_LEFT_OUT,
                include_str!("../../../src/server/broker/src/lifecycle.rs"),
            ),
            (
                DELAYING[0],
                include_str!("../../../src/server/broker/src/partition/acknowledgement.rs"),
            ),
            (
                DELAYING[1],
                include_str!("../../../src/server/broker/src/replication/syncing_answers.rs"),
            ),
            (
                VOTERS_CHANGE,
                include_str!("../../../src/rules/quorum/src/membership/change.rs"),
            ),
            (
                TRUNCATION,
                include_str!("../../../src/rules/quorum/src/fetch/take.rs"),
            ),
            (
                SEGMENT_CLEANED,
                include_str!("../../../src/storage/log/src/clean/swap.rs"),
            ),
        ] {
            // rustfmt may put the name on a line of its own.
            let joined: String = source.lines().map(str::trim).collect();
            assert!(joined.contains(&format!("!(\"{name}\")")), "{name}");
        }
    }
}
