//! An application with `milena-client`'s transactional producer, on a machine of its own. It writes
//! new records, or processes those of others as a member of a group.

use std::time::Duration;

use milena_client::{
    Assignor, CommittedOffset, Consumer, ConsumerConfig, GroupProtocol, ProducerConfig,
    Transaction, TransactionConfig, TransactionError, TransactionalProducer,
};
use milena_world::{Node, start};

use super::{AGAIN, Actor, REQUEST, number_of};
use crate::observation::OfTransaction;
use crate::plan::transactions::{INPUT, KEYED, OUTPUT, PRODUCER};
use crate::workload::RunContext;

/// The group of the applications that process records.
pub(crate) const GROUP: &str = "processors";
/// The names of the machines begin with this.
const MACHINE: &str = "txn";
/// `session.timeout.ms`.
const SESSION: Duration = Duration::from_secs(1);
/// The most records of a large transaction.
const BULK_RECORDS: u64 = 80;

/// What an application does.
#[derive(Clone)]
pub(crate) struct Application {
    pub(crate) config: TransactionConfig,
    /// Whether it reads, processes and writes.
    pub(crate) processes: bool,
    /// Whether it writes large transactions with many keys, if it does not process.
    pub(crate) is_bulk: bool,
    /// Whether it reads with the classic group protocol.
    pub(crate) is_classic: bool,
    /// The longest pause in a transaction and between two.
    pub(crate) pause_us: u64,
}

/// The settings of a producer.
pub(crate) fn config(id: &str, timeout: Duration) -> TransactionConfig {
    let mut config = TransactionConfig::new(id);
    config.timeout = timeout;

    config.producer = ProducerConfig {
        batch_bytes: 300,
        request_timeout: REQUEST / 2,
        retry_backoff: Duration::from_millis(20),
        retry_backoff_max: Duration::from_millis(300),
        ..ProducerConfig::default()
    };

    config
}

/// The machines of all applications so far.
pub(crate) fn machines(context: &RunContext) -> impl Iterator<Item = Node> + use<> {
    context
        .cluster
        .world
        .nodes()
        .into_iter()
        .filter(|node| node.name().starts_with(MACHINE))
}

impl Application {
    /// Starts it on a new machine. It runs until it is killed or fenced.
    pub(crate) fn boot(self, context: &RunContext) -> Node {
        let machine = context
            .cluster
            .world
            .node(&format!("{MACHINE}{}", machines(context).count()));
        let context = context.clone();
        let own = machine.clone();
        machine.boot(start(move |runtime| {
            self.clone().run(Actor::on(&context, &runtime, own.clone()))
        }));
        machine
    }

    async fn run(self, actor: Actor) {
        let mut producer = loop {
            let init = TransactionalProducer::init(&actor.client, self.config.clone());
            match actor.timed(init).await {
                Ok(producer) => break producer,
                Err(_) => actor.runtime.sleep(AGAIN).await,
            }
        };

        let mut consumer = self.processes.then(|| consumer(&actor, self.is_classic));
        while self.processes || !actor.is_over() {
            let transaction = match actor.timed(producer.begin()).await {
                Ok(transaction) => transaction,
                Err(TransactionError::Fenced { .. }) => {
                    return actor.did("transactional-producer: fenced");
                }
                Err(_) => {
                    actor.runtime.sleep(AGAIN).await;
                    continue;
                }
            };

            let number = actor.begin(&self.config.id);
            let result = self
                .transact(&actor, transaction, number, consumer.as_mut())
                .await;
            match result {
                Ok(()) => {}
                Err(TransactionError::InDoubt(_)) => actor.did("transactional-producer: in doubt"),
                Err(error) => {
                    if matches!(error, TransactionError::Rebalanced) {
                        actor.did("transactional-producer: rebalanced");
                    }
                    actor.report(OfTransaction::Failed(number, error.to_string()));
                    actor.runtime.sleep(AGAIN).await;
                }
            }

            if actor.one_in(2) {
                actor.pause(self.pause_us * 2).await;
            }
        }
    }

    async fn transact(
        &self,
        actor: &Actor,
        mut transaction: Transaction<'_>,
        number: u64,
        consumer: Option<&mut Consumer>,
    ) -> Result<(), TransactionError> {
        match consumer {
            Some(consumer) => process(actor, &mut transaction, number, consumer).await?,
            None if self.is_bulk => {
                for _ in 0..=actor.runtime.random_below(BULK_RECORDS) {
                    transaction.send(actor.bulk_record(number)).await?;
                }
            }
            None => {
                for tp in actor.some_partitions() {
                    let (_, record) = actor.record(number, tp, None);
                    transaction.send(record).await?;
                }
            }
        }

        actor.pause(self.pause_us).await;
        match actor.runtime.random_below(10) {
            0 => drop(transaction),
            1 => actor.timed(transaction.abort()).await?,
            _ => {
                actor.report(OfTransaction::Committing(number));
                actor.timed(transaction.commit()).await?;
                actor.report(OfTransaction::Committed(number));
                actor.did(if self.processes {
                    "transactional-producer: processed"
                } else {
                    PRODUCER
                });
            }
        }

        Ok(())
    }
}

/// Writes a result for each record of one batch or more.
async fn process(
    actor: &Actor,
    transaction: &mut Transaction<'_>,
    number: u64,
    consumer: &mut Consumer,
) -> Result<(), TransactionError> {
    let mut next = Some(transaction.consume(consumer).await?);
    while let Some(batch) = next.take() {
        for record in &batch.records {
            let (_, result) = actor.record(number, OUTPUT, Some(number_of(record)));
            transaction.send(result).await?;
        }

        if let Some(member) = consumer.group_metadata()
            && let Some(last) = batch.records.last()
            && actor.one_in(10)
        {
            // otherwise only a commit that fails would leave the group with offsets to abort
            let offset = CommittedOffset::new(last.offset.next());
            let offsets = [(batch.partition.clone(), offset)].into();
            transaction.send_offsets(&member, &offsets).await?;
            return Err(TransactionError::Cancelled);
        }

        if actor.one_in(2)
            && let Ok(more) = actor
                .runtime
                .timeout(AGAIN, transaction.consume(consumer))
                .await
        {
            next = Some(more?);
        }
    }

    let (_, keyed) = actor.record(number, KEYED, None);
    transaction.send(keyed).await?;
    Ok(())
}

fn consumer(actor: &Actor, is_classic: bool) -> Consumer {
    let is_eager = actor.context.cluster.plan().seed.is_multiple_of(2);
    let assignor = if is_eager {
        Assignor::Range
    } else {
        Assignor::CooperativeSticky
    };
    let config = ConsumerConfig {
        session_timeout: SESSION,
        heartbeat_interval: SESSION / 4,
        max_poll_interval: SESSION * 3,
        assignors: vec![assignor],
        max_batch_records: 20,
        ..ConsumerConfig::transactional(GROUP)
    };
    let protocol = if is_classic {
        GroupProtocol::Classic
    } else {
        GroupProtocol::Consumer { assignor: None }
    };

    let consumer = Consumer::with_protocol(&actor.client, config, protocol);
    consumer
        .subscribe([INPUT[0].topic_name()])
        .expect("the settings are valid");
    consumer
}
