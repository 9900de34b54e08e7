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
use crate::error::RetriableError;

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
    part: &'a Subtopology,
    /// The internal topics refuse later timestamps.
    latest_timestamp: i64,
}

impl Ranking<'_> {
    fn next_of(&self, input: &Reader, task: usize, reader: usize) -> Option<Reverse<Next>> {
        let mut timestamp = input.next_timestamp()?;
        if timestamp > self.latest_timestamp {
            // A record that will be skipped must not hold back those behind it.
            timestamp = i64::MIN;
        }

        Some(Reverse(Next {
            timestamp,
            looks_up: !self.part.sources[input.source].is_looked_up,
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
) -> Result<Option<Instant>, RetriableError> {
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

    let part = &instance.topology.subtopologies()[tasks[0].subtopology];
    let limits = instance.limits();
    let internal_limits = part
        .internal_outputs()
        .filter_map(|topic| limits.get(topic));
    let latest_timestamp = internal_limits
        .map(|limits| limits.nearest_timestamp(i64::MAX, wall))
        .min();
    let ranking = Ranking {
        part,
        latest_timestamp: latest_timestamp.unwrap_or(i64::MAX),
    };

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
            if *complete_before <= Some(existed_at) {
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
