//! The rules at their boundaries. `tests/proofs/diagnose/test_faults.py` makes the faults in real clusters.

use std::collections::BTreeMap;

use milena_client::{
    Cluster, GroupDescription, GroupState, GroupType, HostPort, InternalTopic, PartitionInfo,
    Reassignment, Subtopology, TopicInfo,
};
use milena_history::{Event, EventKind, Sample};
use milena_types::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicId, TopicName, TopicPartition,
};
use milena_wire::messages::describe_quorum_response::{PartitionData, ReplicaState};

use super::broker::{self, BrokerFacts, Contact};
use super::cluster::{self, ClusterFacts};
use super::connect::{self, Connectors};
use super::group::{self, Behind, GroupFacts, StreamsTopics};
use super::node::{self, ClockReading, NodeFacts};
use super::queue;
use super::topic::{self, Adding, Policies, TopicFacts, Unhealthy};
use crate::{Finding, OLDER_THAN};

const NOW: Timestamp = Timestamp(1_000_000_000);

fn codes(findings: &[Finding]) -> Vec<&'static str> {
    findings.iter().map(|finding| finding.code).collect()
}

fn event(seconds_ago: i64, kind: EventKind, broker: Option<i32>, text: &str) -> Event {
    let time = NOW.get() - seconds_ago * 1000;
    Event {
        time,
        last_time: time,
        count: 1,
        node: 1,
        kind,
        broker,
        log: None,
        text: text.to_owned(),
    }
}

fn address(host: &str) -> HostPort {
    HostPort {
        host: host.to_owned(),
        port: 9092,
    }
}

fn orders() -> TopicName {
    TopicName::new("orders").unwrap()
}

/// A topic with one partition on the brokers 1, 2 and 3, which broker 1 leads.
fn topic_with(isr: &[i32]) -> TopicInfo {
    let partition = PartitionInfo {
        leader: NodeId(1),
        leader_epoch: LeaderEpoch(0),
        replicas: vec![NodeId(1), NodeId(2), NodeId(3)],
        isr: isr.iter().copied().map(NodeId).collect(),
        offline: Vec::new(),
    };
    TopicInfo {
        id: TopicId::ZERO,
        is_internal: false,
        partitions: BTreeMap::from([(PartitionIndex(0), partition)]),
    }
}

#[test]
fn a_replica_that_is_being_added_is_not_missing() {
    let adding = Adding::of(vec![Reassignment {
        partition: TopicPartition {
            topic: orders(),
            partition: PartitionIndex(0),
        },
        replicas: Vec::new(),
        adding: vec![NodeId(3)],
        removing: Vec::new(),
    }]);

    let unhealthy = Unhealthy::of(&orders(), &topic_with(&[1]), Some(2), &adding);
    assert_eq!(Vec::from_iter(unhealthy.missing.into_keys()), [NodeId(2)]);
    assert_eq!(unhealthy.below_min_isr, [PartitionIndex(0)]);
}

#[test]
fn a_failed_fetch_is_the_cause_only_while_it_lasts_and_concerns_the_leader() {
    let cause = |history: Vec<Event>| {
        let info = topic_with(&[1, 2]);
        let facts = TopicFacts {
            name: orders(),
            unhealthy: Unhealthy::of(&orders(), &info, None, &Adding::default()),
            info,
            history: vec![event(5, EventKind::LeftIsr, Some(3), "fell behind")],
            live_brokers: [1, 2, 3].map(NodeId).into(),
            broker_histories: BTreeMap::from([(NodeId(3), history)]),
        };
        topic::findings(&facts, NOW).remove(0).cause.unwrap()
    };

    let failed = |leader| event(9, EventKind::FetchFailed, Some(leader), "refused");
    let recovered = event(8, EventKind::Other, Some(1), "fetches again");
    assert_eq!(cause(vec![failed(1)]), "refused");
    assert_eq!(cause(vec![failed(2)]), "fell behind");
    assert_eq!(cause(vec![failed(1), recovered]), "fell behind");
}

#[test]
fn an_earlier_outage_does_not_explain_this_one() {
    let history = [
        event(90, EventKind::FencingCause, None, "it shut down"),
        event(80, EventKind::Unfenced, None, "unfenced"),
        event(10, EventKind::Fenced, None, "fenced"),
    ];
    assert_eq!(broker::fencing_cause(&history), history.last());
}

#[test]
fn a_restart_is_no_finding_but_three_recent_ones_are() {
    let found = |ages: &[i64]| {
        let mut history = Vec::new();
        for &age in ages {
            history.push(event(
                age,
                EventKind::RegistrationRefused,
                None,
                "id in use",
            ));
            history.push(event(age, EventKind::Fenced, None, "fenced"));
            history.push(event(age, EventKind::Registered, None, "registered"));
        }
        let facts = BrokerFacts {
            id: NodeId(1),
            address: address("kafka-1"),
            contact: Contact::Reached,
            history,
            log_dirs: Vec::new(),
            node: NodeFacts::default(),
        };
        codes(&broker::findings(&facts, NOW))
    };

    assert!(found(&[900, 20, 10]).is_empty());
    assert_eq!(found(&[30, 20, 10]), ["unstable"]);
}

#[test]
fn orderly_restarts_are_no_finding() {
    let found = |stops: [EventKind; 3]| {
        let mut history = Vec::new();
        for stop in stops {
            for kind in [stop, EventKind::Fenced, EventKind::Unfenced] {
                history.push(event(10, kind, None, ""));
            }
        }
        let facts = BrokerFacts {
            id: NodeId(1),
            address: address("kafka-1"),
            contact: Contact::Reached,
            history,
            log_dirs: Vec::new(),
            node: NodeFacts::default(),
        };
        codes(&broker::findings(&facts, NOW))
    };

    assert!(found([EventKind::ShuttingDown; 3]).is_empty());
    assert_eq!(found([EventKind::FencingCause; 3]), ["unstable"]);
}

#[test]
fn one_voter_is_a_finding_only_in_a_cluster_of_several_brokers() {
    let found = |voters: usize, brokers| {
        let quorum = PartitionData {
            current_voters: vec![ReplicaState::default(); voters],
            ..PartitionData::default()
        };
        cluster::quorum(&quorum, brokers).map(|finding| finding.code)
    };

    assert_eq!(found(1, 1), None);
    assert_eq!(found(1, 2), Some("single-voter"));
    assert_eq!(found(3, 3), None);
}

#[test]
fn the_time_to_catch_up_follows_from_the_progress() {
    let behind = Behind {
        committed: Offset(100),
        end: Offset(200),
        lag: 100,
    };
    let seconds = |reached| {
        behind
            .time_to_catch_up(Offset(reached), OLDER_THAN)
            .as_secs()
    };

    assert_eq!([110, 200, 300].map(seconds), [600, 60, 30]);
    assert_eq!([0, 100].map(seconds), [u64::MAX; 2]);
}

#[test]
fn a_task_counts_as_failed_until_it_runs_or_is_deleted() {
    let mut connectors = Connectors::default();
    for key in [
        "status-task-a-b-0",
        "status-task-a-b-1",
        "status-connector-c",
    ] {
        connectors.apply(key.as_bytes(), br#"{"state":"FAILED"}"#, NOW);
    }
    connectors.apply(b"status-task-a-b-0", br#"{"state":"RUNNING"}"#, NOW);
    connectors.apply(b"status-connector-c", b"", NOW);

    let findings = connect::findings(&connectors, NOW, crate::OLDER_THAN);
    assert_eq!(codes(&findings), ["connector-failed"]);
    assert_eq!(findings[0].what, r#"task 1 of connector "a-b" has failed"#);
}

#[test]
fn a_task_stands_still_from_its_first_failure_whatever_its_state() {
    let found = |connector: &str, task: [&str; 2], now| {
        let mut connectors = Connectors::default();
        connectors.apply(b"status-connector-c", connector.as_bytes(), Timestamp(0));
        connectors.apply(b"status-task-c-0", task[0].as_bytes(), Timestamp(0));
        connectors.apply(b"status-task-c-0", task[1].as_bytes(), Timestamp(50_000));
        codes(&connect::findings(
            &connectors,
            Timestamp(now),
            crate::OLDER_THAN,
        ))
    };
    let running = r#"{"state":"RUNNING"}"#;
    let retrying = r#"{"state":"RUNNING","failing_since":0}"#;
    let unassigned = r#"{"state":"UNASSIGNED"}"#;

    for task in [[running, retrying], [unassigned, unassigned]] {
        assert_eq!(found(running, task, 60_000), ["connector-stalled"]);
        assert!(found(running, task, 59_999).is_empty());
        assert!(found(r#"{"state":"STOPPED"}"#, task, 60_000).is_empty());
    }
    assert!(found(running, [retrying, running], 60_000).is_empty());
    assert!(found(running, [running, unassigned], 60_000).is_empty());
}

#[test]
fn failed_writes_of_share_state_count_only_while_they_rise() {
    let failures = |value| {
        [Sample {
            name: "milena_share_failed_state_writes_total".to_owned(),
            labels: Default::default(),
            value,
        }]
    };
    let found = |later| {
        codes(&queue::findings(
            NodeId(1),
            &failures(3.0),
            &failures(later),
        ))
    };

    assert!(found(3.0).is_empty());
    assert_eq!(found(4.0), ["share-state-failing"]);
}

#[test]
fn a_slow_answer_is_not_a_wrong_clock() {
    let found = |theirs: i64| {
        let reading = ClockReading {
            asked: Timestamp(10_000),
            theirs: Timestamp(theirs),
            answered: Timestamp(15_000),
        };
        let facts = NodeFacts {
            clock: Some(reading),
            samples: Vec::new(),
        };
        node::findings("broker 1", &facts, NOW)
            .pop()
            .map(|finding| finding.what)
    };

    assert_eq!(found(8_000), None);
    assert_eq!(found(17_000), None);
    assert!(found(7_000).unwrap().contains("3 s behind"));
    assert!(found(19_000).unwrap().contains("4 s ahead"));
}

#[test]
fn a_full_directory_is_recognized_by_its_absolute_path() {
    for (in_metrics, is_same) in [
        ("/srv/data", true),
        ("./data", true),
        ("/data", false),
        ("ta", false),
    ] {
        let full = Sample {
            name: "milena_disk_full".to_owned(),
            labels: BTreeMap::from([("directory".to_owned(), in_metrics.to_owned())]),
            value: 1.0,
        };
        let facts = NodeFacts {
            clock: None,
            samples: vec![full],
        };
        assert_eq!(facts.is_full("/srv/data"), is_same, "{in_metrics}");
    }
}

#[test]
fn a_full_cache_is_no_finding_but_another_full_limit_is() {
    let found = |limit: &str, used: f64| {
        let sample = |name: &str, value| Sample {
            name: name.to_owned(),
            labels: BTreeMap::from([("limit".to_owned(), limit.to_owned())]),
            value,
        };
        let samples = vec![
            sample("milena_limit_used", used),
            sample("milena_limit_max", 100.0),
        ];
        codes(&node::findings(
            "broker 1",
            &NodeFacts {
                clock: None,
                samples,
            },
            NOW,
        ))
    };

    assert!(found("quota.client.cache.bytes", 100.0).is_empty());
    assert!(found("max.connections", 90.0).is_empty());
    assert_eq!(found("max.connections", 91.0), ["limit"]);
}

#[test]
fn a_certificate_is_a_warning_in_its_last_30_days_and_an_error_after_them() {
    let found = |days_left: i64| {
        let expiry = Sample {
            name: "milena_certificate_expiry_timestamp_seconds".to_owned(),
            labels: BTreeMap::new(),
            value: (NOW.get() / 1000 + days_left * 86_400) as f64,
        };
        let facts = NodeFacts {
            clock: None,
            samples: vec![expiry],
        };
        codes(&node::findings("broker 1", &facts, NOW))
    };

    assert!(found(30).is_empty());
    assert_eq!(found(29), ["certificate-expiring"]);
    assert_eq!(found(0), ["certificate-expired"]);
}

#[test]
fn a_refused_client_is_a_finding_for_ten_minutes() {
    let found = |minutes_ago: i64| {
        let refusal = Sample {
            name: "milena_refused_version_timestamp_seconds".to_owned(),
            labels: [("reason".to_owned(), "too_old".to_owned())].into(),
            value: (NOW.get() / 1000 - minutes_ago * 60) as f64,
        };
        let facts = NodeFacts {
            clock: None,
            samples: vec![refusal],
        };
        codes(&node::findings("broker 1", &facts, NOW))
    };

    assert_eq!(found(9), ["client-too-old"]);
    assert!(found(11).is_empty());
}

#[test]
fn a_topic_whose_history_was_forgotten_takes_the_time_from_the_fenced_broker() {
    let info = topic_with(&[1, 2]);
    let fenced = event(10, EventKind::Fenced, None, "fenced");
    let facts = TopicFacts {
        name: orders(),
        unhealthy: Unhealthy::of(&orders(), &info, None, &Adding::default()),
        info,
        history: Vec::new(),
        live_brokers: [1, 2].map(NodeId).into(),
        broker_histories: BTreeMap::from([(NodeId(3), vec![fenced.clone()])]),
    };
    assert_eq!(topic::findings(&facts, NOW)[0].since, Some(fenced.time));
}

#[test]
fn a_storage_failure_of_the_log_itself_counts_most_and_one_of_an_earlier_process_not_at_all() {
    let failure = |text| event(5, EventKind::StorageFailed, None, text);
    let failure_of = |topic: &str| Event {
        log: Some((topic.to_owned(), 0)),
        ..failure("cannot open a log")
    };
    let history = [
        failure("a directory failed before the restart"),
        event(5, EventKind::Registered, None, "registered"),
        failure_of("old-orders"),
        failure_of("orders"),
    ];
    let log = TopicPartition {
        topic: orders(),
        partition: PartitionIndex(0),
    };

    assert_eq!(broker::storage_failure(&history, &[log]), Some(&history[3]));
    assert_eq!(broker::storage_failure(&history, &[]), Some(&history[2]));
    assert_eq!(broker::storage_failure(&history[..2], &[]), None);
}

#[test]
fn a_streams_group_whose_sources_exist_is_shown_the_sizes_of_its_topics() {
    let mut join = Subtopology::default();
    join.sources = ["orders", "payments"].map(str::to_owned).into();
    join.changelogs
        .insert("paid".to_owned(), InternalTopic::default());

    let facts = GroupFacts {
        id: "shop".to_owned(),
        group: GroupDescription {
            group_type: GroupType::Streams,
            protocol_type: "streams".to_owned(),
            state: GroupState::NotReady,
            assignor: String::new(),
            epoch: Some(1),
            coordinator: NodeId(1),
            members: Vec::new(),
        },
        history: Vec::new(),
        lag: 0,
        is_new: false,
        late: BTreeMap::new(),
        late_since: None,
        out_of_range: Vec::new(),
        leaderless: Vec::new(),
        topics: Some(StreamsTopics {
            topology: [("0".to_owned(), join)].into(),
            sizes: [("orders".to_owned(), 3), ("payments".to_owned(), 4)].into(),
        }),
    };

    let cause = group::findings(&facts, NOW, OLDER_THAN)
        .remove(0)
        .cause
        .unwrap();
    assert!(
        cause.ends_with("orders (3), payments (4), paid (missing)"),
        "{cause}"
    );
}

#[test]
fn loopback_addresses_are_a_finding_only_among_others() {
    let found = |hosts: [&str; 2]| {
        let brokers = (1..).map(NodeId).zip(hosts.map(address)).collect();
        let facts = ClusterFacts {
            cluster: Cluster {
                brokers,
                ..Cluster::default()
            },
            registered: 2,
            policies: Policies::default(),
            adding: Adding::default(),
            settings: Vec::new(),
        };
        codes(&cluster::findings(&facts))
    };

    assert!(found(["localhost", "127.0.0.1"]).is_empty());
    assert_eq!(found(["kafka-1", "::1"]), ["loopback-address"]);
    assert_eq!(found(["kafka-1", "kafka-1"]), ["shared-address"]);
}
