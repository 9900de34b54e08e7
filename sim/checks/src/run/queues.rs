//! The final checks of queues: each group gets time to finish all jobs, and then the jobs and the
//! dead letters are read back.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use milena_client::{Client, ClientError, FetchOptions, Isolation, OffsetSpec, Record};
use milena_runtime::Runtime;
use milena_types::Offset;

use super::wait::{POLL_INTERVAL, TIMEOUT, in_time, last_client, until};
use crate::observation::{Job, JobContent, JobLog, Observation, OfQueue, QueueEnd};
use crate::oracle::direct::SKIPPED_JOB;
use crate::plan::queues::{JOB_TOPICS, Queue};
use crate::plan::{Plan, PlanPartition};
use crate::workload::operation::queue::lossy;
use crate::workload::transaction::named;
use crate::workload::{RunContext, read_committed, start_last_worker};

/// How often a group is asked how far it has come.
const ASK_INTERVAL: Duration = Duration::from_millis(300);

/// Waits until all jobs are written, and adds a worker to each queue that does all of them.
pub(super) async fn start_last_workers(context: &RunContext, plan: &Plan) -> Result<(), String> {
    for queue in plan.queues() {
        let has_jobs = || context.progress.all_answered(&[JOB_TOPICS + queue.number]);
        until(context, "the jobs of a queue are not written", has_jobs).await?;
        start_last_worker(context, &queue);
    }
    Ok(())
}

/// Reports the end of each queue. A run does that before the last restart of the nodes, which would
/// free a record that is stuck, and again after it.
pub(super) async fn check_queues(context: &RunContext, plan: &Plan) -> Result<(), String> {
    for queue in plan.queues() {
        let (runtime, client) = last_client(context);
        let reader = Reader {
            context,
            runtime,
            client,
            queue,
        };

        let progress = reader.wait_until_finished().await?;
        let read = async || reader.read_back(&progress).await;
        let end = in_time(true, &reader.runtime, "a queue", read).await?;

        context.observe(&Observation::Queue(OfQueue::End(end)));
        context.cluster.did("queue: read everything");
    }
    Ok(())
}

/// Requires that the worker of a topic that may lose records gets all those that are left.
pub(super) async fn check_lossy_queue(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !lossy::is_in(plan) {
        return Ok(());
    }

    // The delays of `buggify!` sites can be longer than the plan's timeout for a write.
    context.cluster.world.stop_buggify();

    let (runtime, client) = last_client(context);
    for tp in plan.partitions().filter(|tp| tp.topic == lossy::TOPIC) {
        let read = async || {
            let topic = tp.topic();
            let isolation = Isolation::ReadCommitted;
            let start = client.list_offsets(&topic, tp.index(), OffsetSpec::Earliest, isolation);
            read_committed(&client, &topic, tp.index(), start.await?.offset).await
        };

        for job in in_time(true, &runtime, "a queue", read).await? {
            let what = format!(
                "no worker gets the record that is now at {tp}@{}",
                job.offset
            );
            let is_delivered = || {
                context
                    .progress
                    .has_lossy_job(job.offset, job.value.clone())
            };
            let result = until(context, &what, is_delivered).await;
            context.judge.check(&SKIPPED_JOB, result);
        }
    }
    Ok(())
}

struct Reader<'a> {
    context: &'a RunContext,
    runtime: Runtime,
    client: Client,
    queue: Queue,
}

/// How far a group has come in a partition.
struct Progress {
    tp: PlanPartition,
    group_start: Offset,
    end: Offset,
}

impl Reader<'_> {
    /// The progress of the group once it has finished all jobs, or when its time is over.
    async fn wait_until_finished(&self) -> Result<Vec<Progress>, String> {
        let world = &self.context.cluster.world;
        let deadline = world.now() + TIMEOUT;

        loop {
            let ask = async || self.progress().await;
            let all = in_time(true, &self.runtime, "the progress of a share group", ask).await?;
            let is_finished = all.iter().all(|one| one.group_start >= one.end);
            if is_finished || world.now() >= deadline {
                return Ok(all);
            }

            // The delays of `buggify!` sites can be longer than the plan's timeout for a write.
            if world.now() + TIMEOUT / 2 >= deadline {
                world.stop_buggify();
            }
            world.sleep(ASK_INTERVAL).await;
        }
    }

    async fn progress(&self) -> Result<Vec<Progress>, ClientError> {
        let group = self.queue.group_id();
        let mut answers = self.client.share_offsets(&[&group]).await?;
        let offsets = answers.remove(&group).transpose()?.unwrap_or_default();

        let mut all = Vec::new();
        for tp in self.queue.partitions() {
            let start = offsets.get(&named(tp)).and_then(|known| known.start);
            all.push(Progress {
                tp,
                group_start: start.unwrap_or(Offset::ZERO),
                end: self.end_of(tp).await?,
            });
        }
        Ok(all)
    }

    async fn read_back(&self, progress: &[Progress]) -> Result<QueueEnd, ClientError> {
        let mut read = QueueEnd::default();
        for partition in progress {
            read.partitions.push(self.read_jobs(partition).await?);
        }

        if self.queue.has_letters {
            let tp = self.queue.letters();
            let end = self.end_of(tp).await?;
            let letters = self
                .read(tp, Offset::ZERO, end, Isolation::ReadUncommitted)
                .await?;
            for letter in letters {
                let job = self.named_in(&letter).ok_or_else(|| {
                    ClientError::Incomplete(format!("the dead letter {tp}@{}", letter.offset))
                })?;
                read.letters.push((job, letter.value));
            }
        }
        Ok(read)
    }

    async fn read_jobs(&self, progress: &Progress) -> Result<JobLog, ClientError> {
        let &Progress {
            tp,
            group_start,
            end,
        } = progress;

        // Retention may have taken any job away at an earlier leader, even if this one has it.
        let topic = self
            .context
            .cluster
            .plan()
            .topics
            .get(usize::from(tp.topic));
        let start = if topic.is_some_and(|topic| topic.has_retention()) {
            end
        } else {
            self.context.progress.deleted(tp).unwrap_or(Offset::ZERO)
        };

        // A group that is stuck may be behind a transaction that is still open.
        let up_to = end.min(group_start);
        let isolation = if self.queue.reads_committed || self.queue.is_compacted {
            Isolation::ReadCommitted
        } else {
            Isolation::ReadUncommitted
        };
        let mut records = self.read(tp, start, up_to, isolation).await?;

        // Another replica may have compacted more. Only the last committed record of a key is safe.
        let mut whole_from = start;
        if self.queue.is_compacted {
            let by_key = records.into_iter().map(|job| (job.key.clone(), job));
            records = BTreeMap::from_iter(by_key).into_values().collect();
            whole_from = end;
        }

        let content = |record: Record| {
            let Record { key, value, .. } = record;
            (record.offset, JobContent { key, value })
        };
        Ok(JobLog {
            tp,
            group_start,
            end,
            whole_from,
            records: records.into_iter().map(content).collect(),
        })
    }

    async fn end_of(&self, tp: PlanPartition) -> Result<Offset, ClientError> {
        // A former leader that does not know its successor answers with an old offset.
        let cluster = &self.context.cluster;
        while cluster.plan().nodes > 1 && !cluster.has_applied_all_metadata().await {
            self.runtime.sleep(POLL_INTERVAL).await;
        }

        let topic = tp.topic();
        let isolation = Isolation::ReadUncommitted;
        let latest = self
            .client
            .list_offsets(&topic, tp.index(), OffsetSpec::Latest, isolation);
        Ok(latest.await?.offset)
    }

    async fn read(
        &self,
        tp: PlanPartition,
        from: Offset,
        to: Offset,
        isolation: Isolation,
    ) -> Result<Vec<Record>, ClientError> {
        let options = FetchOptions {
            isolation,
            ..FetchOptions::default()
        };

        let mut records = Vec::new();
        let mut position = from;
        while position < to {
            let fetched = self
                .client
                .fetch(&tp.topic(), tp.index(), position, &options)
                .await?;
            if fetched.next_offset == position {
                // A follower learns the high watermark later.
                self.runtime.sleep(POLL_INTERVAL).await;
            }
            position = fetched.next_offset;
            records.extend(fetched.records.into_iter().filter(|job| job.offset < to));
        }
        Ok(records)
    }

    /// The job that `letter` names. `None` unless it is one of this queue.
    fn named_in(&self, letter: &Record) -> Option<Job> {
        let tp = PlanPartition {
            topic: self.queue.topic(),
            partition: header(letter, "partition")?,
        };
        let offset = Offset(header(letter, "offset")?);

        let has_topic = header::<String>(letter, "topic")? == tp.topic_name();
        let has_group = header::<String>(letter, "group")? == self.queue.group_id();
        (has_topic && has_group).then_some(Job { tp, offset })
    }
}

fn header<T: FromStr>(letter: &Record, name: &str) -> Option<T> {
    let key = format!("__dlq.errors.{name}");
    let header = letter.headers.iter().find(|header| header.key == key)?;
    str::from_utf8(header.value.as_deref()?).ok()?.parse().ok()
}
