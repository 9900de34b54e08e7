//! Feeds the chunks of a scan to its scanner in order, and has idle cores evaluate them ahead.
//!
//! A scan never waits for a core. What no helper has begun, and what a helper has left because its
//! part was full or it lacked a schema, the scan evaluates itself.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::FutureExt;
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Lane, OffLane, Runtime, Slot, select};

use super::chunk::{Chunk, MissingSchema, Stopped};
use super::part::Part;
use super::{Bounds, RECORDS_PER_TURN, Scanner};
use crate::error::Result;

/// The scanner keeps about this many busy, and they leave slots for further queries.
const HELPERS_MAX: usize = 16;
/// A smaller chunk is not worth a change of threads.
const HELPED_BYTES_MIN: usize = if cfg!(test) { 500 } else { 32 << 10 };
/// A part ends at this size, or earlier if the parts of a scan would take more than a quarter of its
/// memory.
const PART_BYTES_MAX: usize = 8 << 20;

/// What [`Feeder::feed`] has done.
pub enum Fed {
    /// The scanner has taken some records of a chunk.
    Records,
    /// The scanner must know this schema before the next call.
    NeedsSchema(MissingSchema),
    /// The scanner has taken the rest of a chunk, or as much as its `LIMIT` needs.
    Chunk { offsets: u64 },
    /// No chunk is left.
    All,
}

pub struct Feeder {
    runtime: Runtime,
    slots: OffLane,
    helpers_max: usize,
    part_bytes_max: usize,
    bounds: Arc<Bounds>,
    fetched: mpsc::Receiver<Result<Chunk>>,
    /// The chunk that the scanner is at.
    current: Option<Work>,
    /// Those after it.
    queue: VecDeque<Queued>,
    queue_max: usize,
    /// Empty parts, whose buffers are used again.
    spare_parts: Vec<Part>,
}

enum Queued {
    Waiting(Result<Box<Chunk>>),
    Helped(oneshot::Receiver<Work>),
}

impl Queued {
    fn waiting(fetched: Result<Chunk>) -> Queued {
        Queued::Waiting(fetched.map(Box::new))
    }
}

/// A chunk, and what its last evaluation has given.
struct Work {
    chunk: Chunk,
    part: Part,
    stopped: Result<Stopped>,
}

impl Feeder {
    /// `slots` are those in which queries compute, and `memory` is the limit of this query.
    pub fn new(
        runtime: &Runtime,
        slots: &OffLane,
        cores: usize,
        memory: usize,
        bounds: Bounds,
        fetched: mpsc::Receiver<Result<Chunk>>,
    ) -> Feeder {
        // With one helper more than cores, a core has work while the scan starts the next one.
        let helpers_max = if cores > 1 {
            HELPERS_MAX.min(cores + 1)
        } else {
            0
        };
        let queue_max = helpers_max + 1;

        Feeder {
            runtime: runtime.clone(),
            slots: slots.clone(),
            helpers_max,
            part_bytes_max: (memory / 4 / (queue_max + 1)).clamp(1, PART_BYTES_MAX),
            bounds: Arc::new(bounds),
            fetched,
            current: None,
            queue: VecDeque::new(),
            queue_max,
            spare_parts: Vec::new(),
        }
    }

    /// Gives `scanner` at most [`RECORDS_PER_TURN`] further records.
    pub async fn feed(&mut self, scanner: &mut Scanner) -> Result<Fed> {
        if self.current.is_none() {
            self.current = self.next_work(scanner).await?;
        }
        let Some(work) = &mut self.current else {
            return Ok(Fed::All);
        };

        if work.part.is_taken() && matches!(work.stopped, Ok(Stopped::Paused)) {
            work.part.clear();
            let evaluator = scanner.evaluator(self.part_bytes_max);
            work.stopped =
                work.chunk
                    .evaluate(&self.bounds, evaluator, &mut work.part, RECORDS_PER_TURN);
        }
        scanner.take_steps(&mut work.part)?;

        if !scanner.is_complete() {
            if !work.part.is_taken() {
                return Ok(Fed::Records);
            }

            match std::mem::replace(&mut work.stopped, Ok(Stopped::Paused))? {
                Stopped::AtEnd => {}
                Stopped::Paused => return Ok(Fed::Records),
                // The scanner has learned it from an earlier chunk, after the helper had started.
                Stopped::NeedsSchema(missing) if scanner.known.contains_key(&missing.id) => {
                    return Ok(Fed::Records);
                }
                Stopped::NeedsSchema(missing) => return Ok(Fed::NeedsSchema(missing)),
            }
        }

        if work.chunk.is_last {
            scanner.end_partition()?;
        }

        let offsets = work.chunk.offsets();
        work.part.clear();
        self.spare_parts.push(std::mem::take(&mut work.part));
        self.current = None;
        Ok(Fed::Chunk { offsets })
    }

    /// Waits for the next chunk, and for its helper if it has one.
    async fn next_work(&mut self, scanner: &mut Scanner) -> Result<Option<Work>> {
        loop {
            self.start_helpers(scanner);
            let has_room = self.queue.len() < self.queue_max;

            match self.queue.pop_front() {
                None => match self.fetched.recv().await {
                    Some(chunk) => self.queue.push_back(Queued::waiting(chunk)),
                    None => return Ok(None),
                },
                Some(Queued::Waiting(chunk)) => return Ok(Some(self.work_for(*chunk?))),
                Some(Queued::Helped(mut helper)) => select! {
                    work = &mut helper => {
                        // A task ends without its result only when the process does.
                        let Ok(work) = work else {
                            return std::future::pending().await;
                        };
                        self.start_helpers(scanner);
                        return Ok(Some(work));
                    }
                    Some(chunk) = self.fetched.recv(), if has_room => {
                        self.queue.push_front(Queued::Helped(helper));
                        self.queue.push_back(Queued::waiting(chunk));
                    }
                },
            }
        }
    }

    fn work_for(&mut self, chunk: Chunk) -> Work {
        Work {
            chunk,
            part: self.spare_parts.pop().unwrap_or_default(),
            stopped: Ok(Stopped::Paused),
        }
    }

    /// Queues what has been fetched, and gives the first waiting chunks to helpers.
    fn start_helpers(&mut self, scanner: &Scanner) {
        while self.queue.len() < self.queue_max
            && let Ok(chunk) = self.fetched.try_recv()
        {
            self.queue.push_back(Queued::waiting(chunk));
        }

        for index in 0..self.queue.len() {
            let Queued::Waiting(Ok(chunk)) = &mut self.queue[index] else {
                continue;
            };
            if chunk.bytes < HELPED_BYTES_MIN {
                continue;
            }
            let Some(slot) = idle_slot(&self.slots, self.helpers_max) else {
                return;
            };

            let chunk = std::mem::take(&mut **chunk);
            let mut work = self.work_for(chunk);
            let bounds = self.bounds.clone();
            let evaluator = scanner.evaluator(self.part_bytes_max);
            let job = move || {
                work.stopped = work
                    .chunk
                    .evaluate(&bounds, evaluator, &mut work.part, usize::MAX);
                work
            };

            let (sender, receiver) = oneshot::channel();
            self.runtime.spawn(Lane::Data, "sql helper", async move {
                // Nothing receives if the scan has ended meanwhile.
                _ = sender.send(slot.run(job).await);
            });
            self.queue[index] = Queued::Helped(receiver);
        }
    }
}

/// A slot for a helper, unless queries and their helpers keep the cores busy already. So all scans
/// together have no more than `helpers_max`.
fn idle_slot(slots: &OffLane, helpers_max: usize) -> Option<Slot> {
    // One of the slots in use is that of the scan which asks.
    let (in_use, _) = slots.slots_in_use();
    if in_use.saturating_sub(1) >= helpers_max {
        return None;
    }
    slots.slot().now_or_never()
}
