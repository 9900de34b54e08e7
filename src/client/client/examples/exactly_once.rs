//! Consume, transform, produce: copies a topic to another one in capital letters, each record
//! exactly once.
//!
//! ```text
//! cargo run -p milena-client --example exactly_once -- localhost:9092 words capitals worker-1
//! ```
//!
//! Start several workers with different names, and kill them or the brokers at any time.

#![allow(
    clippy::disallowed_macros,
    clippy::disallowed_methods,
    reason = "a program reads arguments and prints"
)]

use std::error::Error;

use milena_client::{
    Client, ClientConfig, Consumer, ConsumerConfig, ProducerRecord, TopicName, TransactionConfig,
    TransactionError, TransactionalProducer,
};
use milena_host::{Host, HostOptions};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [server, input, output, worker] = arguments.as_slice() else {
        return Err("usage: exactly_once HOST:PORT INPUT_TOPIC OUTPUT_TOPIC WORKER_NAME".into());
    };

    let output = TopicName::new(output)?;
    let host = Host::new(HostOptions::default())?;
    host.block_on(async {
        let client = Client::new(
            &host.runtime(),
            vec![server.parse()?],
            ClientConfig::default(),
        );
        let mut producer =
            TransactionalProducer::init(&client, TransactionConfig::new(worker)).await?;

        // As a static member, a restarted worker gets its partitions back at once.
        let config = ConsumerConfig {
            instance: Some(worker.clone()),
            ..ConsumerConfig::transactional("capitalize")
        };
        let mut consumer = Consumer::new(&client, config);
        consumer.subscribe([input])?;

        loop {
            match capitalize(&mut consumer, &mut producer, &output).await {
                Ok(count) => println!("committed {count} records"),
                Err(error) if error.is_retriable() => eprintln!("trying again: {error}"),
                Err(error) => return Err(error.into()),
            }
        }
    })
}

/// Processes some records in one transaction, and returns their number. Each `?` drops the
/// transaction, which aborts it and moves the consumer back.
pub async fn capitalize(
    consumer: &mut Consumer,
    producer: &mut TransactionalProducer,
    output: &TopicName,
) -> Result<usize, TransactionError> {
    let mut transaction = producer.begin().await?;
    let batch = transaction.consume(consumer).await?;
    for record in &batch.records {
        let value = record.value.as_deref().unwrap_or_default();
        let capitalized = ProducerRecord {
            key: record.key.clone(),
            ..ProducerRecord::new(output.clone(), value.to_ascii_uppercase())
        };
        transaction.send(capitalized).await?;
    }

    transaction.commit().await?;
    Ok(batch.records.len())
}
