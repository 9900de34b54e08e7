//! What a mirror refuses, and where it stops.

use std::time::Duration;

use milena_client::{
    Client, CommittedOffset, CommittedOffsets, ConfigChange, Configured, Move, Producer,
    ProducerConfig, ProducerRecord, TransactionConfig, TransactionalProducer,
};
use milena_mirror_admin::{create, delete, failover, promote, resume, reverse};
use milena_mirror_requests::control;
use milena_mirror_requests::source::client_config;
use milena_mirror_rules::protocol::{COPIER_CLIENT_ID, Command};
use milena_mirror_rules::{CopyError, Login, Options, Phase};
use milena_sim_cluster::plan::Plan;
use milena_types::{ErrorCode, NodeId, Offset, TopicPartition};

use super::lab::{Lab, NAME, TERMS, everything, say};
use crate::site::{GROUP, Site, partition};
use crate::testing;

pub(super) fn on_nodes<Story: Future<Output = ()> + 'static>(
    east: u16,
    west: u16,
    story: fn(Lab) -> Story,
) {
    let plan = Plan {
        seed: 1,
        nodes: east,
        ..Plan::default()
    };
    testing::run(plan, move |context| story(Lab::start(context, west))).expect();
}

pub(super) fn on_single_nodes<Story: Future<Output = ()> + 'static>(story: fn(Lab) -> Story) {
    on_nodes(1, 1, story);
}

/// A topic with the records `a` and `b`, and its complete copy.
pub(super) async fn mirrored(lab: &Lab, settings: &[(&str, &str)]) -> TopicPartition {
    let at = partition("t", 0);
    lab.east.create("t", 1, settings).await;
    lab.east.produce(&at, None, &["a", "b"]).await.unwrap();
    lab.mirror(everything()).await;
    lab.until("t", |reported| reported.committed == 2).await;
    at
}

pub(super) async fn pause(lab: &Lab) {
    control::enter(&lab.west.client, NAME, Phase::Paused)
        .await
        .unwrap();
    lab.context.world.sleep(Duration::from_secs(1)).await;
}

pub(super) async fn stops_with(lab: &Lab, error: CopyError) {
    lab.until("t", |reported| {
        reported.progress.error.as_ref() == Some(&error)
    })
    .await;
}

#[track_caller]
pub(super) fn assert_refused<T: std::fmt::Debug>(
    result: milena_mirror_requests::Result<T>,
    words: &str,
) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains(words), "{error}");
}

#[test]
fn a_copy_is_read_only_and_is_not_overwritten() {
    on_single_nodes(|lab| async move {
        let at = mirrored(&lab, &[]).await;
        let target = &lab.west.client;
        assert_eq!(
            lab.west.produce(&at, None, &["x"]).await,
            Err(ErrorCode::PolicyViolation)
        );
        assert_eq!(
            lab.west.delete_records(&at, 1).await,
            Err(ErrorCode::PolicyViolation)
        );

        let second = milena_mirror_admin::Pair {
            name: "second",
            ..lab.pair()
        };
        assert_refused(
            create(
                second,
                lab.east.servers.clone(),
                Login::default(),
                everything(),
            )
            .await,
            "topic t already exists",
        );

        let of_node = Login([("ssl.keystore.location".to_owned(), "/node.pem".to_owned())].into());
        assert_refused(
            control::send(target, NAME, Command::Connect(Vec::new(), of_node)).await,
            "names a file",
        );

        assert_refused(delete(target, NAME, false).await, "still a read-only copy");
        delete(target, NAME, true).await.unwrap();
        assert!(!target.list_topics().await.unwrap().topics.contains_key("t"));
    });
}

#[test]
fn settings_and_deletions_follow() {
    on_single_nodes(|lab| async move {
        let at = mirrored(&lab, &[]).await;
        let options = Options {
            follow_deletions: true,
            ..everything()
        };
        control::send(&lab.west.client, NAME, Command::Configure(options))
            .await
            .unwrap();
        lab.east.delete_records(&at, 1).await.unwrap();
        lab.until("t", |reported| reported.start == 1).await;

        let forever = [ConfigChange::Set(
            "retention.ms".to_owned(),
            "-1".to_owned(),
        )];
        lab.east
            .client
            .alter(Configured::Topic("t"), &forever)
            .await
            .unwrap();
        lab.east.create("later", 1, &[]).await;
        lab.until("later", |reported| reported.progress.is_checked)
            .await;
        let settings = lab
            .west
            .client
            .topic_settings(&[at.topic], &["retention.ms"])
            .await
            .unwrap();
        assert_eq!(settings["t"][0].value.as_deref(), Some("-1"));
    });
}

async fn protect(site: &Site, is_on: bool) {
    let key = milena_config::DELETION_PROTECTION.to_owned();
    let change = [ConfigChange::Set(key, is_on.to_string())];
    site.client
        .alter(Configured::Topic("t"), &change)
        .await
        .unwrap();
    site.cluster.world.sleep(Duration::from_secs(2)).await;
}

#[test]
fn a_protected_topic_loses_nothing_to_a_client_or_a_mirror() {
    on_single_nodes(|lab| async move {
        let at = mirrored(&lab, &[]).await;
        let target = &lab.west.client;
        let options = Options {
            follow_deletions: true,
            ..everything()
        };
        control::send(target, NAME, Command::Configure(options))
            .await
            .unwrap();

        protect(&lab.west, true).await;
        lab.east.delete_records(&at, 1).await.unwrap();
        lab.east.produce(&at, None, &["c"]).await.unwrap();
        lab.until("t", |reported| reported.committed == 3).await;
        assert_refused(delete(target, NAME, true).await, "t would be deleted");
        assert_eq!(lab.west.values(&at).await, ["a", "b", "c"]);

        failover(target, NAME, &say).await.unwrap();
        lab.east.produce(&at, None, &["tail"]).await.unwrap();
        protect(&lab.east, true).await;
        assert_eq!(
            lab.east.delete_records(&at, 2).await,
            Err(ErrorCode::PolicyViolation)
        );

        let turn = || {
            reverse(
                lab.reversed(),
                lab.west.servers.clone(),
                Login::default(),
                &say,
            )
        };
        assert_refused(turn().await, "t would be deleted");
        protect(&lab.east, false).await;
        assert_eq!(turn().await.unwrap().tails.len(), 1);
    });
}

#[test]
fn a_source_that_is_deleted_created_again_or_replaced_stops_its_copy() {
    on_single_nodes(|lab| async move {
        let at = mirrored(&lab, &[]).await;
        lab.east
            .client
            .delete_topics(std::slice::from_ref(&at.topic))
            .await
            .unwrap();
        stops_with(&lab, CopyError::Deleted).await;

        lab.east.create("t", 1, &[]).await;
        lab.east.produce(&at, None, &["x", "y", "z"]).await.unwrap();
        stops_with(&lab, CopyError::Recreated).await;
        assert_refused(promote(lab.pair(), TERMS, &say).await, "created again");

        let east = &lab.east.cluster;
        east.power_loss(Duration::ZERO);
        east.replace_disk();
        Site::start_on(&lab.context, vec![east.host(0)], "other", east.plan(), "");
        stops_with(&lab, CopyError::OtherCluster(format!("{:A<22}", "other"))).await;
        assert_eq!(lab.west.values(&at).await, ["a", "b"]);
    });
}

#[test]
fn a_truncated_source_stops_its_copy_even_when_the_evidence_is_gone() {
    on_nodes(3, 1, |lab| async move {
        let east = &lab.east;
        let world = &lab.context.world;
        let at = mirrored(
            &lab,
            &[
                ("min.insync.replicas", "1"),
                ("unclean.leader.election.enable", "true"),
            ],
        )
        .await;

        // Of two replicas, the one that has missed a record takes over.
        let two = Move {
            partition: at.clone(),
            to: Some(vec![NodeId(1), NodeId(2)]),
        };
        east.client.reassign(&[two]).await.unwrap();
        world.sleep(Duration::from_secs(3)).await;
        east.cluster.at(1).take_down();
        world.sleep(Duration::from_secs(10)).await;
        east.produce(&at, None, &["lost"]).await.unwrap();
        lab.until("t", |reported| reported.committed == 3).await;
        east.cluster.at(0).take_down();
        east.cluster.at(1).let_start();
        stops_with(&lab, CopyError::Truncated(2)).await;

        east.produce(&at, None, &["other"]).await.unwrap();
        east.produce(&at, None, &["next"]).await.unwrap();
        lab.until("t", |reported| reported.state.differs_at == Some(2))
            .await;
        assert_eq!(
            lab.findings(lab.pair()).await,
            [
                "t-0: the batches at offset 2 differ",
                "t-0: the source was truncated, and has other records at offset 2"
            ]
        );

        east.delete_records(&at, 3).await.unwrap();
        lab.west.cluster.kill(Duration::ZERO);
        world.sleep(Duration::from_secs(10)).await;
        assert_eq!(lab.west.values(&at).await, ["a", "b", "lost"]);
    });
}

#[test]
fn a_gap_waits_for_the_user_and_commits_no_aborted_record() {
    on_nodes(1, 3, |lab| async move {
        let at = mirrored(&lab, &[]).await;
        let mut producer =
            TransactionalProducer::init(&lab.east.client, TransactionConfig::new("t"))
                .await
                .unwrap();
        let mut aborted = producer.begin().await.unwrap();
        drop(
            aborted
                .send(ProducerRecord::new(at.topic.clone(), "aborted"))
                .await
                .unwrap(),
        );
        lab.until("t", |reported| reported.committed == 3).await;
        assert_refused(promote(lab.pair(), TERMS, &say).await, "open transaction");

        pause(&lab).await;
        aborted.abort().await.unwrap();
        lab.context.world.sleep(Duration::from_secs(1)).await;
        lab.east.produce(&at, None, &["x", "y"]).await.unwrap();
        lab.east.delete_records(&at, 6).await.unwrap();
        let mut committed = producer.begin().await.unwrap();
        drop(
            committed
                .send(ProducerRecord::new(at.topic.clone(), "c"))
                .await
                .unwrap(),
        );
        committed.commit().await.unwrap();

        resume(&lab.west.client, NAME, false).await.unwrap();
        stops_with(&lab, CopyError::Gap(6)).await;
        assert_eq!(resume(&lab.west.client, NAME, true).await.unwrap(), ["t-0"]);
        lab.until("t", |reported| reported.committed == 8).await;
        assert_eq!(lab.west.values(&at).await, ["a", "b", "c"]);
    });
}

#[test]
fn a_missed_tombstone_stops_the_copy_and_is_found_by_verify() {
    on_single_nodes(|lab| async move {
        let settings = [
            ("cleanup.policy", "compact"),
            ("delete.retention.ms", "2000"),
            ("min.cleanable.dirty.ratio", "0"),
            ("segment.ms", "500"),
        ];
        let at = mirrored(&lab, &settings).await;
        pause(&lab).await;

        let tombstone = ProducerRecord {
            value: None,
            ..ProducerRecord::new(at.topic.clone(), "").key("a")
        };
        let producer = Producer::new(&lab.east.client, ProducerConfig::default());
        producer.send(tombstone).await.unwrap().await.unwrap();
        for _ in 0..10 {
            lab.context.world.sleep(Duration::from_secs(2)).await;
            lab.east.produce(&at, None, &["c"]).await.unwrap();
        }

        resume(&lab.west.client, NAME, false).await.unwrap();
        stops_with(&lab, CopyError::Compacted(2)).await;
        resume(&lab.west.client, NAME, true).await.unwrap();
        lab.until("t", |reported| reported.committed == 13).await;
        assert_eq!(
            lab.findings(lab.pair()).await,
            ["t-0: the key of offset 0 has different latest values"]
        );
    });
}

#[test]
fn after_a_cut_over_late_writes_are_reported_and_late_offsets_refused() {
    on_single_nodes(|lab| async move {
        let at = mirrored(&lab, &[]).await;
        let target = &lab.west.client;
        lab.east.commit(&at, Offset(100)).await;
        lab.context.world.sleep(Duration::from_secs(8)).await;
        pause(&lab).await;
        lab.east.produce(&at, None, &["late"]).await.unwrap();
        failover(target, NAME, &say).await.unwrap();

        let bootstrap = vec![lab.west.servers[0].parse().unwrap()];
        let copier = Client::new(target.runtime(), bootstrap, client_config(COPIER_CLIENT_ID));
        let old = CommittedOffsets::from([(at.clone(), CommittedOffset::new(Offset(1)))]);
        drop(copier.alter_offsets(GROUP, &old).await);
        assert_eq!(lab.west.committed(&at).await, Some(Offset(2)));

        let late = ["t-0: offsets 2 to 2 are only in the source"];
        assert_eq!(lab.findings(lab.pair()).await, late);
        assert_eq!(promote(lab.pair(), TERMS, &say).await.unwrap().late, late);

        assert_refused(resume(target, NAME, false).await, "cut-over");
        delete(target, NAME, false).await.unwrap();
        assert_eq!(lab.west.produce(&at, None, &["new"]).await, Ok(Offset(3)));
    });
}

#[test]
fn a_group_that_would_skip_records_prevents_a_promotion() {
    on_single_nodes(|lab| async move {
        let at = mirrored(&lab, &[]).await;
        lab.east.commit(&at, Offset(1)).await;

        let mut trial = CommittedOffset::new(Offset(2));
        trial.leader_epoch = milena_types::LeaderEpoch(0);
        let offsets = CommittedOffsets::from([(at, trial)]);
        lab.context.world.sleep(Duration::from_secs(8)).await;
        lab.west
            .client
            .alter_offsets(GROUP, &offsets)
            .await
            .unwrap();
        assert_refused(promote(lab.pair(), TERMS, &say).await, "was not promoted");
    });
}
