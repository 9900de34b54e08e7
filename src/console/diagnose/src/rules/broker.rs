//! Why a broker does not serve: its registration, its address and its log directories.

use std::collections::BTreeSet;

use milena_client::{HostPort, LogDir};
use milena_history::{Event, EventKind};
use milena_types::{NodeId, Timestamp, TopicPartition};

use super::events::{RECENT, after_last, last, occurrences, recent};
use super::node::{self, NodeFacts};
use super::{cleaner, disk, tiering};
use crate::finding::Finding;
use crate::text::span;

/// A broker is unstable if it was recently fenced so often, without having been told to stop.
const UNSTABLE_FENCINGS: u64 = 3;
/// A disk is full if less is free.
const FREE_BYTES_MIN: u64 = 1 << 20;

/// What is known about a broker.
pub(crate) struct BrokerFacts {
    pub(crate) id: NodeId,
    /// What it advertises on the listener of this client.
    pub(crate) address: HostPort,
    pub(crate) contact: Contact,
    /// The controller's events and its own.
    pub(crate) history: Vec<Event>,
    pub(crate) log_dirs: Vec<LogDir>,
    pub(crate) node: NodeFacts,
}

/// What came of connecting to the advertised address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Contact {
    /// It was not tried.
    Fenced,
    /// It failed for this reason.
    Failed(String),
    /// This other node answered.
    OtherNode(NodeId),
    Reached,
}

pub(crate) fn summary(facts: &BrokerFacts) -> String {
    let state = match facts.contact {
        Contact::Fenced => "is fenced",
        Contact::Failed(_) | Contact::OtherNode(_) => "is active, but was not reached",
        Contact::Reached => "is active",
    };
    format!("broker {} at {} {state}", facts.id, facts.address)
}

pub(crate) fn findings(facts: &BrokerFacts, now: Timestamp) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(contact(facts));
    findings.extend(sidelined(facts));
    findings.extend(tiering::findings(facts.id, &facts.node));
    findings.extend(cleaner::findings(facts.id, &facts.node));
    findings.extend(unstable(facts, now));
    findings.extend(refused_registration(facts, now));
    findings.extend(facts.log_dirs.iter().filter_map(|dir| log_dir(facts, dir)));

    let name = format!("broker {}", facts.id);
    findings.extend(disk::slow_disks(&name, &facts.node));
    findings.extend(node::findings(&name, &facts.node, now));
    findings
}

/// The event that says best why a broker with this history is fenced now. Only the controller that
/// fenced it knows the reason; every other one knows that it happened.
pub(crate) fn fencing_cause(history: &[Event]) -> Option<&Event> {
    let outage = after_last(history, EventKind::Unfenced);
    last(outage, EventKind::FencingCause)
        .or_else(|| last(outage, EventKind::Fenced))
        .or_else(|| last(outage, EventKind::Registered))
}

/// The event that says best why a broker with this history does not serve `logs`: the first that
/// names one of them, or else the first failure of its process. Later ones are often consequences.
pub(crate) fn storage_failure<'h>(
    history: &'h [Event],
    logs: &[TopicPartition],
) -> Option<&'h Event> {
    let is_failure = |event: &&Event| event.kind == EventKind::StorageFailed;

    let names: BTreeSet<(String, i32)> = logs
        .iter()
        .map(|log| (log.topic.to_string(), log.partition.get()))
        .collect();
    let names_log = |event: &&Event| event.log.as_ref().is_some_and(|log| names.contains(log));

    // The controller also remembers the failures of earlier processes.
    let of_process = after_last(history, EventKind::Registered);
    let named = history.iter().filter(is_failure).find(names_log);
    named.or_else(|| of_process.iter().find(is_failure))
}

/// A broker that counts as live, but to which no connection can be opened.
pub(crate) fn unreachable(id: NodeId, address: &HostPort, reason: &str) -> Finding {
    let what = format!("broker {id} advertises {address}, and cannot be reached there");
    let advice = "check that it runs, and that its advertised.listeners has an address at which \
                  clients reach it";
    Finding::error("unreachable", what, advice).because(Some(reason.to_owned()))
}

fn contact(facts: &BrokerFacts) -> Option<Finding> {
    let BrokerFacts { id, address, .. } = facts;
    match &facts.contact {
        Contact::Reached => None,
        Contact::Fenced => {
            let what = format!("broker {id} is fenced: it leads nothing and serves no client");
            let advice = format!(
                "start it, or check that it reaches the controllers; if it is gone for good, move \
                 its replicas with `milena cluster heal --apply` or `milena cluster drain {id}`, \
                 then `milena cluster forget {id}`"
            );
            Some(Finding::error("fenced", what, advice).caused_by(fencing_cause(&facts.history)))
        }
        Contact::Failed(reason) => Some(unreachable(*id, address, reason)),
        Contact::OtherNode(other) => {
            let what = format!("broker {id} advertises {address}, where broker {other} answers");
            let advice = format!("correct advertised.listeners of broker {id}");
            Some(Finding::error("wrong-address", what, advice))
        }
    }
}

/// The event that says why replicas of a broker with this history are kept out of ISRs now.
pub(crate) fn sickness(history: &[Event]) -> Option<&Event> {
    last(
        after_last(history, EventKind::Readmitted),
        EventKind::Sidelined,
    )
}

fn sidelined(facts: &BrokerFacts) -> Option<Finding> {
    let cause = sickness(&facts.history)?;
    let what = format!(
        "replicas of broker {} stay out of the ISR wherever enough others are in sync",
        facts.id
    );
    let advice = "fix its disk, its network, or what makes it restart; once it has recovered, the replicas return by themselves within five minutes";
    Some(Finding::error("sidelined", what, advice).caused_by(Some(cause)))
}

fn unstable(facts: &BrokerFacts, now: Timestamp) -> Option<Finding> {
    let mut fencings = Vec::new();
    for life in facts
        .history
        .split(|event| event.kind == EventKind::Unfenced)
    {
        if last(life, EventKind::ShuttingDown).is_none() {
            fencings.extend(recent(life, EventKind::Fenced, now));
        }
    }

    let times = occurrences(&fencings);
    if times < UNSTABLE_FENCINGS {
        return None;
    }

    let what = format!(
        "broker {} was fenced {times} times within {}",
        facts.id,
        span(RECENT)
    );
    let advice = "read its log: look for crashes, a lack of memory, and network errors";
    let finding = Finding::warning("unstable", what, advice)
        .caused_by(last(&facts.history, EventKind::FencingCause));
    Some(finding.since(fencings.first().map(|event| event.time)))
}

/// A refusal is over once a process has registered.
fn refused_registration(facts: &BrokerFacts, now: Timestamp) -> Option<Finding> {
    let unresolved = after_last(&facts.history, EventKind::Registered);
    let refusal = recent(unresolved, EventKind::RegistrationRefused, now).pop()?;

    let what = format!("the controller refused a process with node.id={}", facts.id);
    let advice = "give each node its own node.id, and the cluster id of this cluster";
    Some(Finding::warning("registration-refused", what, advice).caused_by(Some(refusal)))
}

fn log_dir(facts: &BrokerFacts, dir: &LogDir) -> Option<Finding> {
    let name = format!("the log directory {} of broker {}", dir.path, facts.id);
    if !dir.is_online {
        let advice = "repair or replace its disk and restart the broker; its log has the reason";
        let finding = Finding::error("directory-offline", format!("{name} is offline"), advice);
        return Some(finding.caused_by(storage_failure(&facts.history, &[])));
    }

    let advice = "lower retention.ms or retention.bytes of large topics, or enlarge the disk; \
                  never delete files of logs by hand";
    let has_no_room = dir.usable_bytes.is_some_and(|free| free < FREE_BYTES_MIN);
    if has_no_room || facts.node.is_full(&dir.path) {
        let what = format!("{name} is full, so its partitions refuse writes");
        return Some(Finding::error("disk-full", what, advice));
    }

    disk::nearly_full(&name, dir.usable_bytes?, dir.total_bytes?, advice)
}
