//! The metrics of this node's part in the quorum. The driver notes what happens, and a scrape never
//! waits for it.

use std::collections::VecDeque;
use std::time::Duration;

use milena_metrics::{Latency, Metric, Report, Window};
use milena_quorum::Quorum;
use milena_rpc::Traffic;
use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, NodeId, Offset};

const STATE: Metric = Metric::gauge(
    "kafka_server_raftmetrics_current_state",
    "The role of this node in the quorum.",
);
const LEADER: Metric = Metric::gauge(
    "kafka_server_raftmetrics_current_leader",
    "The leader of the quorum; -1 if this node knows none.",
);
const VOTE: Metric = Metric::gauge(
    "kafka_server_raftmetrics_current_vote",
    "The node that this one has voted for; -1 if none.",
);
const EPOCH: Metric = Metric::gauge(
    "kafka_server_raftmetrics_current_epoch",
    "The epoch of the quorum.",
);
const VOTERS: Metric = Metric::gauge(
    "kafka_server_raftmetrics_number_of_voters",
    "The voters of the quorum.",
);
const HIGH_WATERMARK: Metric = Metric::gauge(
    "kafka_server_raftmetrics_high_watermark",
    "The high watermark of the metadata log on this node; -1 if it is unknown.",
);
const LOG_END: Metric = Metric::gauge(
    "kafka_server_raftmetrics_log_end_offset",
    "The end of the metadata log on this node.",
);
const APPEND_RATE: Metric = Metric::gauge(
    "kafka_server_raftmetrics_append_records_rate",
    "Records per second that this node has recently appended as the leader.",
);
const FETCH_RATE: Metric = Metric::gauge(
    "kafka_server_raftmetrics_fetch_records_rate",
    "Records per second that this node has recently fetched from the leader.",
);
const COMMIT_AVERAGE: Metric = Metric::gauge(
    "kafka_server_raftmetrics_commit_latency_avg",
    "The average milliseconds from an append to its commit, for recent appends.",
);
const COMMIT_TIME: Metric = Metric::histogram(
    "milena_metadata_commit_seconds",
    "The time from an append of the leader to its commit.",
);
const REQUESTS: Metric = Metric::counter(
    "kafka_server_raftchannelmetrics_request_total",
    "Requests that this node has sent to other replicas of the metadata log.",
);
const REQUEST_BYTES: Metric = Metric::counter(
    "kafka_server_raftchannelmetrics_outgoing_byte_total",
    "Bytes of requests to other replicas of the metadata log.",
);
const RESPONSES: Metric = Metric::counter(
    "kafka_server_raftchannelmetrics_response_total",
    "Responses that this node has received from other replicas of the metadata log.",
);
const RESPONSE_BYTES: Metric = Metric::counter(
    "kafka_server_raftchannelmetrics_incoming_byte_total",
    "Bytes of responses from other replicas of the metadata log.",
);

/// What the driver has noted.
pub(crate) struct QuorumMetrics {
    runtime: Runtime,
    commit_time: Latency,
    state: Shared<State>,
}

struct State {
    /// `None` before the core has started.
    replica: Option<Replica>,
    totals: Totals,
    recent: Window<Totals>,
    /// The end offset and the time of each batch that this leader has appended but not committed.
    uncommitted: VecDeque<(Offset, Instant)>,
}

/// The core after its last event.
#[derive(Clone, Copy)]
struct Replica {
    role: &'static str,
    leader: Option<NodeId>,
    vote: Option<NodeId>,
    epoch: i32,
    voters: usize,
    high_watermark: Option<Offset>,
    log_end: Offset,
}

#[derive(Clone, Copy, Default)]
struct Totals {
    appended_records: i64,
    fetched_records: i64,
    commits: u64,
    commit_time: Duration,
}

impl QuorumMetrics {
    pub(crate) fn new(runtime: &Runtime) -> QuorumMetrics {
        let state = State {
            replica: None,
            totals: Totals::default(),
            recent: Window::new(uptime(runtime), Totals::default()),
            uncommitted: VecDeque::new(),
        };
        QuorumMetrics {
            runtime: runtime.clone(),
            commit_time: Latency::default(),
            state: runtime.shared(state),
        }
    }

    /// Notes the state of the core after an event.
    pub(crate) fn note_state(&self, quorum: &Quorum) {
        let leadership = quorum.leadership();
        let replica = Replica {
            role: quorum.role_name(),
            leader: leadership.leader,
            vote: quorum.voted_for(),
            epoch: leadership.epoch.get(),
            voters: quorum.voters().set.iter().count(),
            high_watermark: quorum.high_watermark().map(|end| end.offset()),
            log_end: quorum.log_end().end,
        };

        self.state.with_now(|state| {
            state.replica = Some(replica);

            // Another leader may replace these batches.
            if !leadership.is_self {
                state.uncommitted.clear();
            }
        });
    }

    /// Notes that this node has appended the records from `base` to `end` as the leader.
    pub(crate) fn note_append(&self, base: Offset, end: Offset) {
        let now = self.runtime.clock.now();
        self.state.with_now(|state| {
            state.totals.appended_records += end.since(base);
            state.uncommitted.push_back((end, now));
        });
    }

    /// Notes that this node has fetched the records from `base` to `end`.
    pub(crate) fn note_fetch(&self, base: Offset, end: Offset) {
        self.state
            .with_now(|state| state.totals.fetched_records += end.since(base));
    }

    /// Notes that everything below `committed` is committed.
    pub(crate) fn note_commit(&self, committed: Offset) {
        let now = self.runtime.clock.now();
        self.state.with_now(|state| {
            while let Some((_, since)) =
                state.uncommitted.pop_front_if(|(end, _)| *end <= committed)
            {
                let time = now.since(since);
                self.commit_time.observe(time);
                state.totals.commits += 1;
                state.totals.commit_time += time;
            }
        });
    }

    pub(crate) fn report(&self, report: &mut Report) {
        self.report_rates(report);
        report.add_latency(&COMMIT_TIME, &[], &self.commit_time);

        let Some(replica) = self.state.with_now(|state| state.replica) else {
            return;
        };
        let id = |node: Option<NodeId>| node.unwrap_or(NodeId::NONE).get();
        let high_watermark = replica.high_watermark.map_or(-1, |end| end.get());

        report.add(&STATE, &[("current_state", replica.role)], 1);
        report.add(&LEADER, &[], id(replica.leader));
        report.add(&VOTE, &[], id(replica.vote));
        report.add(&EPOCH, &[], replica.epoch);
        report.add(&VOTERS, &[], replica.voters);
        report.add(&HIGH_WATERMARK, &[], high_watermark);
        report.add(&LOG_END, &[], replica.log_end.get());
    }

    fn report_rates(&self, report: &mut Report) {
        let now = uptime(&self.runtime);
        let (totals, (age, earlier)) = self
            .state
            .with_now(|state| (state.totals, state.recent.advance(now, state.totals)));

        // A scrape right after the start must not divide by almost nothing.
        let seconds = age.as_secs_f64().max(1.0);
        let appended = totals.appended_records - earlier.appended_records;
        let fetched = totals.fetched_records - earlier.fetched_records;
        report.add(&APPEND_RATE, &[], appended as f64 / seconds);
        report.add(&FETCH_RATE, &[], fetched as f64 / seconds);

        let commits = (totals.commits - earlier.commits).max(1);
        let millis = (totals.commit_time - earlier.commit_time).as_secs_f64() * 1e3;
        report.add(&COMMIT_AVERAGE, &[], millis / commits as f64);
    }
}

/// Adds the traffic of the connections to other replicas.
pub(crate) fn report_traffic(traffic: Traffic, report: &mut Report) {
    for (metric, count) in [
        (REQUESTS, traffic.requests),
        (REQUEST_BYTES, traffic.request_bytes),
        (RESPONSES, traffic.responses),
        (RESPONSE_BYTES, traffic.response_bytes),
    ] {
        report.add(&metric, &[], count);
    }
}

fn uptime(runtime: &Runtime) -> Duration {
    runtime.clock.now().since(Instant::default())
}
