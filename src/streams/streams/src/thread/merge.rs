//! Lets tasks process their records in the order of time, as if no repartition topic lay between
//! them ([`Builder::keep_time_order`](crate::Builder::keep_time_order)).
//!
//! A task takes the oldest next record of its inputs. Behind a repartition topic, two things can
//! spoil that:
//!
//! 1. The topic is read to its end while older records are still on their way. So the task waits
//!    for `upstream`.
//! 2. The tasks that write the topic take turns, and each writes a long span of time in its turn.
//!    So the tasks of one thread that write the same topics work together, and the oldest record of
//!    any of them comes next.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use milena_streams_core::Subtopology;
use milena_types::Instant;

use super::active::{ActiveTask, SLICE_RECORDS_MAX, SLICE_TIME, ThreadContext};
use super::choice::{Choice, choose, earliest};
use super::input::Reader;
use super::writer::CommitUnit;
use crate::error::AttemptError;
use crate::instance::Instance;

/// The next record of a reader. The fields are in the order in which they decide.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Next {
    timestamp: i64,
    /// At equal times, a record that is looked up comes before the one that looks for it.
    looks_up: bool,
    source: usize,
    task: usize,
    reader: usize,
}

/// Ranks the records of one subtopology.
struct Ranking<'a> {
    subtopology: &'a Subtopology,
    /// The internal topics refuse later timestamps.
    latest_timestamp: i64,
}

impl<'a> Ranking<'a> {
    fn new(instance: &'a Instance, index: usize, wall: i64) -> Ranking<'a> {
        let subtopology = &instance.topology.subtopologies()[index];
        let limits = instance.limits();

        let mut latest_timestamp = i64::MAX;
        for topic in subtopology.internal_outputs() {
            if let Some(limits) = limits.get(topic) {
                latest_timestamp = latest_timestamp.min(limits.nearest_timestamp(i64::MAX, wall));
            }
        }
        Ranking {
            subtopology,
            latest_timestamp,
        }
    }

    /// The rank of the next record of `input`, which is reader number `reader` of task number
    /// `task`.
    fn next_of(&self, input: &Reader, task: usize, reader: usize) -> Option<Reverse<Next>> {
        let mut timestamp = input.next_timestamp()?;
        if timestamp > self.latest_timestamp {
            // A record that will be skipped must not hold back those behind it.
            timestamp = i64::MIN;
        }

        Some(Reverse(Next {
            timestamp,
            looks_up: !self.subtopology.sources[input.source].is_looked_up,
            source: input.source,
            task,
            reader,
        }))
    }
}

/// As [`ActiveTask::work`], for tasks of one subtopology together.
pub(super) async fn work_in_order(
    tasks: &mut [&mut ActiveTask],
    context: &mut ThreadContext,
    unit: &mut CommitUnit<'_>,
    mut room: usize,
) -> Result<Option<Instant>, AttemptError> {
    let instance = context.instance.clone();
    let start = instance.runtime.now();
    let now = start.monotonic;
    let wall = start.wall.get();

    for task in tasks.iter_mut() {
        task.begin_turn(context, unit, wall).await?;
        task.fill(context).await?;
    }

    let punctuation = tasks
        .iter()
        .filter_map(|task| task.next_punctuation(now, wall))
        .min();
    let heads = tasks
        .iter_mut()
        .flat_map(|task| &mut task.readers)
        .map(|reader| reader.head(now));
    if let Choice::Wait(until) = choose(heads, instance.config.max_task_idle, now) {
        return Ok(earliest(until, punctuation));
    }

    let ranking = Ranking::new(&instance, tasks[0].subtopology, wall);

    // Each reader now has a record or is at the end of its partition.
    let mut oldest_first = BinaryHeap::new();
    let mut drained = Vec::new();
    for (task_index, task) in tasks.iter().enumerate() {
        for (reader_index, reader) in task.readers.iter().enumerate() {
            if let Some(next) = ranking.next_of(reader, task_index, reader_index) {
                oldest_first.push(next);
            } else if context.upstream.covers(&reader.partition.topic) {
                let complete_before = context
                    .upstream
                    .complete_before(&reader.partition, reader.position());
                drained.push((complete_before, reader.partition.topic.clone()));
            }
        }
    }

    // The input that is least known to be complete comes first.
    drained.sort();

    for _ in 0..SLICE_RECORDS_MAX {
        let Some(Reverse(next)) = oldest_first.pop() else {
            break;
        };
        let task = &mut *tasks[next.task];

        // Older records may still be on their way to a drained repartition topic. Wait until a
        // check that began after this record existed has ruled that out.
        if let Some((complete_before, _)) = drained.first() {
            let existed_at = task.readers[next.reader].next_existed_at(&instance.runtime);
            let is_ruled_out = complete_before.is_some_and(|time| time > existed_at);
            if !is_ruled_out {
                for (_, topic) in &drained {
                    context.upstream.request(topic, existed_at);
                }
                return Ok(punctuation);
            }
        }

        let before = task.uncommitted_bytes();
        task.process_next(next.reader, context, unit, wall).await?;
        room = room.saturating_sub(task.uncommitted_bytes().saturating_sub(before));
        if room == 0 || instance.runtime.clock.now() >= now.after(SLICE_TIME) {
            break;
        }

        task.fill_reader(next.reader, context).await?;
        match ranking.next_of(&task.readers[next.reader], next.task, next.reader) {
            Some(following) => oldest_first.push(following),
            // The next turn decides whether to wait for this reader.
            None => break,
        }
    }
    Ok(Some(now))
}
