//! The values of the broker's metrics, on one node and on three.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use milena_client::{ProducerRecord, TopicName, TransactionConfig, TransactionalProducer};

use crate::support::cluster::{Cluster, free_ports, wait_for};
use crate::support::metrics::Scrape;
use crate::support::session::Session;
use crate::support::{PATIENCE, free_port, host, milena, rpc, wait_until};

const ORDERS: (&str, &str) = ("topic", "orders");
const BILLING: (&str, &str) = ("consumergroup", "billing");

const LAG: &str = "kafka_consumergroup_lag";

/// A node with `settings`, and the port of its metrics.
fn start(name: &str, settings: &[&str]) -> (Session, u16) {
    let port = free_port();
    let listener = format!("http.listeners=metrics://127.0.0.1:{port}");
    let mut arguments = vec!["--set", &listener];
    for setting in [
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
    ]
    .iter()
    .chain(settings)
    {
        arguments.extend(["--set", setting]);
    }

    (Session::with(name, &arguments), port)
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Creates the topic `orders`, whose partitions have 10, 20 and 30 records.
fn fill_orders(session: &Session) {
    session.succeed(&words("topic create orders -p 3"), b"");
    for (partition, count) in [("0", 10), ("1", 20), ("2", 30)] {
        let lines = "record\n".repeat(count);
        session.succeed(&["produce", "orders", "-p", partition], lines.as_bytes());
    }
}

/// The value of a metric of Kafka's `BrokerTopicMetrics`.
fn traffic(scrape: &Scrape, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    let name = format!("kafka_server_brokertopicmetrics_{name}_total");
    scrape.value(&name, labels)
}

#[test]
fn traffic_and_sizes_match_the_logs_and_end_with_their_topic() {
    let (session, port) = start("metrics-traffic", &[]);
    fill_orders(&session);
    session.succeed(&words("consume orders --from beginning --exit"), b"");

    let scrape = Scrape::of(port);
    let mut bytes = 0.0;
    for (partition, records) in [("0", 10.0), ("1", 20.0), ("2", 30.0)] {
        let segment = format!("orders-{partition}/00000000000000000000.log");
        let file = fs::metadata(session.data.path().join(segment)).unwrap();
        bytes += file.len() as f64;

        let of = |name| scrape.value(name, &[ORDERS, ("partition", partition)]);
        assert_eq!(of("kafka_log_log_size"), Some(file.len() as f64));
        assert_eq!(of("kafka_topic_partition_current_offset"), Some(records));
        assert_eq!(of("kafka_topic_partition_oldest_offset"), Some(0.0));
        assert_eq!(of("kafka_cluster_partition_atminisr"), Some(1.0));
        assert_eq!(of("kafka_cluster_partition_underminisr"), Some(0.0));
    }

    assert_eq!(traffic(&scrape, "messagesin", &[ORDERS]), Some(60.0));
    assert_eq!(traffic(&scrape, "bytesin", &[ORDERS]), Some(bytes));
    assert_eq!(traffic(&scrape, "bytesout", &[ORDERS]), Some(bytes));
    assert!(traffic(&scrape, "totalproducerequests", &[ORDERS]) >= Some(3.0));
    assert!(traffic(&scrape, "totalfetchrequests", &[ORDERS]) >= Some(3.0));
    assert_eq!(scrape.value("kafka_topic_partitions", &[ORDERS]), Some(3.0));

    let replicas = |name| scrape.value(&format!("kafka_server_replicamanager_{name}"), &[]);
    assert_eq!(replicas("leadercount"), Some(3.0));
    assert_eq!(replicas("partitioncount"), Some(3.0));
    assert_eq!(replicas("produceridcount"), Some(3.0));

    let syncs = |log| scrape.sum("milena_fsync_seconds_count", &[("log", log)]);
    assert!(syncs("partitions") >= Some(3.0));
    assert!(syncs("metadata") >= Some(1.0));

    let free = scrape.sum("milena_disk_free_bytes", &[]);
    assert!(Some(0.0) < free && free < scrape.sum("milena_disk_size_bytes", &[]));

    let compacted = "topic create prices --set cleanup.policy=compact";
    session.succeed(&words(compacted), b"");
    let keyless = session.run(&["produce", "prices"], b"no key\n");
    assert!(!keyless.status.success());
    session.succeed(&words("topic delete orders"), b"");

    let scrape = Scrape::of(port);
    let prices = [("topic", "prices")];
    assert_eq!(
        traffic(&scrape, "failedproducerequests", &prices),
        Some(1.0)
    );
    assert_eq!(
        traffic(&scrape, "nokeycompactedtopicrecords", &[]),
        Some(1.0)
    );
    assert_eq!(traffic(&scrape, "messagesin", &[]), Some(60.0));
    assert!(!scrape.text.contains("orders"), "{}", scrape.text);
}

#[test]
fn the_largest_lags_stay_when_series_are_omitted() {
    let (session, port) = start("metrics-lag", &["milena.metrics.max.series=2"]);
    fill_orders(&session);
    let reset = "group reset billing --topic orders --to 5 --execute";
    session.succeed(&words(reset), b"");

    let scrape = Scrape::of(port);
    let lag = |partition| scrape.value(LAG, &[BILLING, ORDERS, ("partition", partition)]);
    assert_eq!(
        [lag("0"), lag("1"), lag("2")],
        [None, Some(15.0), Some(25.0)]
    );

    let omitted = scrape.value("milena_metrics_omitted_series", &[("metric", LAG)]);
    assert_eq!(omitted, Some(1.0));
    let sum = scrape.value("kafka_consumergroup_lag_sum", &[BILLING, ORDERS]);
    assert_eq!(sum, Some(45.0), "a sum includes what is omitted");

    session.succeed(&words("consume orders --group billing --exit"), b"");

    // One generation began when the consumer joined, and one when it left.
    let scrape = Scrape::of(port);
    assert_eq!(scrape.sum(LAG, &[BILLING]), Some(0.0));
    assert_eq!(
        scrape.value("milena_group_rebalances_total", &[]),
        Some(2.0)
    );
    let members = scrape.value("kafka_consumergroup_members", &[BILLING]);
    assert_eq!(members, Some(0.0));

    let purgatory = "kafka_server_delayedoperationpurgatory_purgatorysize";
    let writes = scrape.value(purgatory, &[("delayedOperation", "Produce")]);
    assert_eq!(writes, Some(0.0), "an idle coordinator is no request");
}

#[test]
fn an_open_transaction_shows_at_its_partition_and_its_coordinator() {
    let (session, port) = start("metrics-transaction", &[]);
    session.succeed(&words("topic create orders"), b"");

    let host = host();
    let runtime = host.runtime();
    let journey = async {
        let client = rpc::client(&host, &session.server.address);
        let config = TransactionConfig::new("payments");
        let mut producer = TransactionalProducer::init(&client, config).await.unwrap();

        let mut transaction = producer.begin().await.unwrap();
        let record = ProducerRecord::new(TopicName::new("orders").unwrap(), "open".to_owned());
        transaction.send(record).await.unwrap().await.unwrap();

        let open = Scrape::of(port);
        transaction.commit().await.unwrap();
        open
    };
    let open = host.block_on(runtime.timeout(PATIENCE, journey)).unwrap();

    let in_state =
        |scrape: &Scrape, state| scrape.value("milena_transactional_ids", &[("state", state)]);
    let hidden =
        |scrape: &Scrape| scrape.sum("kafka_cluster_partition_laststableoffsetlag", &[ORDERS]);
    let idle = |scrape: &Scrape| scrape.sum("milena_partition_transaction_idle_seconds", &[ORDERS]);
    assert_eq!(in_state(&open, "Ongoing"), Some(1.0));
    assert_eq!(hidden(&open), Some(1.0));
    assert!(idle(&open).is_some());

    let ended = wait_for("the transaction is complete", || {
        let scrape = Scrape::of(port);
        (in_state(&scrape, "CompleteCommit") == Some(1.0)).then_some(scrape)
    });
    assert_eq!(hidden(&ended), Some(0.0));
    assert_eq!(idle(&ended), None);
    assert_eq!(
        ended.value("milena_oldest_transaction_seconds", &[]),
        Some(0.0)
    );
}

/// Three nodes whose brokers log in to each other as a user without permissions for topics. Returns
/// the ports of their metrics too.
fn start_three() -> (Cluster, Vec<u16>) {
    let ports = free_ports(3);
    let mut cluster = Cluster::new("metrics", &["broker,controller"; 3], |id, controllers| {
        let index = id as usize - 1;
        let controller = controllers[index];
        let metrics = ports[index];
        let bootstrap = Cluster::bootstrap(controllers);
        format!(
            "{bootstrap}
             listeners=PLAINTEXT://127.0.0.1:0,BROKERS://127.0.0.1:0,\
                 CONTROLLER://127.0.0.1:{controller}
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT,\
                 CONTROLLER:PLAINTEXT
             inter.broker.listener.name=BROKERS
             sasl.enabled.mechanisms=PLAIN
             listener.name.brokers.plain.sasl.jaas.config=\
                 org.apache.kafka.common.security.plain.PlainLoginModule required \
                 username=broker password=secret user_broker=secret;
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
             super.users=User:ANONYMOUS
             http.listeners=metrics://127.0.0.1:{metrics}
             milena.metrics.allow.anonymous=true
             offsets.topic.num.partitions=1
             broker.session.timeout.ms=3000
             broker.heartbeat.interval.ms=300"
        )
    });

    cluster.start_as_voters();
    cluster.succeed(0, &words("acl allow broker --cluster -o cluster-action"));
    (cluster, ports)
}

/// The values of all series of `name` with `labels` on these nodes, in ascending order.
fn everywhere(ports: &[u16], name: &str, labels: &[(&str, &str)]) -> Vec<f64> {
    let mut values = Vec::new();
    for port in ports {
        values.extend(Scrape::of(*port).values(name, labels));
    }
    values.sort_by(f64::total_cmp);
    values
}

fn until(ports: &[u16], name: &str, labels: &[(&str, &str)], expected: &[f64]) {
    wait_until(&format!("{name} is {expected:?}"), || {
        everywhere(ports, name, labels) == expected
    });
}

#[test]
fn lag_is_right_across_three_nodes_and_a_frozen_leader_does_not_stop_a_scrape() {
    let (cluster, ports) = start_three();
    until(&ports, "kafka_brokers", &[], &[3.0]);

    // Each broker leads one partition, and has its only replica.
    cluster.succeed(0, &words("topic create orders -p 3 -r 1"));
    for (partition, count) in [("0", 10), ("1", 20), ("2", 30)] {
        let mut command = milena(&["produce", "orders", "-p", partition]);
        command
            .args(["-b", &cluster.address(0)])
            .stdin(Stdio::piped());
        let mut producer = command.stderr(Stdio::null()).spawn().unwrap();
        let lines = "record\n".repeat(count);
        let input = producer.stdin.take();
        input.unwrap().write_all(lines.as_bytes()).unwrap();
        assert!(producer.wait().unwrap().success());
    }
    let reset = "group reset billing --topic orders --to 5 --execute";
    cluster.succeed(0, &words(reset));

    until(&ports, LAG, &[BILLING], &[5.0, 15.0, 25.0]);
    let ends = everywhere(&ports, "kafka_topic_partition_current_offset", &[ORDERS]);
    assert_eq!(ends, [10.0, 20.0, 30.0]);
    assert_eq!(
        everywhere(&ports, "kafka_topic_partitions", &[ORDERS]),
        [3.0]
    );

    let is_coordinator = |index: &usize| Scrape::of(ports[*index]).sum(LAG, &[]).is_some();
    let coordinator = (0..3).find(is_coordinator).unwrap();
    let frozen = (coordinator + 1) % 3;
    let others = [ports[coordinator], ports[(coordinator + 2) % 3]];
    cluster.signal(frozen, "-STOP");

    let scrape = Scrape::of(ports[coordinator]);
    let offsets = scrape.values("kafka_consumergroup_current_offset", &[BILLING]);
    assert_eq!(offsets, [5.0; 3]);
    assert!(scrape.value("milena_consumergroup_unknown_lags", &[]) >= Some(1.0));
    assert_eq!(scrape.sum("kafka_consumergroup_lag_sum", &[]), None);

    // The coordinator leads `__consumer_offsets`, which has lost a follower.
    let replicas = |name| format!("kafka_server_replicamanager_{name}");
    until(
        &others,
        &replicas("underreplicatedpartitions"),
        &[],
        &[0.0, 1.0],
    );
    until(&others, &replicas("isrshrinks_total"), &[], &[0.0, 1.0]);

    // One of the others describes the partition that has no leader now.
    wait_until("a partition without a leader", || {
        let leaders = everywhere(&others, "kafka_topic_partition_leader", &[ORDERS]);
        leaders.len() == 3 && leaders[0] == -1.0
    });

    cluster.signal(frozen, "-CONT");
    until(&ports, LAG, &[BILLING], &[5.0, 15.0, 25.0]);
    until(
        &ports,
        &replicas("underreplicatedpartitions"),
        &[],
        &[0.0; 3],
    );
    let expands = everywhere(&ports, &replicas("isrexpands_total"), &[]);
    assert!(expands[2] >= 1.0, "{expands:?}");
}
