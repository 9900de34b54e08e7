//! Plans for one partition, `t-0`. The metadata has it on the nodes 1, 2 and 3, in epoch 6.

use milena_metadata::{ELIGIBLE_LEADER_REPLICAS, Image, Partition};
use milena_metalog::SnapshotId;
use milena_metalog::offline::WholeLog;
use milena_types::{LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, Uuid};
use milena_wire::Str;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::messages::partition_record::PartitionRecord;
use milena_wire::messages::topic_record::TopicRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::survey::{Controller, Log, Setup};
use crate::{Choices, Metadata, Plan, RecoveryError, Survey, Warning};

const TOPIC: Uuid = Uuid([9; 16]);

fn metadata(isr: &[i32], elr_level: i16) -> Metadata {
    let records = vec![
        MetadataRecord::FeatureLevel(FeatureLevelRecord {
            name: Str::from(ELIGIBLE_LEADER_REPLICAS),
            feature_level: elr_level,
            ..Default::default()
        }),
        MetadataRecord::Topic(TopicRecord {
            name: Str::from("t"),
            topic_id: TOPIC,
            ..Default::default()
        }),
        MetadataRecord::Partition(PartitionRecord {
            topic_id: TOPIC,
            partition_id: 0,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            leader: isr[0],
            leader_epoch: 6,
            partition_epoch: 9,
            ..Default::default()
        }),
        MetadataRecord::BeginTransaction(Default::default()),
    ];
    let id = SnapshotId {
        end: Offset(50),
        epoch: LeaderEpoch(2),
    };
    Metadata::of(&WholeLog {
        id,
        newest: Timestamp(0),
        voters: None,
        records,
    })
    .unwrap()
}

/// Each character of `records` is the epoch of a record, or `-` for a deleted one.
fn log(records: &str) -> Log {
    let digits = records.chars().zip(0..);
    let mut epochs =
        Vec::from_iter(digits.filter_map(|(digit, at)| Some((digit.to_digit(10)? as i32, at))));
    epochs.dedup_by_key(|(epoch, _)| *epoch);
    Log {
        name: "t-0".to_owned(),
        topic_id: TOPIC,
        directory: Uuid([7; 16]),
        start: records.matches('-').count() as i64,
        end: records.len() as i64,
        epochs,
    }
}

/// The nodes from 1 on, each with one of `logs`.
fn surveys(isr: &[i32], logs: &[&str]) -> Vec<Survey> {
    let survey = |(node, records): (u8, &&str)| Survey {
        node: node.into(),
        metadata: metadata(isr, 1),
        problems: Vec::new(),
        setup: Setup {
            cluster_id: "one".to_owned(),
            directory: Uuid([node; 16]),
            controller: Some(Controller {
                listener: "CONTROLLER".to_owned(),
                host: format!("node{node}"),
                port: 9093,
                elects_uncleanly: false,
            }),
            fixed_voters: [].into(),
        },
        logs: vec![log(records)],
    };
    (1..).zip(logs).map(survey).collect()
}

fn plan(surveys: Vec<Survey>, lost: &[i32]) -> Result<Plan, RecoveryError> {
    let choices = Choices {
        lost: lost.to_vec(),
        ..Choices::default()
    };
    Plan::new(surveys, &choices)
}

fn image(plan: &Plan) -> Image {
    let image = Image::restore(&plan.log.records, plan.log.id.end);
    image.check().unwrap();
    image
}

fn partition(plan: &Plan) -> Partition {
    image(plan)
        .partition(TOPIC, PartitionIndex(0))
        .unwrap()
        .clone()
}

#[track_caller]
fn assert_elects(isr: &[i32], logs: &[&str], winners: &[i32], warnings: &[Warning]) {
    let lost = Vec::from_iter(logs.len() as i32 + 1..=3);
    let plan = plan(surveys(isr, logs), &lost).unwrap();
    let eligible = partition(&plan).elr.into_iter().map(NodeId::get);
    assert_eq!(Vec::from_iter(eligible), winners);
    assert_eq!(Vec::from_iter(plan.warnings.into_keys()), warnings);
}

#[test]
fn a_log_continues_exactly_its_own_prefixes() {
    let histories = ["4444", "4455", "4457", "4666"];
    let prefixes = |history: &'static str| (0..=history.len()).map(move |end| &history[..end]);
    let logs = Vec::from_iter(histories.into_iter().flat_map(prefixes));

    for one in &logs {
        for other in &logs {
            let continues = log(one).continues(&log(other));
            assert_eq!(continues, one.starts_with(other), "{one:?}, {other:?}");
        }
    }
}

#[test]
fn logs_count_for_more_than_the_isr() {
    assert_elects(&[1], &["66", "666", "666"], &[2, 3], &[]);
    assert_elects(&[1], &["44", "444", ""], &[2], &[]);
    assert_elects(
        &[1],
        &["6666", "67", "6"],
        &[2],
        &[Warning::Diverged, Warning::Setting],
    );
}

#[test]
fn a_higher_epoch_loses_if_the_metadata_knows_that_it_was_abandoned() {
    assert_elects(&[1, 3], &["44", "45", "44"], &[1, 3], &[Warning::Diverged]);
}

#[test]
fn deleted_records_come_back_only_with_newer_ones() {
    assert_elects(&[1], &["66", "---", "6"], &[2], &[]);
    assert_elects(&[2], &["6666", "---", "6"], &[1], &[Warning::Undeleted]);
    assert_elects(&[2], &["5555", "---", "5"], &[2], &[Warning::Diverged]);
    assert_elects(&[2, 3], &["66", "-6", "-6"], &[2, 3], &[]);
}

#[test]
fn another_node_becomes_a_replica_only_with_more_records() {
    assert_elects(&[1], &["6", "6", "6", "67"], &[4], &[Warning::Setting]);
    assert_elects(&[1], &["6", "", "", "6"], &[1], &[Warning::Stray]);
}

#[test]
fn lost_replicas_are_reported() {
    assert_elects(&[1, 2], &["6"], &[1], &[Warning::TooFewLeft]);
    assert_elects(&[2, 3], &["5"], &[1], &[Warning::NoneInSync]);
}

#[test]
fn the_log_of_another_topic_with_the_same_name_never_leads() {
    let mut surveys = surveys(&[1], &["6"]);
    surveys[0].logs[0].topic_id = Uuid([8; 16]);
    let plan = plan(surveys, &[2, 3]).unwrap();

    assert_eq!(partition(&plan).elr, []);
    assert_eq!(
        Vec::from_iter(plan.warnings.into_keys()),
        [Warning::NoLog, Warning::Stray, Warning::Setting]
    );
}

#[test]
fn no_shorter_log_can_lead_without_an_elr_or_by_an_unclean_election() {
    let mut surveys = surveys(&[1], &["6", "66", "66"]);
    surveys[0].metadata = Metadata {
        epoch: 3,
        end: 40,
        ..metadata(&[1], 0)
    };
    surveys[1]
        .setup
        .controller
        .as_mut()
        .unwrap()
        .elects_uncleanly = true;
    let plan = plan(surveys, &[]).unwrap();

    assert_eq!(partition(&plan).isr, [NodeId(2)]);
    assert!(!image(&plan).allows_unclean_election("t", true));
}

#[test]
fn only_equal_surveys_give_the_same_counters() {
    let counters = |surveys| {
        let plan = plan(surveys, &[3]).unwrap();
        let epoch = partition(&plan).leader_epoch.get();
        [
            plan.log.id.end.get(),
            epoch.into(),
            image(&plan).next_producer_id().get(),
        ]
    };
    let mut same = surveys(&[1], &["6", "6"]);
    let first = counters(same.clone());
    same.reverse();
    assert_eq!(counters(same), first);

    let other = counters(surveys(&[1], &["6", "66"]));
    assert!(other.iter().all(|counter| !first.contains(counter)));
}

#[test]
fn a_cut_metadata_log_switches_retention_off() {
    let mut surveys = surveys(&[1], &["6"]);
    surveys[0].metadata.synced = 51;
    let image = image(&plan(surveys, &[2, 3]).unwrap());
    assert_eq!(image.topic_overrides("t")["retention.ms"], "-1");
}

#[test]
fn a_second_quorum_without_topics_does_not_win_by_its_epoch() {
    let mut surveys = surveys(&[1], &["6", "6", "6"]);
    surveys[2].metadata.epoch = 9;
    surveys[2].metadata.records.truncate(1);
    let error = plan(surveys.clone(), &[]).err().unwrap().to_string();
    assert!(error.ends_with("--metadata-of 1"), "{error}");

    let choices = Choices {
        metadata_of: Some(1),
        ..Choices::default()
    };
    assert_eq!(
        image(&Plan::new(surveys, &choices).unwrap()).topic_count(),
        1
    );
}

#[test]
fn surveys_that_are_not_one_whole_cluster_are_refused() {
    let assert_refused = |change: fn(&mut Vec<Survey>), words: &str| {
        let mut surveys = surveys(&[1], &["6", "6"]);
        change(&mut surveys);
        let error = plan(surveys, &[3]).err().unwrap().to_string();
        assert!(error.contains(words), "{error}");
    };

    assert_refused(|all| all.truncate(1), "--lost 2,3");
    assert_refused(|all| all[1].node = 1, "two surveys");
    assert_refused(|all| all[1].node = 3, "leave it out of --lost");
    assert_refused(|all| all[1].setup.cluster_id.push('x'), "to cluster onex");
    assert_refused(|all| all[0].setup.fixed_voters.extend(1..=3), "[1,2,3]");
    assert_refused(|all| all[0].setup.fixed_voters.extend(1..=2), "of node 2");
}

#[test]
fn a_cut_or_changed_file_is_refused() {
    let bytes = surveys(&[1], &["6"])[0].encode();
    let changed = String::from_utf8_lossy(&bytes).replace("9093", "9094");

    assert!(Survey::decode(&bytes).is_ok());
    assert!(Survey::decode(&bytes[..bytes.len() - 1]).is_err());
    assert!(Survey::decode(changed.as_bytes()).is_err());
}
