//! The order in which logs are opened, created and deleted in the background. Pure.
//!
//! - Each log directory has its own queues. Otherwise the tasks of a disk that hangs would take all
//!   places, and no log of another disk would open.
//! - One task at a time works on a name. A topic that is created again needs the names of the
//!   deleted topic's logs, so its logs wait until those are gone.
//! - Logs that small requests need come before those of large ones: a follower that fetches 10,000
//!   partitions does not hold up a producer that needs one.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::always;
use milena_types::{DirectoryId, PartitionIndex, TopicIdPartition, TopicName, TopicPartition};

use crate::log_jobs::LOGS_AT_ONCE;

/// The rank of a log that no request has asked for.
pub(crate) const NOT_ASKED: usize = usize::MAX;

/// How many logs of a directory are deleted at the same time. Each deletion waits until the recovery
/// points of all logs are written without its own, and those that wait together share one write.
const DELETIONS_AT_ONCE: u32 = 1024;

/// What a task does with its log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TaskKind {
    /// Opens a log that the start has listed.
    OpenDeferred,
    /// Creates the log of a replica that has come to this node.
    Create,
    /// Opens or creates a log after an error, or in place of a damaged one.
    Reopen,
    /// Deletes a log.
    Delete,
}

/// Work on one log.
#[derive(Clone)]
pub(crate) struct LogTask<T> {
    pub name: TopicPartition,
    pub id: TopicIdPartition,
    pub kind: TaskKind,
    /// The log directory that it works in; `None` if it must search all of them.
    pub directory: Option<DirectoryId>,
    /// The size of the smallest request that needs it. The lowest rank starts first.
    pub rank: usize,
    /// What the worker needs besides.
    pub input: T,
}

/// The tasks whose results are not published yet.
pub(crate) struct LogQueue<T> {
    /// The tasks that hold the name of their log.
    current: BTreeMap<TopicIdPartition, LogTask<T>>,
    /// The names that are held, each with the task that waits for it.
    names: BTreeMap<TopicPartition, Option<LogTask<T>>>,
    /// The current tasks that open a log which has left this node since.
    unwanted: BTreeSet<TopicIdPartition>,
    queues: BTreeMap<QueueKey, DirectoryQueue>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    directory: Option<DirectoryId>,
    deletes: bool,
}

#[derive(Default)]
struct DirectoryQueue {
    /// The current tasks that have not started, lowest rank first.
    waiting: BTreeSet<(usize, TopicIdPartition)>,
    running: u32,
}

impl<T> LogTask<T> {
    fn queue_key(&self) -> QueueKey {
        QueueKey {
            directory: self.directory,
            deletes: self.kind == TaskKind::Delete,
        }
    }
}

impl<T: Clone> LogQueue<T> {
    /// No tasks.
    pub(crate) fn new() -> LogQueue<T> {
        LogQueue {
            current: BTreeMap::new(),
            names: BTreeMap::new(),
            unwanted: BTreeSet::new(),
            queues: BTreeMap::new(),
        }
    }

    /// Adds `task`. It waits if an earlier log of the same name is not deleted yet.
    pub(crate) fn add(&mut self, task: LogTask<T>) {
        if let Some(successor) = self.names.get_mut(&task.name) {
            always!(
                successor.is_none() && task.kind != TaskKind::Delete,
                "{}: only one new log waits for a name",
                task.name
            );
            *successor = Some(task);
            return;
        }

        self.names.insert(task.name.clone(), None);
        self.make_current(task);
    }

    /// Notes that the replica `id` has left this node before its log was open. Returns its task if
    /// that is dropped, because it has nothing on a disk. Otherwise the log becomes unwanted: it is
    /// opened, and then deleted like any other.
    pub(crate) fn withdraw(
        &mut self,
        name: &TopicPartition,
        id: TopicIdPartition,
    ) -> Option<LogTask<T>> {
        let successor = self.names.get_mut(name).expect("an opening log has a task");
        if successor.is_some() {
            return successor.take();
        }

        let task = &self.current[&id];
        let queue = self.queues.entry(task.queue_key()).or_default();
        if task.kind == TaskKind::Create && queue.waiting.remove(&(task.rank, id)) {
            self.names.remove(name);
            return self.current.remove(&id);
        }

        self.unwanted.insert(id);
        self.ask(&[id]);
        None
    }

    /// Notes that one request needs `partitions`. Those that do not wait are ignored.
    pub(crate) fn ask(&mut self, partitions: &[TopicIdPartition]) {
        let new_rank = partitions.len();
        for id in partitions {
            let Some(task) = self.current.get_mut(id) else {
                continue;
            };

            let queue = self.queues.entry(task.queue_key()).or_default();
            if new_rank < task.rank && queue.waiting.remove(&(task.rank, *id)) {
                queue.waiting.insert((new_rank, *id));
                task.rank = new_rank;
            }
        }
    }

    /// The tasks that start now.
    pub(crate) fn start_ready(&mut self) -> Vec<LogTask<T>> {
        let mut started = Vec::new();
        for (key, queue) in &mut self.queues {
            let running_max = if key.deletes {
                DELETIONS_AT_ONCE
            } else {
                LOGS_AT_ONCE
            };

            while queue.running < running_max
                && let Some((_, id)) = queue.waiting.pop_first()
            {
                queue.running += 1;
                started.push(self.current[&id].clone());
            }
        }
        started
    }

    /// Notes that the task of `id` is done with the disk. It holds its name until it is removed.
    pub(crate) fn ended(&mut self, id: TopicIdPartition) {
        let key = self.current[&id].queue_key();
        self.queues.entry(key).or_default().running -= 1;
    }

    /// Whether the log that the task of `id` opens must be deleted.
    pub(crate) fn is_unwanted(&self, id: TopicIdPartition) -> bool {
        self.unwanted.contains(&id)
    }

    /// Replaces the ended task of an unwanted log with its `deletion`, which keeps the name.
    pub(crate) fn delete_unwanted(&mut self, deletion: LogTask<T>) {
        let was_unwanted = self.unwanted.remove(&deletion.id);
        always!(was_unwanted, "{} has left this node", deletion.name);
        self.make_current(deletion);
    }

    /// Removes the ended task of `id`, and passes its name on.
    pub(crate) fn remove(&mut self, id: TopicIdPartition) {
        let task = self.current.remove(&id).expect("a task is removed once");
        if let Some(successor) = self.names.remove(&task.name).flatten() {
            self.add(successor);
        }
    }

    /// Whether there are no tasks.
    pub(crate) fn is_empty(&self) -> bool {
        self.current.is_empty()
    }

    /// Whether a log of a topic with this name has a task.
    pub(crate) fn has_topic(&self, topic: &TopicName) -> bool {
        let first = TopicPartition {
            topic: topic.clone(),
            partition: PartitionIndex(0),
        };
        let found = self.names.range(first..).next();
        found.is_some_and(|(name, _)| name.topic == *topic)
    }

    /// Whether a log may still have to be created or deleted.
    pub(crate) fn has_changes(&self) -> bool {
        let mut tasks = self.current.values();
        !self.unwanted.is_empty() || tasks.any(|task| task.kind != TaskKind::OpenDeferred)
    }

    /// Whether the deletion of any log is queued or running.
    pub(crate) fn has_deletions(&self) -> bool {
        let mut tasks = self.current.values();
        !self.unwanted.is_empty() || tasks.any(|task| task.kind == TaskKind::Delete)
    }

    fn make_current(&mut self, task: LogTask<T>) {
        let queue = self.queues.entry(task.queue_key()).or_default();
        queue.waiting.insert((task.rank, task.id));
        self.current.insert(task.id, task);
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Uuid;

    use super::TaskKind::{Create, Delete, OpenDeferred};
    use super::*;

    const OTHER: Uuid = Uuid([7; 16]);

    fn id(index: i32) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(index),
        }
    }

    fn task(kind: TaskKind, index: i32) -> LogTask<()> {
        LogTask {
            name: TopicPartition {
                topic: TopicName::new("orders").unwrap(),
                partition: PartitionIndex(index),
            },
            id: id(index),
            kind,
            directory: Some(Uuid::ONE),
            rank: NOT_ASKED,
            input: (),
        }
    }

    fn queue_of(kind: TaskKind, count: i32) -> LogQueue<()> {
        let mut queue = LogQueue::new();
        for index in 0..count {
            queue.add(task(kind, index));
        }
        queue
    }

    fn started(queue: &mut LogQueue<()>) -> Vec<i32> {
        let tasks = queue.start_ready();
        tasks.iter().map(|task| task.id.partition.get()).collect()
    }

    fn started_kinds(queue: &mut LogQueue<()>) -> Vec<TaskKind> {
        queue.start_ready().iter().map(|task| task.kind).collect()
    }

    #[test]
    fn small_requests_come_before_large_ones_and_those_before_the_rest() {
        let mut queue = queue_of(OpenDeferred, 6);
        queue.ask(&[2, 3, 4].map(id));
        queue.ask(&[id(4)]);
        queue.ask(&[2, 3, 4, 5].map(id));
        assert_eq!(started(&mut queue), [4, 2, 3, 5, 0, 1]);
    }

    #[test]
    fn a_log_is_opened_once_however_often_it_is_asked_for() {
        let mut queue = queue_of(OpenDeferred, 1);
        assert_eq!(started(&mut queue), [0]);

        queue.add(task(OpenDeferred, 1));
        queue.add(task(OpenDeferred, 2));
        queue.ask(&[0, 2, 2, 7].map(id));
        assert_eq!(started(&mut queue), [2, 1]);
    }

    #[test]
    fn a_busy_directory_holds_up_no_other() {
        let mut queue = queue_of(OpenDeferred, 40);
        assert_eq!(started(&mut queue).len(), 16);

        queue.add(LogTask {
            directory: Some(OTHER),
            ..task(Create, 40)
        });
        assert_eq!(started(&mut queue), [40]);

        queue.ended(id(3));
        assert_eq!(started(&mut queue), [16]);
    }

    #[test]
    fn a_new_log_waits_until_the_unwanted_one_of_its_name_is_deleted() {
        let mut queue = queue_of(Create, 1);
        assert_eq!(started_kinds(&mut queue), [Create]);

        let mut recreated = task(Create, 0);
        recreated.id.topic_id = OTHER;
        assert!(queue.withdraw(&recreated.name, id(0)).is_none());
        queue.add(recreated);
        queue.ended(id(0));
        assert_eq!(started_kinds(&mut queue), []);

        queue.delete_unwanted(task(Delete, 0));
        assert_eq!(started_kinds(&mut queue), [Delete]);

        queue.ended(id(0));
        queue.remove(id(0));
        assert_eq!(queue.start_ready()[0].id.topic_id, OTHER);
    }

    #[test]
    fn only_a_log_without_files_is_dropped() {
        let name = task(Create, 0).name;

        let mut new = queue_of(Create, 1);
        assert!(new.withdraw(&name, id(0)).is_some());
        assert!(new.is_empty() && !new.has_topic(&name.topic));

        let mut returning = queue_of(Delete, 1);
        returning.add(task(Create, 0));
        assert!(returning.withdraw(&name, id(0)).is_some());
        assert_eq!(started_kinds(&mut returning), [Delete]);

        let mut listed = queue_of(OpenDeferred, 1);
        assert!(!listed.has_changes());
        assert!(listed.withdraw(&name, id(0)).is_none());
        assert!(listed.is_unwanted(id(0)) && listed.has_changes());
    }
}
