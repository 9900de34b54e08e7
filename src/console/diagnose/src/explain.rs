//! Explains the state of one topic, group, transactional id or broker.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, ClientError, GroupType};
use milena_history::{EVENTS_MAX, Event, Subject};
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId, TopicName};
use serde::Serialize;

use crate::finding::Finding;
use crate::observe::observer::Observer;
use crate::rules::cluster::SHARE_GROUPS_TOPIC;
use crate::{Error, Viewer, observe, rules};

/// The longest id of a group or a transaction. The question for its history must fit into a string
/// of Kafka's protocol.
const NAME_BYTES_MAX: usize = 32_000;

/// The state of a subject, and how it came about.
#[derive(Clone, Debug, Serialize)]
pub struct Explanation {
    /// `topic`, `group`, `transaction` or `broker`.
    pub kind: &'static str,
    /// The name or id of the subject.
    pub name: String,
    /// Its state in one sentence.
    pub summary: String,
    /// Its problems, the most urgent first.
    pub findings: Vec<Finding>,
    /// What has happened to it lately, oldest first.
    pub history: Vec<Event>,
    /// What could not be looked at, and why.
    pub unknown: Vec<String>,
}

/// The part of an explanation that depends on the kind of the subject.
struct Explained {
    summary: String,
    findings: Vec<Finding>,
    history: Vec<Event>,
}

/// The subject that a user has named.
pub fn subject(kind: &str, name: &str) -> Result<Subject, Error> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        return Err(Error::Invalid(format!(
            "a name has 1 to {NAME_BYTES_MAX} bytes"
        )));
    }

    Subject::parse(kind, name).ok_or_else(|| match kind {
        "broker" => Error::Invalid(format!("{name:?} is not the number of a broker")),
        _ => Error::Invalid(format!(
            "{kind:?} is none of topic, group, transaction, broker"
        )),
    })
}

/// Explains `subject`. An unread record or an open transaction is a problem if it is `older_than`.
pub fn explain<'a>(
    client: &'a Client,
    subject: &'a Subject,
    older_than: Duration,
) -> BoxFuture<'a, Result<Explanation, Error>> {
    explain_with(Observer::new(client), subject, older_than, Reader::Command)
}

/// Like [`explain`], without what `viewer` may not see. The caller has checked that the viewer may
/// describe the subject and the cluster.
pub fn explain_to<'a>(
    viewer: Arc<dyn Viewer>,
    client: &'a Client,
    subject: &'a Subject,
    older_than: Duration,
) -> BoxFuture<'a, Result<Explanation, Error>> {
    explain_with(
        Observer::for_viewer(client, viewer),
        subject,
        older_than,
        Reader::Page,
    )
}

/// Where an explanation is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reader {
    Command,
    /// A page of the console, which shows a newer lag of a group beside it.
    Page,
}

fn explain_with(
    observer: Observer,
    subject: &Subject,
    older_than: Duration,
    reader: Reader,
) -> BoxFuture<'_, Result<Explanation, Error>> {
    Box::pin(async move {
        let explained = match subject {
            Subject::Topic(name) => topic(&observer, name, older_than).await,
            Subject::Group(id) => group(&observer, id, older_than, reader).await,
            Subject::Transaction(id) => transaction(&observer, id, older_than).await,
            Subject::Broker(id) => broker(&observer, *id).await,
        };

        let Explained {
            summary,
            mut findings,
            mut history,
        } = match explained {
            Err(Error::Client(error)) if is_not_found(&error) => return Err(not_found(subject)),
            other => other?,
        };
        if observer.lacks_controller() {
            findings.push(rules::cluster::no_controller());
        }
        findings.sort_by_key(|finding| finding.severity);
        history.drain(..history.len().saturating_sub(EVENTS_MAX));

        Ok(Explanation {
            kind: subject.kind(),
            name: subject.name(),
            summary,
            findings,
            history,
            unknown: observer.unknown(),
        })
    })
}

async fn topic(observer: &Observer, name: &str, older_than: Duration) -> Result<Explained, Error> {
    let name = TopicName::new(name).map_err(|error| Error::Invalid(error.to_string()))?;
    let cluster = observer
        .client
        .describe_topics(std::slice::from_ref(&name))
        .await?;
    let Some(info) = cluster.topics.get(&name) else {
        return Err(not_found(&Subject::Topic(name.to_string())));
    };
    let facts = observe::topic::facts(observer, &cluster, &name, info).await;
    let mut findings = rules::topic::findings(&facts, observer.now());

    // The metadata names a dead leader until a controller has replaced it.
    let mut reached = facts.live_brokers.clone();
    let unreachable = observe::topic::unreachable_leaders(observer, &cluster, info).await;
    for (id, (address, reason)) in &unreachable {
        findings.push(rules::broker::unreachable(*id, address, reason));
        reached.remove(id);
    }

    let mut led = observe::topic::led_by(&cluster, &reached);
    let broken = observe::topic::take_out_of_service(observer, &cluster, &mut led).await;
    findings.extend(broken.iter().map(rules::topic::out_of_service));

    let held_back = observe::transaction::held_back(observer, &led).await;
    let held_back = BTreeSet::from_iter(held_back.into_keys());
    let blockers = observe::transaction::blockers(observer, &held_back, older_than).await;
    findings.extend(rules::transaction::blockers(&blockers));

    let letters = observe::dead_letters::unread(observer, &led).await;
    findings.extend(letters.iter().map(rules::dead_letters::finding));

    Ok(Explained {
        summary: rules::topic::summary(&facts),
        findings,
        history: facts.history,
    })
}

async fn group(
    observer: &Observer,
    id: &str,
    older_than: Duration,
    reader: Reader,
) -> Result<Explained, Error> {
    let (facts, blockers) = observe::group::facts(observer, id, older_than).await?;

    let mut findings = rules::group::findings(&facts, observer.now(), older_than);
    findings.extend(rules::transaction::blockers(&blockers));
    if facts.group.group_type == GroupType::Share {
        findings.extend(share_state(observer, facts.group.coordinator).await);
    }

    Ok(Explained {
        summary: rules::group::summary(&facts, reader == Reader::Command),
        findings,
        history: facts.history,
    })
}

/// The finding that the topic for the progress of share groups cannot be created.
async fn share_state(observer: &Observer, coordinator: NodeId) -> Option<Finding> {
    let listing = Box::pin(observer.client.list_topics());
    let cluster = observer.attempt("the topics", listing).await?;
    if SHARE_GROUPS_TOPIC.exists_in(&cluster) {
        return None;
    }

    let brokers = observe::broker::all(observer, &cluster).await;
    let settings = observe::broker::settings(observer, coordinator).await;
    SHARE_GROUPS_TOPIC.lacks_brokers(&settings, brokers.len())
}

async fn transaction(
    observer: &Observer,
    id: &str,
    older_than: Duration,
) -> Result<Explained, Error> {
    let facts = observe::transaction::facts(observer, id).await?;
    Ok(Explained {
        summary: rules::transaction::summary(&facts),
        findings: rules::transaction::findings(&facts, observer.now(), older_than),
        history: facts.history,
    })
}

async fn broker(observer: &Observer, id: NodeId) -> Result<Explained, Error> {
    let cluster = observer.client.describe_cluster().await?;
    let Some(address) = observe::broker::all(observer, &cluster).await.remove(&id) else {
        // Before 4.0, Kafka does not list fenced brokers.
        return Err(if observer.unknown().is_empty() {
            not_found(&Subject::Broker(id))
        } else {
            Error::NotFound(format!("broker {id} is fenced or does not exist"))
        });
    };

    let facts = observe::broker::facts(observer, &cluster, id, address).await;
    Ok(Explained {
        summary: rules::broker::summary(&facts),
        findings: rules::broker::findings(&facts, observer.now()),
        history: facts.history,
    })
}

fn is_not_found(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::GroupIdNotFound
                | ErrorCode::TransactionalIdNotFound
        )
    )
}

fn not_found(subject: &Subject) -> Error {
    Error::NotFound(format!("there is no {subject}"))
}
