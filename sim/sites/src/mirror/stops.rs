//! What a mirror refuses, and where it stops.

use std::time::Duration;

use milena_client::{Client, CommittedOffset, CommittedOffsets, Move};
use milena_mirror_admin::{Terms, delete, failover, promote, resume};
use milena_mirror_requests::control;
use milena_mirror_requests::source::client_config;
use milena_mirror_rules::protocol::{COPIER_CLIENT_ID, Command};
use milena_mirror_rules::{CopyError, Login, Options};
use milena_sim_cluster::plan::Plan;
use milena_types::{ErrorCode, NodeId, Offset, TopicPartition};

use super::admin;
use super::lab::{Lab, NAME, TERMS, everything, say};
use crate::site::{GROUP, Site, partition};
use crate::testing::{self, begin_with};

pub(super) fn on_nodes(east: u16, west: u16, story: impl AsyncFnOnce(Lab) + Send + 'static) {
    let plan = Plan {
        seed: 1,
        nodes: east,
        ..Plan::default()
    };
    testing::run(plan, move |context| story(Lab::start(context, west))).expect();
}

pub(super) fn on_single_nodes(story: impl AsyncFnOnce(Lab) + Send + 'static) {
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

/// Gives the mirror the options for everything, with one `change`.
pub(super) async fn reconfigure(lab: &Lab, change: impl FnOnce(&mut Options)) {
    let mut options = everything();
    change(&mut options);
    admin::alter(lab, options).await;
}

pub(super) async fn pause(lab: &Lab) {
    admin::pause(lab).await;
    lab.context.world.sleep(Duration::from_secs(1)).await;
}

pub(super) async fn stops_with(lab: &Lab, error: CopyError) {
    lab.until("t", |reported| {
        reported.progress.error.as_ref() == Some(&error)
    })
    .await;
}

pub(super) async fn refuses_promotion(lab: &Lab, terms: Terms<'_>, words: &str) {
    assert_refused(promote(lab.pair(), terms, &say).await, words);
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
    on_single_nodes(async |lab| {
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

        let second = lab.create("second", everything()).await;
        assert_refused(second, "topic t already exists");

        let of_node = Login([("ssl.keystore.location".to_owned(), "/node.pem".to_owned())].into());
        assert_refused(
            control::send(target, NAME, Command::Connect(Vec::new(), of_node)).await,
            "names a file",
        );

        assert_refused(delete(target, NAME, false).await, "still a read-only copy");
        delete(target, NAME, true).await.unwrap();
        assert!(!lab.west.has_topic("t").await);
    });
}

#[test]
fn settings_and_deletions_follow() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &[]).await;
        reconfigure(&lab, |options| options.follow_deletions = true).await;
        lab.east.delete_records(&at, 1).await.unwrap();
        lab.until("t", |reported| reported.start == 1).await;

        admin::set(&lab.east, "t", "retention.ms", "-1").await;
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
    let key = milena_config::DELETION_PROTECTION;
    admin::set(site, "t", key, &is_on.to_string()).await;
    site.cluster.world.sleep(Duration::from_secs(2)).await;
}

#[test]
fn a_protected_topic_loses_nothing_to_a_client_or_a_mirror() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &[]).await;
        let target = &lab.west.client;
        reconfigure(&lab, |options| options.follow_deletions = true).await;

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

        assert_refused(lab.reverse().await, "t would be deleted");
        protect(&lab.east, false).await;
        assert_eq!(lab.reverse().await.unwrap().tails.len(), 1);
    });
}

#[test]
fn a_source_that_is_deleted_created_again_or_replaced_stops_its_copy() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &[]).await;
        lab.east.delete_topic("t").await;
        stops_with(&lab, CopyError::Deleted).await;

        lab.east.create("t", 1, &[]).await;
        lab.east.produce(&at, None, &["x", "y", "z"]).await.unwrap();
        stops_with(&lab, CopyError::Recreated).await;
        refuses_promotion(&lab, TERMS, "created again").await;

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
    on_nodes(3, 1, async |lab| {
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
    on_nodes(1, 3, async |lab| {
        let at = mirrored(&lab, &[]).await;
        let mut producer = lab.east.transactional("t").await;
        let aborted = begin_with(&mut producer, &["t"], "aborted").await;
        lab.until("t", |reported| reported.committed == 3).await;
        refuses_promotion(&lab, TERMS, "open transaction").await;

        pause(&lab).await;
        aborted.abort().await.unwrap();
        lab.context.world.sleep(Duration::from_secs(1)).await;
        lab.east.produce(&at, None, &["x", "y"]).await.unwrap();
        lab.east.delete_records(&at, 6).await.unwrap();
        let committed = begin_with(&mut producer, &["t"], "c").await;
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
    on_single_nodes(async |lab| {
        let settings = [
            ("cleanup.policy", "compact"),
            ("delete.retention.ms", "2000"),
            ("min.cleanable.dirty.ratio", "0"),
            ("segment.ms", "500"),
        ];
        let at = mirrored(&lab, &settings).await;
        pause(&lab).await;

        lab.east.write_tombstone("t", "a").await;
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
    on_single_nodes(async |lab| {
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
    on_single_nodes(async |lab| {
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
        refuses_promotion(&lab, TERMS, "was not promoted").await;
    });
}
