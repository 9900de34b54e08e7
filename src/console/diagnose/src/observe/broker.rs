//! The facts about brokers.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{Cluster, ConfigSetting, Configured, HostPort};
use milena_history::{Event, EventKind, Question, Sample, Subject};
use milena_types::NodeId;

use super::observer::Observer;
use crate::rules::broker::{BrokerFacts, Contact};
use crate::rules::node::{ClockReading, NodeFacts};
use crate::rules::tiering;
use crate::viewer::Right;

/// Longer than the longest pause before a broker repeats a failed write for a share group.
const SECOND_LOOK: Duration = Duration::from_secs(6);

/// The addresses of the live brokers of `cluster`, and of the fenced ones if it lists them.
pub(crate) async fn all(observer: &Observer, cluster: &Cluster) -> BTreeMap<NodeId, HostPort> {
    let listing = Box::pin(observer.client.registered_brokers());
    let registered = observer.attempt("fenced brokers", listing).await;

    let mut all = cluster.brokers.clone();
    for broker in registered.unwrap_or_default() {
        all.entry(broker.id).or_insert(broker.address);
    }
    all
}

/// Asks the controller about broker `id`, and the broker itself if `cluster` counts it as live.
pub(crate) async fn facts(
    observer: &Observer,
    cluster: &Cluster,
    id: NodeId,
    address: HostPort,
) -> BrokerFacts {
    let mut facts = BrokerFacts {
        id,
        address,
        contact: Contact::Fenced,
        history: observer.controller_history(Subject::Broker(id)).await,
        log_dirs: Vec::new(),
        node: NodeFacts::default(),
    };
    if !cluster.brokers.contains_key(&id) {
        return facts;
    }

    let client = &observer.client;
    if let Err(error) = observer.in_time(Box::pin(client.connection(id))).await {
        facts.contact = Contact::Failed(error.to_string());
        return facts;
    }

    let asked = observer.now();
    let own = observer
        .ask(id, Question::BrokerHistory(Subject::Broker(id)))
        .await;
    if let Some(own) = own {
        if own.node != id {
            facts.contact = Contact::OtherNode(own.node);
            return facts;
        }

        facts.node.clock = Some(ClockReading {
            asked,
            theirs: own.time,
            answered: observer.now(),
        });
        facts.history = merged(facts.history, visible_events(observer, own.items).await);
    }
    facts.contact = Contact::Reached;

    let what = format!("the log directories of broker {id}");
    let log_dirs = observer
        .attempt(&what, Box::pin(client.log_dirs(id, Some(&[]))))
        .await;
    facts.log_dirs = log_dirs.unwrap_or_default();

    if let Some(metrics) = observer.ask(id, Question::Metrics).await {
        facts.node.samples = visible_samples(observer, metrics.items).await;
    }
    facts
}

/// The metrics of broker `id` a few seconds from now; empty if they are not known.
pub(crate) async fn later_samples(observer: &Observer, id: NodeId) -> Vec<Sample> {
    observer.client.runtime().sleep(SECOND_LOOK).await;
    let answer = observer.ask(id, Question::Metrics).await;
    answer.map(|answer| answer.items).unwrap_or_default()
}

/// The settings of broker `id`; empty if they are not known.
pub(crate) async fn settings(observer: &Observer, id: NodeId) -> Vec<ConfigSetting> {
    const WHAT: &str = "the settings of brokers";

    let names = [id.to_string()].into();
    if !observer
        .may_see(WHAT, Right::DescribeBrokerConfigs, names)
        .await
    {
        return Vec::new();
    }

    let call = Box::pin(observer.client.settings(Configured::Broker(id)));
    observer.attempt(WHAT, call).await.unwrap_or_default()
}

/// What the controller has recorded about broker `id`, and the broker itself if it is live.
pub(crate) async fn history(observer: &Observer, cluster: &Cluster, id: NodeId) -> Vec<Event> {
    let of_controller = observer.controller_history(Subject::Broker(id)).await;
    if !cluster.brokers.contains_key(&id) {
        return of_controller;
    }

    let own = observer.broker_history(id, Subject::Broker(id)).await;
    merged(of_controller, visible_events(observer, own).await)
}

/// A broker's own `events`, without the failures of logs that the viewer may not describe.
async fn visible_events(observer: &Observer, mut events: Vec<Event>) -> Vec<Event> {
    let is_failure = |event: &Event| event.kind == EventKind::StorageFailed;
    if !events.iter().any(is_failure) {
        return events;
    }

    let hidden = observer.hidden_topics().await;
    let may_name_hidden_topic = |event: &Event| match (&hidden, &event.log) {
        (Some(topics), Some((topic, _))) => topics.contains(topic),
        // An earlier release does not say which log an event is about.
        (Some(topics), None) => !topics.is_empty(),
        (None, _) => true,
    };

    let before = events.len();
    events.retain(|event| !(is_failure(event) && may_name_hidden_topic(event)));
    if events.len() < before {
        observer.note_unknown("failed logs of topics that the user may not describe".to_owned());
    }
    events
}

/// The reason why tiering fails can name a topic, and may be cut off within that name. So only a
/// viewer who may describe all topics gets it.
async fn visible_samples(observer: &Observer, mut samples: Vec<Sample>) -> Vec<Sample> {
    let has_reason = |sample: &Sample| tiering::reason(sample).is_some();
    if !samples.iter().any(has_reason) {
        return samples;
    }

    let hidden = observer.hidden_topics().await;
    if hidden.is_none_or(|topics| !topics.is_empty()) {
        observer.note_unknown("why tiering fails: that needs Describe on all topics".to_owned());
        for sample in samples.iter_mut().filter(|sample| has_reason(sample)) {
            sample.labels.clear();
        }
    }
    samples
}

fn merged(mut events: Vec<Event>, more: Vec<Event>) -> Vec<Event> {
    events.extend(more);
    events.sort_by_key(|event| event.time);
    events
}
