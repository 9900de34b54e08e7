//! Follows the connections of all listeners: the times of their requests, and their software.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Counter, Gauge, Metric, Report};
use milena_rpc::{ConnectionInfo, ConnectionObserver, Observer, Progress};
use milena_runtime::{Runtime, Shared};
use milena_wire::ApiKey;

use super::quantiles::Quantiles;
use super::timeline::{RequestTimes, Timeline};

type Span = fn(&RequestTimes) -> Duration;

/// The steps of a request. As in Kafka, the first five add up to the last.
static STEPS: [(Metric, Span); 6] = [
    (
        Metric::gauge(
            "kafka_network_requestmetrics_requestqueuetimems",
            "Milliseconds from reading a request until its start.",
        ),
        |request| request.started.since(request.received),
    ),
    (
        Metric::gauge(
            "kafka_network_requestmetrics_localtimems",
            "Milliseconds in which the handler of a request did its own work.",
        ),
        |request| request.sequenced.since(request.started),
    ),
    (
        Metric::gauge(
            "kafka_network_requestmetrics_remotetimems",
            "Milliseconds in which a request waited for a sync, replicas, records or a coordinator.",
        ),
        |request| request.ready.since(request.sequenced),
    ),
    (
        Metric::gauge(
            "kafka_network_requestmetrics_responsequeuetimems",
            "Milliseconds in which a reply waited for earlier ones of its connection.",
        ),
        |request| request.collected.since(request.ready),
    ),
    (
        Metric::gauge(
            "kafka_network_requestmetrics_responsesendtimems",
            "Milliseconds for sending a reply.",
        ),
        |request| request.ended.since(request.collected),
    ),
    (
        Metric::gauge(
            "kafka_network_requestmetrics_totaltimems",
            "Milliseconds from reading a request until its reply was sent.",
        ),
        |request| request.ended.since(request.received),
    ),
];

const REQUESTS: Metric =
    Metric::counter("kafka_network_requestmetrics_requestspersec", "Requests.");
const QUEUED_REPLIES: Metric = Metric::gauge(
    "kafka_network_requestchannel_responsequeuesize",
    "Replies that wait for earlier ones of their connections.",
);
const BY_SOFTWARE: Metric = Metric::gauge(
    "kafka_server_socketservermetrics_connections",
    "Open connections, by the software that their clients name.",
);

/// The durations of each of [`STEPS`], by the name of the request.
type Durations = BTreeMap<&'static str, Arc<[Quantiles]>>;

/// What the connections of a node have in common.
pub(super) struct Requests {
    runtime: Runtime,
    durations: Shared<Durations>,
    queued_replies: Gauge,
    /// Gives each connection its key in `open`.
    opened: Counter,
    open: Shared<BTreeMap<u64, Arc<ConnectionInfo>>>,
}

impl Requests {
    pub(super) fn new(runtime: &Runtime) -> Requests {
        Requests {
            runtime: runtime.clone(),
            durations: runtime.shared(BTreeMap::new()),
            queued_replies: Gauge::default(),
            opened: Counter::default(),
            open: runtime.shared(BTreeMap::new()),
        }
    }

    pub(super) fn report_metrics(&self, uptime: Duration, report: &mut Report) {
        report.add(&QUEUED_REPLIES, &[], self.queued_replies.get());
        self.report_software(report);

        for (name, steps) in self.durations.with_now(|all| all.clone()) {
            let request = ("request", name);
            for ((metric, _), step) in STEPS.iter().zip(steps.iter()) {
                for (quantile, millis) in step.recent(uptime) {
                    report.add(metric, &[request, ("quantile", quantile)], millis);
                }
            }

            // The listeners count by API. As in Kafka, a fetch also counts under its second name.
            if ApiKey::ALL.iter().all(|key| key.name() != name) {
                report.add(&REQUESTS, &[request], steps[0].count());
            }
        }
    }

    fn report_software(&self, report: &mut Report) {
        let open = self
            .open
            .with_now(|open| Vec::from_iter(open.values().cloned()));

        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        for connection in &open {
            let (name, version) = match connection.software.get() {
                Some(software) => (software.name.as_str(), software.version.as_str()),
                None => ("unknown", "unknown"),
            };
            let labels = [
                ("listener", connection.listener.as_str()),
                ("client_software_name", name),
                ("client_software_version", version),
            ];
            *counts.entry(labels).or_default() += 1;
        }

        // Clients choose these names, and a report keeps only its first series.
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| Reverse(*count));
        for (labels, count) in counts {
            report.add(&BY_SOFTWARE, &labels, count);
        }
    }

    fn durations_of(&self, name: &'static str) -> Arc<[Quantiles]> {
        let empty = || Arc::from_iter(STEPS.iter().map(|_| Quantiles::new(&self.runtime)));
        self.durations
            .with_now(|all| all.entry(name).or_insert_with(empty).clone())
    }
}

impl Observer for Requests {
    fn connected(self: Arc<Self>, connection: &Arc<ConnectionInfo>) -> Box<dyn ConnectionObserver> {
        let key = self.opened.inc();
        self.open
            .with_now(|open| open.insert(key, connection.clone()));

        Box::new(Connection {
            requests: self,
            key,
            timeline: Timeline::default(),
            durations: BTreeMap::new(),
        })
    }
}

impl fmt::Debug for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Requests")
    }
}

struct Connection {
    requests: Arc<Requests>,
    key: u64,
    timeline: Timeline,
    /// The node's entries that this connection has used, so that a request takes no lock.
    durations: Durations,
}

impl ConnectionObserver for Connection {
    fn note(&mut self, progress: Progress) {
        let requests = &self.requests;
        let now = requests.runtime.clock.now();
        let queued_before = self.timeline.queued_replies();

        self.timeline.note(progress, now, |request| {
            for name in [request.api, request.second_name].into_iter().flatten() {
                let entry = self.durations.entry(name);
                let steps = entry.or_insert_with(|| requests.durations_of(name));
                for ((_, span), step) in STEPS.iter().zip(steps.iter()) {
                    step.observe(span(&request));
                }
            }
        });

        let change = self.timeline.queued_replies() - queued_before;
        if change != 0 {
            requests.queued_replies.inc_by(change);
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let requests = &self.requests;
        requests
            .queued_replies
            .dec_by(self.timeline.queued_replies());
        requests.open.with_now(|open| open.remove(&self.key));
    }
}
