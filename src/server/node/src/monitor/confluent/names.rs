//! The names that Confluent's rules for the JMX exporter give to facts that a node reports anyway.

use milena_metrics::Report;

/// Our name, and Confluent's. `*` stands for the same text in both. A name that ends in `persec` is
/// a counter nevertheless: the rules export the count of Kafka's meter.
const METRICS: &[(&str, &str)] = &[
    (
        "kafka_controller_controllerstats_*_total",
        "kafka_controller_controllerstats_*persec",
    ),
    (
        "kafka_network_requestmetrics_*_total",
        "kafka_network_requestmetrics_*persec",
    ),
    (
        "kafka_network_socketserver_*_percent",
        "kafka_network_socketserver_*percent",
    ),
    (
        "kafka_server_brokertopicmetrics_*_total",
        "kafka_server_brokertopicmetrics_*persec",
    ),
    (
        "kafka_server_fetchsessioncache_*_total",
        "kafka_server_fetchsessioncache_*persec",
    ),
    (
        "kafka_server_kafkarequesthandlerpool_*_percent",
        "kafka_server_kafkarequesthandlerpool_*percent_oneminuterate",
    ),
    ("kafka_server_raftmetrics_*", "kafka_server_raft_metrics_*"),
    (
        "kafka_server_replicamanager_*_total",
        "kafka_server_replicamanager_*persec",
    ),
    (
        "kafka_server_socket_server_metrics_*",
        "kafka_server_socketservermetrics_*",
    ),
];

/// The rules write labels in lower case. A series gets both spellings, since a second series of the
/// same metric would double every sum.
const LABELS: &[(&str, &str)] = &[
    ("clientId", "clientid"),
    ("delayedOperation", "delayedoperation"),
    ("logDirectory", "logdirectory"),
];

/// Adds Confluent's names for what `report` has so far.
pub(super) fn add_to(report: &mut Report) {
    for (ours, theirs) in LABELS {
        report.repeat_label(ours, theirs);
    }
    report.repeat_metrics(second_name);
}

fn second_name(name: &str) -> Option<String> {
    METRICS.iter().find_map(|(ours, theirs)| {
        let (prefix, suffix) = ours.split_once('*').expect("each pattern has a star");
        let middle = name.strip_prefix(prefix)?.strip_suffix(suffix)?;
        Some(theirs.replace('*', middle))
    })
}
