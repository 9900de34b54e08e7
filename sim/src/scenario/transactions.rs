//! Commands for transactions. A producer may also consume, and then commits its offsets with its
//! records.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_client::{
    Client, Consumer, ConsumerConfig, ProducerRecord, Transaction, TransactionConfig,
    TransactionError, TransactionalProducer,
};

use super::applications::{self, Context};
use super::clients::{ask, failed, outcome_line, record_lines};
use super::cluster::{Failed, Output, ScenarioCluster, partition};
use super::groups::{listed, with_short_session};
use super::history::{Received, Sent};
use super::orders::{Orders, Role};
use super::words::Command;

/// How long `consume` waits for records. A dead member of the group is gone by then.
const CONSUME_TIME: Duration = Duration::from_secs(20);

pub(super) async fn begin(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(0);
    let id = command.get("id", name.to_owned());
    let role = Role::Producer(id.clone());

    match cluster.applications.get(name) {
        Some(running) if command.keys.contains_key("id") && running.role != role => {
            return Err(Failed(format!("{name} runs, and cannot take another id")));
        }
        Some(_) => {}
        None => {
            let mut config = TransactionConfig::new(&id);
            config.timeout = command.span("timeout", config.timeout);
            applications::start(cluster, name, role, |context, orders| {
                run_producer(context, config, orders)
            })?;
        }
    }

    applications::order(cluster, command).await
}

/// Takes over the transactional id, and runs one transaction after the other.
async fn run_producer(context: Context, config: TransactionConfig, mut orders: Orders) {
    let mut producer = TransactionalProducer::init(&context.client, config).await;
    let mut consumer = None;

    while let Some(order) = orders.recv().await {
        if order.command.verb != "begin" {
            order.answer("failed: no transaction is open");
            continue;
        }

        let begun = match &mut producer {
            Ok(producer) => producer.begin().await,
            Err(error) => Err(error.clone()),
        };
        match begun {
            Ok(transaction) => {
                order.answer("");
                run_transaction(&context, transaction, &mut consumer, &mut orders).await;
            }
            Err(error) => order.answer(failed(&error)),
        }
    }
}

/// A consumer with the name of its group.
type Member = (Consumer, String);

/// What a transaction has done. It counts only once the transaction has committed.
#[derive(Default)]
struct Work {
    sent: Vec<Sent>,
    consumed: Vec<Received>,
}

/// Takes commands until one of them ends the transaction.
async fn run_transaction(
    context: &Context,
    mut transaction: Transaction<'_>,
    consumer: &mut Option<Member>,
    orders: &mut Orders,
) {
    let text = |result: Result<String, TransactionError>| match result {
        Ok(text) => text,
        Err(error) => failed(&error),
    };

    let mut work = Work::default();
    while let Some(order) = orders.recv().await {
        let command = &order.command;
        let result = match command.verb.as_str() {
            "send" => send(context, &mut transaction, command, &mut work).await,
            "consume" => consume(context, &mut transaction, consumer, command, &mut work).await,
            "commit" => {
                let ended = transaction.commit().await;
                if ended.is_ok() {
                    let mut history = context.history.lock();
                    history.sent.extend(work.sent);
                    if let Some((_, group)) = consumer {
                        history.add_processed(group, work.consumed);
                    }
                }
                return order.answer(text(ended.map(|()| "committed".to_owned())));
            }
            "abort" => {
                let ended = transaction.abort().await;
                return order.answer(text(ended.map(|()| "aborted".to_owned())));
            }
            _ => Ok("failed: a transaction is open".to_owned()),
        };
        order.answer(text(result));
    }
}

async fn send(
    context: &Context,
    transaction: &mut Transaction<'_>,
    command: &Command,
    work: &mut Work,
) -> Result<String, TransactionError> {
    let tp = partition(command.word(1)).expect("checked when it was read");
    context.history.lock().partitions.insert(tp.clone());

    let mut lines = Vec::new();
    for value in &command.words[2..] {
        let record = ProducerRecord::new(tp.topic.clone(), value.clone().into_bytes());
        let delivery = transaction.send(record.partition(tp.partition)).await?;
        let outcome = delivery.await;
        lines.push(outcome_line(command.word(1), Some(&outcome)));
        work.sent.push(Sent {
            client: context.name.clone(),
            partition: tp.clone(),
            value: value.clone(),
            outcome: Arc::new(Mutex::new(Some(outcome))),
        });
    }
    Ok(lines.join("\n"))
}

/// Reads the next records. The consumer keeps the group and the topic of its first use.
async fn consume(
    context: &Context,
    transaction: &mut Transaction<'_>,
    consumer: &mut Option<Member>,
    command: &Command,
    work: &mut Work,
) -> Result<String, TransactionError> {
    let client = &context.client;
    let (consumer, _) = match consumer {
        Some(consumer) => consumer,
        None => {
            let group = command.get("group", String::new());
            let config = ConsumerConfig::transactional(&group);
            let new = Consumer::new(client, with_short_session(config));
            new.subscribe([command.word(1)])?;
            consumer.insert((new, group))
        }
    };

    let batch = transaction.consume(consumer);
    let Ok(batch) = client.runtime().timeout(CONSUME_TIME, batch).await else {
        return Ok("nothing new".to_owned());
    };

    let batch = batch?;
    let records = context.history.lock().add_read(&context.name, &batch);
    work.consumed.extend(records);
    Ok(record_lines(&batch).join("\n"))
}

/// The state of a transactional id at its coordinator.
pub(super) async fn show(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let id = command.word(1).to_owned();
    let call = async move |client: Client| {
        let described = client.describe_transaction(&id).await?;
        let mut text = format!(
            "{}, producer {} epoch {}",
            described.state, described.producer_id, described.producer_epoch
        );
        if !described.partitions.is_empty() {
            text.push_str(&format!(", in {}", listed(&described.partitions)));
        }
        Ok(text)
    };
    ask(cluster, command, call).await
}
