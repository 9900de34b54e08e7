//! The clients that work while the mirror runs.

use std::cell::Cell;

use milena_client::{
    OffsetSpec, Producer, ProducerConfig, ProducerRecord, Record, TransactionConfig,
    TransactionError, TransactionalProducer,
};
use milena_types::Isolation::ReadUncommitted;
use milena_types::Offset;

use super::lab::{Lab, logs};
use crate::site::partition;

pub async fn write(lab: &Lab, is_in_use: &Cell<bool>) {
    let producer = Producer::new(&lab.east.client, ProducerConfig::default());
    while is_in_use.get() {
        for topic in ["plain", "table"] {
            let mut record = ProducerRecord::new(
                partition(topic, 0).topic,
                lab.context.world.serial().to_string(),
            )
            .key(lab.context.draw(5).to_string());
            if lab.context.draw(5) == 0 {
                record.value = None;
            }
            // The source itself is the measure, whatever it has acknowledged.
            drop(producer.send(record).await);
        }
        lab.context.pause(400).await;
    }
    producer.close().await;
}

pub async fn transact(lab: &Lab, is_in_use: &Cell<bool>) {
    lab.east
        .eventually("transactions", async || {
            let mut producer =
                TransactionalProducer::init(&lab.east.client, TransactionConfig::new("pairs"))
                    .await?;
            while is_in_use.get() {
                let mut transaction = producer.begin().await?;
                for at in &logs()[1..] {
                    let record = ProducerRecord::new(
                        at.topic.clone(),
                        lab.context.world.serial().to_string(),
                    );
                    drop(transaction.send(record.partition(at.partition)).await?);
                    lab.context.pause(500).await;
                }
                match lab.context.draw(3) {
                    0 => transaction.abort().await?,
                    _ => transaction.commit().await?,
                }
            }
            Ok::<(), TransactionError>(())
        })
        .await;
}

pub async fn consume(lab: &Lab, is_in_use: &Cell<bool>) {
    let plain = partition("plain", 0);
    let mut position = Offset::ZERO;
    while is_in_use.get() {
        position = position.max(
            lab.east
                .offset(&plain, OffsetSpec::Latest, ReadUncommitted)
                .await,
        );
        lab.east.commit(&plain, position).await;
        lab.context.pause(1_000).await;
    }
}

/// What a reader of the copy has seen, each time from the start.
pub async fn read_copy(lab: &Lab, is_in_use: &Cell<bool>) -> Vec<Vec<Record>> {
    let mut seen = Vec::new();
    while is_in_use.get() {
        seen.push(lab.west.read(&partition("plain", 0), ReadUncommitted).await);
        lab.context.pause(2_000).await;
    }
    seen
}
