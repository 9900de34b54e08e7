//! Sets up a share group with its topics, and writes jobs for it: plainly or in transactions, while
//! the topic is compacted or its first records are deleted.

use std::time::Duration;

use milena_client::{
    Client, ConfigChange, Isolation, OffsetSpec, Producer, ProducerRecord, TransactionError,
    TransactionalProducer,
};
use milena_runtime::Runtime;
use milena_types::Offset;

use super::{configure_patient_group, lossy};
use crate::plan::PlanPartition;
use crate::plan::queues::{
    Cleanup, JOB_TOPICS, JobSource, LOSSY_GROUP, QUEUE, Queue, QueueArgs, SHARED_TOPIC, SharedTopic,
};
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::application::config;
use crate::workload::transaction::{AGAIN, Actor, named};

/// The timeout of a transaction.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(2);
/// The size of the segments of a topic that is cleaned. The largest batch fits into one.
const SEGMENT_BYTES: u64 = 600;
/// The largest batch of dead letters. It has room for two, so most writes need several batches.
const LETTER_BYTES: u64 = 800;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: QUEUE,
    what: "sets up a share group with its topics, and writes jobs in bursts",
    guarantees: &["Q4", "Q5", "Q6", "Q8"],
    ..performed_by!(run)
};

/// The operation that changes the topic of a queue. It holds for the whole run.
pub(crate) const SHARE: Operation = Operation {
    name: SHARED_TOPIC,
    what: "lets the first queue take its jobs from the topic of producers or transactions",
    guarantees: &["Q6", "Q8"],
    ..performed_by!(count_shared_topic)
};

arguments! {
    pub(crate) struct SharedTopicArgs {
        of: SharedTopic,
    }
}

async fn count_shared_topic(context: RunContext, _: Runtime, _: SharedTopicArgs) {
    if context
        .cluster
        .plan()
        .queues()
        .iter()
        .any(Queue::shares_topic)
    {
        context.cluster.did(SHARED_TOPIC);
    }
}

async fn run(context: RunContext, runtime: Runtime, args: QueueArgs) {
    let queue = context.cluster.plan().queue(args.queue);

    let source = Source {
        actor: Actor::new(&context, &runtime),
        queue: queue.expect("the plan has this operation"),
        args,
    };
    if source.queue.shares_topic() {
        source.create_letters().await;
    } else {
        source.create_topic().await;
        source.create_letters().await;
        source.write_jobs().await;
    }

    source.actor.did(QUEUE);
    context
        .progress
        .producer_ends(JOB_TOPICS + source.queue.number);
}

struct Source {
    actor: Actor,
    queue: Queue,
    args: QueueArgs,
}

impl Source {
    async fn create_topic(&self) {
        let Source { actor, queue, .. } = self;
        configure_group(&actor.client, &actor.runtime, queue).await;

        let mut configs = vec![("retention.ms", "-1".to_owned())];
        if self.args.cleanup != Cleanup::None {
            configs.push(("internal.segment.bytes", SEGMENT_BYTES.to_string()));
        }
        if queue.is_compacted {
            configs.push(("cleanup.policy", "compact".to_owned()));
            configs.push(("min.cleanable.dirty.ratio", "0".to_owned()));
        }
        let last = queue.partitions().last().expect("a queue has a partition");
        actor.create(last, &configs).await;
    }

    async fn create_letters(&self) {
        let Source { actor, queue, .. } = self;
        if queue.has_letters {
            let configs = [
                ("errors.deadletterqueue.group.enable", "true".to_owned()),
                ("max.message.bytes", LETTER_BYTES.to_string()),
                ("retention.ms", "-1".to_owned()),
            ];
            actor.create(queue.letters(), &configs).await;
        }
    }

    /// The model knows which jobs the log has, so a write may fail.
    async fn write_jobs(&self) {
        let actor = &self.actor;
        let config = config(&format!("jobs{}", self.queue.number), TRANSACTION_TIMEOUT);
        let plain = Producer::new(&actor.client, config.producer.clone());
        let mut transactional = None;

        let mut next = 0;
        while next < self.args.jobs && !actor.context.progress.is_over() {
            let end = self.args.jobs.min(next + self.args.burst.max(1));
            let jobs: Vec<ProducerRecord> = (next..end).map(|number| self.job(number)).collect();
            next = end;

            if self.args.source == JobSource::Plain {
                for job in jobs {
                    drop(plain.send(job).await);
                }
            } else {
                if transactional.is_none() {
                    let init = TransactionalProducer::init(&actor.client, config.clone());
                    transactional = init.await.ok();
                }
                if let Some(producer) = &mut transactional
                    && let Err(TransactionError::Fenced { .. }) =
                        self.transact(producer, jobs).await
                {
                    transactional = None;
                }
            }

            if self.args.cleanup == Cleanup::Delete && actor.one_in(4) {
                self.delete_records().await;
            }
            actor.pause(self.args.pause_us * 2).await;
        }

        plain.close().await;
    }

    /// Writes `jobs` in a transaction, which stays open for a moment and is often aborted.
    async fn transact(
        &self,
        producer: &mut TransactionalProducer,
        jobs: Vec<ProducerRecord>,
    ) -> Result<(), TransactionError> {
        let mut transaction = producer.begin().await?;
        let mut last = None;
        for job in jobs {
            last = Some(transaction.send(job).await?);
        }

        // An abort would drop the records that were not sent yet.
        if let Some(delivery) = last {
            delivery.await?;
        }
        self.actor.pause(20_000).await;

        if self.actor.one_in(3) {
            transaction.abort().await
        } else {
            transaction.commit().await
        }
    }

    /// Deletes some of the records of a partition, whether the group has finished them or not.
    async fn delete_records(&self) {
        let actor = &self.actor;
        let tp = self.any_partition();
        let topic = tp.topic();
        let isolation = Isolation::ReadCommitted;
        let latest = actor
            .client
            .list_offsets(&topic, tp.index(), OffsetSpec::Latest, isolation);
        let Ok(latest) = latest.await else {
            return;
        };

        let kept = actor.runtime.random_below(20) as i64;
        let to = latest.offset.plus(-kept).max(Offset::ZERO);
        actor.context.progress.delete(tp, to);
        drop(actor.client.delete_records(&[(named(tp), to)].into()).await);
    }

    /// A job has its number as its value. Some have no key, where the topic allows that.
    fn job(&self, number: u64) -> ProducerRecord {
        let tp = self.any_partition();
        let job = ProducerRecord::new(tp.topic(), number.to_string()).partition(tp.index());
        if !self.queue.is_compacted && self.actor.one_in(10) {
            return job;
        }

        let key = self.actor.runtime.random_below(self.args.keys.max(1));
        job.key(key.to_string())
    }

    fn any_partition(&self) -> PlanPartition {
        let partitions: Vec<PlanPartition> = self.queue.partitions().collect();
        partitions[self.actor.runtime.random_below(partitions.len() as u64) as usize]
    }
}

/// Configures the share group of `topic`, if it has one. Whoever creates a topic that a queue may
/// share calls this first.
pub(crate) async fn configure_group_of(
    context: &RunContext,
    client: &Client,
    runtime: &Runtime,
    topic: u16,
) {
    if topic == lossy::TOPIC && lossy::is_in(context.cluster.plan()) {
        configure_patient_group(client, runtime, LOSSY_GROUP, "earliest").await;
    }
    for queue in context.cluster.plan().queues() {
        if queue.topic() == topic {
            configure_group(client, runtime, &queue).await;
        }
    }
}

/// The settings of the group come before its topic in the metadata log. So a broker that knows the
/// topic knows them too, and no record is delivered under the defaults.
async fn configure_group(client: &Client, runtime: &Runtime, queue: &Queue) {
    let group = queue.group_id();
    let settings = group_settings(queue);
    while client.alter_group(&group, &settings).await.is_err() {
        runtime.sleep(AGAIN).await;
    }
}

fn group_settings(queue: &Queue) -> Vec<ConfigChange> {
    let millis = |span: Duration| span.as_millis().to_string();
    let isolation = if queue.reads_committed {
        "read_committed"
    } else {
        "read_uncommitted"
    };
    let first_backoff = queue.backoff_after(1);
    let last_backoff = queue.backoff_after(i16::MAX);

    let mut settings = vec![
        ("share.auto.offset.reset", "earliest".to_owned()),
        ("share.isolation.level", isolation.to_owned()),
        ("share.record.lock.duration.ms", millis(queue.lock)),
        (
            "share.delivery.count.limit",
            queue.delivery_limit.to_string(),
        ),
        ("share.key.ordering.enable", queue.orders_by_key.to_string()),
        ("share.retry.backoff.ms", millis(first_backoff)),
        ("share.retry.backoff.max.ms", millis(last_backoff)),
    ];
    if queue.has_letters {
        let topic = queue.letters().topic_name();
        let copies = queue.copies_records.to_string();
        settings.push(("errors.deadletterqueue.topic.name", topic));
        settings.push(("errors.deadletterqueue.copy.record.enable", copies));
    }

    let set = |(key, value): (&str, String)| ConfigChange::Set(key.to_owned(), value);
    settings.into_iter().map(set).collect()
}
