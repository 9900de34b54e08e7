//! The smoke test of the client's transactions and `milena txn`.

use std::time::Duration;

use milena_client::{
    Client, Consumer, ConsumerConfig, ProducerRecord, TopicName, Transaction, TransactionConfig,
    TransactionError, TransactionalProducer,
};
use milena_types::ErrorCode;
use serde_json::{Value, json};

use crate::support::session::Session;
use crate::support::{PATIENCE, host, rpc};

#[test]
fn transactions_are_atomic_and_an_operator_can_abort_them() {
    let settings = [
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
    ];
    let session = Session::with(
        "transactions",
        &settings.map(|setting| ["--set", setting]).concat(),
    );

    let host = host();
    let runtime = host.runtime();
    let journey = async {
        let client = rpc::client(&host, &session.server.address);
        session.succeed(&["produce", "words"], b"one\ntwo\n");
        for version in [1, 2] {
            process(&session, &client, version).await;
        }

        misuse(&client).await;
        operate(&session, &client).await;
    };
    host.block_on(runtime.timeout(PATIENCE, journey))
        .expect("nothing waits for ever");
}

fn record(topic: &str, value: &str) -> ProducerRecord {
    ProducerRecord::new(TopicName::new(topic).unwrap(), value.to_owned())
}

/// A transaction whose record is in the log.
async fn open<'p>(producer: &'p mut TransactionalProducer, topic: &str) -> Transaction<'p> {
    let mut transaction = producer.begin().await.unwrap();
    transaction
        .send(record(topic, "never"))
        .await
        .unwrap()
        .await
        .unwrap();
    transaction
}

fn read(session: &Session, topic: &str, more: &[&str]) -> String {
    session.succeed(
        &[&["consume", topic, "--from", "beginning", "--exit"], more].concat(),
        b"",
    )
}

/// Copies some records to `output` in one transaction, in capital letters, and returns their
/// number.
async fn capitalize(
    consumer: &mut Consumer,
    producer: &mut TransactionalProducer,
    output: &TopicName,
) -> Result<usize, TransactionError> {
    let mut transaction = producer.begin().await?;
    let batch = transaction.consume(consumer).await?;
    for record in &batch.records {
        let value = record
            .value
            .as_deref()
            .unwrap_or_default()
            .to_ascii_uppercase();
        transaction
            .send(ProducerRecord::new(output.clone(), value))
            .await?;
    }

    transaction.commit().await?;
    Ok(batch.records.len())
}

/// A dropped transaction is aborted, and the next one gets its input again.
async fn process(session: &Session, client: &Client, version: i16) {
    let name = &format!("capitals{version}");
    let mut config = TransactionConfig::new(name);
    config.max_version = version;
    let mut producer = TransactionalProducer::init(client, config).await.unwrap();
    let mut consumer = Consumer::new(client, ConsumerConfig::transactional(name));
    consumer.subscribe(["words"]).unwrap();

    let input = open(&mut producer, name)
        .await
        .consume(&mut consumer)
        .await
        .unwrap()
        .partition;
    assert_eq!(
        capitalize(&mut consumer, &mut producer, &TopicName::new(name).unwrap())
            .await
            .unwrap(),
        2
    );

    // this one also shows that the commit before it is complete
    let mut partial = open(&mut producer, name).await;
    assert!(
        partial
            .send(record(name, &"x".repeat(2_000_000)))
            .await
            .is_err()
    );
    assert!(matches!(
        partial.commit().await,
        Err(TransactionError::Produce(_))
    ));
    producer.close().await.unwrap();

    let committed = &consumer.committed([input.clone()]).await.unwrap()[&input];
    assert_eq!(
        (committed.offset.get(), committed.leader_epoch.get()),
        (2, 0)
    );
    assert_eq!(read(session, name, &["--read-committed"]), "ONE\nTWO\n");
    assert_eq!(read(session, name, &[]), "never\nONE\nTWO\nnever\n");
}

async fn misuse(client: &Client) {
    let init = |config| TransactionalProducer::init(client, config);
    assert!(matches!(
        init(TransactionConfig::new("")).await,
        Err(TransactionError::InvalidConfig(_))
    ));

    let mut slow = TransactionConfig::new("misuse");
    slow.timeout = Duration::from_secs(3_600);
    let Err(TransactionError::Client(error)) = init(slow).await else {
        panic!("an hour is too long")
    };

    assert_eq!(error.code(), Some(ErrorCode::InvalidTransactionTimeout));
    let mut producer = init(TransactionConfig::new("misuse")).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    let refused = transaction
        .consume(&mut Consumer::new(client, ConsumerConfig::new("g")))
        .await;
    assert!(refused.unwrap_err().to_string().contains("auto_commit"));
    transaction
        .commit()
        .await
        .expect("an empty transaction is committed");
}

async fn operate(session: &Session, client: &Client) {
    let txn = |arguments: &[&str]| -> Value {
        serde_json::from_str(&session.succeed(&[&["txn"], arguments, &["--json"]].concat(), b""))
            .unwrap()
    };
    let init = || TransactionalProducer::init(client, TransactionConfig::new("slow"));
    let mut producer = init().await.unwrap();
    let transaction = open(&mut producer, "orders").await;
    assert_eq!(
        txn(&["list", "--state", "ongoing"])[0]["transactional_id"],
        "slow"
    );
    assert_eq!(
        txn(&["describe", "slow"])[0]["partitions"],
        json!([{ "topic": "orders", "partition": 0 }])
    );
    assert_eq!(txn(&["find-hanging"]), json!([]));
    assert!(
        session
            .fail(&["txn", "abort", "--topic", "orders:0", "--start-offset", "0"])
            .contains("no hanging")
    );
    assert!(
        session
            .fail(&["txn", "abort", "slwo"])
            .contains("there is no transactional id")
    );
    txn(&["abort", "slow"]);
    assert!(matches!(
        transaction.commit().await,
        Err(TransactionError::Client(_))
    ));
    assert!(matches!(
        producer.begin().await,
        Err(TransactionError::Fenced { .. })
    ));

    // a transaction hangs if the state of its coordinator is lost
    let mut producer = init().await.unwrap();
    let _hanging = open(&mut producer, "orders").await;
    let state = [TopicName::new("__transaction_state").unwrap()];
    client
        .delete_topics(&state)
        .await
        .unwrap()
        .remove(0)
        .result
        .unwrap();
    while !client
        .list_transactions(&Default::default())
        .await
        .unwrap()
        .is_empty()
    {}
    session.succeed(&["produce", "orders"], b"later\n");
    assert_eq!(read(session, "orders", &["--read-committed"]), "");
    assert_eq!(txn(&["find-hanging"])[0]["start_offset"], 2);
    assert_eq!(txn(&["find-hanging", "--older-than", "1h"]), json!([]));
    txn(&["abort", "--topic", "orders:0", "--start-offset", "2"]);
    assert_eq!(read(session, "orders", &["--read-committed"]), "later\n");
}
