//! Checks a whole cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, join4};
use milena_client::{Client, Cluster};
use milena_mirror_requests::{backups, control};
use milena_mirror_rules::Phase;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId, Timestamp};
use milena_wire::messages::describe_quorum_response::PartitionData as Quorum;
use serde::Serialize;

use crate::finding::Finding;
use crate::observe::observer::Observer;
use crate::rules::broker::{BrokerFacts, Contact};
use crate::rules::cluster::ClusterFacts;
use crate::text::{count, list, quoted};
use crate::{Error, Right, Viewer, observe, rules};

/// The result of [`doctor`].
#[derive(Clone, Debug, Serialize)]
pub struct Checkup {
    /// What was looked at, in one sentence.
    pub summary: String,
    /// The problems, the most urgent first.
    pub findings: Vec<Finding>,
    /// What could not be looked at, and why.
    pub unknown: Vec<String>,
    /// The groups that lag and have no members. Nothing tells whether they should run.
    pub idle_groups: Vec<String>,
}

/// Checks the quorum, the brokers, and the topics, groups and connectors that the user may see.
/// An unread record or an open transaction is a problem if it is `older_than`.
pub fn doctor(client: &Client, older_than: Duration) -> BoxFuture<'_, Result<Checkup, Error>> {
    check(Observer::new(client), older_than)
}

/// Like [`doctor`], without what `viewer` may not see. The caller has checked that the viewer may
/// describe the cluster.
pub fn doctor_for(
    viewer: Arc<dyn Viewer>,
    client: &Client,
    older_than: Duration,
) -> BoxFuture<'_, Result<Checkup, Error>> {
    check(Observer::for_viewer(client, viewer), older_than)
}

fn check(observer: Observer, older_than: Duration) -> BoxFuture<'static, Result<Checkup, Error>> {
    Box::pin(async move {
        let observer = &observer;
        let mut cluster = observer.client.list_topics().await?;
        let topics = BTreeSet::from_iter(cluster.topics.keys().map(ToString::to_string));
        let has_backups = topics.contains(backups::TOPIC);
        let visible = observer.allowed(Right::DescribeTopic, topics).await;
        cluster
            .topics
            .retain(|name, _| visible.contains(name.as_str()));

        // The brokers are asked at the same time, because each may take until the timeout.
        let mut questions = Vec::new();
        let addresses = observe::broker::all(observer, &cluster).await;
        let broker_ids = BTreeSet::from_iter(addresses.keys().copied());
        for (id, address) in addresses {
            questions.push(observe::broker::facts(observer, &cluster, id, address));
        }
        let of_quorum = controllers(observer, &broker_ids);
        let (mut findings, brokers) = join(of_quorum, join_all(questions)).await;

        let mut reached: BTreeSet<NodeId> = BTreeSet::new();
        for broker in &brokers {
            for finding in rules::broker::findings(broker, observer.now()) {
                findings.push(finding.about("broker", broker.id));
            }
            findings.extend(rules::tiering::waiting_copies(
                broker.id,
                &broker.node,
                older_than,
            ));
            if broker.contact == Contact::Reached {
                reached.insert(broker.id);
            }
        }

        // A topic tells no offsets while a restore fills it.
        let (of_mirrors, copies) = mirrors(observer, reached.first().copied()).await;
        let mut led = observe::topic::led_by(&cluster, &reached);
        led.retain(|partition| copies.get(partition.topic.as_str()) != Some(&Phase::Restoring));
        let broken = observe::topic::take_out_of_service(observer, &cluster, &mut led).await;
        findings.extend(broken.iter().map(rules::topic::out_of_service));

        let held_back = observe::transaction::held_back(observer, &led).await;
        let held_back = BTreeSet::from_iter(held_back.into_keys());
        let blockers = observe::transaction::blockers(observer, &held_back, older_than).await;
        findings.extend(rules::transaction::blockers(&blockers));

        let letters = observe::dead_letters::unread(observer, &led).await;
        findings.extend(letters.iter().map(rules::dead_letters::finding));

        let summary = format!(
            "looked at {} and {}",
            count(brokers.len(), "broker"),
            count(cluster.topics.len(), "topic")
        );

        let mut settings = Vec::new();
        if let Some(&id) = reached.first() {
            settings = observe::broker::settings(observer, id).await;
            findings.extend(rules::cleaner::switched_off(id, &settings));
        }
        let facts = ClusterFacts {
            policies: observe::topic::policies(observer, &cluster).await,
            adding: observe::topic::adding(observer, &cluster).await,
            settings,
            registered: brokers.len(),
            cluster,
        };
        findings.extend(rules::cluster::findings(&facts));

        let (of_groups, of_connectors, of_queues, of_moves) = join4(
            groups(observer, older_than),
            connectors(observer, &facts.cluster, &brokers, &copies, older_than),
            queues(observer, &brokers),
            observe::moves::stalled(observer, &facts.cluster, &brokers, older_than),
        )
        .await;
        findings.extend(of_groups.findings);
        findings.extend(of_connectors);
        findings.extend(of_moves);
        findings.extend(of_queues);
        findings.extend(of_mirrors);
        if has_backups {
            findings.extend(backup_findings(observer).await);
        }

        findings.sort_by_key(|finding| finding.severity);
        Ok(Checkup {
            summary,
            findings,
            unknown: observer.unknown(),
            idle_groups: of_groups.idle,
        })
    })
}

/// The problems of the quorum, and of its voters that are none of `brokers`.
async fn controllers(observer: &Observer, brokers: &BTreeSet<NodeId>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let Some(quorum) = quorum(observer, &mut findings).await else {
        return findings;
    };
    findings.extend(rules::cluster::quorum(&quorum, brokers.len()));

    let mut separate = Vec::from_iter(
        quorum
            .current_voters
            .iter()
            .map(|voter| NodeId(voter.replica_id)),
    );
    separate.retain(|id| !brokers.contains(id));
    let answers = join_all(separate.iter().map(|id| observer.controller_facts(*id))).await;
    for (id, facts) in separate.iter().zip(answers) {
        let node = format!("controller {id}");
        let facts = facts.unwrap_or_default();
        findings.extend(rules::disk::controller_space(&node, &facts));
        findings.extend(rules::disk::slow_disks(&node, &facts));
        findings.extend(rules::node::findings(&node, &facts, observer.now()));
    }
    findings
}

/// Adds a finding if the quorum has no leader.
async fn quorum(observer: &Observer, findings: &mut Vec<Finding>) -> Option<Quorum> {
    const WHAT: &str = "the voters";

    let call = Box::pin(observer.controller.describe_quorum());
    let Some(response) = observer.attempt_at_controller(WHAT, call).await else {
        findings.extend(
            observer
                .lacks_controller()
                .then(rules::cluster::no_controller),
        );
        return None;
    };

    let quorum = response
        .topics
        .first()
        .and_then(|topic| topic.partitions.first());
    let code = quorum.map_or(response.error_code, |quorum| quorum.error_code);
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => quorum.cloned(),
        ErrorCode::NotLeaderOrFollower | ErrorCode::RequestTimedOut => {
            findings.push(rules::cluster::no_controller());
            None
        }
        other => {
            observer.note_unknown(format!("{WHAT}: {other}"));
            None
        }
    }
}

struct CheckedGroups {
    findings: Vec<Finding>,
    idle: Vec<String>,
}

async fn groups(observer: &Observer, older_than: Duration) -> CheckedGroups {
    let mut findings = Vec::new();
    let mut idle = Vec::new();
    for group in observe::group::all(observer, older_than).await {
        let mut found = rules::group::lasting_findings(&group, observer.now(), older_than);

        // A group that runs now and then may lag. But it must not lose records.
        if rules::group::is_idle(&group) && !found.is_empty() {
            let losses = [rules::group::OUT_OF_RANGE, rules::group::REWOUND];
            found.retain(|finding| losses.contains(&finding.code));
            if let Some(query) = rules::services::query_of(&group.id)
                && !group.late.is_empty()
            {
                let since = group.late_since.map(Timestamp::get);
                found.push(rules::services::stalled_query(query).since(since));
            } else if found.is_empty() {
                idle.push(group.id.clone());
            }
        }
        for finding in found {
            findings.push(finding.about("group", &group.id));
        }
    }

    if !idle.is_empty() {
        observer.note_unknown(format!(
            "whether the groups that lag and have no members should run: {}; see `milena explain \
             group`",
            list(idle.iter().map(|id| quoted(id)))
        ));
    }
    CheckedGroups { findings, idle }
}

/// The connectors in `copies` of status topics run on another cluster.
async fn connectors(
    observer: &Observer,
    cluster: &Cluster,
    brokers: &[BrokerFacts],
    copies: &BTreeMap<String, Phase>,
    older_than: Duration,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut need_workers = Vec::new();
    for (topic, connectors) in observe::connect::all(observer, cluster).await {
        findings.extend(rules::connect::findings(
            &connectors,
            observer.now(),
            older_than,
        ));
        if connectors.any_should_run() && !copies.contains_key(topic.as_str()) {
            need_workers.push(topic);
        }
    }
    if need_workers.is_empty() {
        return findings;
    }

    // A broker lists all its groups only to those who may also see its log directories.
    let living = observe::connect::living_groups(observer).await;
    if let Some(living) = living.filter(|living| *living < need_workers.len()) {
        if brokers.iter().all(|broker| !broker.log_dirs.is_empty()) {
            findings.push(rules::connect::no_workers(&need_workers, living));
        } else {
            observer
                .note_unknown("whether Connect has workers: not all groups are known".to_owned());
        }
    }
    findings
}

async fn queues(observer: &Observer, brokers: &[BrokerFacts]) -> Vec<Finding> {
    let mut looks = Vec::new();
    for broker in brokers {
        if rules::queue::has_ever_failed(&broker.node.samples) {
            looks.push(async move {
                let later = observe::broker::later_samples(observer, broker.id).await;
                rules::queue::findings(broker.id, &broker.node.samples, &later)
            });
        }
    }
    join_all(looks).await.concat()
}

/// The findings, and the topics of mirrors and restores. `broker` is one that answers.
async fn mirrors(
    observer: &Observer,
    broker: Option<NodeId>,
) -> (Vec<Finding>, BTreeMap<String, Phase>) {
    let Some(broker) = broker else {
        return Default::default();
    };
    let call = Box::pin(async { Ok(control::list_if_used(&observer.client, broker).await) });

    let mut findings = Vec::new();
    let mut copies = BTreeMap::new();
    match observer.attempt("the mirrors", call).await {
        Some(Ok(mirrors)) => {
            for (name, report) in &mirrors {
                findings.extend(rules::mirror::findings(name, report));
                for topic in report.topics.keys() {
                    copies.insert(topic.clone(), report.mirror.phase);
                }
            }
        }
        Some(Err(error)) => observer.note_unknown(format!("the mirrors: {error}")),
        None => {}
    }

    observer.withhold_causes("mirrors", &mut findings).await;
    (findings, copies)
}

async fn backup_findings(observer: &Observer) -> Vec<Finding> {
    let topics = [backups::TOPIC.to_owned()].into();
    if !observer
        .may_see("the backups", Right::ReadTopic, topics)
        .await
    {
        return Vec::new();
    }
    let all = observer
        .attempt("the backups", backups::list(&observer.client))
        .await;
    let findings = all
        .iter()
        .flatten()
        .flat_map(|status| rules::backup::findings(status, observer.now()));
    findings.collect()
}
