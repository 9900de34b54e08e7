//! Everything that the operators of a task change: stores, timers, pending work and outputs.

mod policy;
mod timers;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use milena_batch::{Header, Record};
use milena_types::TopicName;

pub(crate) use policy::Skip;
pub use policy::{Counters, ErrorPolicy, OnError};
pub(crate) use timers::Timers;
pub use timers::{Clock, Timer};

use crate::data::{Datum, Message};
use crate::error::{Fault, Origin};
use crate::limits::LimitsByTopic;
use crate::plan::Plan;
use crate::store::State;

/// Keys and values of outputs are cut from buffers of this size.
const ARENA_BYTES: usize = 16 << 10;

/// A record for a sink, repartition or dead-letter topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// The topic.
    pub topic: TopicName,
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// Milliseconds since 1970; never negative.
    pub timestamp: i64,
    /// The headers.
    pub headers: Vec<Header>,
    /// The partition, if it does not follow from the key.
    pub partition: Option<i32>,
    /// The bytes whose hash selects the partition, if they are not the whole key.
    pub partition_key: Option<Bytes>,
}

/// Work that waits for an operator. The stack makes records go through the topology depth first, as
/// in Kafka Streams.
pub(crate) struct Step {
    pub node: usize,
    pub message: Message,
    /// The operator has asked for this step to continue with its next page.
    pub resumed: bool,
}

/// The keys of a suppression buffer in the order in which they leave, with their sizes.
#[derive(Default)]
pub(crate) struct BufferIndex {
    pub order: BTreeMap<(i64, Bytes), usize>,
    pub bytes: usize,
}

pub(crate) struct Context {
    pub plan: Arc<Plan>,
    pub subtopology: usize,
    pub partition: i32,
    pub stores: Vec<State>,
    /// The order of each suppression buffer, by store.
    pub buffers: BTreeMap<usize, BufferIndex>,
    pub timers: Timers,
    pub stream_time: i64,
    pub wall_clock: i64,
    /// The record that is processed, and the position of its source.
    pub current: Option<(usize, Record)>,
    /// If the topology traces origins: the record of a source topic that has led to the current
    /// work.
    pub traced: Option<Origin>,
    /// The operator that runs.
    pub node: usize,
    pub stack: Vec<Step>,
    /// What the operator that runs has passed on.
    pub emitted: Vec<Message>,
    pub outputs: Vec<Output>,
    pub output_bytes: usize,
    pub counters: Counters,
    pub last_warning: Option<String>,
    pub limits: Arc<LimitsByTopic>,
    /// The buffer into which a key or a value is serialised.
    pub scratch: Vec<u8>,
    /// The buffer from which `freeze` cuts its results.
    pub arena: BytesMut,
}

impl Context {
    pub fn emit(&mut self, message: Message) {
        self.emitted.push(message);
    }

    /// Calls `resume` of the operator with `message` when everything that it has emitted is
    /// processed. So an operator that emits a large part of its store holds one page of it at a
    /// time.
    pub fn resume_later(&mut self, message: Message) {
        self.stack.push(Step {
            node: self.node,
            message,
            resumed: true,
        });
    }

    /// Writes the value of `message` to the selected key of a table, and passes it on unless the
    /// cache will.
    pub fn update(&mut self, store: usize, message: Message) -> Result<(), Fault> {
        let state = &mut self.stores[store];
        state.write(message.value.any(), message.timestamp, &message.headers)?;
        if !state.is_cached() {
            self.emit(message);
        }
        Ok(())
    }

    /// A copy of `value` if it will be needed as the old value of an update.
    pub fn old_value(&self, store: usize, value: &Datum) -> Datum {
        let state = &self.stores[store];
        if state.spec.send_old && !state.is_cached() {
            value.clone()
        } else {
            Datum::Null
        }
    }

    pub fn origin(&self) -> Option<Origin> {
        if self.traced.is_some() {
            return self.traced.clone();
        }

        let (source, record) = self.current.as_ref()?;
        let sources = &self.plan.subtopologies[self.subtopology].sources;
        Some(Origin {
            topic: sources[*source].topic.clone(),
            partition: self.partition,
            offset: record.offset.get(),
        })
    }

    pub fn warn(&mut self, warning: String) {
        self.plan.report_skip(&warning);
        self.last_warning = Some(warning);
    }

    /// Comes before the current operator writes a record with this timestamp to its stores. It
    /// fails if a changelog would refuse the timestamp. That must be known first: a time far in the
    /// future closes all windows, and an aggregate would keep it for all later updates.
    pub fn prepare_stores(&mut self, timestamp: i64) -> Result<(), Fault> {
        let origin = if self.plan.options.tracer.is_some() {
            self.origin()
        } else {
            None
        };

        for store in &self.plan.nodes[self.node].stores {
            let state = &mut self.stores[*store];
            let checked = state.limits.check_timestamp(timestamp, self.wall_clock);
            checked.map_err(|reason| Fault::refusal(&state.spec.topic, &reason))?;
            state.origin.clone_from(&origin);
        }

        Ok(())
    }

    #[cold]
    pub fn skip(&mut self, skip: Skip) {
        let reason = skip.count(&mut self.counters);
        let operator = &self.plan.nodes[self.node].name;
        self.warn(match self.origin() {
            Some(origin) => format!("{operator} skips the record at {origin}: {reason}"),
            None => {
                format!("{operator} skips a record of a punctuation or a cached update: {reason}")
            }
        });
    }

    /// Takes the bytes of `scratch`, without an allocation for each record.
    pub fn freeze(&mut self) -> Bytes {
        if self.arena.capacity() < self.scratch.len() {
            self.arena = BytesMut::with_capacity(self.scratch.len().max(ARENA_BYTES));
        }
        self.arena.extend_from_slice(&self.scratch);
        self.arena.split().freeze()
    }

    pub fn output(&mut self, output: Output) {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        self.output_bytes += size_of::<Output>() + length(&output.key) + length(&output.value);
        self.outputs.push(output);
    }

    /// Hands what `node` has emitted to its children: the first message to all of them, then the
    /// second.
    pub fn forward(&mut self, node: usize) {
        let Some((&first, others)) = self.plan.nodes[node].children.split_first() else {
            self.emitted.clear();
            return;
        };

        // The stack reverses the order, so the last message and the last child are pushed first.
        while let Some(message) = self.emitted.pop() {
            for &node in others.iter().rev() {
                self.stack.push(Step {
                    node,
                    message: message.clone(),
                    resumed: false,
                });
            }

            self.stack.push(Step {
                node: first,
                message,
                resumed: false,
            });
        }
    }
}
