//! The metrics of the groups and transactions that this broker coordinates, except for lag.

use std::collections::BTreeMap;

use milena_config::{GroupConfig, ServerConfig};
use milena_coordinator::{CALLS_WAITING_MAX, Coordinator, Rules};
use milena_group::{GroupSummary, Summary as GroupsSummary};
use milena_metrics::{Metric, Report};
use milena_runtime::{BoxFuture, Runtime, select};
use milena_transaction::Summary as TransactionsSummary;
use milena_types::{Instant, Timestamp};

use super::questions::PATIENCE;
use super::replicas::age;
use super::top::Top;
use crate::coordinators::Coordinators;
use crate::work_budget::WorkBudget;

const COORDINATORS: Metric = Metric::gauge(
    "milena_coordinator_partitions",
    "Partitions of an internal topic that this broker leads. An unavailable one loads or hangs.",
);
const GROUPS: Metric = Metric::gauge("milena_groups", "The groups of a type in a state.");
const CLASSIC_GROUPS: Metric = Metric::gauge(
    "kafka_coordinator_group_groupmetadatamanager_numgroups",
    "Groups with the classic protocol.",
);
const OFFSETS: Metric = Metric::gauge(
    "kafka_coordinator_group_groupmetadatamanager_numoffsets",
    "The committed offsets of all groups.",
);
const REBALANCES: Metric = Metric::counter(
    "milena_group_rebalances_total",
    "New generations and group epochs of all groups.",
);
const MEMBERS: Metric = Metric::gauge("kafka_consumergroup_members", "The members of a group.");
const EPOCH: Metric = Metric::gauge(
    "milena_consumergroup_epoch",
    "The generation or the epoch of a group, which rises with each rebalance.",
);
const TRANSACTIONAL_IDS: Metric = Metric::gauge(
    "milena_transactional_ids",
    "The transactional ids in a state.",
);
const OLDEST_TRANSACTION: Metric = Metric::gauge(
    "milena_oldest_transaction_seconds",
    "The age of the oldest transaction that this broker coordinates and that is not complete.",
);
const SHARE_STATES: Metric = Metric::gauge(
    "milena_share_states",
    "The share partitions whose state this broker coordinates.",
);

/// The summaries that all coordinators were asked for.
pub(super) struct Inspections {
    runtime: Runtime,
    deadline: Instant,
    groups: Asked<GroupsSummary>,
    transactions: Asked<TransactionsSummary>,
    share_states: Asked<usize>,
}

impl Inspections {
    /// Asks every coordinator. The time for all of them runs from now.
    pub(super) async fn start(runtime: &Runtime, coordinators: &Coordinators) -> Inspections {
        let groups = coordinators.groups.all().await;
        let transactions = coordinators.transactions.all().await;
        let share_states = coordinators.share_states.all().await;
        Inspections {
            runtime: runtime.clone(),
            deadline: runtime.clock.now().after(PATIENCE),
            groups: Asked::of("group", &groups, |core| core.groups.summary()),
            transactions: Asked::of("transaction", &transactions, |core| core.summary()),
            share_states: Asked::of("share", &share_states, |core| core.share_partitions()),
        }
    }

    /// Reports the summaries that come in time, and returns the groups in them.
    pub(super) async fn report(
        self,
        report: &mut Report,
        coordinators: &Coordinators,
        server: &ServerConfig,
        group_bytes_max: usize,
    ) -> Vec<GroupSummary> {
        let Inspections {
            runtime,
            deadline,
            groups,
            transactions,
            share_states,
        } = self;

        let counts = share_states.answers(report, &runtime, deadline).await;
        report.add(&SHARE_STATES, &[], counts.iter().sum::<usize>());

        let summaries = transactions.answers(report, &runtime, deadline).await;
        report_transactions(report, &summaries, runtime.clock.wall());

        let summaries = groups.answers(report, &runtime, deadline).await;
        let fullest = summaries.iter().map(|summary| summary.bytes).max();
        let bytes = fullest.unwrap_or(0);
        report.add_limit("group.coordinator.bytes", bytes, group_bytes_max);
        report.add(&REBALANCES, &[], coordinators.rebalances.get());

        let mut groups = Vec::new();
        for summary in summaries {
            groups.extend(summary.groups);
        }
        report_groups(report, &runtime, &groups, server).await;
        groups
    }
}

/// The coordinators of one kind, each of which was asked for a `T`.
struct Asked<T> {
    kind: &'static str,
    longest_queue: usize,
    answers: Vec<BoxFuture<'static, Option<T>>>,
}

impl<T: Send + 'static> Asked<T> {
    fn of<R: Rules>(
        kind: &'static str,
        coordinators: &[Coordinator<R>],
        read: fn(&R::Core) -> T,
    ) -> Asked<T> {
        let mut asked = Asked {
            kind,
            longest_queue: 0,
            answers: Vec::new(),
        };
        for coordinator in coordinators {
            asked.longest_queue = asked.longest_queue.max(coordinator.waiting_calls());
            asked.answers.push(Box::pin(coordinator.inspect(read)));
        }
        asked
    }

    /// The answers that come before `deadline`. Reports how many coordinators gave none.
    async fn answers(self, report: &mut Report, runtime: &Runtime, deadline: Instant) -> Vec<T> {
        let asked = self.answers.len();
        let mut answers = Vec::new();
        for answer in self.answers {
            select! {
                answer = answer => answers.extend(answer),
                () = runtime.sleep_until(deadline) => {}
            }
        }

        let active = answers.len();
        for (state, count) in [("active", active), ("unavailable", asked - active)] {
            let labels = [("coordinator", self.kind), ("state", state)];
            report.add(&COORDINATORS, &labels, count);
        }

        let limit = format!("{}.coordinator.queue", self.kind);
        report.add_limit(&limit, self.longest_queue, CALLS_WAITING_MAX);
        answers
    }
}

fn report_transactions(report: &mut Report, summaries: &[TransactionsSummary], now: Timestamp) {
    let mut all = TransactionsSummary::default();
    for summary in summaries {
        all.merge(summary);
    }

    for (state, count) in all.states() {
        report.add(&TRANSACTIONAL_IDS, &[("state", state)], count);
    }

    let oldest = age(all.oldest_start.unwrap_or(now), now);
    report.add(&OLDEST_TRANSACTION, &[], oldest.as_secs_f64());
}

async fn report_groups(
    report: &mut Report,
    runtime: &Runtime,
    groups: &[GroupSummary],
    server: &ServerConfig,
) {
    let mut counts: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    let mut most_members: BTreeMap<&str, usize> = BTreeMap::new();
    let mut classic_groups = 0_usize;
    let mut offsets = 0_usize;
    let mut largest = Top::new(report);
    let mut budget = WorkBudget::new();

    for group in groups {
        budget.next_partition(runtime).await;
        *counts.entry((group.group_type, group.state)).or_default() += 1;
        classic_groups += usize::from(group.group_type == "classic");
        for topic in &group.topics {
            offsets += topic.offsets.len();
        }

        let most = most_members.entry(group.group_type).or_default();
        *most = group.members.max(*most);
        largest.offer(group.members as u64, group);
    }

    report.add(&CLASSIC_GROUPS, &[], classic_groups);
    report.add(&OFFSETS, &[], offsets);
    for ((group_type, state), count) in counts {
        report.add(&GROUPS, &[("type", group_type), ("state", state)], count);
    }

    for group in largest.finish(report, &[MEMBERS, EPOCH]) {
        let labels = [("consumergroup", group.id.as_str())];
        report.add(&MEMBERS, &labels, group.members);
        report.add(&EPOCH, &labels, group.epoch);
    }

    let typed = GroupConfig::new(&server.settings, &BTreeMap::new());
    for (limit, group_type, max) in [
        ("group.max.size", "classic", server.groups.max_size),
        (
            "group.consumer.max.size",
            "consumer",
            typed.consumer.max_size,
        ),
        ("group.share.max.size", "share", typed.share.max_size),
        ("group.streams.max.size", "streams", typed.streams.max_size),
    ] {
        let members = most_members.get(group_type).copied().unwrap_or(0);
        report.add_limit(limit, members, max);
    }
}
