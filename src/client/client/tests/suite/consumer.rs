//! Tests the consumer with two brokers in the same process, in virtual time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_client::{
    Assignor, Client, ClientConfig, CommittedOffset, Consumer, ConsumerConfig, ConsumerError,
    ConsumerEvent, ConsumerRecord, Offset, OffsetReset, OffsetSpec, PartitionIndex, ShareConsumer,
    ShareConsumerConfig, Timestamp, TopicName, TopicPartition,
};
use milena_types::{ErrorCode, LeaderEpoch};
use milena_wire::ApiKey;

use crate::support::{Brokers, Fault, Group};

const TOPIC: &str = "orders";
const GROUP: &str = "g";

fn at(partition: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(TOPIC).unwrap(),
        partition: PartitionIndex(partition),
    }
}

fn number(record: &ConsumerRecord) -> u32 {
    std::str::from_utf8(record.value.as_ref().unwrap())
        .unwrap()
        .parse()
        .unwrap()
}

/// Brokers with a topic. Partition `i` has the records 100 i + 1 to 100 i + 10.
fn brokers(partitions: i32) -> Brokers {
    let brokers = Brokers::start();
    brokers.state().add(GROUP, Group::on(1));
    brokers.state().create(TOPIC, partitions);
    for partition in 0..partitions {
        brokers.append(TOPIC, partition, first(partition)..=first(partition) + 9);
    }
    brokers
}

fn first(partition: i32) -> u32 {
    partition as u32 * 100 + 1
}

fn config() -> ConsumerConfig {
    ConsumerConfig {
        offset_reset: OffsetReset::Earliest,
        ..ConsumerConfig::new(GROUP)
    }
}

fn manual() -> ConsumerConfig {
    ConsumerConfig {
        auto_commit: None,
        ..config()
    }
}

fn consumer(client: &Client, config: ConsumerConfig) -> Consumer {
    let consumer = Consumer::new(client, config);
    consumer.subscribe([TOPIC]).unwrap();
    consumer
}

async fn read(consumer: &mut Consumer, count: usize) -> Vec<u32> {
    let mut numbers = Vec::new();
    for _ in 0..count {
        numbers.push(number(&consumer.next().await.unwrap()));
    }
    numbers
}

#[test]
fn a_group_continues_at_its_last_commit() {
    for api in [ApiKey::OffsetFetch, ApiKey::OffsetCommit] {
        for version in api.versions() {
            let brokers = brokers(1);
            brokers.state().newest.insert(api, version);
            continue_at_commits(&brokers);
        }
    }
}

fn continue_at_commits(brokers: &Brokers) {
    let client = brokers.client();
    brokers.world.run(async move {
        let mut one = consumer(&client, manual());
        assert_eq!(read(&mut one, 4).await, [1, 2, 3, 4]);
        one.commit().await.unwrap();
        assert_eq!(read(&mut one, 3).await, [5, 6, 7]);

        let found = one.committed([at(0)]).await.unwrap();
        assert_eq!(found[&at(0)].offset, Offset(4));
        drop(one);
        let mut two = consumer(&client, config());
        assert_eq!(
            read(&mut two, 3).await,
            [5, 6, 7],
            "what was not committed comes again"
        );
        two.close().await.unwrap();

        let mut three = consumer(&client, config());
        assert_eq!(
            read(&mut three, 3).await,
            [8, 9, 10],
            "`close` has committed"
        );
        drop(three);

        let mut four = consumer(&client, config());
        assert_eq!(
            read(&mut four, 1).await,
            [10],
            "the last record was perhaps not processed"
        );
    });
}

/// Reads in a task until the end of the test. Collects the numbers and events.
fn follow(brokers: &Brokers, mut consumer: Consumer) -> Arc<Mutex<(Vec<u32>, Vec<ConsumerEvent>)>> {
    let seen = Arc::new(Mutex::new((Vec::new(), Vec::new())));
    let own = seen.clone();
    brokers.world.start(async move {
        while let Ok(event) = consumer.next_event().await {
            let mut seen = own.lock().unwrap();
            match event {
                ConsumerEvent::Records(batch) => {
                    seen.0.extend(batch.records.into_iter().map(|record| {
                        std::str::from_utf8(&record.value.unwrap())
                            .unwrap()
                            .parse::<u32>()
                            .unwrap()
                    }))
                }
                event => seen.1.push(event),
            }
        }
    });

    seen
}

#[test]
fn members_share_the_partitions_and_every_record_is_read_once() {
    for assignor in Assignor::ALL {
        let brokers = brokers(6);
        let client = brokers.client();
        let config = ConsumerConfig {
            assignors: vec![assignor],
            ..config()
        };
        let one = follow(&brokers, consumer(&client, config.clone()));
        brokers.world.advance(Duration::from_secs(10));
        assert_eq!(one.lock().unwrap().0.len(), 60, "{assignor}");
        let two = follow(&brokers, consumer(&client, config));
        brokers.world.advance(Duration::from_secs(20));

        for partition in 0..6 {
            brokers.append(
                TOPIC,
                partition,
                first(partition) + 10..=first(partition) + 19,
            );
        }

        brokers.world.advance(Duration::from_secs(5));
        let one = one.lock().unwrap();
        let two = two.lock().unwrap();
        assert_eq!((one.0.len(), two.0.len()), (90, 30), "{assignor}");

        let all: BTreeSet<u32> = one.0.iter().chain(&two.0).copied().collect();
        assert_eq!(
            all.len(),
            120,
            "{assignor}: no record is missing or comes twice"
        );

        let revoked = one.1.iter().map(|event| {
            if let ConsumerEvent::Revoked(all) = event {
                all.len()
            } else {
                0
            }
        });

        let expected = if assignor == Assignor::CooperativeSticky {
            3
        } else {
            6
        };
        assert_eq!(revoked.sum::<usize>(), expected, "{assignor}");
    }
}

#[test]
fn another_coordinator_is_found_without_a_rebalance() {
    let brokers = brokers(1);
    let seen = follow(&brokers, consumer(&brokers.client(), config()));
    brokers.world.advance(Duration::from_secs(5));
    brokers.state().group(GROUP).coordinator = 2;
    brokers.world.advance(Duration::from_secs(60));
    brokers.append(TOPIC, 0, 11..=12);
    brokers.world.advance(Duration::from_secs(10));

    let seen = seen.lock().unwrap();
    assert_eq!((seen.0.len(), seen.1.len()), (12, 1), "{:?}", seen.1);
    let mut state = brokers.state();
    assert_eq!(
        state.group(GROUP).offsets[&(TOPIC.to_owned(), 0)].0,
        12,
        "the new coordinator has the commits"
    );
    assert_eq!(state.group(GROUP).membership.generation, 1);
}

#[test]
fn an_expired_member_joins_again_and_continues_at_the_last_commit() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let mut consumer = consumer(&client, manual());
        read(&mut consumer, 2).await;
        consumer.commit().await.unwrap();
        read(&mut consumer, 2).await;
        state
            .state()
            .group(GROUP)
            .membership
            .expire(milena_types::Instant(u64::MAX));

        let error = consumer.commit().await.unwrap_err();
        assert!(
            matches!(error, ConsumerError::MembershipLost { .. }),
            "{error}"
        );
        assert_eq!(
            consumer.next_event().await.unwrap(),
            ConsumerEvent::Lost(vec![at(0)])
        );
        assert_eq!(read(&mut consumer, 2).await, [3, 4]);
        consumer.commit().await.unwrap();
    });
}

#[test]
fn a_refused_commit_is_repeated_only_if_the_error_is_temporary() {
    for (code, is_temporary) in [
        (ErrorCode::CoordinatorLoadInProgress, true),
        (ErrorCode::NotCoordinator, true),
        (ErrorCode::GroupAuthorizationFailed, false),
        (ErrorCode::OffsetMetadataTooLarge, false),
    ] {
        let brokers = brokers(1);
        let fault = (ApiKey::OffsetCommit, Fault::Answer(code));
        brokers.state().faults.push_back(fault);

        let mut consumer = consumer(&brokers.client(), manual());
        let result = brokers.world.run(async move {
            read(&mut consumer, 1).await;
            consumer.commit().await
        });
        assert_eq!(result.is_ok(), is_temporary, "{code:?}: {result:?}");
        let is_stored = !brokers.state().group(GROUP).offsets.is_empty();
        assert_eq!(is_stored, is_temporary, "{code:?}");
    }
}

#[test]
fn a_commit_skips_a_deleted_topic_with_or_without_topic_ids() {
    for version in ApiKey::Metadata.versions().filter(|version| *version >= 9) {
        let brokers = brokers(1);
        brokers.state().newest.insert(ApiKey::Metadata, version);
        let state = brokers.clone();
        brokers.world.run(async move {
            let mut consumer = consumer(&state.client(), manual());
            read(&mut consumer, 2).await;
            state.state().topics.remove(TOPIC);
            consumer.commit().await.unwrap();
        });
        assert_eq!(brokers.state().asked[&ApiKey::OffsetCommit].len(), 1);
    }
}

#[test]
fn a_commit_fails_if_uncommitted_partitions_were_lost_before_it() {
    let brokers = brokers(1);
    let client = brokers.client();
    let runtime = brokers.world.runtime();
    brokers.world.run(async move {
        let is_lost = |result: Result<(), ConsumerError>| {
            matches!(result, Err(ConsumerError::MembershipLost { .. }))
        };
        let too_long = config().max_poll_interval * 2;
        let mut consumer = consumer(&client, config());

        assert_eq!(read(&mut consumer, 1).await, [1]);
        runtime.sleep(too_long).await;
        assert!(is_lost(consumer.commit().await));
        assert!(is_lost(consumer.commit().await), "a retry cannot help");

        // This loss takes nothing that was still to be committed.
        assert_eq!(read(&mut consumer, 1).await, [1]);
        consumer.commit().await.unwrap();
        consumer.seek(&at(0), Offset(1)).unwrap();
        runtime.sleep(too_long).await;
        consumer.commit().await.unwrap();

        assert_eq!(read(&mut consumer, 1).await, [2]);
        runtime.sleep(too_long).await;
        assert!(is_lost(consumer.unsubscribe().await));

        consumer.subscribe([TOPIC]).unwrap();
        assert_eq!(read(&mut consumer, 1).await, [2]);
        runtime.sleep(too_long).await;
        assert!(is_lost(consumer.close().await));
    });
}

#[test]
fn a_join_finds_a_new_coordinator_as_soon_as_a_heartbeat_would() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    let runtime = brokers.world.runtime();
    brokers.world.run(async move {
        state.state().loses_join_of = Some(String::new());
        let _consumer = consumer(&client, config());
        runtime.sleep(Duration::from_secs(1)).await;
        assert_eq!(state.state().loses_join_of, None);

        state.state().group(GROUP).coordinator = 2;
        runtime.sleep(config().heartbeat_interval * 2).await;
        assert_eq!(state.state().group(GROUP).membership.member_ids().len(), 1);
    });
}

#[test]
fn a_position_is_committed_again_after_a_late_commit_has_replaced_it() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let committed = || state.state().group(GROUP).offsets[&(TOPIC.to_owned(), 0)].0;
        let mut consumer = consumer(&client, manual());
        read(&mut consumer, 2).await;
        state.state().delays_commit = true;
        consumer.commit().await.unwrap();
        read(&mut consumer, 2).await;
        consumer.commit().await.unwrap();
        assert_eq!(committed(), 4);
        state.deliver_late_commit();
        assert_eq!(committed(), 2);
        consumer.commit().await.unwrap();
        assert_eq!(committed(), 4);
    });
}

#[test]
fn a_commit_fails_if_the_rebalance_that_it_waits_for_removes_the_member() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    let runtime = brokers.world.runtime();
    brokers.world.run(async move {
        let config = ConsumerConfig {
            assignors: vec![Assignor::CooperativeSticky],
            ..manual()
        };
        let mut one = consumer(&client, config.clone());
        read(&mut one, 2).await;

        let id = state.state().group(GROUP).membership.member_ids().pop();
        state.state().loses_join_of = id;
        follow(&state, consumer(&client, config));
        runtime.sleep(Duration::from_secs(55)).await;
        assert_eq!(
            one.assignment(),
            [at(0)],
            "it does not know yet that its session has expired"
        );

        let result = one.commit().await;
        assert!(
            matches!(result, Err(ConsumerError::MembershipLost { .. })),
            "{result:?}"
        );
        assert!(state.state().group(GROUP).offsets.is_empty());
    });
}

#[test]
fn a_slow_application_keeps_its_membership_and_a_stuck_one_leaves() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let runtime = state.world.runtime();
        let mut consumer = consumer(&client, config());
        for expected in 1..=3 {
            assert_eq!(read(&mut consumer, 1).await, [expected]);
            runtime.sleep(Duration::from_secs(200)).await;
        }

        assert_eq!(state.state().group(GROUP).membership.generation, 1);
        runtime.sleep(Duration::from_secs(101)).await;
        assert_eq!(
            state.state().group(GROUP).membership.member_ids(),
            [""; 0],
            "the others get its partitions"
        );
        assert_eq!(
            consumer.next_event().await.unwrap(),
            ConsumerEvent::Lost(vec![at(0)])
        );
        assert_eq!(read(&mut consumer, 2).await, [3, 4]);
    });
}

#[test]
fn an_application_can_finish_and_commit_when_partitions_are_revoked() {
    let brokers = brokers(2);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let runtime = state.world.runtime();
        let mut one = consumer(&client, manual());
        assert!(matches!(one.next_event().await.unwrap(), ConsumerEvent::Assigned(all) if all.len() == 2));
        read(&mut one, 3).await;

        let two = follow(&state, consumer(&client, manual()));
        runtime.sleep(Duration::from_secs(30)).await;
        assert_eq!(two.lock().unwrap().0.len(), 0, "the first member has not given anything up");
        while !matches!(one.next_event().await.unwrap(), ConsumerEvent::Revoked(_)) {}
        runtime.sleep(Duration::from_secs(30)).await;
        one.commit().await.unwrap();

        let committed = one.committed([at(0), at(1)]).await.unwrap();
        while !matches!(one.next_event().await.unwrap(), ConsumerEvent::Assigned(_)) {}
        runtime.sleep(Duration::from_secs(5)).await;
        let all: usize = committed.values().map(|found| found.offset.get() as usize).sum();
        assert!(all >= 3);

        let read_by_two = two.lock().unwrap().0.len();
        let mine = one.assignment();
        let of_two = committed.iter().filter(|(at, _)| !mine.contains(at));
        let left: usize = of_two.map(|(_, found)| 10 - found.offset.get() as usize).sum();
        assert_eq!(read_by_two, left, "the second member continues at the commit");
    });
}

#[test]
fn the_application_can_seek() {
    let brokers = brokers(1);
    let client = brokers.client();
    brokers.world.run(async move {
        let mut consumer = consumer(&client, config());
        read(&mut consumer, 5).await;
        assert_eq!(consumer.position(&at(0)).await.unwrap(), Offset(5));
        consumer.seek(&at(0), Offset(7)).unwrap();
        assert_eq!(read(&mut consumer, 2).await, [8, 9]);
        consumer.seek_to(&at(0), OffsetSpec::Earliest).unwrap();
        assert_eq!(consumer.position(&at(0)).await.unwrap(), Offset(0));
        assert_eq!(read(&mut consumer, 1).await, [1]);
        consumer
            .seek_to(&at(0), OffsetSpec::At(Timestamp(4)))
            .unwrap();
        assert_eq!(read(&mut consumer, 1).await, [4]);
        assert_eq!(consumer.lag(&at(0)).unwrap(), Some(6));

        for end in [OffsetSpec::Latest, OffsetSpec::At(Timestamp(1_000))] {
            consumer.seek_to(&at(0), end).unwrap();
            assert_eq!(consumer.position(&at(0)).await.unwrap(), Offset(10));
        }

        assert!(matches!(
            consumer.seek(&at(7), Offset(0)),
            Err(ConsumerError::NotAssigned { .. })
        ));
        assert!(consumer.seek(&at(0), Offset(-1)).is_err());
    });
}

#[test]
fn a_paused_partition_waits_with_its_records() {
    let brokers = brokers(2);
    let client = brokers.client();
    brokers.world.run(async move {
        let mut consumer = consumer(&client, config());
        let begun = read(&mut consumer, 1).await[0];
        let (mine, other) = if begun < 100 { (0, 1) } else { (1, 0) };
        consumer.pause([&at(mine)]).unwrap();
        assert_eq!(consumer.paused(), [at(mine)]);
        assert_eq!(
            read(&mut consumer, 10).await,
            (first(other)..first(other) + 10).collect::<Vec<_>>()
        );
        consumer.resume([&at(mine)]).unwrap();
        assert_eq!(
            read(&mut consumer, 9).await,
            (begun + 1..begun + 10).collect::<Vec<_>>()
        );
    });
}

#[test]
fn offsets_that_do_not_exist_are_reset_or_reported() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let none = ConsumerConfig {
            offset_reset: OffsetReset::None,
            ..manual()
        };
        let mut strict = consumer(&client, none);
        let error = strict.next().await.unwrap_err();
        assert!(
            matches!(&error, ConsumerError::NoOffset { partition } if *partition == at(0)),
            "{error}"
        );
        strict.seek(&at(0), Offset(99)).unwrap();

        let error = strict.next().await.unwrap_err();
        assert!(
            matches!(
                error,
                ConsumerError::OffsetOutOfRange {
                    offset: Offset(99),
                    ..
                }
            ),
            "{error}"
        );

        strict.seek(&at(0), Offset(9)).unwrap();
        assert_eq!(read(&mut strict, 1).await, [10]);
        strict.close().await.unwrap();
        state.state().log(TOPIC, 0).start = 4;

        let mut consumer = consumer(&client, config());
        assert_eq!(
            read(&mut consumer, 1).await,
            [5],
            "the first record that retention has left"
        );
    });
}

#[test]
fn a_new_leader_without_the_records_that_were_read_rewinds_the_consumer() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.append(TOPIC, 0, 11..=15);

    brokers.world.run(async move {
        let mut consumer = consumer(&client, config());
        assert_eq!(read(&mut consumer, 15).await.len(), 15);

        {
            let mut brokers = state.state();
            let log = brokers.log(TOPIC, 0);
            log.batches.pop();
            log.leader = 2;
            log.epoch = 1;
        }

        state.append(TOPIC, 0, 21..=30);
        assert_eq!(read(&mut consumer, 10).await, (21..=30).collect::<Vec<_>>());
    });
}

#[test]
fn a_truncation_is_reported_wherever_the_older_epoch_of_the_new_leader_ends() {
    for end in [12, 15, 18] {
        let brokers = brokers(1);
        brokers
            .state()
            .group(GROUP)
            .offsets
            .insert((TOPIC.to_owned(), 0), (15, 1));

        // The group has read up to offset 15 in epoch 1, of which this leader has no record.
        brokers.append(TOPIC, 0, 11..=end);
        brokers.state().log(TOPIC, 0).epoch = 2;
        brokers.append(TOPIC, 0, 21..=30);

        let config = ConsumerConfig {
            offset_reset: OffsetReset::None,
            ..manual()
        };
        let mut strict = consumer(&brokers.client(), config);
        let result = brokers.world.run(async move { strict.next().await });
        assert!(
            matches!(result, Err(ConsumerError::Truncated { .. })),
            "{end}: {result:?}"
        );
    }
}

#[test]
fn new_partitions_and_recreated_topics_are_read_from_the_beginning() {
    let brokers = brokers(1);
    let latest = ConsumerConfig {
        offset_reset: OffsetReset::Latest,
        ..config()
    };
    let seen = follow(&brokers, consumer(&brokers.client(), latest));
    brokers.world.advance(Duration::from_secs(5));
    brokers.append(TOPIC, 0, 11..=12);
    brokers.world.advance(Duration::from_secs(10));
    assert_eq!(seen.lock().unwrap().0, [11, 12]);
    brokers.state().topics.remove(TOPIC);
    brokers.state().create(TOPIC, 1);
    brokers.append(TOPIC, 0, 21..=22);
    brokers.world.advance(Duration::from_secs(20));
    assert_eq!(seen.lock().unwrap().0, [11, 12, 21, 22]);
    assert_eq!(
        brokers.state().group(GROUP).offsets[&(TOPIC.to_owned(), 0)].0,
        2
    );
}

#[test]
fn a_consumer_with_a_rack_reads_from_the_follower_that_the_leader_names() {
    let brokers = brokers(1);
    brokers.state().log(TOPIC, 0).leader = 1;
    brokers.state().log(TOPIC, 0).read_replica = Some(2);
    let with_rack = ClientConfig {
        rack: Some("east".to_owned()),
        ..ClientConfig::default()
    };
    let bootstrap = vec!["node:9001".parse().unwrap()];
    let client = Client::new(&brokers.world.runtime(), bootstrap, with_rack);

    let seen = follow(&brokers, consumer(&client, config()));
    brokers.world.advance(Duration::from_secs(10));
    assert_eq!(seen.lock().unwrap().0, Vec::from_iter(1..=10));
    assert_eq!(brokers.state().asked[&ApiKey::Fetch][..2], [1, 2]);
}

#[test]
fn a_pattern_finds_new_topics() {
    let brokers = brokers(1);
    let consumer = Consumer::new(&brokers.client(), config());
    consumer
        .subscribe_matching(|topic| topic.as_str().starts_with("ord"))
        .unwrap();

    let seen = follow(&brokers, consumer);
    brokers.world.advance(Duration::from_secs(10));
    assert_eq!(seen.lock().unwrap().0.len(), 10);

    for topic in ["ordinary", "other"] {
        brokers.state().create(topic, 1);
        brokers.append(topic, 0, 51..=52);
    }

    brokers.world.advance(Duration::from_secs(310));
    assert_eq!(seen.lock().unwrap().0[10..], [51, 52]);
}

#[test]
fn a_consumer_with_a_pattern_reports_that_it_may_not_list_the_topics() {
    let brokers = brokers(1);
    let denial = Fault::Answer(ErrorCode::ClusterAuthorizationFailed);
    brokers.state().faults.push_back((ApiKey::Metadata, denial));

    let mut consumer = Consumer::new(&brokers.client(), config());
    consumer.subscribe_matching(|_| true).unwrap();
    brokers.world.run(async move {
        let error = consumer.next().await.unwrap_err().to_string();
        assert!(error.contains("CLUSTER_AUTHORIZATION_FAILED"), "{error}");
    });
}

#[test]
fn no_record_is_lost_when_the_application_stops_waiting() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let runtime = state.world.runtime();
        let mut consumer = consumer(&client, config());
        let mut numbers = Vec::new();
        for wait in 0..20_000 {
            let span = Duration::from_micros(wait);
            if let Ok(record) = runtime.timeout(span, consumer.next()).await {
                numbers.push(number(&record.unwrap()));
            }

            if numbers.len() == 10 {
                break;
            }
        }

        assert_eq!(numbers, (1..=10).collect::<Vec<_>>());
    });
}

#[test]
fn an_unreachable_cluster_is_reported_and_read_once_it_is_there() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.refuse(true);

    brokers.world.run(async move {
        let mut consumer = consumer(&client, config());
        for _ in 0..2 {
            let error = consumer.next().await.unwrap_err();
            assert!(
                error.is_retriable() && error.to_string().contains("node:9001"),
                "{error}"
            );
        }

        state.world.refuse(false);
        assert_eq!(read(&mut consumer, 1).await, [1]);
    });
}

#[test]
fn partitions_can_be_assigned_without_a_group() {
    let brokers = brokers(3);
    let client = brokers.client();
    brokers.world.run(async move {
        let mut alone = Consumer::new(
            &client,
            ConsumerConfig {
                group: None,
                ..config()
            },
        );

        assert!(matches!(
            alone.subscribe([TOPIC]),
            Err(ConsumerError::NoGroup)
        ));
        assert!(matches!(
            alone.next().await,
            Err(ConsumerError::NothingToRead)
        ));
        alone.assign([at(1)]).unwrap();
        assert_eq!(read(&mut alone, 2).await, [101, 102]);
        assert!(matches!(alone.commit().await, Err(ConsumerError::NoGroup)));

        let with_group = Consumer::new(&client, manual());
        with_group.assign([at(1), at(2)]).unwrap();
        let offsets = BTreeMap::from([(at(1), CommittedOffset::new(Offset(6)))]);
        with_group.commit_offsets(offsets).await.unwrap();
        with_group.close().await.unwrap();

        let mut again = Consumer::new(&client, manual());
        again.assign([at(1)]).unwrap();
        assert_eq!(read(&mut again, 1).await, [107]);
    });
}

#[test]
fn a_committer_commits_for_other_tasks_until_the_partition_is_gone() {
    let brokers = brokers(1);
    let client = brokers.client();
    brokers.world.run(async move {
        let mut consumer = consumer(&client, manual());
        read(&mut consumer, 5).await;
        let committer = consumer.committer();
        let offsets = |offset| BTreeMap::from([(at(0), CommittedOffset::new(Offset(offset)))]);
        committer.commit(offsets(3)).await.unwrap();
        assert_eq!(
            consumer.committed([at(0)]).await.unwrap()[&at(0)].offset,
            Offset(3)
        );
        consumer.unsubscribe().await.unwrap();
        assert!(committer.commit(offsets(4)).await.is_err());
        assert!(matches!(
            consumer.next().await,
            Err(ConsumerError::NothingToRead)
        ));
        consumer.subscribe([TOPIC]).unwrap();
        assert_eq!(read(&mut consumer, 1).await, [4]);
    });
}

#[test]
fn a_replaced_leader_with_a_short_log_does_not_reset_the_position() {
    let brokers = brokers(1);
    let client = brokers.client();
    let state = brokers.clone();
    brokers.world.run(async move {
        let mut consumer = consumer(&client, manual());
        assert_eq!(read(&mut consumer, 1).await, [1]);
        let in_next_epoch = CommittedOffset {
            leader_epoch: LeaderEpoch(1),
            ..CommittedOffset::new(Offset(13))
        };
        consumer
            .commit_offsets([(at(0), in_next_epoch)].into())
            .await
            .unwrap();
        consumer.close().await.unwrap();

        let mut next = self::consumer(&client, manual());
        let early = client
            .runtime()
            .timeout(Duration::from_secs(60), next.next())
            .await;
        assert!(early.is_err(), "{early:?}");

        {
            let mut brokers = state.state();
            let log = brokers.log(TOPIC, 0);
            log.leader = 2;
            log.epoch = 1;
        }

        state.append(TOPIC, 0, 11..=15);
        assert_eq!(read(&mut next, 2).await, [14, 15]);
    });
}

#[test]
fn a_removed_share_consumer_joins_again() {
    let brokers = brokers(1);
    let config = ShareConsumerConfig::new(GROUP);
    let _consumer = ShareConsumer::new(&brokers.client(), config, [TOPIC]).unwrap();
    brokers.world.advance(Duration::from_secs(5));

    for code in [
        ErrorCode::UnknownMemberId,
        ErrorCode::FencedMemberEpoch,
        ErrorCode::GroupIdNotFound,
    ] {
        let fault = (ApiKey::ShareGroupHeartbeat, Fault::Answer(code));
        brokers.state().faults.push_back(fault);
        brokers.state().share_epochs.clear();
        brokers.world.advance(Duration::from_secs(5));
        assert_eq!(brokers.state().share_epochs[..3], [1, 0, 1], "{code:?}");
    }
}
