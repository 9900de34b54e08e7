//! The life of a single node: format, start, lead, append, commit, read, stop and restart. The
//! tests check the order of events and the files on the disk.

use crate::support::{
    NODE, config, empty, format_with, formatted, name, record, replay, start, start_with, voter,
};
use milena_metalog::{
    AppendError, Leadership, MetaEvent, MetaLogConfig, MetaLogError, MetaSubscription, names,
    quorum_state,
};
use milena_types::{HighWatermark, LeaderEpoch, NodeId, Offset, Uuid};
use milena_world::{CrashDisk, block_on};

fn led(epoch: i32) -> Leadership {
    Leadership {
        epoch: LeaderEpoch(epoch),
        leader: Some(NODE),
        is_self: true,
    }
}

/// The next events up to the leadership `until`, as text.
async fn events(subscription: &mut MetaSubscription, until: Leadership) -> Vec<String> {
    let mut seen = Vec::new();
    loop {
        match subscription.next().await.expect("the log goes on") {
            MetaEvent::Leadership(leadership) => {
                seen.push(leadership.to_string());
                if leadership == until {
                    return seen;
                }
            }
            MetaEvent::Snapshot { id, records, .. } => {
                let names: Vec<String> = records.iter().map(name).collect();
                seen.push(format!(
                    "below {} e{} [{}]",
                    id.end,
                    id.epoch,
                    names.join(" ")
                ));
            }
            MetaEvent::Committed {
                base_offset,
                last_offset,
                epoch,
                records,
                ..
            } => {
                let names: Vec<String> = records.iter().map(name).collect();
                seen.push(format!(
                    "{base_offset}..={last_offset} e{epoch} [{}]",
                    names.join(" ")
                ));
            }
        }
    }
}

#[test]
fn formatting_writes_kafkas_files_only_once() {
    let disk = empty(1);
    block_on(format_with(&disk, vec![voter(1)])).unwrap();

    assert_eq!(
        disk.paths(),
        [
            "__cluster_metadata-0",
            "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint",
            "meta.properties"
        ]
    );

    let again = block_on(format_with(&disk, vec![voter(1)]));
    assert_eq!(
        again,
        Err(MetaLogError::AlreadyFormatted {
            directory: "/data".into()
        })
    );
    disk.power_loss_losing_all();
    assert_eq!(disk.paths().len(), 3, "all files are durable");
}

#[test]
fn an_interrupted_formatting_can_be_repeated() {
    for polls in 0..80 {
        let disk = empty(polls);
        let finished = disk
            .world
            .kill_within(polls, format_with(&disk, vec![voter(1)]));
        disk.power_loss();
        let again = block_on(format_with(&disk, vec![voter(1)]));

        match finished {
            Some(_) => assert!(matches!(again, Err(MetaLogError::AlreadyFormatted { .. }))),
            None => {
                assert!(
                    matches!(again, Ok(()) | Err(MetaLogError::AlreadyFormatted { .. })),
                    "{again:?}"
                )
            }
        }

        let metalog = block_on(start(&disk));
        block_on(metalog.until_leader()).unwrap();
    }
}

#[test]
fn formatting_without_voters_removes_those_of_an_interrupted_formatting() {
    const CHECKPOINT: &str = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint";

    let mut left = 0;
    for polls in 0..80 {
        let disk = empty(polls);
        let finished = disk
            .world
            .kill_within(polls, format_with(&disk, vec![voter(1)]));
        disk.power_loss();
        if finished.is_some() || disk.contents("meta.properties").is_some() {
            continue;
        }

        left += u32::from(disk.contents(CHECKPOINT).is_some());
        block_on(format_with(&disk, Vec::new())).unwrap();
        disk.power_loss_losing_all();
        assert!(disk.contents("meta.properties").is_some(), "{polls}");
        assert_eq!(
            disk.contents(CHECKPOINT),
            None,
            "{polls}: a node that will join a quorum has no bootstrap voters"
        );
    }

    assert!(
        left > 0,
        "no formatting was interrupted after it wrote the voters"
    );
}

/// Formatting writes no records, so a log with records belongs to a cluster whose `meta.properties`
/// was lost.
#[test]
fn a_metadata_log_with_records_is_not_formatted_over() {
    const SEGMENT: &str = "__cluster_metadata-0/00000000000000000000.log";
    const SNAPSHOT: &str = "__cluster_metadata-0/00000000000000000012-0000000003.checkpoint";

    for path in [SEGMENT, SNAPSHOT] {
        let disk = formatted(1);
        if path == SEGMENT {
            let metalog = block_on(start(&disk));
            block_on(metalog.until_leader()).unwrap();
            disk.kill();
            assert!(!disk.contents(SEGMENT).unwrap().is_empty());
        } else {
            disk.plant(SNAPSHOT, b"a snapshot");
        }

        disk.vanish("meta.properties");
        let all = || {
            disk.paths()
                .into_iter()
                .map(|path| (disk.contents(&path), path))
                .collect::<Vec<_>>()
        };
        let before = all();
        let again = block_on(format_with(&disk, vec![voter(1)]));
        let refused = MetaLogError::HoldsRecords {
            directory: "/data".into(),
            path: path.to_owned(),
        };
        assert_eq!(again, Err(refused));
        assert_eq!(all(), before, "nothing was changed");
    }
}

#[test]
fn an_unformatted_directory_is_rejected() {
    let disk = empty(1);
    let error = block_on(start_with(&disk, config())).err().unwrap();
    assert_eq!(
        error,
        MetaLogError::NotFormatted {
            directory: "/data".into()
        }
    );
    assert!(
        error.to_string().contains("start with an empty directory"),
        "{error}"
    );
}

#[test]
fn several_voters_cannot_start_without_peers() {
    let disk = empty(1);
    block_on(format_with(&disk, vec![voter(1), voter(2), voter(3)])).unwrap();
    let error = block_on(start_with(&disk, config())).err().unwrap();
    assert!(
        error.to_string().starts_with("the voter set has 3 voters"),
        "{error}"
    );
}

/// A disk whose log ends with a torn batch that recovery must remove.
fn torn(seed: u64) -> CrashDisk {
    let disk = formatted(seed);
    block_on(async {
        let metalog = start(&disk).await;
        metalog.until_leader().await.unwrap();
        metalog.committed_to(Offset(2)).await.unwrap();
    });
    disk.kill();
    disk.tamper(LOG, |bytes| bytes.extend_from_slice(&[7; 100]));
    disk
}

const LOG: &str = "__cluster_metadata-0/00000000000000000000.log";

#[test]
fn a_rejected_start_changes_nothing_on_the_disk() {
    let rejected = |disk: &CrashDisk, config: MetaLogConfig| {
        let before: Vec<_> = disk
            .paths()
            .into_iter()
            .map(|path| (disk.contents(&path), path))
            .collect();
        let error = block_on(start_with(disk, config)).err().unwrap();
        let after: Vec<_> = disk
            .paths()
            .into_iter()
            .map(|path| (disk.contents(&path), path))
            .collect();
        assert_eq!(before, after, "{error}");
        error.to_string()
    };
    let another = MetaLogConfig::new(NodeId(9), crate::support::directory());
    let error = rejected(&torn(1), another);
    assert!(
        error.starts_with("node 9 is not in the voter set"),
        "{error}"
    );

    let error = rejected(&torn(2), MetaLogConfig::new(NODE, Uuid::ONE));
    assert!(
        error.contains("mount the disk on which the node voted"),
        "{error}"
    );

    let disk = torn(3);
    disk.tamper(names::QUORUM_STATE, |bytes| bytes.truncate(5));
    let error = rejected(&disk, config());
    assert!(error.contains("must not vote twice"), "{error}");

    // the voter set in the log is newer than the one in the checkpoint
    let disk = empty(4);
    let many = torn(4);
    block_on(format_with(&disk, vec![voter(1), voter(2)])).unwrap();
    let checkpoint = disk.contents(&names::bootstrap_checkpoint()).unwrap();
    many.tamper(&names::bootstrap_checkpoint(), |bytes| *bytes = checkpoint);
    block_on(async {
        let metalog = start(&many).await;
        metalog.until_leader().await.unwrap();
    });
}

#[test]
fn a_voter_with_another_directory_id_is_not_formatted() {
    let disk = empty(1);
    let mut other = voter(1);
    other.key.directory = milena_types::Uuid::ONE;
    let error = block_on(format_with(&disk, vec![other])).unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("node 1 is a voter with the directory id"),
        "{error}"
    );
    assert!(disk.paths().is_empty(), "nothing was changed");
}

#[test]
fn a_node_outside_its_voter_set_can_be_formatted_but_not_started_alone() {
    let disk = empty(1);
    block_on(format_with(&disk, vec![voter(2)])).unwrap();
    let error = block_on(start_with(&disk, config())).err().unwrap();
    assert!(
        error
            .to_string()
            .starts_with("node 1 is not in the voter set"),
        "{error}"
    );
}

#[test]
fn the_first_leader_has_epoch_one() {
    for seed in 0..50 {
        let disk = formatted(seed);
        block_on(async {
            let metalog = start(&disk).await;
            assert!(!metalog.leadership().is_self);
            assert_eq!(metalog.until_leader().await, Ok(led(1)));
            // LeaderChange, KRaftVersion, Voters
            metalog.committed_to(Offset(2)).await.unwrap();
            assert_eq!(metalog.high_watermark(), Some(HighWatermark(Offset(3))));
        });

        let state = String::from_utf8(disk.contents(names::QUORUM_STATE).unwrap()).unwrap();
        let state = quorum_state::decode(&state).unwrap();
        assert_eq!(
            (state.epoch, state.leader, state.voted),
            (LeaderEpoch(1), Some(NODE), None)
        );
    }
}

#[test]
fn a_subscriber_sees_all_records_and_leadership_in_order() {
    for seed in 0..50 {
        let disk = formatted(seed);
        block_on(async {
            let metalog = start(&disk).await;
            let mut early = metalog.subscribe(Offset::ZERO);
            assert_eq!(
                events(&mut early, led(1)).await.last().unwrap(),
                "this node leads in epoch 1"
            );

            let one = metalog
                .append(LeaderEpoch(1), vec![record("a"), record("b")])
                .await;
            assert_eq!(one, Ok(Offset(4)));
            assert_eq!(
                metalog.append(LeaderEpoch(1), vec![record("c")]).await,
                Ok(Offset(5))
            );
            metalog.committed_to(Offset(5)).await.unwrap();

            let expected: Vec<_> = [(3, "a"), (4, "b"), (5, "c")]
                .map(|(offset, name)| (Offset(offset), name.to_owned()))
                .into();
            assert_eq!(replay(&mut early, Offset(5)).await, expected);

            // starts within a batch: earlier records of the batch are left out
            let mut late = metalog.subscribe(Offset(4));
            assert_eq!(replay(&mut late, Offset(5)).await, expected[1..]);
            metalog.shutdown().await.unwrap();
            assert_eq!(late.next().await, None);
        });
    }
}

#[test]
fn a_restarted_node_leads_a_higher_epoch_after_replaying_the_log() {
    for seed in 0..50 {
        let disk = formatted(seed);
        for epoch in 1..4 {
            block_on(async {
                let metalog = start(&disk).await;
                let mut subscription = metalog.subscribe(Offset::ZERO);
                let seen = events(&mut subscription, led(epoch)).await;
                let committed: Vec<&String> =
                    seen.iter().filter(|event| event.contains("..=")).collect();

                let expected: &[&str] = match epoch {
                    1 => &["0..=2 e1 []"],
                    2 => &["0..=2 e1 []", "3..=4 e1 [a1 b1]", "5..=5 e2 []"],
                    _ => &[
                        "0..=2 e1 []",
                        "3..=4 e1 [a1 b1]",
                        "5..=5 e2 []",
                        "6..=7 e2 [a2 b2]",
                        "8..=8 e3 []",
                    ],
                };

                assert_eq!(
                    committed, expected,
                    "leadership is reported after all records before its epoch"
                );

                let records = vec![record(&format!("a{epoch}")), record(&format!("b{epoch}"))];
                metalog.append(LeaderEpoch(epoch), records).await.unwrap();
                metalog.shutdown().await.unwrap();
            });

            disk.kill();
        }
    }
}

#[test]
fn an_append_in_another_epoch_is_rejected() {
    let disk = formatted(3);
    block_on(async {
        let metalog = start(&disk).await;
        let early = metalog.append(LeaderEpoch(0), vec![record("a")]).await;
        assert!(matches!(early, Err(AppendError::NotLeader(_))), "{early:?}");
        metalog.until_leader().await.unwrap();

        for epoch in [0, 2] {
            let refused = metalog.append(LeaderEpoch(epoch), vec![record("a")]).await;
            let Err(AppendError::NotLeader(refused)) = refused else {
                panic!("{refused:?}")
            };

            assert_eq!(
                (refused.asked, refused.leadership),
                (LeaderEpoch(epoch), led(1))
            );
        }

        metalog.shutdown().await.unwrap();
        let late = metalog.append(LeaderEpoch(1), vec![record("a")]).await;
        assert!(matches!(late, Err(AppendError::NotLeader(_))), "{late:?}");
        assert!(!metalog.leadership().is_self);
        metalog.shutdown().await.unwrap();
    });
}

#[test]
fn each_decision_is_one_atomic_batch() {
    let disk = formatted(4);
    block_on(async {
        let metalog = start(&disk).await;
        metalog.until_leader().await.unwrap();
        let many = (0..200).map(|i| record(&i.to_string())).collect();
        let refused = metalog.append(LeaderEpoch(1), many).await;
        assert!(
            matches!(refused, Err(AppendError::TooLarge { max: 2048, .. })),
            "{refused:?}"
        );
        let some = (0..20).map(|i| record(&i.to_string())).collect();
        assert_eq!(metalog.append(LeaderEpoch(1), some).await, Ok(Offset(22)));

        let mut subscription = metalog.subscribe(Offset(3));
        loop {
            if let MetaEvent::Committed {
                base_offset,
                last_offset,
                records,
                ..
            } = subscription.next().await.unwrap()
            {
                assert_eq!(
                    (base_offset, last_offset, records.len()),
                    (Offset(3), Offset(22), 20)
                );
                break;
            }
        }
    });
}

#[test]
fn a_subscriber_reads_across_segments() {
    let disk = formatted(5);
    let mut expected = Vec::new();
    block_on(async {
        let metalog = start(&disk).await;
        metalog.until_leader().await.unwrap();
        let mut tail = metalog.subscribe(Offset::ZERO);

        for i in 0..300 {
            let name = format!("n{i}");
            let offset = metalog
                .append(LeaderEpoch(1), vec![record(&name)])
                .await
                .unwrap();
            expected.push((offset, name));
        }

        let last = expected.last().unwrap().0;
        assert_eq!(replay(&mut tail, last).await, expected);
        metalog.shutdown().await.unwrap();
    });

    assert!(
        disk.paths()
            .iter()
            .filter(|path| path.ends_with(".log"))
            .count()
            > 3,
        "{:?}",
        disk.paths()
    );

    disk.kill();
    block_on(async {
        let metalog = start(&disk).await;
        metalog.until_leader().await.unwrap();
        let mut again = metalog.subscribe(Offset::ZERO);
        assert_eq!(
            replay(&mut again, expected.last().unwrap().0).await,
            expected
        );
    });
}
