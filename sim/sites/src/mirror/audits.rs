//! What follows a source, what the audit names, and what a cut-over keeps.

use std::num::NonZeroU64;
use std::time::Duration;

use milena_client::{AclBinding, Operation, Permission, ResourceType};
use milena_mirror_admin::{
    Kind, Patterns, Terms, audit_promotion, delete, failover, patterns, promote,
};
use milena_mirror_requests::control;
use milena_mirror_rules::CopyError;
use milena_mirror_rules::cut_over::first_producer_id;
use milena_types::{ErrorCode, Offset};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};

use super::COMPACTED;
use super::admin::{self, QUEUE, reading};
use super::lab::{Lab, NAME, TERMS, say};
use super::stops::{
    mirrored, on_nodes, on_single_nodes, pause, reconfigure, refuses_promotion, stops_with,
};
use crate::site::{GROUP, Site, partition};

const ACCEPTING_LOSS: Terms = Terms {
    accepted: &[Kind::Loss],
    ..TERMS
};
const WAVE: Terms = Terms {
    topics: Some("t"),
    ..TERMS
};

async fn wait(lab: &Lab, seconds: u64) {
    lab.context.world.sleep(Duration::from_secs(seconds)).await;
}

async fn restart(site: &Site) {
    for node in site.cluster.nodes() {
        node.power_loss(Duration::ZERO);
    }
    site.cluster.world.sleep(Duration::from_secs(10)).await;
}

#[test]
fn retention_deletes_in_a_copy_only_what_its_source_has_deleted() {
    on_nodes(1, 3, async |lab| {
        let at = mirrored(&lab, &[("retention.ms", "20000")]).await;
        pause(&lab).await;
        admin::set(&lab.east, "t", "retention.ms", "-1").await;
        wait(&lab, 30).await;
        assert_eq!(lab.west.values(&at).await, ["a", "b"]);

        admin::set(&lab.east, "t", "retention.ms", "1000").await;
        admin::resume(&lab, false).await;
        lab.until("t", |reported| reported.start == 2).await;
    });
}

#[test]
fn lost_history_fails_verify_and_must_be_accepted() {
    on_single_nodes(async |lab| {
        mirrored(&lab, &[]).await;
        let settings = [("retention.ms".to_owned(), "1000".to_owned())].into();
        reconfigure(&lab, |options| options.settings = settings).await;
        lab.until("t", |reported| reported.start == 2).await;

        let loss = "t-0: offsets 0 to 1 are only in the source: the copy has deleted them";
        assert_eq!(lab.findings(lab.pair()).await, [loss]);
        assert_eq!(
            audit_promotion(lab.pair(), TERMS, &say)
                .await
                .unwrap()
                .differences(),
            [loss]
        );
        refuses_promotion(&lab, TERMS, loss).await;

        promote(lab.pair(), ACCEPTING_LOSS, &say).await.unwrap();
        assert_eq!(lab.findings(lab.pair()).await, [loss]);
    });
}

#[test]
fn a_limit_for_tombstones_that_was_lowered_during_a_pause_counts() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &COMPACTED).await;
        pause(&lab).await;
        admin::set(&lab.east, "t", "delete.retention.ms", "500").await;
        admin::write(&lab.east, &at, "a", None).await;
        for _ in 0..10 {
            wait(&lab, 2).await;
            lab.east.produce(&at, None, &["c"]).await.unwrap();
        }
        admin::resume(&lab, false).await;
        stops_with(&lab, CopyError::Compacted(2)).await;

        // A new copy is the cure, and a reader cannot take its name meanwhile.
        pause(&lab).await;
        lab.west.delete_topic("t").await;
        let topic = MetadataRequestTopic {
            name: Some("t".into()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: true,
            ..Default::default()
        };
        let broker = lab.west.client.any_connection().await.unwrap();
        broker.call(&request).await.unwrap();

        // The answer does not wait for the creation.
        wait(&lab, 2).await;
        admin::resume(&lab, false).await;
        lab.until("t", |reported| reported.committed == 13).await;
        assert_eq!(lab.findings(lab.pair()).await, [""; 0]);
    });
}

#[test]
fn offsets_go_back_or_away_only_if_the_mirror_has_written_them() {
    on_single_nodes(async |lab| {
        let at = &mirrored(&lab, &[]).await;
        for group in ["deleted", "moved", "rewound", QUEUE] {
            admin::commit(&lab.east, group, at, Offset(1)).await;
        }
        wait(&lab, 10).await;
        assert_eq!(
            admin::committed(&lab.west, "deleted", at).await,
            Some(Offset(1))
        );

        admin::delete_group(&lab.east, "deleted").await;
        admin::commit(&lab.west, "moved", at, Offset(2)).await;
        admin::commit(&lab.east, "rewound", at, Offset(0)).await;
        wait(&lab, 10).await;
        refuses_promotion(&lab, TERMS, "group moved has offset 1").await;

        promote(lab.pair(), ACCEPTING_LOSS, &say).await.unwrap();
        for (group, offset) in [
            ("deleted", None),
            ("moved", Some(2)),
            ("rewound", Some(0)),
            (QUEUE, Some(1)),
        ] {
            assert_eq!(
                admin::committed(&lab.west, group, at).await,
                offset.map(Offset),
                "{group}"
            );
        }
    });
}

#[test]
fn a_grant_brings_its_denials_and_a_fence_stays_behind() {
    on_single_nodes(async |lab| {
        mirrored(&lab, &[]).await;
        let grant = reading(Permission::Allow, "ann", "t");
        let denial = reading(Permission::Deny, "ann", "t-secret");
        let fence = AclBinding {
            resource_type: ResourceType::TransactionalId,
            operation: Operation::Write,
            ..reading(Permission::Deny, "*", "t")
        };
        lab.east
            .client
            .create_acls(&[grant.clone(), denial.clone(), fence])
            .await
            .unwrap();
        admin::create_acl(&lab.west, grant.clone()).await;
        refuses_promotion(&lab, TERMS, "--accept-wider-rights").await;

        reconfigure(&lab, |options| options.acls = true).await;
        promote(lab.pair(), TERMS, &say).await.unwrap();
        assert_eq!(admin::acls(&lab.west).await, [grant, denial]);
    });
}

#[test]
fn patterns_say_what_they_leave_out() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &[]).await;
        lab.east.create("__state", 1, &[]).await;
        lab.east.create("__canary", 1, &[]).await;
        lab.east.commit(&at, Offset(1)).await;
        reconfigure(&lab, |options| {
            options.exclude = "t".to_owned();
            options.groups = "readers,audit".to_owned();
        })
        .await;

        let report = control::describe(&lab.west.client, NAME).await.unwrap();
        assert!(Patterns::unselected_copies(&report).unwrap()[0].contains("milena topic delete t"));
        let warnings = patterns(&lab.east.client, &report)
            .await
            .unwrap()
            .warnings
            .join("\n");
        for words in ["`readers,audit` in --groups matches no group", "__state"] {
            assert!(warnings.contains(words), "{warnings}");
        }
        refuses_promotion(&lab, TERMS, "--groups leaves out").await;

        reconfigure(&lab, |options| {
            options.topics = ".*|__state".to_owned();
            options.exclude = "t".to_owned();
        })
        .await;
        lab.west.delete_topic("t").await;
        let outcome = promote(lab.pair(), TERMS, &say).await.unwrap();
        assert_eq!(
            Vec::from_iter(outcome.report.topics.into_keys()),
            ["__state"]
        );
    });
}

#[test]
fn lag_and_problems_survive_a_restart_without_the_source() {
    on_single_nodes(async |lab| {
        mirrored(&lab, &[]).await;
        lab.west.create("taken", 1, &[]).await;
        lab.east.create("taken", 1, &[]).await;
        wait(&lab, 100).await;
        let lag_ms = async || {
            control::describe(&lab.west.client, NAME)
                .await
                .unwrap()
                .lag_ms()
                .unwrap()
        };
        assert!(lag_ms().await < 2_000);

        lab.east.shut_down();
        wait(&lab, 60).await;
        restart(&lab.west).await;
        assert!((70_000..75_000).contains(&lag_ms().await));

        let audit = failover(&lab.west.client, NAME, &say).await.unwrap().audit;
        assert!(
            audit
                .findings
                .iter()
                .any(|finding| finding.text.starts_with("topic taken already exists")),
            "{audit:?}"
        );
    });
}

#[test]
fn a_wave_takes_writes_while_the_rest_follows() {
    on_single_nodes(async |lab| {
        let rest = partition("rest", 0);
        lab.east.create("rest", 1, &[]).await;
        let at = mirrored(&lab, &[]).await;
        lab.east.commit(&at, Offset(1)).await;
        lab.east.commit(&rest, Offset(0)).await;

        let mistyped = Terms {
            topics: Some("t|typo"),
            ..WAVE
        };
        refuses_promotion(&lab, mistyped, "`typo`").await;
        refuses_promotion(&lab, WAVE, "reads t in this wave, and rest outside").await;
        let splitting = Terms {
            accepted: &[Kind::Split],
            ..WAVE
        };
        promote(lab.pair(), splitting, &say).await.unwrap();

        assert_eq!(lab.west.produce(&at, None, &["c"]).await, Ok(Offset(3)));
        assert_eq!(
            lab.west.produce(&rest, None, &["c"]).await,
            Err(ErrorCode::PolicyViolation)
        );

        lab.east.delete_topic("t").await;
        lab.east.produce(&rest, None, &["x"]).await.unwrap();
        promote(lab.pair(), TERMS, &say).await.unwrap();
        assert_eq!(lab.west.values(&rest).await, ["x"]);
        assert_eq!(lab.west.committed(&at).await, Some(Offset(1)));
    });
}

#[test]
fn a_straggler_causes_no_write_to_be_dropped() {
    on_single_nodes(async |lab| {
        lab.west.create("own", 1, &[]).await;
        admin::write(&lab.west, &partition("own", 0), "k", Some("early")).await;
        let early = lab.west.producers(&partition("own", 0)).await.pop();
        let at = mirrored(&lab, &[]).await;
        promote(lab.pair(), TERMS, &say).await.unwrap();
        delete(&lab.west.client, NAME, false).await.unwrap();

        admin::write(&lab.west, &at, "k", Some("new")).await;
        assert_eq!(
            lab.west.producers(&at).await[0].id.get(),
            first_producer_id(&format!("{:A<22}", "west"))
        );

        for (value, answer) in [
            ("one", Ok(Offset(4))),
            ("one", Ok(Offset(4))),
            ("other", Err(ErrorCode::OutOfOrderSequenceNumber)),
        ] {
            assert_eq!(
                lab.west.produce(&at, early.as_ref(), &[value]).await,
                answer
            );
        }
    });
}

/// The first offsets of the batches that a Fetch of `version` gets from the topic `t`.
async fn fetched(
    site: &Site,
    version: i16,
    fetch_offset: i64,
    partition_max_bytes: i32,
) -> Vec<i64> {
    let partitions = vec![FetchPartition {
        fetch_offset,
        partition_max_bytes,
        ..Default::default()
    }];
    let request = FetchRequest {
        topics: vec![FetchTopic {
            topic: "t".into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    };
    let broker = site.client.any_connection().await.unwrap();
    let mut response = broker.call_at(version, &request).await.unwrap();

    let records = response.responses[0].partitions[0].records.take();
    let mut bytes = records.unwrap().into_bytes().unwrap();
    let batches = std::iter::from_fn(|| milena_batch::Batch::split_first(&mut bytes).unwrap());
    batches
        .map(|batch| batch.header.base_offset.get())
        .collect()
}

#[test]
fn old_consumers_do_not_get_the_reset() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &[]).await;
        failover(&lab.west.client, NAME, &say).await.unwrap();
        assert_eq!(fetched(&lab.west, 4, 2, 1_000).await, [0; 0]);

        lab.west.produce(&at, None, &["c"]).await.unwrap();
        assert_eq!(fetched(&lab.west, 10, 0, 1_000).await, [0, 3]);
        assert_eq!(fetched(&lab.west, 4, 2, 1).await, [3]);
        assert_eq!(fetched(&lab.west, 12, 0, 1_000).await, [0, 2, 3]);
    });
}

#[test]
fn a_reversal_cuts_the_tail_once_and_takes_its_readers_back() {
    on_nodes(3, 1, async |lab| {
        let Lab { east, west, .. } = &lab;
        let at = mirrored(&lab, &[]).await;
        failover(&west.client, NAME, &say).await.unwrap();
        east.produce(&at, None, &["tail", "more"]).await.unwrap();
        east.commit(&at, Offset(4)).await;
        west.produce(&at, None, &["c"]).await.unwrap();
        let id = east.client.list_topics().await.unwrap().topics["t"].id;

        let tails = lab.reverse().await.unwrap().tails;
        assert_eq!(
            east.values(&partition(tails[0].saved_in.as_str(), 0)).await,
            ["tail", "more"]
        );
        assert_eq!(east.client.list_topics().await.unwrap().topics["t"].id, id);
        assert_eq!(admin::committed(east, GROUP, &at).await, Some(Offset(2)));

        promote(lab.reversed(), TERMS, &say).await.unwrap();
        east.produce(&at, None, &["d"]).await.unwrap();
        restart(east).await;
        assert_eq!(east.values(&at).await, ["a", "b", "c", "d"]);
    });
}

#[test]
fn what_happens_to_the_source_after_a_wave_stays_there() {
    on_single_nodes(async |lab| {
        lab.east.create("rest", 1, &[]).await;
        mirrored(&lab, &[]).await;
        reconfigure(&lab, |options| options.acls = true).await;
        let grant = reading(Permission::Allow, "ann", "t");
        let acls = [
            grant.clone(),
            reading(Permission::Deny, "ann", "t-secret"),
            AclBinding {
                resource_type: ResourceType::Group,
                ..grant
            },
        ];
        lab.east.client.create_acls(&acls).await.unwrap();
        promote(lab.pair(), WAVE, &say).await.unwrap();

        admin::delete_acls(&lab.east).await;
        lab.west.delete_topic("t").await;
        wait(&lab, 10).await;
        assert_eq!(admin::acls(&lab.west).await, acls);

        let outcome = promote(lab.pair(), TERMS, &say).await.unwrap();
        assert_eq!(Vec::from_iter(outcome.report.topics.into_keys()), ["rest"]);
    });
}

#[test]
fn a_copy_that_does_not_move_fails_verify() {
    on_single_nodes(async |lab| {
        let at = mirrored(&lab, &[]).await;
        reconfigure(&lab, |options| options.throttle = NonZeroU64::new(1)).await;
        wait(&lab, 2).await;
        lab.east.produce(&at, None, &["c"]).await.unwrap();
        assert_eq!(
            lab.findings(lab.pair()).await,
            ["t-0 is behind its source, and does not move"]
        );
    });
}

#[test]
fn a_reversal_brings_no_broad_grant_home() {
    for (name, follows) in [("t", true), ("*", false)] {
        on_single_nodes(async move |lab| {
            mirrored(&lab, &[]).await;
            reconfigure(&lab, |options| options.acls = true).await;
            promote(lab.pair(), TERMS, &say).await.unwrap();
            let grant = AclBinding {
                pattern_type: milena_client::PatternType::Literal,
                ..reading(Permission::Allow, "ann", name)
            };
            admin::create_acl(&lab.west, grant).await;

            lab.reverse().await.unwrap();
            wait(&lab, 10).await;
            assert_eq!(admin::may_read(&lab.east, "ann", "t").await, follows);
        });
    }
}

#[test]
fn a_mirror_is_deleted_without_the_topics_of_its_waves() {
    on_single_nodes(async |lab| {
        lab.east.create("rest", 1, &[]).await;
        let at = mirrored(&lab, &[]).await;
        promote(lab.pair(), WAVE, &say).await.unwrap();

        lab.east.delete_topic("t").await;
        lab.east.create("t", 1, &[]).await;
        refuses_promotion(&lab, TERMS, "its records are only there").await;

        delete(&lab.west.client, NAME, true).await.unwrap();
        assert!(!lab.west.has_topic("rest").await);
        assert_eq!(lab.west.values(&at).await, ["a", "b"]);
    });
}
