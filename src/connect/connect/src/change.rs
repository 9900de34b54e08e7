//! Changes the configurations from any worker. The transactional id of Kafka Connect's leader
//! serves as a lock: a worker takes it, reads the topic to its end, decides, and commits unless
//! another worker has taken it since.

use std::time::Duration;

use milena_client::{ProducerRecord, TransactionConfig, TransactionError, TransactionalProducer};
use milena_connect_api::{Error, Result};
use milena_probe::reachable;

use crate::assignment::TaskId;
use crate::failure::{Failure, unavailable};
use crate::inner::Inner;
use crate::store::Entry;
use crate::store::configs::{self, Configs};

/// No attempt begins after this time.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// What to do, in this order.
#[derive(Default)]
pub(crate) struct Change {
    /// The tasks whose producers are fenced.
    pub fence: Vec<TaskId>,
    /// Records of the configuration topic.
    pub entries: Vec<Entry>,
    /// Records of other topics, which are committed together with those.
    pub others: Vec<ProducerRecord>,
}

impl From<Vec<Entry>> for Change {
    fn from(entries: Vec<Entry>) -> Change {
        Change {
            entries,
            ..Change::default()
        }
    }
}

impl Change {
    /// Fences all tasks of `connector` that may have a producer, and allows `tasks` new ones.
    pub fn fencing(configs: &Configs, connector: &str, tasks: usize) -> Change {
        let before = configs
            .fencing
            .get(connector)
            .map_or(0, |fencing| fencing.tasks);

        let mut fence = Vec::new();
        for task in 0..before {
            fence.push(TaskId {
                connector: connector.to_owned(),
                task,
            });
        }

        Change {
            fence,
            entries: vec![configs::fenced(connector, tasks)],
            others: Vec::new(),
        }
    }
}

impl Inner {
    /// The same as in Kafka Connect, so that each fences the tasks of the other.
    pub fn transactional_id(&self, task: &TaskId) -> String {
        format!("{}-{task}", self.config.group)
    }

    /// Carries out what `decide` returns for the newest configurations. It may be called several
    /// times.
    pub async fn change<T, E: From<Error>>(
        &self,
        decide: impl Fn(&Configs) -> std::result::Result<(Change, T), E>,
    ) -> std::result::Result<T, E> {
        let deadline = self.runtime.clock.now().after(CHANGE_TIMEOUT);
        let turn = self
            .runtime
            .timeout(CHANGE_TIMEOUT, self.changing.lock())
            .await;
        let _turn = turn.map_err(|_| unavailable("earlier changes are waiting for the brokers"))?;

        loop {
            let lock = self.lock().await?;
            self.configs.synchronize().await?;
            let (change, result) = self.configs.with(|configs| decide(configs))?;

            for task in &change.fence {
                self.client
                    .fence_producer(&self.transactional_id(task))
                    .await
                    .map_err(Failure::into_error)?;
            }

            let mut records = Vec::new();
            for entry in change.entries {
                records.push(self.configs.record(entry));
            }
            records.extend(change.others);

            match self.commit(lock, records).await {
                Ok(()) => {
                    self.changed.raise();
                    return Ok(result);
                }
                // The change may have been committed, so it must not be tried again.
                Err(error @ TransactionError::InDoubt(_)) => return Err(error.into_error().into()),
                Err(error) if error.is_temporary() && self.runtime.clock.now() < deadline => {
                    reachable!("connect: a change of the configurations was tried again");
                }
                Err(error) => return Err(error.into_error().into()),
            }

            // The pause is random, so that two workers do not keep taking the lock from each other.
            let pause = Duration::from_millis(self.runtime.random_below(500));
            self.runtime.sleep(pause).await;
        }
    }

    /// Takes the lock. Without exactly-once support there is none, since the brokers may have no
    /// transactions. The last change wins then.
    async fn lock(&self) -> Result<Option<TransactionalProducer>> {
        if !self.config.exactly_once {
            return Ok(None);
        }

        let mut config = TransactionConfig::new(&format!("connect-cluster-{}", self.config.group));
        config.timeout = Duration::from_secs(10);
        TransactionalProducer::init(&self.client, config)
            .await
            .map(Some)
            .map_err(Failure::into_error)
    }

    /// Writes `records`, in a transaction if there is a `lock`, and reads back the configurations.
    async fn commit(
        &self,
        lock: Option<TransactionalProducer>,
        records: Vec<ProducerRecord>,
    ) -> std::result::Result<(), TransactionError> {
        let deliveries = match lock {
            Some(mut producer) => {
                let mut transaction = producer.begin().await?;
                let mut deliveries = Vec::new();
                for record in records {
                    deliveries.push(transaction.send(record).await?);
                }

                transaction.commit().await?;
                deliveries
            }
            None => self.configs.send(records).await?,
        };

        for delivery in deliveries {
            let delivered = delivery.await?;
            if delivered.partition.topic == *self.configs.name()
                && let Some(offset) = delivered.offset
            {
                // The change is made even if it cannot be read yet.
                let _ = self
                    .configs
                    .read_to(delivered.partition.partition, offset.next())
                    .await;
            }
        }

        Ok(())
    }
}
