//! Promises that a phase of a run checks itself, because it must act to see them.

use super::rule::{Rule, WITHIN_PROMISES};

/// The direct checks of ordinary runs.
pub const OF_PHASES: &[Rule] = &[
    SICK_MINORITY,
    BUSY_CLUSTER,
    LONE_RECORDS,
    EARLY_ACTION,
    SKIPPED_JOB,
    SET_ASIDE,
    STARVATION,
];
/// The checks of a lifetime.
pub const OF_LIFETIMES: &[Rule] = &[REQUEST_COST, RECOVERY_COST, MEMORY, EXPIRY, LEFTOVERS];

pub(crate) const SICK_MINORITY: Rule = rule(
    "sick-minority",
    "While a minority is sick and stays so, partitions with enough healthy replicas take writes",
);
pub(crate) const BUSY_CLUSTER: Rule = rule(
    "busy-cluster",
    "While disks are only busy, no leader and no ISR changes",
);
pub(crate) const LONE_RECORDS: Rule = rule(
    "lone-records",
    "What a sick leader has acknowledged with acks=1 stays in its topic, whether it hands over or not",
);
pub(crate) const EARLY_ACTION: Rule = rule(
    "early-action",
    "Sidelining lengthens no writer's outage by more than a session timeout",
);
pub(crate) const SKIPPED_JOB: Rule = rule(
    "skipped-job",
    "A share group gets every record that a log keeps, also after that log has lost others or was added to its topic",
);
pub(crate) const SET_ASIDE: Rule = rule(
    "set-aside",
    "No replica sets committed records aside, unless its topic may lose records",
);
pub(crate) const STARVATION: Rule = rule(
    "starvation",
    "Each consumer, share group, follower, cleaner, retention and tiering gets on with its work in \
     each partition, unless a fault explains why not",
);
pub(crate) const REQUEST_COST: Rule = rule(
    "request-cost",
    "The cost of one more request grows no faster than its response",
);
pub(crate) const RECOVERY_COST: Rule = rule(
    "recovery-cost",
    "The cost of a restart or a failover grows no faster than the history",
);
pub(crate) const MEMORY: Rule = rule("memory", "Memory grows no faster than the history");
pub(crate) const EXPIRY: Rule = rule(
    "expiry",
    "Records, producers, transactional ids and groups expire at their default age, and \
     a crash or a power loss brings none back",
);
pub(crate) const LEFTOVERS: Rule = rule(
    "leftovers",
    "Once all is deleted or expired, memory, tasks and files are those of a new cluster",
);

const fn rule(id: &'static str, promise: &'static str) -> Rule {
    Rule {
        id,
        promise,
        guarantees: &[],
        observes: &[],
        holds: WITHIN_PROMISES,
    }
}
