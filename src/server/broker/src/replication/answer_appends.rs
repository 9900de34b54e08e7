//! Passes the answers of a leader to their partitions.
//!
//! An append may wait for the disk, for example to begin a segment, or for a task that holds the
//! writer. Such an append goes on in a task of its own, and the fetcher goes on without its partition.

use std::collections::BTreeMap;
use std::task::Poll;
use std::time::Duration;

use milena_probe::sometimes;
use milena_runtime::sync::oneshot;
use milena_runtime::{BoxFuture, Lane, Runtime, select};
use milena_types::{LeaderEpoch, TopicIdPartition};

use crate::partition::append::APPENDS_AT_ONCE;
use crate::partition::fetcher_link::FetcherChanges;
use crate::partition::follower::LeaderAnswer;
use crate::partition::next_step::NextStep;
use crate::replication::alarm::Alarm;
use crate::replication::fetch_requests::PartitionToFetch;

/// How long the fetcher waits for the last appends of a response.
const PATIENCE: Duration = Duration::from_millis(10);

/// The most appends in tasks of their own. Each keeps a response in memory. If more are slow, it is
/// the disk that is slow, and the fetcher waits for it.
const SLOW_MAX: usize = 16;

/// The partitions that have applied their answers, and what each needs next.
pub(crate) type Applied = Vec<(PartitionToFetch, NextStep)>;

type Append = (PartitionToFetch, BoxFuture<'static, NextStep>);

/// The appends of one fetcher.
pub(crate) struct AnswerAppends {
    runtime: Runtime,
    /// The appends in tasks of their own, with the leader epochs of their fetches.
    slow: BTreeMap<TopicIdPartition, (LeaderEpoch, oneshot::Receiver<NextStep>)>,
    /// Wakes the fetcher.
    ended: FetcherChanges,
}

impl AnswerAppends {
    pub(crate) fn new(runtime: &Runtime, ended: FetcherChanges) -> AnswerAppends {
        AnswerAppends {
            runtime: runtime.clone(),
            slow: BTreeMap::new(),
            ended,
        }
    }

    /// Applies `answers`. The result lacks the partitions whose append is slow.
    pub(crate) async fn apply(
        &mut self,
        answers: Vec<(PartitionToFetch, LeaderAnswer)>,
        alarm: &mut Alarm,
    ) -> Applied {
        let mut applied = Applied::with_capacity(answers.len());
        let mut running: Vec<Append> = Vec::new();
        for (fetched, answer) in answers {
            let partition = fetched.partition.clone();
            let next = fetched.position.next;
            let append = async move { partition.apply_answer(next, answer).await };
            running.push((fetched, Box::pin(append)));
            until_at_most(APPENDS_AT_ONCE - 1, &mut running, &mut applied).await;
        }

        until_at_most(SLOW_MAX - self.slow.len(), &mut running, &mut applied).await;
        let deadline = alarm.now().after(PATIENCE);
        select! {
            () = until_at_most(0, &mut running, &mut applied) => {}
            () = alarm.until(deadline) => {}
        }

        for append in running {
            self.continue_in_task(append);
        }
        applied
    }

    /// Whether the partition `id` has a slow append whose result is not taken yet.
    pub(crate) fn is_slow(&self, id: TopicIdPartition) -> bool {
        self.slow.contains_key(&id)
    }

    /// The result of the slow append of the partition `id`, once it has ended.
    pub(crate) fn take_result(&mut self, id: TopicIdPartition) -> Option<(LeaderEpoch, NextStep)> {
        let (_, result) = self.slow.get_mut(&id)?;
        let next_step = result.try_recv().ok()?;
        let (epoch, _) = self.slow.remove(&id)?;
        Some((epoch, next_step))
    }

    fn continue_in_task(&mut self, (fetched, append): Append) {
        sometimes!("a fetcher went on without a slow append");
        let id = fetched.partition.id;
        let (sender, result) = oneshot::channel();
        self.slow
            .insert(id, (fetched.position.next.leader_epoch, result));

        let ended = self.ended.clone();
        self.runtime.spawn(Lane::Data, "slow-append", async move {
            // This fails only if the node has stopped.
            let _ = sender.send(append.await);
            ended.add(id);
        });
    }
}

/// Runs the appends until at most `count` are left. Dropping this future drops none of them.
async fn until_at_most(count: usize, running: &mut Vec<Append>, applied: &mut Applied) {
    std::future::poll_fn(|cx| {
        running.retain_mut(|(fetched, append)| {
            let Poll::Ready(next_step) = append.as_mut().poll(cx) else {
                return true;
            };
            applied.push((fetched.clone(), next_step));
            false
        });

        if running.len() <= count {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    })
    .await
}
