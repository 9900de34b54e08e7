//! What a scrape shows: the last push of each client, and how the broker has treated the pushes.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_metrics::{LABEL_BYTES_MAX, Metric, Report};

use crate::client::Client;
use crate::push::Series;

const CLIENT_INFO: Metric = Metric::gauge(
    "milena_telemetry_client_info",
    "The software, address and principal of a client whose metrics are shown.",
);
const PUSHES: Metric = Metric::counter(
    "milena_telemetry_pushes_total",
    "Pushes of clients' metrics, by the error in the response.",
);
const DROPPED: Metric = Metric::counter(
    "milena_telemetry_dropped_points_total",
    "Pushed values that were not requested, have an unsupported type, or are past a limit.",
);
const EVICTED: Metric = Metric::counter(
    "milena_telemetry_evicted_clients_total",
    "Clients that were forgotten early, to make room for others.",
);

/// The state of client telemetry at one moment.
#[derive(Debug)]
pub struct TelemetryMetrics {
    pub(crate) pushes: Vec<Arc<LastPush>>,
    pub(crate) counts: Counts,
    /// The name of each limit, its use and its size.
    pub(crate) limits: [(&'static str, usize, usize); 2],
}

/// What has happened since the start.
#[derive(Clone, Default, Debug)]
pub(crate) struct Counts {
    /// By the name of the error.
    pub(crate) pushes: BTreeMap<&'static str, u64>,
    pub(crate) dropped_points: u64,
    pub(crate) evicted_clients: u64,
}

/// The series of one client, and the labels that name the client.
#[derive(Debug)]
pub(crate) struct LastPush {
    client: [(&'static str, String); 6],
    pub(crate) principal: String,
    pub(crate) series: Vec<Series>,
}

impl LastPush {
    pub(crate) fn new(client: &Client, series: Vec<Series>) -> LastPush {
        // A client id can have 32 KiB.
        let cut = |text: Option<&str>| {
            let text = text.unwrap_or_default();
            text[..text.floor_char_boundary(LABEL_BYTES_MAX)].to_owned()
        };

        LastPush {
            client: [
                ("client_id", cut(client.client_id.as_deref())),
                ("client_instance_id", client.instance_id.to_string()),
                ("client_software_name", cut(client.software_name.as_deref())),
                (
                    "client_software_version",
                    cut(client.software_version.as_deref()),
                ),
                ("client_source_address", client.host.clone()),
                ("principal", cut(Some(client.principal.as_str()))),
            ],
            principal: client.principal.clone(),
            series,
        }
    }

    fn report(&self, report: &mut Report) {
        let client = borrowed(&self.client);
        report.add(&CLIENT_INFO, &client, 1);

        // The two ids are on every series, and a query can join the rest.
        let ids = &client[..2];
        for series in &self.series {
            let labels = [ids, borrowed(&series.labels).as_slice()].concat();
            report.add(&series.metric, &labels, series.value);
        }
    }
}

impl TelemetryMetrics {
    /// Adds all series to `report`.
    pub fn report(&self, report: &mut Report) {
        for (error, count) in &self.counts.pushes {
            report.add(&PUSHES, &[("error", *error)], *count);
        }
        report.add(&DROPPED, &[], self.counts.dropped_points);
        report.add(&EVICTED, &[], self.counts.evicted_clients);

        for (limit, used, maximum) in self.limits {
            report.add_limit(limit, used, maximum);
        }
        for push in &self.pushes {
            push.report(report);
        }
    }
}

fn borrowed<'a>(labels: &'a [(&'static str, String)]) -> Vec<(&'static str, &'a str)> {
    let labels = labels.iter();
    labels
        .map(|(name, value)| (*name, value.as_str()))
        .collect()
}
