//! What only Milena's nodes tell their clients: clocks, limits, file systems, certificates,
//! refused clients, and the services that they supervise.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use milena_history::Sample;
use milena_types::Timestamp;

use super::events::{RECENT, age};
use crate::finding::Finding;
use crate::text::{count, list, quoted, span};

/// Clocks may differ by this much.
const SKEW_MAX: Duration = Duration::from_secs(2);
/// The share of a limit that may be in use, as for the alert `LimitNearlyUsed`.
const LIMIT_SHARE_MAX: f64 = 0.9;
/// The limit of open files is low if it leaves room for fewer connections of clients.
const CONNECTIONS_MIN: f64 = 1_000.0;
/// A certificate should be replaced this long before its end, as for `CertificateExpiring`.
const CERTIFICATE_NOTICE: Duration = Duration::from_secs(30 * 86_400);

const CLIENT_DESCRIPTORS: &str = "descriptors.for.clients";
const PRODUCER_ENTRIES: &str = "milena.producer.state.max.entries";
const RAISE_OPEN_FILES: &str =
    "raise the limit of open files: `ulimit -Hn`, or LimitNOFILE under systemd";

/// What a node has said about itself. Empty if it was not asked, or did not answer.
#[derive(Default)]
pub(crate) struct NodeFacts {
    pub(crate) clock: Option<ClockReading>,
    pub(crate) samples: Vec<Sample>,
}

/// The node has read its clock between two readings of ours.
#[derive(Clone, Copy)]
pub(crate) struct ClockReading {
    pub(crate) asked: Timestamp,
    pub(crate) theirs: Timestamp,
    pub(crate) answered: Timestamp,
}

impl NodeFacts {
    /// Whether the node refuses writes to `directory` for lack of space.
    pub(crate) fn is_full(&self, directory: &str) -> bool {
        // DescribeLogDirs has absolute paths. Metrics have those of `log.dirs`, which may be relative.
        let is_directory =
            |written: &str| Path::new(directory).ends_with(written.trim_start_matches("./"));
        self.series("milena_disk_full")
            .any(|sample| is_directory(label(sample, "directory")) && sample.value > 0.0)
    }

    pub(super) fn series(&self, name: &str) -> impl Iterator<Item = &Sample> {
        self.samples
            .iter()
            .filter(move |sample| sample.name == name)
    }
}

/// `node` is its name in a sentence, such as `broker 1`.
pub(crate) fn findings(node: &str, facts: &NodeFacts, now: Timestamp) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(facts.clock.and_then(|reading| clock(node, reading)));
    findings.extend(open_files(node, facts));
    findings.extend(set_aside(node, facts));
    findings.extend(refused_clients(node, facts, now));

    for used in facts.series("milena_limit_used") {
        findings.extend(limit(node, facts, used));
    }
    for ended in facts.series("milena_companion_last_failure_timestamp_seconds") {
        findings.extend(service(node, facts, ended, now));
    }
    for client in facts.series("milena_producer_state_client_entries") {
        findings.extend(producers(node, facts, client));
    }
    for info in facts.series("milena_disk_info") {
        findings.extend(file_system(node, info));
    }
    for expiry in facts.series("milena_certificate_expiry_timestamp_seconds") {
        findings.extend(certificate(node, expiry, now));
    }
    findings
}

/// Only what the round trip cannot account for is a difference.
fn clock(node: &str, reading: ClockReading) -> Option<Finding> {
    let ahead = age(reading.theirs, reading.answered.get());
    let behind = age(reading.asked, reading.theirs.get());
    let skew = ahead.max(behind);
    if skew <= SKEW_MAX {
        return None;
    }

    let direction = if ahead > behind { "ahead of" } else { "behind" };
    let what = format!(
        "the clock of {node} is {} {direction} this machine's",
        span(skew)
    );
    let advice =
        "synchronise both clocks with NTP: retention, certificates and tokens depend on them";
    Some(Finding::warning("clock-skew", what, advice))
}

fn open_files(node: &str, facts: &NodeFacts) -> Option<Finding> {
    let mut limits = facts.series("milena_limit_max");
    let room = limits
        .find(|max| label(max, "limit") == CLIENT_DESCRIPTORS)?
        .value;
    if room >= CONNECTIONS_MIN {
        return None;
    }

    let what = format!("the limit of open files of {node} allows only {room} connections");
    let mut counters = facts.series("milena_connections_turned_away_total");
    let cause = counters
        .find(|counter| counter.value > 0.0)
        .map(|counter| format!("it has turned away {} since its start", counter.value));
    Some(Finding::warning("open-files", what, RAISE_OPEN_FILES).because(cause))
}

fn set_aside(node: &str, facts: &NodeFacts) -> Option<Finding> {
    // Only a 0 shows that the files were removed. A disk that hangs or has failed reports nothing.
    let directories = facts.series("milena_set_aside_directories");
    let kept = directories.map(|sample| sample.value).reduce(f64::max);
    if kept == Some(0.0) {
        return None;
    }

    let mut counters = facts.series("milena_set_aside_records_total");
    let what = if let Some(counter) = counters.find(|counter| counter.value > 0.0) {
        let records = count(counter.value, "acknowledged record");
        format!("{node} has set aside {records} since its start")
    } else if kept.is_some() {
        format!("{node} keeps acknowledged records that it set aside before its start")
    } else {
        return None;
    };

    let cause = "a leader lacked them, as after an unclean election, with an old copy of a volume, or \
         after it replaced a sick leader that took records with acks=1; or their log was away after a kill";
    let advice = "if a disk or a log is away, bring it back first, and the log gets its records. \
                  Otherwise, on that machine, `milena cluster aside list` finds them and `read` \
                  prints them; produce those that you need again, and remove the files";
    Some(Finding::warning("records-set-aside", what, advice).because(Some(cause.to_owned())))
}

fn limit(node: &str, facts: &NodeFacts, used: &Sample) -> Option<Finding> {
    // Caches and pools of workers are meant to be full.
    let name = label(used, "limit");
    let may_be_full = name.contains("cache")
        || name.ends_with("open.files")
        || matches!(name, "decompression.jobs" | "fetch.session.partitions");

    let mut limits = facts.series("milena_limit_max");
    let max = limits.find(|max| max.labels == used.labels)?.value;
    if may_be_full || used.value <= max * LIMIT_SHARE_MAX {
        return None;
    }

    // This label is older than its setting.
    let name = match name {
        "group.coordinator.bytes" => "milena.group.coordinator.max.bytes",
        name => name,
    };
    let what = format!("{node} uses {} of {max} of its limit {name}", used.value);
    let advice = if name.starts_with("descriptors.") {
        RAISE_OPEN_FILES
    } else {
        "find the clients that use it up; if a setting has this name, you can raise that"
    };
    Some(Finding::warning("limit", what, advice))
}

/// A client that has used up its share of the producer state, once half of the budget is in use.
fn producers(node: &str, facts: &NodeFacts, client: &Sample) -> Option<Finding> {
    let is_budget = |sample: &&Sample| label(sample, "limit") == PRODUCER_ENTRIES;
    let used = facts.series("milena_limit_used").find(is_budget)?.value;
    let max = facts.series("milena_limit_max").find(is_budget)?.value;
    if used < max / 2.0 {
        return None;
    }

    let name = format!(
        "client {} of {} at {}",
        label(client, "client_id"),
        label(client, "user"),
        label(client, "host")
    );
    let advice = format!(
        "make the application reuse its producers; to free memory sooner, lower \
         producer.id.expiration.ms, or else raise {PRODUCER_ENTRIES}"
    );
    let finding = if used >= max {
        let what = format!("{node} slows new producers of {name}");
        Finding::error("too-many-producers", what, advice)
    } else {
        let what = format!("{name} fills the producer state of {node}");
        Finding::warning("too-many-producers", what, advice)
    };

    let cause = format!(
        "the client has recently created {} entries, and the broker holds {used} of {max}",
        client.value
    );
    Some(finding.because(Some(cause)))
}

/// One finding for each client that has recently sent versions that the node does not support.
fn refused_clients(node: &str, facts: &NodeFacts, now: Timestamp) -> Vec<Finding> {
    let node_time = facts.clock.map_or(now, |reading| reading.theirs);

    let mut clients: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for refusal in facts.series("milena_refused_version_timestamp_seconds") {
        if age(node_time, (refusal.value * 1000.0) as i64) <= RECENT {
            let client = ["client_id", "host", "reason"].map(|name| label(refusal, name));
            let request = format!(
                "{} version {}",
                label(refusal, "request"),
                label(refusal, "version")
            );
            clients.entry(client).or_default().insert(request);
        }
    }

    let mut findings = Vec::new();
    for ([client_id, host, reason], requests) in clients {
        let what = format!(
            "{node} has recently refused {} of client {} at {host}",
            list(requests),
            quoted(client_id)
        );
        findings.push(if reason == "too_old" {
            let advice = "upgrade the client's Kafka library to one that supports Kafka 4, or \
                          remove the setting that pins an old version, such as api_version";
            Finding::warning("client-too-old", what, advice)
        } else {
            let advice = "upgrade Milena, or set the client to an older version of Kafka";
            Finding::warning("client-too-new", what, advice)
        });
    }
    findings
}

fn service(node: &str, facts: &NodeFacts, ended: &Sample, now: Timestamp) -> Option<Finding> {
    let time = (ended.value * 1000.0) as i64;
    if age(now, time) > RECENT {
        return None;
    }

    let name = format!("the {} process of {node}", label(ended, "service"));
    let advice = "the node starts it again; the node's log says why it has ended";
    let mut states = facts.series("milena_companion_up");
    let finding = if states.any(|up| up.labels == ended.labels && up.value > 0.0) {
        Finding::warning(
            "service-restarted",
            format!("{name} has recently failed"),
            advice,
        )
    } else {
        Finding::error("service-down", format!("{name} does not run"), advice)
    };
    Some(finding.since(Some(time)))
}

fn file_system(node: &str, disk: &Sample) -> Option<Finding> {
    let name = label(disk, "file_system");
    let risk = match name {
        "tmpfs" | "ramfs" => "is in memory, and loses all records when the machine restarts",
        "overlay" => "belongs to a container, and loses all records when that is replaced",
        "nfs" | "smb" | "9p" | "fuse" => "may not keep the promises of fsync and of locks",
        _ => return None,
    };

    let directory = label(disk, "directory");
    let what = format!("the directory {directory} of {node} is on {name}, which {risk}");
    let advice = "put log.dirs on a volume with ext4 or XFS";
    Some(Finding::warning("file-system", what, advice))
}

fn certificate(node: &str, expiry: &Sample, now: Timestamp) -> Option<Finding> {
    let end = Timestamp((expiry.value * 1000.0) as i64);
    let name = format!(
        "a certificate in the {} of listener {} of {node}",
        label(expiry, "store"),
        label(expiry, "listener"),
    );
    let advice = "replace the file; the node reads it again without a restart";

    if end == Timestamp(0) {
        let what = format!("{name} cannot be used, so all clients are refused");
        return Some(Finding::error("certificate-expired", what, advice));
    }
    if end <= now {
        let finding = Finding::error("certificate-expired", format!("{name} has expired"), advice);
        return Some(finding.since(Some(end.get())));
    }

    let left = age(end, now.get());
    (left < CERTIFICATE_NOTICE).then(|| {
        let what = format!("{name} expires in {}", span(left));
        Finding::warning("certificate-expiring", what, advice)
    })
}

pub(super) fn label<'s>(sample: &'s Sample, name: &str) -> &'s str {
    sample.labels.get(name).map_or("", String::as_str)
}
