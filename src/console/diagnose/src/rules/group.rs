//! Why a group rebalances or lags.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{GroupDescription, GroupMember, GroupState, GroupType, StreamsTopology};
use milena_history::{Event, EventKind};
use milena_types::{Offset, Timestamp, TopicPartition};

use super::events::{RECENT, age, occurrences, recent};
use super::topic::see_topic;
use crate::finding::Finding;
use crate::text::{count, last_argument, list, quoted, span};

/// Events of one decision are recorded within so many milliseconds.
const SAME_DECISION_MS: i64 = 100;

/// The code of the finding that a group has lost its place in a log.
pub(crate) const OUT_OF_RANGE: &str = "offset-out-of-range";
/// The code of the finding that a share group has gone back, because a log has lost its end.
pub(crate) const REWOUND: &str = "share-group-rewound";

/// What is known about a group.
pub(crate) struct GroupFacts {
    pub(crate) id: String,
    pub(crate) group: GroupDescription,
    pub(crate) history: Vec<Event>,
    /// The lag in all partitions.
    pub(crate) lag: u64,
    /// Whether the group is of consumers, and has not committed any offset.
    pub(crate) is_new: bool,
    /// The partitions with unread records that are too old. Those that wait behind an open
    /// transaction are left out.
    pub(crate) late: BTreeMap<TopicPartition, Behind>,
    /// The time of the first unread record in the one of them with the largest lag.
    pub(crate) late_since: Option<Timestamp>,
    /// The partitions whose log no longer has the committed offset.
    pub(crate) out_of_range: Vec<TopicPartition>,
    /// The partitions of the group that have no leader.
    pub(crate) leaderless: Vec<TopicPartition>,
    /// Known only of a streams group that is not ready.
    pub(crate) topics: Option<StreamsTopics>,
}

/// A partition in which the group has not read everything.
#[derive(Clone, Copy)]
pub(crate) struct Behind {
    /// Of a share group: the first record that is not finished.
    pub(crate) committed: Offset,
    pub(crate) end: Offset,
    pub(crate) lag: u64,
}

impl Behind {
    /// How long the group needs for these records, if it has committed `reached` after `elapsed`.
    pub(crate) fn time_to_catch_up(&self, reached: Offset, elapsed: Duration) -> Duration {
        if reached <= self.committed {
            return Duration::MAX;
        }

        let rounds = self.end.since(self.committed) as f64 / reached.since(self.committed) as f64;
        Duration::try_from_secs_f64(elapsed.as_secs_f64() * rounds).unwrap_or(Duration::MAX)
    }
}

/// The topics that a streams group needs, and those that exist.
pub(crate) struct StreamsTopics {
    pub(crate) topology: StreamsTopology,
    /// The number of partitions of each topic that exists.
    pub(crate) sizes: BTreeMap<String, usize>,
}

pub(crate) fn summary(facts: &GroupFacts, names_lag: bool) -> String {
    let mut state = format!(
        "group {} is {}, with {}",
        quoted(&facts.id),
        facts.group.state,
        count(facts.group.members.len(), "member"),
    );
    if names_lag {
        state += &format!(" and a lag of {}", count(facts.lag, "record"));
    }
    if facts.is_new {
        state += "; it has no committed offset, so its consumers begin at the end of their topics, \
                  unless they set auto.offset.reset=earliest";
    }

    match rebalance_cause(&facts.history) {
        Some(cause) => format!("{state}; the cause of its last rebalance: {}", cause.text),
        None => state,
    }
}

pub(crate) fn findings(facts: &GroupFacts, now: Timestamp, older_than: Duration) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(state(facts));
    findings.extend(removed_members(facts, now));
    findings.extend(frequent_rebalances(facts, now));
    findings.extend(lag(facts, older_than));
    findings.extend(out_of_range(facts));
    findings.extend(rewound(facts, now));
    findings.extend(no_leader(facts));
    findings
}

/// Whether the group has no members, and its last one is not known to have failed. A job that runs
/// once a night leaves such a group, and so does a command that was tried once.
pub(crate) fn is_idle(facts: &GroupFacts) -> bool {
    let last_cause = rebalance_cause(&facts.history).map(|event| event.kind);
    facts.group.members.is_empty() && last_cause != Some(EventKind::MemberRemoved)
}

/// The findings for a check of the whole cluster. In a healthy one, too, some group is always
/// starting, or has just replaced a member.
pub(crate) fn lasting_findings(
    facts: &GroupFacts,
    now: Timestamp,
    older_than: Duration,
) -> Vec<Finding> {
    let has_lasted = |finding: &Finding| {
        finding
            .since
            .is_some_and(|since| age(now, since) >= older_than)
    };

    let mut findings = Vec::new();
    findings.extend(state(facts).filter(has_lasted));
    if !facts.group.members.is_empty() {
        findings.extend(frequent_rebalances(facts, now));
    }
    findings.extend(lag(facts, older_than));
    findings.extend(out_of_range(facts));
    findings.extend(rewound(facts, now));

    for finding in &mut findings {
        finding.what = format!("group {}: {}", quoted(&facts.id), finding.what);
    }
    findings
}

/// The cause of the latest rebalance. If its decision has recorded several events, the first one
/// names the member, and the others are its consequences.
fn rebalance_cause(history: &[Event]) -> Option<&Event> {
    let is_cause = |event: &Event| {
        matches!(
            event.kind,
            EventKind::RebalanceCause | EventKind::MemberRemoved
        )
    };
    let newest = history.iter().rposition(is_cause)?;
    let earliest_time = history[newest].time.saturating_sub(SAME_DECISION_MS);

    let backwards = history[..=newest].iter().rev();
    backwards
        .take_while(|event| is_cause(event) && event.time >= earliest_time)
        .last()
}

fn state(facts: &GroupFacts) -> Option<Finding> {
    let group = &facts.group;
    let waits_for = match group.state {
        GroupState::PreparingRebalance => "all members to join again".to_owned(),
        GroupState::CompletingRebalance => "its leader to send the assignment".to_owned(),
        GroupState::Assigning => "a new assignment".to_owned(),
        GroupState::Reconciling => {
            let behind = group
                .members
                .iter()
                .filter(|member| member.epoch < group.epoch);
            match list(behind.map(named)) {
                members if members.is_empty() => "members to take their partitions".to_owned(),
                members => members,
            }
        }
        GroupState::NotReady => return Some(not_ready(facts)),
        GroupState::Stable => return no_partitions(facts),
        _ => return None,
    };

    let what = format!("the group is rebalancing, and waits for {waits_for}");
    let advice = "if this lasts, a member is stuck: it is removed after its session.timeout.ms or \
                  max.poll.interval.ms";
    Some(Finding::warning("rebalancing", what, advice).caused_by(rebalance_cause(&facts.history)))
}

/// Groups whose assignments are not partitions, such as those of Connect, never have this problem.
fn no_partitions(facts: &GroupFacts) -> Option<Finding> {
    let members = &facts.group.members;
    let is_idle = |member: &GroupMember| member.assignment.as_ref().is_some_and(Vec::is_empty);
    if members.is_empty() || !members.iter().all(is_idle) {
        return None;
    }

    let what = "no member has a partition, so the group reads nothing".to_owned();
    let advice = match facts.group.group_type {
        GroupType::Share => {
            "check that the topics of its members exist, and that the cluster has as many brokers \
             as share.coordinator.state.topic.replication.factor"
        }
        _ => "check that the topics of its members exist, and that they may describe them",
    };
    let since = rebalance_cause(&facts.history).map(|event| event.time);
    Some(Finding::warning("no-partitions", what, advice).since(since))
}

fn not_ready(facts: &GroupFacts) -> Finding {
    let what = "the group gets no tasks, because its topics are missing or do not fit".to_owned();
    let advice = format!(
        "create missing source topics; for the rest, read the log of a member, and see the \
         topology with `milena group describe {}`",
        last_argument(&facts.id)
    );

    // Whatever made the group unready has also made it rebalance.
    let since = rebalance_cause(&facts.history).map(|event| event.time);
    let cause = facts.topics.as_ref().and_then(misfit);
    Finding::error("not-ready", what, advice)
        .since(since)
        .because(cause)
}

/// What is wrong with the topics, in the order in which coordinators check them.
fn misfit(topics: &StreamsTopics) -> Option<String> {
    let mut sources = BTreeSet::new();
    let mut internal = BTreeSet::new();
    for subtopology in topics.topology.values() {
        sources.extend(&subtopology.sources);
        internal.extend(subtopology.repartition_sources.keys());
        internal.extend(subtopology.changelogs.keys());
    }

    let is_missing = |name: &&&String| !topics.sizes.contains_key(**name);
    let missing = list(sources.iter().filter(is_missing));
    if !missing.is_empty() {
        return Some(format!("source topics do not exist: {missing}"));
    }

    // Internal topics are created only if the sources fit, so the sizes matter in any case.
    let mut sizes = Vec::new();
    for name in sources.iter().chain(&internal) {
        match topics.sizes.get(*name) {
            Some(size) => sizes.push(format!("{name} ({size})")),
            None => sizes.push(format!("{name} (missing)")),
        }
    }
    (!sizes.is_empty()).then(|| format!("its topics have these partitions: {}", list(sizes)))
}

fn removed_members(facts: &GroupFacts, now: Timestamp) -> Option<Finding> {
    let removals = recent(&facts.history, EventKind::MemberRemoved, now);
    let newest = *removals.last()?;

    let what = format!(
        "the coordinator removed {} within {}",
        count(occurrences(&removals), "member"),
        span(RECENT)
    );
    let advice = "check that client for crashes, long pauses and network errors; close consumers \
                  before their process ends";
    Some(Finding::warning("member-removed", what, advice).caused_by(Some(newest)))
}

fn frequent_rebalances(facts: &GroupFacts, now: Timestamp) -> Option<Finding> {
    let rebalances = recent(&facts.history, EventKind::Rebalanced, now);
    let times = occurrences(&rebalances);

    // A start costs each member one rebalance, and a rolling restart two more.
    let usual = 3 * facts.group.members.len().max(1) as u64 + 2;
    if times <= usual {
        return None;
    }

    // Connect's workers also rebalance for each connector that is added, stopped or deleted. So
    // their rebalances are a problem only if workers keep failing.
    let removals = occurrences(&recent(&facts.history, EventKind::MemberRemoved, now));
    if facts.group.protocol_type == "connect" && removals <= facts.group.members.len() as u64 {
        return None;
    }

    let what = format!("the group rebalanced {times} times within {}", span(RECENT));
    let advice = match facts.group.group_type {
        _ if facts.group.protocol_type == "connect" => {
            "look in the history for a worker that fails"
        }
        GroupType::Share => "look in the history for a client that comes and goes",
        _ => {
            "look in the history for a client that comes and goes; with a group.instance.id it can \
             restart without a rebalance"
        }
    };
    let finding = Finding::warning("frequent-rebalances", what, advice)
        .caused_by(rebalance_cause(&facts.history));
    Some(finding.since(rebalances.first().map(|event| event.time)))
}

fn lag(facts: &GroupFacts, older_than: Duration) -> Option<Finding> {
    let (worst, behind) = facts.late.iter().max_by_key(|(_, behind)| behind.lag)?;
    let total: u64 = facts.late.values().map(|behind| behind.lag).sum();
    let what = format!(
        "the group is {} behind in {}, and the oldest has waited for more than {}",
        count(total, "record"),
        list(facts.late.keys()),
        span(older_than)
    );

    let members = &facts.group.members;
    let reads_worst =
        |member: &&GroupMember| member.assignment.iter().flatten().any(|read| read == worst);
    let readers = list(members.iter().filter(reads_worst).map(named));

    let (code, cause, advice) = if members.is_empty() {
        (
            "no-members",
            "it has no members".to_owned(),
            "start its consumers, or delete the group if it is no longer needed",
        )
    } else if readers.is_empty() {
        (
            "lagging",
            format!("no member reads {worst}"),
            "wait for the rebalance, or check the subscriptions of the members",
        )
    } else if facts.group.group_type == GroupType::Share {
        // No API says which member has the lock of a record.
        (
            "lagging",
            format!(
                "the record at offset {} of {worst} is not finished; that partition is read by \
                 {readers}",
                behind.committed
            ),
            "check that these clients acknowledge, and do not release or renew that record for \
             ever; if they are only slow, add members",
        )
    } else {
        (
            "lagging",
            format!(
                "{readers} reads {worst}, and is {} behind there",
                behind.lag
            ),
            "check that this client makes progress and commits; if it is only slow, add members",
        )
    };

    let since = facts.late_since.map(Timestamp::get);
    Some(
        Finding::warning(code, what, advice)
            .since(since)
            .because(Some(cause)),
    )
}

fn out_of_range(facts: &GroupFacts) -> Option<Finding> {
    if facts.out_of_range.is_empty() {
        return None;
    }

    let what = format!(
        "the offsets of the group in {} are not in the log",
        list(&facts.out_of_range)
    );
    let cause = "the records were deleted before the group read them, the log has lost its end, or \
                 the topic is new";
    let outcome = match facts.group.group_type {
        GroupType::Share => "members go on at the start of the log, or where it has lost its end",
        _ => "consumers go on where auto.offset.reset says",
    };
    let advice = format!("{outcome}; to choose the place yourself, use `milena group reset`");
    Some(Finding::warning(OUT_OF_RANGE, what, advice).because(Some(cause.to_owned())))
}

fn rewound(facts: &GroupFacts, now: Timestamp) -> Option<Finding> {
    let losses = recent(&facts.history, EventKind::UncleanElection, now);
    let newest = *losses.last()?;
    let what = "the group has gone back, because a log has lost its end".to_owned();
    let advice = format!(
        "send the lost records again unless they were finished; the log of broker {} names the \
         partition",
        newest.node
    );
    Some(Finding::warning(REWOUND, what, advice).caused_by(Some(newest)))
}

fn no_leader(facts: &GroupFacts) -> Option<Finding> {
    let first = facts.leaderless.first()?;
    let what = format!(
        "the group cannot read {}: no leader",
        list(&facts.leaderless)
    );
    Some(Finding::error("no-leader", what, see_topic(&first.topic)))
}

fn named(member: &GroupMember) -> String {
    format!(
        "member {} (client {} at {})",
        quoted(&member.id),
        quoted(&member.client_id),
        member.host
    )
}
