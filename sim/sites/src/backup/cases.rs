//! What seeds draw seldom or never: damaged objects, histories that change, and misuse.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join;
use milena_backup::format::CheckpointId;
use milena_backup::restorer::Request;
use milena_backup::writer::{self, Job, Mode};
use milena_backup::{Error, verify};
use milena_client::{
    Client, ClientConfig, CommittedOffset, CommittedOffsets, Isolation, NewTopic, NodeId,
    OffsetSpec,
};
use milena_mirror_requests::{backups, control};
use milena_mirror_rules::backup::{BackupRequest, Bookmark, OffsetChange, Placement, from_result};
use milena_runtime::{Runtime, select};
use milena_sim_cluster::plan::Plan;
use milena_types::{ErrorCode, Offset};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};

use super::lab::{Lab, PREFIX, archive};
use super::policy::Policy;
use super::users::{COMPACTED, Users};
use super::{checks, mishaps};
use crate::site::{files_of, group_without_member, of_size, partition};
use crate::testing::{self, begin_with};

const YEAR_MS: i64 = 365 * 24 * 3_600_000;

/// Runs `story` on one node with the topic `log`, which has the record `a`.
fn run(story: impl AsyncFnOnce(&Lab) + Send + 'static) {
    run_on(1, story);
}

fn run_on(nodes: u16, story: impl AsyncFnOnce(&Lab) + Send + 'static) {
    let result = testing::run(of_size(nodes), |context| async move {
        let lab = &Lab::start(context, Policy::default());
        lab.east.create("log", 1, &[]).await;
        lab.write("log", "a").await;
        story(lab).await;
    });
    assert!(result.failure.is_none(), "{:?}", result.failure);
}

async fn save(lab: &Lab) -> CheckpointId {
    lab.save(&Job::default()).await
}

/// The values of `topic` at the checkpoint `id`.
async fn values_at(lab: &Lab, topic: &str, id: CheckpointId) -> Vec<String> {
    lab.values_at(topic, Some(id.time_ms)).await.unwrap()
}

async fn last(lab: &Lab) -> CheckpointId {
    let (id, _) = lab.archive.find(None).await.unwrap();
    id
}

async fn has_whole_transactions(lab: &Lab, id: CheckpointId) -> bool {
    let checkpoint = lab.archive.checkpoint(id).await.unwrap();
    checkpoint.state.has_whole_transactions
}

async fn restore_into_east(lab: &Lab) {
    let request = Request::default();
    lab.try_restore(&lab.east, &request).await.unwrap();
}

async fn delete_first_records(lab: &Lab) {
    let log = partition("log", 0);
    lab.east.delete_records(&log, 2).await.unwrap();
}

#[test]
fn verify_and_restore_name_each_damaged_object() {
    run(async |lab| {
        let first = save(lab).await;
        lab.write("log", &"b".repeat(50_000)).await;
        save(lab).await;

        let bucket = lab.bucket();
        let keys = bucket.keys();
        assert_eq!(keys.len(), 6, "{keys:?}");
        for (key, neighbour) in keys.iter().zip(keys.iter().cycle().skip(1)) {
            let name = key.strip_prefix(PREFIX).unwrap();
            let sound = bucket.contents(key).unwrap().to_vec();
            let flipped = |position: usize| {
                let mut bytes = sound.clone();
                bytes[position] ^= 1;
                Some(bytes)
            };

            for damaged in [
                None,
                Some(Vec::new()),
                Some(sound[..sound.len() - 1].to_vec()),
                Some([&sound[..], b"\n"].concat()),
                bucket.contents(neighbour).map(Vec::from),
                flipped(7),
                flipped(8),
                flipped(sound.len() - 1),
            ] {
                match damaged {
                    Some(bytes) => bucket.write(key, bytes),
                    None => bucket.remove(key),
                }
                let damage = verify(&lab.archive, &|_| {}).await.unwrap().damage;
                assert!(
                    matches!(&damage[..], [only] if only.to_string().contains(name)),
                    "{name}: {damage:?}"
                );

                let at_ms = (name == first.key()).then_some(first.time_ms + 1);
                let said = lab.try_restore(&lab.east, &lab.beside("log", at_ms)).await;
                assert!(format!("{said:?}").contains(name), "{name}: {said:?}");

                // A pack that has only grown still has all its batches.
                let has_grown = bucket
                    .contents(key)
                    .is_some_and(|bytes| bytes.starts_with(&sound));
                assert_eq!(said.is_ok(), has_grown && name.contains("packs"), "{name}");

                for mirror in control::list(&lab.east.client).await.unwrap().keys() {
                    milena_mirror_admin::delete(&lab.east.client, mirror, true)
                        .await
                        .unwrap();
                    lab.context.world.sleep(Duration::from_millis(100)).await;
                }
            }
            bucket.write(key, sound);
        }
    });
}

#[test]
fn each_checkpoint_keeps_its_own_life_of_a_topic() {
    run(async |lab| {
        let delete = async || {
            lab.east.delete_topic("log").await;
            lab.context.world.sleep(Duration::from_secs(1)).await;
        };
        let first = save(lab).await;
        delete().await;
        lab.east.create("log", 1, &[]).await;
        lab.write("log", "b").await;
        let second = save(lab).await;

        // A restored topic has a reset of its producers, which the next restore must get past.
        delete().await;
        restore_into_east(lab).await;
        lab.write("log", "c").await;
        let third = save(lab).await;

        assert_eq!(values_at(lab, "log", first).await, ["a"]);
        assert_eq!(values_at(lab, "log", second).await, ["b"]);
        assert_eq!(values_at(lab, "log", third).await, ["b", "c"]);
    });
}

#[test]
fn a_partition_that_has_lost_and_rewritten_records_is_copied_anew() {
    run(async |lab| {
        lab.context.world.sleep(Duration::from_secs(1)).await;
        save(lab).await;
        let image = files_of(&lab.east.cluster.disk());
        lab.write("log", "lost").await;
        let before = save(lab).await;

        lab.start_east_from(&image);
        lab.write("log", "b").await;
        lab.write("log", "c").await;

        assert_eq!(
            values_at(lab, "log", save(lab).await).await,
            ["a", "b", "c"]
        );
        assert_eq!(values_at(lab, "log", before).await, ["a", "lost"]);
    });
}

#[test]
fn a_tombstone_that_came_and_went_between_two_runs_still_deletes() {
    run(async |lab| {
        lab.east.create("table", 1, &COMPACTED).await;
        lab.write("table", "deleted").await;
        lab.write("table", "kept").await;
        save(lab).await;

        lab.east.write_tombstone("table", "deleted").await;
        for _ in 0..30 {
            lab.write("table", "busy").await;
            lab.context.world.sleep(Duration::from_secs(2)).await;
        }

        let mut values = values_at(lab, "table", save(lab).await).await;
        values.dedup();
        assert_eq!(values, ["kept", "busy"]);
    });
}

#[test]
fn the_retention_keeps_every_moment_within_it_and_frees_the_rest() {
    run(async |lab| {
        let job = Job {
            retention: Some(Duration::from_secs(10)),
            ..Job::default()
        };
        let first = lab.save(&job).await;
        for _ in 0..10 {
            lab.context.world.sleep(Duration::from_secs(4)).await;
            // The backup remembers its retention.
            let oldest_ms = (save(lab).await.time_ms - 10_000).max(first.time_ms);
            let (oldest, _) = lab.archive.find(Some(oldest_ms)).await.unwrap();
            assert_eq!(values_at(lab, "log", oldest).await, ["a"]);
        }
        assert!(
            !lab.bucket()
                .keys()
                .iter()
                .any(|key| key.contains("series/000001"))
        );
    });
}

#[test]
fn an_empty_cluster_with_the_old_id_is_refused_and_can_be_restored() {
    run(async |lab| {
        save(lab).await;
        lab.start_east_from(&Vec::new());

        let error = lab.try_save(&lab.east, &Job::default()).await.unwrap_err();
        assert!(error.to_string().contains("an earlier cluster"), "{error}");
        restore_into_east(lab).await;
        assert_eq!(lab.east.values(&partition("log", 0)).await, ["a"]);
    });
}

#[test]
fn a_commit_breaks_a_hold_that_nobody_ends() {
    run(async |lab| {
        let client = &lab.east.client;
        let mut producer = lab.east.transactional("one").await;
        let transaction = begin_with(&mut producer, &["log"], "b").await;

        let broker = client.connection(NodeId(1)).await.unwrap();
        let tell = async |hold: BackupRequest| {
            broker.call(&hold.to_request()).await.unwrap().results[0].error_code
        };
        assert_eq!(tell(BackupRequest::Begin(7)).await, 0);
        transaction.commit().await.unwrap();
        assert_eq!(
            tell(BackupRequest::End(7)).await,
            ErrorCode::RequestTimedOut.code()
        );

        // Commits now have a rest.
        assert_ne!(tell(BackupRequest::Begin(8)).await, 0);
        lab.context
            .world
            .sleep(milena_mirror_rules::hold::REST)
            .await;
        assert_eq!(tell(BackupRequest::Begin(9)).await, 0);
    });
}

#[test]
fn an_ordinary_topic_takes_no_placed_batches() {
    run(async |lab| {
        let client = &lab.east.client;
        let data = PartitionProduceData {
            unknown_tagged_fields: Placement {
                start: Offset(9),
                after: Offset(9),
            }
            .to_tags(),
            ..Default::default()
        };
        let mut request = ProduceRequest::default();
        request.topic_data.push(TopicProduceData {
            topic_id: client.list_topics().await.unwrap().topics["log"].id,
            partition_data: vec![data],
            ..Default::default()
        });
        request.acks = -1;

        let broker = client.connection(NodeId(1)).await.unwrap();
        let response = broker.call(&request).await.unwrap();
        assert_eq!(
            response.responses[0].partition_responses[0].error_code,
            ErrorCode::PolicyViolation.code()
        );
    });
}

#[test]
fn a_topic_without_a_leader_keeps_its_records_and_holds_up_no_other() {
    run_on(3, async |lab| {
        let client = &lab.east.client;
        client
            .create_topics(&[NewTopic::new("lonely", 1, 1)])
            .await
            .unwrap();
        lab.write("lonely", "x").await;
        let complete = save(lab).await;

        let cluster = client.list_topics().await.unwrap();
        let leader = cluster.topics["lonely"]
            .partitions
            .values()
            .next()
            .unwrap()
            .leader;
        let node = lab.east.cluster.at(leader.get() as u16 - 1);
        node.take_down();
        lab.context.world.sleep(Duration::from_secs(10)).await;
        lab.write("log", "b").await;

        let error = lab.try_save(&lab.east, &Job::default()).await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "the checkpoint is incomplete: lonely-0: it has no leader"
        );
        let status = backups::list(client).await.unwrap().remove(0);
        assert_eq!(status.checkpoint_ms, Some(complete.time_ms));
        assert!(status.is_overdue(lab.context.users.clock.wall()));

        node.let_start();
        lab.context.world.sleep(Duration::from_secs(10)).await;
        let error = lab.values_at("log", None).await.unwrap_err();
        assert!(
            error
                .to_string()
                .ends_with(&format!("--at @{}", complete.time_ms)),
            "{error}"
        );

        let last = last(lab).await;
        assert_eq!(values_at(lab, "log", last).await, ["a", "b"]);
        assert_eq!(values_at(lab, "lonely", last).await, ["x"]);
    });
}

#[test]
fn a_coordinator_without_a_leader_holds_up_no_records() {
    run_on(3, async |lab| {
        let unreplicated = NewTopic::new("__transaction_state", 3, 1);
        lab.east
            .client
            .create_topics(&[unreplicated])
            .await
            .unwrap();
        save(lab).await;

        let node = lab.east.cluster.at(2);
        node.take_down();
        lab.context.world.sleep(Duration::from_secs(15)).await;
        lab.write("log", "b").await;

        let error = lab.try_save(&lab.east, &Job::default()).await.unwrap_err();
        assert!(error.to_string().contains("is incomplete"), "{error}");

        node.let_start();
        lab.context.world.sleep(Duration::from_secs(10)).await;
        let last = last(lab).await;
        assert_eq!(values_at(lab, "log", last).await, ["a", "b"]);
    });
}

#[test]
fn a_commit_that_is_stuck_holds_up_only_the_topic_without_its_marker() {
    run_on(3, async |lab| {
        lab.east
            .create("strict", 1, &[("min.insync.replicas", "3")])
            .await;
        lab.write("strict", "x").await;
        save(lab).await;

        let mut producer = lab.east.transactional("job").await;
        let transaction = begin_with(&mut producer, &["log", "strict"], "b").await;
        let node = lab.east.cluster.at(2);
        node.take_down();
        lab.context.world.sleep(Duration::from_secs(15)).await;
        transaction.commit().await.unwrap();

        let error = lab.try_save(&lab.east, &Job::default()).await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "the checkpoint is incomplete: strict-0: transaction \"job\" does not complete its commit"
        );
        let incomplete = last(lab).await;

        lab.write("log", "c").await;
        let others = Job {
            exclude: "strict".to_owned(),
            ..Job::default()
        };
        lab.try_save(&lab.east, &others).await.unwrap();
        let last = last(lab).await;
        assert!(!has_whole_transactions(lab, last).await);

        node.let_start();
        lab.context.world.sleep(Duration::from_secs(10)).await;
        assert_eq!(values_at(lab, "log", incomplete).await, ["a", "b"]);
        assert_eq!(values_at(lab, "log", last).await, ["a", "b", "c"]);
    });
}

#[test]
fn verify_tells_of_records_that_were_deleted_before_they_were_saved() {
    run(async |lab| {
        save(lab).await;
        lab.write("log", "b").await;
        delete_first_records(lab).await;
        save(lab).await;
        save(lab).await;

        let found = verify(&lab.archive, &|_| {}).await.unwrap();
        assert_eq!(
            found.left_out,
            ["offsets 1 to 1 of log-0, which were deleted too soon"]
        );
    });
}

#[test]
fn no_cut_falls_between_the_markers_of_a_commit() {
    run_on(3, async |lab| {
        let users = &Users::set_up(lab).await;
        let saving = async {
            let mut all = Vec::new();
            for _ in 0..40 {
                all.push(save(lab).await);
            }
            users.stop();
            all
        };
        let (all, ()) = join(saving, users.write()).await;
        lab.context.world.sleep(Duration::from_secs(1)).await;
        checks::checkpoints(lab, users, &all).await;
    });
}

#[test]
fn no_command_succeeds_in_spite_of_a_mishap() {
    run(async |lab| {
        for kind in 0..mishaps::MISHAPS {
            mishaps::play(lab, kind).await;
        }
    });
}

/// Runs a writer on the machine of `runtime`.
async fn write_from(
    lab: &Lab,
    runtime: &Runtime,
    policy: Policy,
    seconds: u64,
    mode: Mode,
) -> Result<(), Error> {
    let job = Job {
        interval: Duration::from_secs(1),
        retention: Some(Duration::from_secs(seconds)),
        ..Job::default()
    };
    let client = Client::new(
        runtime,
        vec![lab.east.servers[0].parse().unwrap()],
        ClientConfig::default(),
    );
    writer::run(
        &client,
        &archive(runtime, policy),
        &job,
        mode,
        &|_| {},
        Box::pin(std::future::pending()),
    )
    .await
}

/// Writes one checkpoint from the users' machine.
async fn write_once(lab: &Lab, policy: Policy, seconds: u64) -> Result<(), Error> {
    write_from(lab, &lab.context.users, policy, seconds, Mode::Once).await
}

#[test]
fn a_full_store_gets_room_from_what_has_expired() {
    run(async |lab| {
        let users = &lab.context.users;
        lab.write("log", &"b".repeat(50_000)).await;
        save(lab).await;
        delete_first_records(lab).await;
        users.sleep(Duration::from_secs(5)).await;
        write_once(lab, Policy::default(), 1).await.unwrap();
        users.sleep(Duration::from_secs(5)).await;

        // Not even a claim fits.
        let full = Policy {
            quota_bytes: Some(50_000),
            ..Policy::default()
        };
        assert!(matches!(
            write_once(lab, full, 3_600).await,
            Err(Error::Full(_))
        ));

        // Without a claim, nothing has checked this clock.
        let machine = lab.context.world.node(&Plan::client_name(0));
        machine.jump_wall(YEAR_MS);
        write_once(lab, full, 7 * 24 * 3_600).await.unwrap_err();
        machine.jump_wall(-YEAR_MS);
        assert_eq!(lab.archive.checkpoints().await.unwrap()[0].series, 0);

        write_once(lab, full, 3).await.unwrap();
        checks::is_sound(lab).await;
    });
}

#[test]
fn one_refused_write_does_not_give_the_head_revisions() {
    run(async |lab| {
        save(lab).await;
        let head = || lab.bucket().contents(&format!("{PREFIX}head")).unwrap();
        let before = head();

        let policy = Policy {
            denies_head_once: true,
            ..Policy::default()
        };
        write_once(lab, policy, 3_600).await.unwrap();
        assert_ne!(head(), before);
    });
}

#[test]
fn a_store_that_only_takes_new_objects_has_one_writer_after_the_other() {
    run(async |lab| {
        let users = &lab.context.users;
        let policy = Policy {
            denies_deleting: true,
            denies_overwriting: true,
            ..Policy::default()
        };
        write_once(lab, policy, 5).await.unwrap();

        let second = async {
            users.sleep(Duration::from_secs(20)).await;
            write_once(lab, policy, 5).await.unwrap_err()
        };
        select! {
            ended = write_from(lab, users, policy, 5, Mode::Continuous) => panic!("{ended:?}"),
            error = second => assert!(error.to_string().contains("another process"), "{error}"),
        }

        lab.write("log", "b").await;
        write_once(lab, policy, 5).await.unwrap();
        assert_eq!(lab.values_at("log", None).await.unwrap(), ["a", "b"]);
        checks::is_sound(lab).await;
    });
}

#[test]
fn a_clock_that_jumps_dates_no_checkpoint_and_expires_none() {
    run(async |lab| {
        let users = &lab.context.users;
        let machine = lab.context.world.node(&Plan::client_name(0));
        let jumps = async {
            for jump_ms in [0, YEAR_MS, -YEAR_MS] {
                machine.jump_wall(jump_ms);
                users.sleep(Duration::from_secs(8)).await;
            }
        };
        select! {
            ended = write_from(lab, users, Policy::default(), 3_600, Mode::Continuous) => panic!("{ended:?}"),
            () = jumps => {}
        }

        let last = last(lab).await;
        assert_eq!(last.series, 0);
        assert!(users.clock.wall().get().abs_diff(last.time_ms) < 3_000);
    });
}

#[test]
fn a_running_backup_notices_a_log_that_was_rewritten_in_the_same_epoch() {
    run(async |lab| {
        let world = &lab.context.world;
        save(lab).await;
        world.sleep(Duration::from_secs(1)).await;
        let image = files_of(&lab.east.cluster.disk());

        // Each start from the same image leads to the same epoch.
        let start_from_image = async |value| {
            lab.start_east_from(&image);
            lab.write("log", value).await;
        };
        start_from_image("lost").await;

        let job = Job {
            interval: Duration::from_secs(30),
            ..Job::default()
        };
        let client = lab.east.client.with_own_connections();
        let stop = lab.context.users.sleep(Duration::from_secs(45));
        let rewriting = async {
            world.sleep(Duration::from_secs(10)).await;
            start_from_image("b").await;
            lab.write("log", "c").await;
        };
        let (ended, ()) = join(
            writer::run(&client, &lab.archive, &job, Mode::Continuous, &|_| {}, stop),
            rewriting,
        )
        .await;
        ended.unwrap();
        assert_eq!(lab.values_at("log", None).await.unwrap(), ["a", "b", "c"]);
    });
}

#[test]
fn a_lost_marker_does_not_commit_an_aborted_transaction() {
    run(async |lab| {
        let mut producer = lab.east.transactional("one").await;
        let transaction = begin_with(&mut producer, &["log"], "aborted").await;
        save(lab).await;
        transaction.abort().await.unwrap();
        lab.context.world.sleep(Duration::from_secs(1)).await;
        lab.write("log", "beside the marker").await;
        save(lab).await;
        let transaction = begin_with(&mut producer, &["log"], "committed").await;
        transaction.commit().await.unwrap();
        save(lab).await;

        let (key, _, _) = lab.pack_with("beside the marker");
        lab.bucket().remove(&key);
        let request = Request {
            skips_damage: true,
            ..lab.beside("log", None)
        };
        assert_eq!(
            lab.restored_values(&request).await.unwrap(),
            ["a", "committed"]
        );
    });
}

#[test]
fn no_commit_waits_for_a_distant_backup() {
    const DISTANCE: Duration = Duration::from_millis(300);
    run_on(3, async |lab| {
        let world = &lab.context.world;
        let mut producer = lab.east.transactional("one").await;
        save(lab).await;
        let far = world.node("far");
        let nanos = DISTANCE.as_nanos() as u64;
        far.boot_idle();
        for node in &lab.east.cluster.node_machines() {
            world.link(&far, node, |link| link.latency_ns = (nanos, nanos));
        }

        let commits = async {
            loop {
                let transaction = begin_with(&mut producer, &["log"], "b").await;
                let began = world.now();
                transaction.commit().await.unwrap();
                assert!(world.now() < began + DISTANCE);
                world.sleep(DISTANCE).await;
            }
        };
        let runtime = far.runtime().unwrap();
        select! {
            ended = write_from(lab, &runtime, Policy::default(), 3_600, Mode::Once) => ended.unwrap(),
            () = commits => {}
        }
        assert!(has_whole_transactions(lab, last(lab).await).await);
    });
}

#[test]
fn a_writer_without_its_volume_does_not_make_the_cluster_forget_the_backup() {
    run(async |lab| {
        let saved = save(lab).await;
        lab.bucket().set_faults(|faults| faults.is_unmounted = true);
        let users = &lab.context.users;
        let _ = users
            .timeout(
                Duration::from_secs(10),
                write_from(lab, users, Policy::default(), 60, Mode::Standby),
            )
            .await;

        // Compaction keeps only this record.
        let last = lab
            .east
            .values(&partition(backups::TOPIC, 0))
            .await
            .pop()
            .unwrap();
        assert!(
            last.contains("mounted") && last.contains(&saved.time_ms.to_string()),
            "{last}"
        );
    });
}

#[test]
fn offsets_that_change_between_the_bookmark_and_the_cut_count_as_in_the_coordinator() {
    run(async |lab| {
        let client = &lab.east.client;
        let at = partition("log", 0);
        lab.east.commit(&at, Offset(0)).await;
        let broker = client.connection(NodeId(1)).await.unwrap();
        let ask = async |request: BackupRequest| {
            broker
                .call(&request.to_request())
                .await
                .unwrap()
                .results
                .remove(0)
        };
        let mut producer = lab.east.transactional("one").await;
        let group = group_without_member();

        for (plain, commits, expected) in [
            (None, true, Some(7)),
            (None, false, None),
            (Some(8), true, Some(8)),
        ] {
            let mut transaction = producer.begin().await.unwrap();
            let offsets = CommittedOffsets::from([(at.clone(), CommittedOffset::new(Offset(7)))]);
            transaction.send_offsets(&group, &offsets).await.unwrap();
            let bookmarks: BTreeMap<i32, Bookmark> =
                from_result(&ask(BackupRequest::Bookmarks).await).unwrap();

            if let Some(offset) = plain {
                lab.east.commit(&at, Offset(offset)).await;
            }
            if commits {
                transaction.commit().await.unwrap();
            } else {
                transaction.abort().await.unwrap();
            }
            lab.context.world.sleep(Duration::from_secs(1)).await;

            let end = lab
                .east
                .offset(
                    &partition("__consumer_offsets", 0),
                    OffsetSpec::Latest,
                    Isolation::ReadUncommitted,
                )
                .await;
            let stretches = BTreeMap::from([(0, (bookmarks[&0].clone(), end.get()))]);
            let mut changes: Vec<OffsetChange> =
                from_result(&ask(BackupRequest::OffsetChanges(stretches)).await).unwrap();
            assert_eq!(
                changes
                    .pop()
                    .and_then(|change| change.committed)
                    .map(|(offset, _)| offset),
                expected
            );
        }
    });
}
