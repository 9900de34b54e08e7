//! A task that writes its share of the partitions, with several requests in flight.
//!
//! It has one connection until leaders move. After a failure it sends the records again as a new
//! batch, with another stamp but the same due time. So no batch may ever be in the log twice, and
//! the latency includes the retries.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use milena_client::ClientError;
use milena_rpc::{Pending, RpcClient, RpcError};
use milena_runtime::select;
use milena_types::{Instant, NodeId, Offset};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::messages::produce_response::ProduceResponse;
use milena_wire::{Records, Str, TOPIC_IDS_SINCE};

use crate::batches::{BatchId, Stamp};
use crate::load::{Load, refusal};
use crate::schedule::Pace;

/// The turns that a writer has not begun by the end are counted in at most this many groups.
const UNSENT_GROUPS_MAX: u64 = 1000;
/// How long the thread of [`beat`] may sleep before it notices the end of the run.
const BEAT_SLEEP_MAX: Duration = Duration::from_millis(50);
/// At rates that no cluster reaches, this keeps that thread from taking a core.
const BEAT_SLEEP_MIN: Duration = Duration::from_micros(5);

/// Batches that are due at the same time.
struct Turn {
    due: Instant,
    /// Sorted.
    partitions: Vec<usize>,
}

struct InFlight {
    turn: Turn,
    /// The others follow in the order of their partitions.
    first_batch: BatchId,
    response: Pending<ProduceRequest>,
}

struct Connection {
    rpc: RpcClient,
    version: i16,
    next_batch: BatchId,
}

struct Writer {
    load: Arc<Load>,
    index: usize,
    topic: Str,
    connections: BTreeMap<NodeId, Connection>,
    /// The number of turns that it has begun.
    turns: u64,
    /// What failed, or did not go into the request of its turn.
    waiting: VecDeque<Turn>,
    in_flight: VecDeque<InFlight>,
}

/// Writes until the run stops, and waits for the last responses.
pub async fn run(load: Arc<Load>, index: usize) {
    let mut writer = Writer {
        load: load.clone(),
        index,
        topic: Str::from(&load.topic),
        connections: BTreeMap::new(),
        turns: 0,
        waiting: VecDeque::new(),
        in_flight: VecDeque::new(),
    };

    while !load.is_stopped() {
        if let Err(error) = writer.step().await {
            let error = writer.drain(Some(error)).await;
            writer
                .connections
                .retain(|_, open| open.rpc.broken().is_none());
            if let Some(error) = error {
                load.recover_from(error).await;
            }
        }
    }

    if let Some(error) = writer.drain(None).await {
        load.recover_from(error).await;
    }
    writer.count_unsent();
}

/// Wakes each writer when its turn is due. With `precise_sleep`, a thread does that.
pub async fn beat(load: Arc<Load>, pace: Pace, precise_sleep: Option<fn(Duration)>) {
    let runtime = load.runtime.clone();
    let pauses = beats(load, pace);

    match precise_sleep {
        Some(sleep) => runtime.blocking(move || pauses.for_each(sleep)).await,
        None => {
            for pause in pauses {
                runtime.sleep(pause).await;
            }
        }
    }
}

/// Each step wakes the writers that are due, and gives the pause before the next step.
fn beats(load: Arc<Load>, pace: Pace) -> impl Iterator<Item = Duration> {
    let writers = pace.writers as u64;
    let mut next_beat = 0;

    std::iter::from_fn(move || {
        if load.is_stopped() {
            return None;
        }

        let due_beats = pace.beats_until(load.now());
        for beat in next_beat..due_beats.min(next_beat + writers) {
            load.alarms[(beat % writers) as usize].notify_one();
        }
        next_beat = due_beats;

        let pause = pace.time_of_beat(next_beat).since(load.now());
        Some(pause.clamp(BEAT_SLEEP_MIN, BEAT_SLEEP_MAX))
    })
}

impl Writer {
    /// Sends a request if one may be sent. Otherwise it waits for a response or the next turn.
    async fn step(&mut self) -> Result<(), ClientError> {
        let has_room = self.in_flight.len() < self.load.rpc.max_in_flight;
        if has_room && let Some(turn) = self.next_turn() {
            return self.send(turn).await;
        }

        let alarm = &self.load.alarms[self.index];
        let Some(oldest) = self.in_flight.front_mut() else {
            alarm.notified().await;
            return Ok(());
        };

        let response = select! {
            response = &mut oldest.response => response,
            () = alarm.notified(), if has_room => return Ok(()),
        };
        self.complete_oldest(response)
    }

    fn next_turn(&mut self) -> Option<Turn> {
        if let Some(turn) = self.waiting.pop_front() {
            return Some(turn);
        }

        let now = self.load.now();
        let due = match self.load.pace {
            Some(pace) => pace.time_of_turn(self.index, self.turns),
            None => now,
        };
        if due > now {
            return None;
        }

        let partitions = self.load.schedule.partitions(self.index, self.turns);
        self.turns += 1;
        Some(Turn { due, partitions })
    }

    /// Sends the batches of `turn` that have the same leader as its first one. The others wait.
    async fn send(&mut self, mut turn: Turn) -> Result<(), ClientError> {
        let layout = self.load.layout();
        let leader = layout.leaders[turn.partitions[0]];
        let is_elsewhere = |partition: &mut usize| layout.leaders[*partition] != leader;
        let elsewhere = turn.partitions.extract_if(.., is_elsewhere).collect();
        self.postpone(turn.due, elsewhere);

        match self.start_request(leader, &turn).await {
            Ok((first_batch, response)) => {
                self.in_flight.push_back(InFlight {
                    turn,
                    first_batch,
                    response,
                });
                Ok(())
            }
            Err(error) => {
                self.waiting.push_back(turn);
                Err(error)
            }
        }
    }

    async fn start_request(
        &mut self,
        leader: NodeId,
        turn: &Turn,
    ) -> Result<(BatchId, Pending<ProduceRequest>), ClientError> {
        let load = &self.load;
        let connection = match self.connections.entry(leader) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(missing) => missing.insert(Box::pin(connect(load, leader)).await?),
        };

        let first_batch = connection.next_batch;
        connection.next_batch = first_batch.plus(turn.partitions.len());

        let now = load.runtime.clock.wall();
        let mut batches = Vec::with_capacity(turn.partitions.len());
        for (place, partition) in turn.partitions.iter().enumerate() {
            let stamp = Stamp {
                id: first_batch.plus(place),
                due: turn.due,
            };
            batches.push(PartitionProduceData {
                index: *partition as i32,
                records: Some(Records::from_iter(load.template.stamped(stamp, now))),
                ..PartitionProduceData::default()
            });
        }

        let topic = TopicProduceData {
            name: self.topic.clone(),
            partition_data: batches,
            ..TopicProduceData::default()
        };
        let request = ProduceRequest {
            acks: load.acks.to_wire(),
            timeout_ms: i32::try_from(load.rpc.request_timeout.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![topic],
            ..ProduceRequest::default()
        };

        let response = connection.rpc.start(connection.version, &request).await?;
        Ok((first_batch, response))
    }

    /// Accounts for the oldest request in flight. Batches that it did not store wait for a retry.
    fn complete_oldest(
        &mut self,
        response: Result<ProduceResponse, RpcError>,
    ) -> Result<(), ClientError> {
        let now = self.load.now();
        let InFlight {
            turn, first_batch, ..
        } = self.in_flight.pop_front().expect("one is in flight");

        let mut answers = Vec::new();
        let mut error = None;
        match response {
            Ok(response) => {
                for topic in response.responses {
                    answers.extend(topic.partition_responses);
                }
            }
            Err(broken) => error = Some(ClientError::from(broken)),
        }
        answers.sort_unstable_by_key(|answer| answer.index);

        let mut failed = Vec::new();
        self.load.ledger.with_now(|ledger| {
            for (place, &partition) in turn.partitions.iter().enumerate() {
                let found =
                    answers.binary_search_by_key(&(partition as i32), |answer| answer.index);
                let answer = found.ok().map(|at| &answers[at]);
                if let Some(answer) = answer
                    && answer.error_code == 0
                {
                    ledger.acknowledge(
                        partition,
                        Offset(answer.base_offset),
                        first_batch.plus(place),
                    );
                    continue;
                }

                failed.push(partition);
                let what = format!("writing to partition {partition}");
                error.get_or_insert(match answer {
                    Some(answer) => {
                        refusal(what, answer.error_code, answer.error_message.as_deref())
                    }
                    None => ClientError::Incomplete(what),
                });
            }
        });

        let stored = (turn.partitions.len() - failed.len()) as u64;
        let records = stored * self.load.template.records();
        self.load.measurements.with_now(|measured| {
            measured.failed_batches += failed.len() as u64;
            if records > 0 {
                measured.acknowledged(turn.due, now, records);
            }
        });

        self.postpone(turn.due, failed);
        error.map_or(Ok(()), Err)
    }

    fn postpone(&mut self, due: Instant, partitions: Vec<usize>) {
        if !partitions.is_empty() {
            self.waiting.push_back(Turn { due, partitions });
        }
    }

    /// Waits for all requests in flight. Returns the first error, which may be `earlier`.
    async fn drain(&mut self, earlier: Option<ClientError>) -> Option<ClientError> {
        let mut first = earlier;
        while let Some(oldest) = self.in_flight.front_mut() {
            let response = (&mut oldest.response).await;
            first = first.or(self.complete_oldest(response).err());
        }
        first
    }

    /// Tells the measurements what was due before the end, and has not been stored.
    fn count_unsent(&self) {
        let load = &self.load;
        let batch_records = load.template.records();

        load.measurements.with_now(|measured| {
            for turn in &self.waiting {
                measured.left_unsent(turn.due, turn.partitions.len() as u64 * batch_records);
            }

            let Some(pace) = load.pace else { return };
            let planned = pace.turns_until(self.index, measured.end);
            let group = planned.saturating_sub(self.turns) / UNSENT_GROUPS_MAX + 1;
            for first in (self.turns..planned).step_by(group as usize) {
                let turns = group.min(planned - first);
                let records = turns * load.schedule.batches as u64 * batch_records;
                measured.left_unsent(pace.time_of_turn(self.index, first), records);
            }
        });
    }
}

async fn connect(load: &Load, leader: NodeId) -> Result<Connection, ClientError> {
    let rpc = load.connect(leader).await?;
    let version = rpc
        .versions()
        .pick_up_to::<ProduceRequest>(TOPIC_IDS_SINCE - 1)?;
    let next_batch = BatchId {
        connection: load.next_connection_id(),
        number: 0,
    };

    Ok(Connection {
        rpc,
        version,
        next_batch,
    })
}
