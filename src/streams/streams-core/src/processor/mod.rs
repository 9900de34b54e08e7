//! Processors: operators that the application writes, with stores and punctuations.

mod stores;

use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use stores::Handle;
pub use stores::{GlobalTable, KeyValueStore, SessionStore, StoreHandle, WindowStore};

use crate::context::{Clock, Context, Timer};
use crate::data::{Data, Datum, Message, StreamRecord};
use crate::error::{BoxError, ErrorKind, Fault, Origin, StoreError};
use crate::window::millis;

/// An operator for records with keys `K` and values `V`. Each task has its own instance.
///
/// Only what is in its stores survives a crash. It should wait for nothing but its stores: the test
/// driver refuses other futures, and they would hold up the other tasks of the thread.
pub trait Processor<K: Data, V: Data>: Send + 'static {
    /// The keys of the records that it forwards.
    type Key: Data;
    /// The values of the records that it forwards.
    type Value: Data;

    /// Called when the task is created, to schedule punctuations.
    fn init(&mut self, _schedule: &mut Schedule<'_>) {}

    /// Handles a record. An error goes to
    /// [`ErrorPolicy::processing`](crate::ErrorPolicy::processing); what was forwarded or stored
    /// before it stays.
    fn process(
        &mut self,
        record: StreamRecord<K, V>,
        context: &mut ProcessorContext<'_, Self::Key, Self::Value>,
    ) -> impl Future<Output = Result<(), BoxError>> + Send;

    /// Called when a punctuation is due, with the time of its clock.
    fn punctuate(
        &mut self,
        _timer: Timer,
        _time: i64,
        _context: &mut ProcessorContext<'_, Self::Key, Self::Value>,
    ) -> impl Future<Output = Result<(), BoxError>> + Send {
        std::future::ready(Ok(()))
    }
}

/// Starts and ends the punctuations of a processor.
pub struct Schedule<'a>(&'a mut Context);

impl Schedule<'_> {
    /// Calls [`Processor::punctuate`] after each `interval`, which is at least 1 ms. Missed calls
    /// are not made up for.
    ///
    /// Stream time punctuates after the first record of a new task, and then after each record that
    /// takes it to or past a multiple of the interval. The wall clock punctuates first after one
    /// interval.
    pub fn every(&mut self, interval: Duration, clock: Clock) -> Timer {
        let context = &mut *self.0;
        let now = match clock {
            Clock::StreamTime => context.stream_time,
            Clock::WallClock => context.wall_clock,
        };
        let interval = millis(interval).max(1);
        context.timers.add(context.node, clock, interval, now)
    }

    /// Ends a punctuation.
    pub fn cancel(&mut self, timer: Timer) {
        self.0.timers.cancel(timer);
    }
}

/// The part of a processor's context that does not depend on its types.
pub(crate) struct Access<'a> {
    context: &'a mut Context,
    /// The time of the record or the punctuation.
    timestamp: i64,
    /// A store has failed. The task fails even if the processor ignores the error.
    broken: Option<StoreError>,
}

impl Access<'_> {
    /// Ends a call of a processor. `key` replaces the keys of what it has forwarded.
    fn finish(self, result: Result<(), BoxError>, key: Option<Datum>) -> Result<(), Fault> {
        let emitted = &mut self.context.emitted;
        if let Some(key) = key {
            for message in emitted.iter_mut() {
                message.key = key.clone();
            }
        }

        // Records with a negative timestamp are dropped, and the first of them becomes an error.
        let negative_timestamp = emitted
            .iter()
            .map(|message| message.timestamp)
            .find(|time| *time < 0);
        emitted.retain(|message| message.timestamp >= 0);

        if let Some(error) = self.broken {
            return Err(error.into());
        }
        result.map_err(|error| Fault::new(ErrorKind::Processing, error))?;
        if let Some(time) = negative_timestamp {
            return Err(Fault::new(
                ErrorKind::Processing,
                format_args!("it forwarded the timestamp {time}"),
            ));
        }
        Ok(())
    }
}

/// What a processor can do while it handles a record or a punctuation.
pub struct ProcessorContext<'a, K, V> {
    pub(crate) access: Access<'a>,
    of: PhantomData<fn(K, V)>,
}

impl<K: Data, V: Data> ProcessorContext<'_, K, V> {
    /// Passes a record on, when the processor returns. A negative timestamp is a processing error.
    pub fn forward(&mut self, record: StreamRecord<K, V>) {
        self.access.context.emit(record.into_message());
    }

    /// Where the record was read; `None` in a punctuation, and for an update that the cache has
    /// held back. [`Builder::trace_origins`](crate::Builder::trace_origins) changes this.
    pub fn origin(&self) -> Option<Origin> {
        self.access.context.origin()
    }

    /// The partition of the task.
    pub fn partition(&self) -> i32 {
        self.access.context.partition
    }

    /// The latest timestamp of the task's records; -1 before the first.
    pub fn stream_time(&self) -> i64 {
        self.access.context.stream_time
    }

    /// The time of the machine, or of the test driver, in milliseconds since 1970.
    pub fn wall_clock(&self) -> i64 {
        self.access.context.wall_clock
    }

    /// Starts and ends punctuations.
    pub fn schedule(&mut self) -> Schedule<'_> {
        Schedule(self.access.context)
    }
}

type Call<'a> = Pin<Box<dyn Future<Output = Result<(), Fault>> + Send + 'a>>;

/// Makes the processor of a new task.
pub(crate) type CreateProcessor = Arc<dyn Fn(&mut Context) -> Box<dyn AnyProcessor> + Send + Sync>;

/// A processor without its types.
pub(crate) trait AnyProcessor: Send {
    fn process<'a>(&'a mut self, context: &'a mut Context, message: Message) -> Call<'a>;
    fn punctuate<'a>(&'a mut self, context: &'a mut Context, timer: Timer, time: i64) -> Call<'a>;
}

struct Typed<P, K, V> {
    processor: P,
    keeps_keys: bool,
    of: PhantomData<fn(K, V)>,
}

fn typed_context<K, V>(context: &mut Context, timestamp: i64) -> ProcessorContext<'_, K, V> {
    ProcessorContext {
        access: Access {
            context,
            timestamp,
            broken: None,
        },
        of: PhantomData,
    }
}

impl<K: Data, V: Data, P: Processor<K, V>> AnyProcessor for Typed<P, K, V> {
    fn process<'a>(&'a mut self, context: &'a mut Context, message: Message) -> Call<'a> {
        Box::pin(async move {
            let key = self.keeps_keys.then(|| message.key.clone());
            let mut context = typed_context(context, message.timestamp);
            let record = StreamRecord::from_message(message);
            let result = self.processor.process(record, &mut context).await;
            context.access.finish(result, key)
        })
    }

    fn punctuate<'a>(&'a mut self, context: &'a mut Context, timer: Timer, time: i64) -> Call<'a> {
        Box::pin(async move {
            let mut context = typed_context(context, time);
            let result = self.processor.punctuate(timer, time, &mut context).await;
            context.access.finish(result, None)
        })
    }
}

/// With `keeps_keys`, what the processor forwards for a record gets the key of that record.
pub(crate) fn erase<K: Data, V: Data, P: Processor<K, V>>(
    create: impl Fn() -> P + Send + Sync + 'static,
    keeps_keys: bool,
) -> CreateProcessor {
    Arc::new(move |context| {
        let mut processor = create();
        processor.init(&mut Schedule(context));
        Box::new(Typed {
            processor,
            keeps_keys,
            of: PhantomData,
        })
    })
}
