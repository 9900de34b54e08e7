//! The clients that work while the backup runs.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures_util::future::join;
use milena_client::{
    Bytes, CommittedOffset, CommittedOffsets, ConfigChange, Producer, ProducerConfig,
    ProducerRecord, ScramMechanism, TransactionConfig, TransactionError, TransactionalProducer,
};
use milena_types::Offset;

use super::lab::Lab;
use crate::site::{GROUP, group_without_member, partition};

/// Each value is written to these in order: a schema, its record, and a note that it was written.
pub const CHAIN: [&str; 3] = ["_schemas", "plain", "source-offsets"];

pub const COMPACTED: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("segment.ms", "500"),
    ("delete.retention.ms", "3000"),
    ("min.cleanable.dirty.ratio", "0.01"),
];

/// An acknowledged write to the compacted topic, which cannot be its own witness.
pub struct Change {
    pub offset: i64,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub acknowledged_ms: i64,
}

pub struct Users<'a> {
    lab: &'a Lab,
    is_in_use: Cell<bool>,
    plain_end: Cell<Offset>,
    pub changes: RefCell<Vec<Change>>,
}

impl<'a> Users<'a> {
    pub async fn set_up(lab: &'a Lab) -> Users<'a> {
        for topic in CHAIN.into_iter().chain(["trimmed"]) {
            lab.east.create(topic, 1, &[]).await;
        }
        lab.east.create("pairs", 2, &[]).await;
        lab.east.create("table", 1, &COMPACTED).await;
        lab.east
            .produce(&partition("trimmed", 0), None, &["first"])
            .await
            .unwrap();

        let client = &lab.east.client;
        let setting =
            ConfigChange::Set("consumer.session.timeout.ms".to_owned(), "50000".to_owned());
        client.alter_group(GROUP, &[setting]).await.unwrap();
        client
            .set_scram_password("ann", ScramMechanism::Sha256, "secret", 4_096)
            .await
            .unwrap();
        lab.context.world.sleep(Duration::from_secs(1)).await;

        Users {
            lab,
            is_in_use: Cell::new(true),
            plain_end: Cell::new(Offset::ZERO),
            changes: RefCell::default(),
        }
    }

    pub fn stop(&self) {
        self.is_in_use.set(false);
    }

    pub async fn write(&self) {
        let transactions = self
            .lab
            .east
            .eventually("transactions", async || self.transact().await);
        join(self.produce(), transactions).await;
    }

    /// Deletes records up to the start, the middle or the end of a batch, and adds a topic.
    pub async fn administer(&self) {
        let Lab { context, east, .. } = self.lab;
        let trimmed = partition("trimmed", 0);
        while self.is_in_use.get() {
            let first = east.produce(&trimmed, None, &["a", "b"]).await.unwrap();
            context.pause(1_500).await;
            // A new leader may not know yet that the batch is committed.
            let _ = east
                .delete_records(&trimmed, first.get() + context.draw(3) as i64)
                .await;
            context.pause(1_500).await;
            if context.draw(4) == 0 {
                east.create("late", 2, &[]).await;
            }
        }
    }

    async fn produce(&self) {
        let Lab { context, east, .. } = self.lab;
        let producer = Producer::new(&east.client, ProducerConfig::default());
        let send = async |record| {
            producer
                .send(record)
                .await
                .unwrap()
                .await
                .unwrap()
                .offset
                .unwrap()
        };

        while self.is_in_use.get() {
            let value = context.world.serial().to_string();
            for topic in CHAIN {
                let offset = send(ProducerRecord::new(
                    partition(topic, 0).topic,
                    value.clone(),
                ))
                .await;
                if topic == "plain" {
                    self.plain_end.set(offset.next());
                }
            }

            let mut record = ProducerRecord::new(partition("table", 0).topic, value)
                .key(context.draw(8).to_string());
            record.value.take_if(|_| context.draw(4) == 0);
            let change = Change {
                offset: send(record.clone()).await.get(),
                key: record.key,
                value: record.value,
                acknowledged_ms: context.users.clock.wall().get(),
            };
            self.changes.borrow_mut().push(change);
            context.pause(300).await;
        }
    }

    /// Each transaction writes its label to both partitions of `pairs`, and into a group's offset.
    async fn transact(&self) -> Result<(), TransactionError> {
        let Lab { context, east, .. } = self.lab;
        let mut config = TransactionConfig::new("pairs");
        config.max_version = 1 + context.draw(2) as i16;
        let mut producer = TransactionalProducer::init(&east.client, config).await?;
        let group = group_without_member();

        while self.is_in_use.get() {
            let label = context.world.serial().to_string();
            let mut transaction = producer.begin().await?;
            for at in [partition("pairs", 0), partition("pairs", 1)] {
                let record = ProducerRecord::new(at.topic, label.clone()).partition(at.partition);
                drop(transaction.send(record).await?);
            }

            let mut position = CommittedOffset::new(self.plain_end.get());
            position.metadata = label;
            transaction
                .send_offsets(
                    &group,
                    &CommittedOffsets::from([(partition("plain", 0), position)]),
                )
                .await?;
            // Commits come in bursts, so that a cut often meets one.
            if context.draw(8) == 0 {
                context.pause(1_000).await;
            }
            match context.draw(4) {
                0 => transaction.abort().await?,
                _ => transaction.commit().await?,
            }
        }
        Ok(())
    }
}
