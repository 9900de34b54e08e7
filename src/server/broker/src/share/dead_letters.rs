//! Writes dead letters (KIP-1191), as a producer with `acks=all`. A write that fails is repeated as
//! a whole, so a record can get two letters, but never none.

use std::sync::Arc;

use milena_batch::{Record, StoredBatch};
use milena_config::TopicConfig;
use milena_metadata::Topic;
use milena_probe::sometimes;
use milena_security::acl::{Authorizer, DeadLetterRoute};
use milena_share::partition::DeadLetters;
use milena_types::{ErrorCode, Isolation, Offset, TopicName};

use super::delivery::Delivery;
use super::letter_batches::LetterBatches;
use super::log_batches::{self, ReadBatch, Wanted};
use crate::controller::auto_topic_creation::AutoTopicCreation;
use crate::partition::read::Readable;
use crate::snapshot::Snapshot;
use crate::topic_writer::TopicWriter;

/// The largest batch of letters, if their topic allows it.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// Writes the dead letters of all share groups on a broker.
pub(crate) struct DeadLetterWriter {
    pub(crate) producer: TopicWriter,
    pub(crate) topic_creation: AutoTopicCreation,
    pub(crate) authorizer: Option<Authorizer>,
}

impl DeadLetterWriter {
    /// Returns once all `letters` are committed. Fails with a sentence for the operator.
    pub(super) async fn write(
        &self,
        delivery: &Delivery,
        letters: &[DeadLetters],
    ) -> Result<(), String> {
        let shares = &delivery.shares;
        let snapshot = shares.metadata.snapshot().await;
        let config = snapshot.group_config(&delivery.group_id);
        let name = config.share.dead_letter_topic.as_deref();
        let name = name.ok_or("the group has no dead-letter topic any more")?;
        let (topic, settings) = self.topic(&snapshot, name).await?;
        let copies_records =
            config.share.copies_dead_letters && self.may_copy(&snapshot, delivery, name);

        let source = &delivery.partition.name;
        let now = shares.runtime.clock.wall();
        let max_bytes = settings.max_message_bytes.min(BATCH_BYTES_MAX);
        let mut batches = LetterBatches::new(&delivery.group_id, source, now, max_bytes);

        let mut count = 0;
        for range in letters {
            let mut offset = range.first_offset;
            while offset <= range.last_offset {
                let (records, last) = if copies_records {
                    source_records(delivery, offset, range.last_offset).await?
                } else {
                    (Vec::new(), range.last_offset)
                };

                let mut records = records.iter().peekable();
                while offset <= last {
                    let record = records.next_if(|record| record.offset == offset);
                    batches.add(range, offset, record);
                    offset = offset.next();
                    count += 1;

                    if batches.has_full_batch() {
                        self.producer
                            .send(topic, source.partition, batches.take())
                            .await?;
                    }
                }
            }
        }

        self.producer
            .send(topic, source.partition, batches.take())
            .await?;
        shares.counters.letters.inc_by(count);
        Ok(())
    }

    /// Whether the letters in `target` may have the keys and values of their records.
    fn may_copy(&self, snapshot: &Snapshot, delivery: &Delivery, target: &str) -> bool {
        let Some(authorizer) = &self.authorizer else {
            return true;
        };

        let route = DeadLetterRoute {
            group: delivery.group_id.as_str(),
            source: delivery.partition.name.topic.as_str(),
            target,
        };
        let Some(user) = route.leaks_to(authorizer, snapshot.image.acls()) else {
            return true;
        };

        tracing::warn!(
            group = %delivery.group_id,
            partition = %delivery.partition.name,
            "dead letters get no keys and values, because {:?} may alter the group's settings and \
             read {target}, but may not read {}",
            user.as_str(),
            route.source
        );
        false
    }

    /// The topic called `name`, if it may get dead letters. Whoever can configure a group must not
    /// be able to make the broker write to any topic.
    async fn topic<'a>(
        &self,
        snapshot: &'a Snapshot,
        name: &str,
    ) -> Result<(&'a Topic, &'a Arc<TopicConfig>), String> {
        let rules = &snapshot.config.dead_letters;
        let valid = TopicName::new(name)
            .ok()
            .filter(|_| !name.starts_with("__"));
        let valid = valid.ok_or_else(|| format!("{name:?} cannot name a dead-letter topic"))?;
        if !name.starts_with(&rules.topic_prefix) {
            return Err(format!(
                "the name of topic {name} does not start with \
                 errors.deadletterqueue.topic.name.prefix, which is {:?}",
                rules.topic_prefix
            ));
        }

        let Ok(topic) = snapshot.topic_named(name) else {
            if rules.creates_topics {
                self.topic_creation.begin_for_dead_letters(valid).await;
                return Err(format!("topic {name} is being created"));
            }
            return Err(format!("topic {name} does not exist"));
        };

        let settings = snapshot.settings.get(&topic.id);
        let settings = settings.filter(|settings| settings.accepts_dead_letters);
        let settings = settings.ok_or_else(|| {
            format!("topic {name} does not have errors.deadletterqueue.group.enable=true")
        })?;
        Ok((topic, settings))
    }
}

/// The records from `first` on in one batch of the log, and the last offset that they stand for, at
/// most `last`. An offset has no record if retention or compaction has removed it.
async fn source_records(
    delivery: &Delivery,
    first: Offset,
    last: Offset,
) -> Result<(Vec<Record>, Offset), String> {
    let readable = delivery.partition.readable(delivery.leader_epoch).await;
    let readable = readable.map_err(|code| format!("the log cannot be read: {}", code.name()))?;

    let log_start = readable.view.log_start_offset.offset();
    if first < log_start {
        sometimes!("a record was deleted before its dead letter was written");
        return Ok((Vec::new(), last.min(log_start.plus(-1))));
    }

    let wanted = Wanted {
        from: first,
        up_to: first.next(),
        limit: readable.high_watermark.offset(),
        max_bytes: 0,
        at_least_one_batch: true,
        isolation: Isolation::ReadUncommitted,
    };
    let mut batches = if first < readable.view.local_start() {
        let read = read_remote(delivery, &readable, &wanted).await;
        read.map_err(|code| format!("the object store cannot be read: {}", code.name()))?
    } else {
        let read = log_batches::read(&readable.view, &wanted).await;
        read.map_err(|error| error.to_string())?
    };
    let Some(batch) = batches.pop() else {
        return Ok((Vec::new(), last));
    };

    let last = last.min(batch.offsets.last_offset);
    let job = move || records_between(&batch.content, first, last);
    Ok((delivery.shares.off_lane.run(job).await, last))
}

async fn read_remote(
    delivery: &Delivery,
    readable: &Readable,
    wanted: &Wanted,
) -> Result<Vec<ReadBatch>, ErrorCode> {
    let remote = &delivery.shares.remote_reads;
    loop {
        let download = remote
            .download(&delivery.partition, &readable.view, wanted.remote())
            .await;
        if let Some(downloaded) = download.await {
            return log_batches::of_download(&downloaded?, wanted).await;
        }
    }
}

/// A batch may have been rejected because it is damaged. Its letters then have no content.
fn records_between(batch: &StoredBatch, first: Offset, last: Offset) -> Vec<Record> {
    let Ok(records) = log_batches::records(batch) else {
        return Vec::new();
    };

    let mut kept = Vec::new();
    for record in records.map_while(Result::ok) {
        if (first..=last).contains(&record.offset) {
            let headers = Vec::new();
            kept.push(Record { headers, ..record });
        }
    }
    kept
}
