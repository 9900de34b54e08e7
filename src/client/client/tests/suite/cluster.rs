//! Tests producers, readers and metadata, while leaders move, connections break and responses are lost.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_batch::Compression;
use milena_client::{
    Acks, Client, ClientConfig, FetchOptions, Isolation, NewTopic, OffsetSpec, Payload, Producer,
    ProducerConfig, ProducerRecord, TransactionConfig, TransactionError, TransactionalProducer,
};
use milena_types::{ErrorCode, Offset, PartitionIndex, Timestamp, TopicName, TopicPartition};
use milena_wire::ApiKey;
use milena_world::SteppedWorld;

use crate::support::{Brokers, Fault};

struct Test {
    world: SteppedWorld,
    cluster: Brokers,
    client: Client,
    topic: TopicName,
}

fn test() -> Test {
    let cluster = Brokers::start();
    let world = cluster.world.clone();
    let bootstrap = vec!["node:9001".parse().unwrap(), "node:9002".parse().unwrap()];
    let client = Client::new(&world.runtime(), bootstrap, ClientConfig::default());
    let topic = TopicName::new("orders").unwrap();
    let admin = client.clone();
    let made = world.run(async move {
        admin
            .create_topics(&[NewTopic::new("orders", 3, 1)])
            .await
            .unwrap()
    });
    assert!(made[0].result.is_ok());
    Test {
        world,
        cluster,
        client,
        topic,
    }
}

impl Test {
    fn records(&self, count: u32) -> Vec<ProducerRecord> {
        let partition = PartitionIndex(0);
        let record = |id: u32| {
            ProducerRecord::new(self.topic.clone(), id.to_be_bytes().to_vec()).partition(partition)
        };
        (0..count).map(record).collect()
    }

    /// Sends `count` records to partition 0 and returns their offsets.
    fn send(&self, config: ProducerConfig, count: u32) -> Vec<Option<i64>> {
        let producer = Producer::new(&self.client, config);
        let records = self.records(count);
        self.world.run(async move {
            let mut deliveries = Vec::new();
            for record in records {
                deliveries.push(producer.send(record).await.unwrap());
            }

            let mut offsets = Vec::new();
            for delivery in deliveries {
                offsets.push(delivery.await.unwrap().offset.map(Offset::get));
            }

            producer.close().await;
            offsets
        })
    }

    /// Reads partition 0 to its end.
    fn read(&self) -> Vec<(i64, u32)> {
        let client = self.client.clone();
        let topic = self.topic.clone();
        self.world.run(async move {
            let at = PartitionIndex(0);
            let end = client
                .list_offsets(&topic, at, OffsetSpec::Latest, Isolation::ReadUncommitted)
                .await
                .unwrap();

            let mut reader = client.reader(&topic, at, Offset(0));
            let mut records = Vec::new();
            while reader.position() < end.offset {
                let fetched = reader.next(&FetchOptions::default()).await.unwrap();
                for record in fetched.records {
                    let value = record.value.unwrap();
                    records.push((
                        record.offset.get(),
                        u32::from_be_bytes(value[..].try_into().unwrap()),
                    ));
                }
            }

            records
        })
    }
}

#[test]
fn a_failed_leader_does_not_delay_the_partitions_of_another() {
    let test = test();
    let producer = Producer::new(&test.client, ProducerConfig::default());
    let runtime = test.world.runtime();
    let brokers = test.cluster.clone();
    let topic = test.topic.clone();
    let record =
        move |index| ProducerRecord::new(topic.clone(), vec![1]).partition(PartitionIndex(index));

    test.world.run(async move {
        producer.send(record(0)).await.unwrap().await.unwrap();

        // The leader of partition 0 refuses a write, and nobody answers the question who leads now.
        let refusal = Fault::Answer(ErrorCode::NotLeaderOrFollower);
        let no_metadata = (ApiKey::Metadata, Fault::LoseReply);
        brokers.state().faults.push_back((ApiKey::Produce, refusal));
        brokers.state().faults.extend([no_metadata; 1_000]);
        let refused = producer.send(record(0)).await.unwrap();
        runtime.sleep(Duration::from_secs(1)).await;

        let other = producer.send(record(1)).await.unwrap();
        let delivered = runtime.timeout(Duration::from_secs(1), other).await;
        assert!(matches!(delivered, Ok(Ok(_))), "partition 1 has waited");
        assert_eq!(brokers.state().asked[&ApiKey::Produce], [1, 1, 2]);

        brokers.state().faults.clear();
        refused.await.unwrap();
    });
}

/// The operating system accepts connections for a frozen process, which never reads them.
#[test]
fn a_frozen_bootstrap_server_does_not_block_the_client() {
    let Test { world, .. } = test();
    let runtime = world.runtime();
    let _frozen = world.run(runtime.network.listen("node", 9003)).unwrap();
    let bootstrap = vec!["node:9003".parse().unwrap(), "node:9001".parse().unwrap()];
    let client = Client::new(&world.runtime(), bootstrap, ClientConfig::default());
    let begin = world.runtime().clock.now();
    assert!(world.run(async move { client.list_topics().await }).is_ok());
    assert_eq!(
        world.runtime().clock.now().since(begin),
        Duration::from_secs(1)
    );
}

/// That broker may be cut off from the others, and name itself as the leader again.
#[test]
fn metadata_is_not_requested_from_one_broker_twice_in_a_row() {
    let Test {
        world,
        cluster,
        client,
        topic,
    } = test();
    let at = [TopicPartition {
        topic,
        partition: PartitionIndex(0),
    }];
    cluster.state().asked.clear();
    world.run(async move {
        for _ in 0..20 {
            client.refresh_metadata(&at).await.unwrap();
        }
    });

    let asked = &cluster.state().asked[&ApiKey::Metadata];
    assert_eq!(asked.len(), 20);
    assert!(asked.windows(2).all(|pair| pair[0] != pair[1]), "{asked:?}");
}

fn expected(count: u32) -> Vec<(i64, u32)> {
    (0..count).map(|id| (i64::from(id), id)).collect()
}

fn small() -> ProducerConfig {
    ProducerConfig {
        batch_bytes: 200,
        linger: Duration::ZERO,
        ..ProducerConfig::default()
    }
}

#[test]
fn sent_records_are_read_back_in_order() {
    for compression in Compression::ALL {
        let test = test();
        let offsets = test.send(
            ProducerConfig {
                compression,
                ..ProducerConfig::default()
            },
            500,
        );
        assert_eq!(offsets, (0..500).map(Some).collect::<Vec<_>>());
        assert_eq!(test.read(), expected(500));
        assert!(
            test.cluster.state().asked[&ApiKey::Produce].len() < 20,
            "records share batches"
        );
    }
}

#[test]
fn records_that_are_queued_together_arrive_in_order_whatever_the_buffer_holds() {
    for buffer_bytes in [300, 1 << 20] {
        let test = test();
        let config = ProducerConfig {
            buffer_bytes,
            ..small()
        };
        let producer = Producer::new(&test.client, config);
        let partition = TopicPartition {
            topic: test.topic.clone(),
            partition: PartitionIndex(0),
        };
        let payloads = (0..100_u32).map(|id| Payload {
            timestamp: Timestamp(1),
            key: None,
            value: Some(id.to_be_bytes().to_vec().into()),
            headers: Vec::new(),
        });
        let payloads = Vec::from_iter(payloads);

        let last = test.world.run(async move {
            let delivery = producer.send_all(&partition, payloads).await.unwrap();
            delivery.unwrap().await.unwrap()
        });
        assert_eq!(last.offset, Some(Offset(99)));
        assert_eq!(test.read(), expected(100));
    }
}

#[test]
fn lost_responses_and_errors_cause_no_loss_duplicate_or_reordering() {
    let test = test();
    let errors = [ErrorCode::NotLeaderOrFollower, ErrorCode::NotEnoughReplicas].map(Fault::Answer);
    let faults = errors.into_iter().chain([Fault::LoseReply; 7]);
    test.cluster.state().faults = faults.map(|fault| (ApiKey::Produce, fault)).collect();

    let offsets = test.send(small(), 100);
    assert_eq!(offsets, (0..100).map(Some).collect::<Vec<_>>());
    assert_eq!(test.read(), expected(100));
}

#[test]
fn a_new_leader_is_found() {
    let test = test();
    assert_eq!(test.send(small(), 10).len(), 10);

    {
        let mut cluster = test.cluster.state();
        let log = cluster.log("orders", 0);
        log.leader = 2;
        log.epoch = 1;
    }

    assert_eq!(test.send(small(), 10).last(), Some(&Some(19)));
    assert_eq!(test.read().len(), 20);
}

#[test]
#[allow(
    clippy::async_yields_async,
    reason = "the delivery is waited for later"
)]
fn a_record_is_delivered_after_a_network_outage() {
    let test = test();
    test.send(small(), 5);
    test.world.refuse(true);
    for port in [9001, 9002] {
        test.world.sides(port).iter().for_each(|side| side.reset());
    }

    let producer = Producer::new(&test.client, small());
    let record = test.records(1).pop().unwrap();
    let sender = producer.clone();
    let record = record;
    let delivery = test
        .world
        .run(async move { sender.send(record).await.unwrap() });
    test.world.advance(Duration::from_secs(20));
    test.world.refuse(false);
    let delivered = test.world.run(delivery).unwrap();
    assert_eq!(delivered.offset, Some(Offset(5)));
}

#[test]
fn without_acks_all_records_are_sent_and_offsets_are_unknown() {
    let test = test();
    let config = ProducerConfig {
        acks: Acks::None,
        idempotent: false,
        ..small()
    };
    assert_eq!(test.send(config, 20), vec![None; 20]);
    assert_eq!(test.read(), expected(20));
}

#[test]
fn keys_select_the_partition_and_a_missing_topic_is_an_error() {
    let test = test();
    let producer = Producer::new(&test.client, small());
    let topic = test.topic.clone();
    let sender = producer.clone();
    let delivered = test.world.run(async move {
        let record = ProducerRecord::new(topic, "v").key("foobar");
        sender.send(record).await.unwrap().await.unwrap()
    });
    assert_eq!(
        delivered.partition.partition,
        milena_client::partition_of_key(b"foobar", 3)
    );

    let missing = ProducerRecord::new(TopicName::new("missing").unwrap(), "v");
    let error = test
        .world
        .run(async move { producer.send(missing).await.err().unwrap() });
    assert!(
        error.to_string().contains("UNKNOWN_TOPIC_OR_PARTITION"),
        "{error}"
    );
}

#[test]
#[allow(
    clippy::async_yields_async,
    reason = "the delivery is waited for later"
)]
fn a_named_partition_may_appear_late_but_one_that_stays_missing_is_refused() {
    let test = test();
    let producer = Producer::new(&test.client, small());
    let send = |topic: &str, partition| {
        let producer = producer.clone();
        let record = ProducerRecord::new(TopicName::new(topic).unwrap(), "v")
            .partition(PartitionIndex(partition));
        test.world
            .run(async move { producer.send(record).await.unwrap() })
    };
    let late = send("orders", 3);
    let beyond = send("orders", 9);
    let unknown = send("missing", 0);

    test.world.advance(Duration::from_secs(2));
    test.cluster
        .state()
        .topics
        .get_mut("orders")
        .unwrap()
        .1
        .extend_from_within(..1);

    assert_eq!(test.world.run(late).unwrap().offset, Some(Offset(0)));
    assert_eq!(
        test.world.run(beyond).unwrap_err().to_string(),
        "the record was refused: UNKNOWN_TOPIC_OR_PARTITION (topic orders has no partition 9; its last is 3)"
    );
    assert_eq!(
        test.world.run(unknown).unwrap_err().to_string(),
        "the record was refused: UNKNOWN_TOPIC_OR_PARTITION (topic missing does not exist)"
    );
}

#[test]
fn a_client_returns_to_its_bootstrap_server_when_a_broker_demands_it() {
    let Test { world, cluster, .. } = test();
    let client = Client::new(
        &world.runtime(),
        vec!["node:9001".parse().unwrap()],
        ClientConfig::default(),
    );
    cluster.state().retired = Some(2);
    cluster.state().asked.clear();

    // no broker is asked twice in a row, so the second call goes to node 2
    let lister = client.clone();
    world.run(async move {
        lister.list_topics().await.unwrap();
        lister.list_topics().await.unwrap();
    });
    assert_eq!(cluster.state().asked[&ApiKey::Metadata], [1, 2, 1]);

    // a single attempt shows what the demand leaves behind
    let at = [TopicPartition {
        topic: TopicName::new("orders").unwrap(),
        partition: PartitionIndex(0),
    }];
    cluster.state().retired = None;
    world.run(client.refresh_metadata(&at)).unwrap();

    // that call chose its broker at random, and the next one goes to the other
    let asked_last = cluster.state().asked[&ApiKey::Metadata].last().copied();
    cluster.state().retired = Some(if asked_last == Some(1) { 2 } else { 1 });
    let _ = world.run(client.refresh_metadata(&at));
    let known = world.run(client.cluster());
    assert_eq!(known.brokers, BTreeMap::new());
}

#[test]
fn an_existing_topic_is_not_created_again() {
    let test = test();
    let client = test.client.clone();
    let again = test.world.run(async move {
        client
            .create_topics(&[NewTopic::new("orders", 1, 1)])
            .await
            .unwrap()
    });
    let error = again[0].result.clone().unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::TopicAlreadyExists));

    let client = test.client.clone();
    let all = test
        .world
        .run(async move { client.list_topics().await.unwrap() });
    assert_eq!(all.topics[&test.topic].partitions.len(), 3);
}

#[test]
fn reading_starts_exactly_at_the_offset() {
    let test = test();
    test.send(ProducerConfig::default(), 50);

    let client = test.client.clone();
    let topic = test.topic.clone();
    let fetched = test.world.run(async move {
        client
            .fetch(
                &topic,
                PartitionIndex(0),
                Offset(33),
                &FetchOptions::default(),
            )
            .await
            .unwrap()
    });
    assert_eq!(fetched.records[0].offset, Offset(33));
    assert_eq!(
        (fetched.records.len(), fetched.next_offset),
        (17, Offset(50))
    );
}

#[test]
fn a_transactional_producer_does_not_start_if_it_is_fenced_or_not_idempotent() {
    let brokers = Brokers::start();
    let refusal = |config| {
        let client = brokers.client();
        let init = async move { TransactionalProducer::init(&client, config).await.err() };
        brokers.world.run(init)
    };
    let mut config = TransactionConfig::new("one");

    for code in [ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch] {
        let fault = (ApiKey::InitProducerId, Fault::Answer(code));
        brokers.state().faults.push_back(fault);
        let error = refusal(config.clone());
        assert!(matches!(error, Some(TransactionError::Fenced { .. })));
    }
    assert!(refusal(config.clone()).is_none());

    config.producer.idempotent = false;
    let error = refusal(config);
    assert!(matches!(error, Some(TransactionError::InvalidConfig(_))));
}
