//! The markers that the transaction coordinators on this broker still have to write. Pure.
//!
//! Each marker is sent to a partition again until it is committed there. A partition that fails is
//! sent on a route of its own, so that it does not hold up the markers of other partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_log::producers::NewMarker;
use milena_machine::exponential_backoff;
use milena_types::{Instant, NodeId, TopicPartition};

/// The first pause after a failure. It doubles with every further one.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// The longest pause after a failure.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The most partitions in one request.
const PARTITIONS_MAX: usize = 10_000;

/// The coordinator that waits for markers.
pub(crate) trait Owner: Send + Sync {
    /// Notes that these partitions have the marker.
    fn written(&self, partitions: Vec<TopicPartition>);

    /// Whether the coordinator has ended, so that nothing must be written for it any more.
    fn is_stopped(&self) -> bool;
}

/// Where the leader of a partition is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Leader {
    /// On this broker.
    Here,
    /// On another broker.
    There(NodeId),
    /// The partition has no leader now.
    Nowhere,
    /// The partition was deleted.
    Deleted,
}

/// One of the two connections to another broker. Each carries one request at a time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Route {
    pub node: NodeId,
    /// Whether it is the connection for partitions whose last attempt failed.
    pub is_for_retries: bool,
}

/// A marker for one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Item {
    pub partition: TopicPartition,
    pub marker: NewMarker,
    job: u64,
}

/// The result of one attempt to write a marker.
pub(crate) struct Attempt {
    pub item: Item,
    /// Whether the partition needs the marker no longer.
    pub is_written: bool,
}

/// Markers that can be sent now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Work {
    /// To a partition on this broker.
    Here(Item),
    /// To another broker. The route is busy until its items are answered.
    There(Route, Vec<Item>),
}

/// Partitions that have their marker, for each coordinator that must be told.
pub(crate) type Reports = Vec<(Arc<dyn Owner>, Vec<TopicPartition>)>;

/// The markers of one transaction.
struct Job {
    owner: Arc<dyn Owner>,
    marker: NewMarker,
    /// The partitions that lack the marker, with the number of failures.
    left: BTreeMap<TopicPartition, u32>,
}

/// The markers to write.
#[derive(Default)]
pub(crate) struct MarkerQueue {
    jobs: BTreeMap<u64, Job>,
    next_job: u64,
    /// When the marker of a job is sent to a partition next.
    due: BTreeSet<(Instant, u64, TopicPartition)>,
    /// What waits for a route.
    outgoing: BTreeMap<Route, Vec<Item>>,
    busy: BTreeSet<Route>,
    /// The partitions whose last attempt failed.
    failing: BTreeSet<TopicPartition>,
}

impl MarkerQueue {
    /// Adds the marker of a transaction for all its partitions.
    pub(crate) fn add(
        &mut self,
        owner: Arc<dyn Owner>,
        marker: NewMarker,
        partitions: Vec<TopicPartition>,
        now: Instant,
    ) {
        let job = self.next_job;
        self.next_job += 1;

        let mut left = BTreeMap::new();
        for partition in partitions {
            self.due.insert((now, job, partition.clone()));
            left.insert(partition, 0);
        }

        self.jobs.insert(
            job,
            Job {
                owner,
                marker,
                left,
            },
        );
    }

    /// Takes what can be sent now. Also returns reports for deleted partitions, which need no
    /// marker.
    pub(crate) fn take(
        &mut self,
        now: Instant,
        leader_of: impl Fn(&TopicPartition) -> Leader,
    ) -> (Vec<Work>, Reports) {
        let mut work = Vec::new();
        let mut answered = Vec::new();
        while self.next_due().is_some_and(|due| due <= now) {
            let Some((_, job, partition)) = self.due.pop_first() else {
                break;
            };
            let Some(transaction) = self.jobs.get(&job) else {
                continue;
            };
            if transaction.owner.is_stopped() {
                self.jobs.remove(&job);
                continue;
            }

            let item = Item {
                partition,
                marker: transaction.marker,
                job,
            };

            match leader_of(&item.partition) {
                Leader::Here => work.push(Work::Here(item)),
                Leader::There(node) => {
                    let route = Route {
                        node,
                        is_for_retries: self.failing.contains(&item.partition),
                    };
                    self.outgoing.entry(route).or_default().push(item);
                }
                Leader::Nowhere => answered.push(Attempt {
                    item,
                    is_written: false,
                }),
                Leader::Deleted => answered.push(Attempt {
                    item,
                    is_written: true,
                }),
            }
        }

        self.take_outgoing(&mut work);
        (work, self.answered(answered, now))
    }

    /// Adds one request to `work` for each route that has items and is not busy.
    fn take_outgoing(&mut self, work: &mut Vec<Work>) {
        for (route, items) in &mut self.outgoing {
            if self.busy.contains(route) {
                continue;
            }

            // The markers of stopped coordinators are dropped here too: a request has one marker
            // for each producer, and that of an earlier coordinator may have another result.
            items.retain(|item| {
                let is_wanted = self
                    .jobs
                    .get(&item.job)
                    .is_some_and(|job| !job.owner.is_stopped());
                if !is_wanted {
                    self.jobs.remove(&item.job);
                }
                is_wanted
            });

            if !items.is_empty() {
                self.busy.insert(*route);
                let rest = items.split_off(items.len().min(PARTITIONS_MAX));
                let batch = std::mem::replace(items, rest);
                work.push(Work::There(*route, batch));
            }
        }

        self.outgoing.retain(|_, items| !items.is_empty());
    }

    /// Takes the results of some attempts. Markers that were not written are due again later.
    pub(crate) fn answered(&mut self, attempts: Vec<Attempt>, now: Instant) -> Reports {
        let mut written: BTreeMap<u64, Vec<TopicPartition>> = BTreeMap::new();
        for Attempt { item, is_written } in attempts {
            let Item { partition, job, .. } = item;
            let Some(transaction) = self.jobs.get_mut(&job) else {
                continue;
            };

            if transaction.owner.is_stopped() {
                self.jobs.remove(&job);
            } else if is_written {
                self.failing.remove(&partition);
                transaction.left.remove(&partition);
                written.entry(job).or_default().push(partition);
            } else if let Some(failures) = transaction.left.get_mut(&partition) {
                let due = now.after(exponential_backoff(PAUSE_MIN, PAUSE_MAX, *failures));
                *failures = failures.saturating_add(1);
                self.failing.insert(partition.clone());
                self.due.insert((due, job, partition));
            }
        }

        let mut reports = Vec::new();
        for (job, partitions) in written {
            let Some(transaction) = self.jobs.get(&job) else {
                continue;
            };

            reports.push((transaction.owner.clone(), partitions));
            if transaction.left.is_empty() {
                self.jobs.remove(&job);
            }
        }

        if self.jobs.is_empty() {
            self.failing.clear();
        }

        reports
    }

    /// The items of a route were answered, so that it can be used again.
    pub(crate) fn release(&mut self, route: Route) {
        self.busy.remove(&route);
    }

    /// When something is due next.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.due.first().map(|(due, ..)| *due)
    }
}

#[cfg(test)]
mod tests {
    use milena_batch::EndMarker;
    use milena_types::{PartitionIndex, ProducerEpoch, ProducerId, TopicName};

    use super::*;

    struct Coordinator {
        is_stopped: bool,
    }

    impl Owner for Coordinator {
        fn written(&self, _: Vec<TopicPartition>) {}

        fn is_stopped(&self) -> bool {
            self.is_stopped
        }
    }

    const START: Instant = Instant(0);
    const REGULAR: Route = Route {
        node: NodeId(2),
        is_for_retries: false,
    };
    const RETRIES: Route = Route {
        node: NodeId(2),
        is_for_retries: true,
    };

    fn partition(index: i32) -> TopicPartition {
        TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex(index),
        }
    }

    fn queue(jobs: &[&[i32]], is_stopped: bool) -> MarkerQueue {
        let mut queue = MarkerQueue::default();
        for (id, partitions) in (0..).zip(jobs) {
            let marker = NewMarker {
                producer_id: ProducerId(id),
                epoch: ProducerEpoch(0),
                marker: EndMarker {
                    committed: true,
                    coordinator_epoch: 0,
                },
                raises_epoch: true,
            };

            let partitions = partitions.iter().map(|index| partition(*index)).collect();
            queue.add(
                Arc::new(Coordinator { is_stopped }),
                marker,
                partitions,
                START,
            );
        }

        queue
    }

    /// The routes and partitions that are sent.
    fn sent(work: &[Work]) -> Vec<(Option<Route>, Vec<i32>)> {
        let of = |work: &Work| match work {
            Work::Here(item) => (None, vec![item.partition.partition.0]),
            Work::There(route, items) => (
                Some(*route),
                items
                    .iter()
                    .map(|item| item.partition.partition.0)
                    .collect(),
            ),
        };
        work.iter().map(of).collect()
    }

    fn answer(
        queue: &mut MarkerQueue,
        work: Vec<Work>,
        at: Instant,
        is_written: impl Fn(i32) -> bool,
    ) -> usize {
        let mut reported = 0;
        for one in work {
            let (route, items) = match one {
                Work::Here(item) => (None, vec![item]),
                Work::There(route, items) => (Some(route), items),
            };
            let answers = items.into_iter().map(|item| {
                let is_written = is_written(item.partition.partition.0);
                Attempt { item, is_written }
            });
            let answers = answers.collect();
            let reports = queue.answered(answers, at);
            reported += reports
                .iter()
                .map(|(_, partitions)| partitions.len())
                .sum::<usize>();
            route.into_iter().for_each(|route| queue.release(route));
        }

        reported
    }

    #[test]
    fn a_partition_that_fails_does_not_hold_up_others() {
        let there = |_: &TopicPartition| Leader::There(NodeId(2));
        let mut queue = queue(&[&[0, 1], &[1, 2]], false);
        let (work, _) = queue.take(START, there);
        assert_eq!(sent(&work), [(Some(REGULAR), vec![0, 1, 1, 2])]);
        assert_eq!(answer(&mut queue, work, START, |index| index != 1), 2);
        assert_eq!(queue.next_due(), Some(START.after(PAUSE_MIN)));

        let later = START.after(PAUSE_MIN);
        let (failing, _) = queue.take(later, there);
        assert_eq!(sent(&failing), [(Some(RETRIES), vec![1, 1])]);
        let extra = self::queue(&[&[3]], false).jobs.remove(&0).unwrap();
        queue.add(
            extra.owner,
            extra.marker,
            vec![partition(3), partition(1)],
            later,
        );

        let (work, _) = queue.take(later, there);
        assert_eq!(
            sent(&work),
            [(Some(REGULAR), vec![3])],
            "the other route is busy"
        );
        assert_eq!(answer(&mut queue, work, later, |_| true), 1);
        assert_eq!(answer(&mut queue, failing, later, |_| true), 2);

        let (work, _) = queue.take(later, there);
        assert_eq!(answer(&mut queue, work, later, |_| true), 1);
        assert!(queue.jobs.is_empty() && queue.due.is_empty() && queue.outgoing.is_empty());
    }

    #[test]
    fn deleted_partitions_need_no_marker_and_those_without_a_leader_wait() {
        let mut queue = queue(&[&[0, 1, 2]], false);
        let leader = |partition: &TopicPartition| match partition.partition.0 {
            0 => Leader::Here,
            1 => Leader::Nowhere,
            _ => Leader::Deleted,
        };
        let (work, reports) = queue.take(START, leader);
        assert_eq!(sent(&work), [(None, vec![0])]);

        assert_eq!(
            reports
                .iter()
                .map(|(_, partitions)| partitions.clone())
                .collect::<Vec<_>>(),
            [[partition(2)]]
        );

        assert_eq!(queue.next_due(), Some(START.after(PAUSE_MIN)));
    }

    #[test]
    fn markers_that_wait_for_a_route_end_with_their_coordinator() {
        let route = REGULAR;
        let there = |_: &TopicPartition| Leader::There(NodeId(2));
        let mut queue = queue(&[&[0], &[1]], false);
        queue.busy.insert(route);
        assert!(queue.take(START, there).0.is_empty());
        queue.jobs.get_mut(&0).unwrap().owner = Arc::new(Coordinator { is_stopped: true });
        queue.release(route);
        assert_eq!(sent(&queue.take(START, there).0), [(Some(route), vec![1])]);
    }

    #[test]
    fn nothing_is_written_for_a_coordinator_that_has_ended() {
        let mut queue = queue(&[&[0, 1]], true);
        let (work, reports) = queue.take(START, |_| Leader::Here);
        assert!(
            work.is_empty()
                && reports.is_empty()
                && queue.jobs.is_empty()
                && queue.next_due().is_none()
        );
    }
}
