//! Writes the records that a sink cannot use to its dead-letter topic, as they were read.

use milena_client::state_topic::{find_topic, replication_factor};
use milena_client::{Delivery, Header, NewTopic, Producer, ProducerRecord, Record, TopicName};
use milena_connect_api::{Config, Error, Origin, Result};

use super::Task;
use super::codec::Rejection;
use crate::clients::ClientSettings;
use crate::failure::Failure;
use crate::keys::DEAD_LETTERS;
use crate::security::Role;
use crate::store::ensure_topic;

pub(super) struct DeadLetters {
    topic: TopicName,
    producer: Producer,
    adds_context: bool,
    sent: Vec<Delivery>,
}

impl DeadLetters {
    /// `None` if the connector names no topic. Creates the topic if it is missing.
    pub async fn open(
        task: &Task,
        config: &Config,
        settings: &ClientSettings,
    ) -> Result<Option<DeadLetters>> {
        let Some(name) = config.get(DEAD_LETTERS).filter(|name| !name.is_empty()) else {
            return Ok(None);
        };

        let topic = TopicName::new(name).map_err(|error| Error::Fatal(error.to_string()))?;
        let client = task
            .worker
            .client_of(Role::Producer, config, &settings.producer_client)
            .await?;
        let admin = match Role::Admin.security(&task.worker.config.values, config) {
            Some(_) => task.worker.admin_of(config).await?,
            None => client.clone(),
        };

        let existing = find_topic(&admin, &topic).await;
        if existing.map_err(Failure::into_error)?.is_none() {
            let chosen = config
                .parse("errors.deadletterqueue.topic.replication.factor")
                .ok();
            let factor = replication_factor(&admin, chosen)
                .await
                .map_err(Failure::into_error)?;
            ensure_topic(&admin, NewTopic::new(name, 1, factor)).await?;
        }

        Ok(Some(DeadLetters {
            topic,
            producer: Producer::new(&client, settings.producer.clone()),
            adds_context: config.flag("errors.deadletterqueue.context.headers.enable"),
            sent: Vec::new(),
        }))
    }

    pub async fn send(
        &mut self,
        task: &Task,
        origin: &Origin,
        raw: &Record,
        why: &Rejection,
    ) -> Result<()> {
        let mut headers = raw.headers.clone();
        if self.adds_context {
            let reason = task.presentable(&why.error.to_string());
            let context = [
                ("topic", origin.topic.to_string()),
                ("partition", origin.partition.to_string()),
                ("offset", origin.offset.to_string()),
                ("connector.name", task.id.connector.clone()),
                ("task.id", task.id.task.to_string()),
                ("stage", why.stage.to_owned()),
                ("class.name", why.class.clone()),
                (
                    "exception.class.name",
                    "org.apache.kafka.connect.errors.DataException".to_owned(),
                ),
                ("exception.message", reason.clone()),
                ("exception.stacktrace", reason),
            ];

            headers.extend(context.map(|(name, value)| Header {
                key: format!("__connect.errors.{name}").into(),
                value: Some(value.into()),
            }));
        }

        let record = ProducerRecord {
            topic: self.topic.clone(),
            partition: None,
            timestamp: Some(raw.timestamp).filter(|timestamp| timestamp.get() >= 0),
            key: raw.key.clone(),
            value: raw.value.clone(),
            headers,
        };

        let delivery = self.producer.send(record).await;
        self.sent.push(delivery.map_err(Failure::into_error)?);
        task.counters.dead_letters.inc();
        Ok(())
    }

    /// Waits until all are stored. Offsets are committed only afterwards, so no record is lost.
    pub async fn flush(&mut self) -> Result<()> {
        for delivery in self.sent.drain(..) {
            delivery.await.map_err(Failure::into_error)?;
        }
        Ok(())
    }
}
