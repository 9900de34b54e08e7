//! The final checks of queues: each group gets time to finish all jobs.

use std::time::Duration;

use bytes::Bytes;
use milena_client::{Client, ClientError, Isolation, OffsetSpec};
use milena_runtime::Runtime;
use milena_types::Offset;

use super::wait::{POLL_INTERVAL, TIMEOUT, in_time, last_client, until};
use crate::oracle::STUCK_RECORD;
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

/// Requires that each group comes to the end. A run does that before the last restart of the nodes, which would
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

        for Progress {
            tp,
            group_start,
            end,
        } in reader.wait_until_finished().await?
        {
            let result = if group_start >= end {
                Ok(())
            } else {
                Err(format!(
                    "its group stays at {tp}@{group_start} long after all faults were repaired, and the \
                     log ends at {end}"
                ))
            };
            context.judge.check(&STUCK_RECORD, result);
        }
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
            check_delivered(context, tp, job.offset, job.value.clone()).await;
        }
    }
    Ok(())
}

/// Requires that the worker of a topic that has grown gets the jobs of all its partitions.
pub(super) async fn check_growing_queue(context: &RunContext) {
    for (tp, offset, value) in context.progress.owed_jobs() {
        context.cluster.world.stop_buggify();
        check_delivered(context, tp, offset, Some(value)).await;
    }
}

async fn check_delivered(
    context: &RunContext,
    tp: PlanPartition,
    offset: Offset,
    value: Option<Bytes>,
) {
    let what = format!("no worker gets the record that is now at {tp}@{offset}");
    let is_delivered = || context.progress.has_got_job(offset, value.clone());
    let result = until(context, &what, is_delivered).await;
    context.judge.check(&SKIPPED_JOB, result);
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
}
