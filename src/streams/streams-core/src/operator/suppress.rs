//! Holds back the updates of a table, and passes on only the last of each key.
//!
//! The store has Kafka Streams' records, by key. Their order in time is kept in memory, and rebuilt
//! from the store.
//!
//! ```text
//! timestamp (8) | offset (8) | topic | partition (4) | headers
//! | prior value | old value | new value | time (8)
//! ```

use std::ops::Bound;

use bytes::{BufMut, Bytes};
use milena_batch::Header;

use crate::context::{BufferIndex, Context, Skip};
use crate::data::{Datum, Message};
use crate::error::{ErrorKind, Fault};
use crate::fields::{Fields, put_headers, put_nullable};
use crate::store::{PAGE, State, next_cursor, page_after};
use crate::window::WindowedKeys;

/// In place of the length of the old value: it equals the prior value.
const SAME_AS_PRIOR: i32 = -2;
/// What Kafka Streams counts for the time, timestamp, offset and partition of an update.
const FIXED_BYTES: usize = 28;

#[derive(Clone)]
pub(crate) struct Suppress {
    pub store: usize,
    /// How long after its time an update leaves.
    pub delay: i64,
    /// If the time of an update is the end of its window. Then it is final, and a delete need not
    /// leave.
    pub windows: Option<WindowedKeys>,
    pub max_records: usize,
    pub max_bytes: usize,
    /// A full buffer emits its oldest updates instead of failing.
    pub emit_early: bool,
}

impl BufferIndex {
    fn insert(&mut self, key: &[u8], entry: &Buffered<'_>) {
        let size = entry.size(key);
        self.bytes += size;
        let place = (entry.time, Bytes::copy_from_slice(key));
        if let Some(replaced_size) = self.order.insert(place, size) {
            self.bytes -= replaced_size;
        }
    }
}

/// An update in the store.
struct Buffered<'a> {
    timestamp: i64,
    offset: i64,
    topic: &'a [u8],
    partition: i32,
    headers: Vec<Header>,
    /// The value that the operators downstream have.
    prior: Option<&'a [u8]>,
    old: Option<&'a [u8]>,
    new: Option<&'a [u8]>,
    /// The time from which its delay counts.
    time: i64,
}

impl<'a> Buffered<'a> {
    fn read(mut fields: Fields<'a>) -> Option<Buffered<'a>> {
        let timestamp = fields.long().filter(|time| *time >= 0)?;
        let offset = fields.long()?;
        let topic = fields.sized()?;
        let partition = fields.int()?;
        let headers = fields.headers()?;
        let prior = fields.nullable()?;
        let old = match fields.int()? {
            SAME_AS_PRIOR => prior,
            -1 => None,
            length => Some(fields.slice(length)?),
        };

        let new = fields.nullable()?;
        let time = fields.long()?;
        Some(Buffered {
            timestamp,
            offset,
            topic,
            partition,
            headers,
            prior,
            old,
            new,
            time,
        })
    }

    fn parse(state: &State, raw: &'a [u8]) -> Result<Buffered<'a>, Fault> {
        Buffered::read(Fields(raw))
            .ok_or_else(|| state.spec.damaged("a value is not a buffered update"))
    }

    fn write(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.put_i64(self.timestamp);
        out.put_i64(self.offset);
        put_nullable(&mut out, Some(self.topic));
        out.put_i32(self.partition);
        put_headers(&mut out, &self.headers);
        put_nullable(&mut out, self.prior);

        if self.old.is_some() && self.old == self.prior {
            out.put_i32(SAME_AS_PRIOR);
        } else {
            put_nullable(&mut out, self.old);
        }

        put_nullable(&mut out, self.new);
        out.put_i64(self.time);
        out
    }

    /// The size that Kafka Streams counts against the limit.
    fn size(&self, key: &[u8]) -> usize {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers: usize = self
            .headers
            .iter()
            .map(|header| header.key.len() + length(header.value.as_deref()))
            .sum();

        let mut values = length(self.prior) + length(self.new);
        if self.old != self.prior {
            values += length(self.old);
        }
        FIXED_BYTES + key.len() + self.topic.len() + headers + values
    }
}

fn decode(state: &State, bytes: Option<&[u8]>) -> Result<Datum, Fault> {
    match bytes {
        Some(bytes) => state.spec.decode(&state.spec.values, bytes),
        None => Ok(Datum::Null),
    }
}

/// The value that `key` had before it entered the buffer; `None` if it is not there.
pub(super) async fn prior(
    context: &mut Context,
    store: usize,
    key: &Datum,
) -> Result<Option<Datum>, Fault> {
    let state = &context.stores[store];
    let Some(key) = state.spec.keys.to_vec(&state.spec.topic, key)? else {
        return Ok(None);
    };
    let Some(raw) = state.raw.get(&key).await? else {
        return Ok(None);
    };
    decode(state, Buffered::parse(state, &raw)?.prior).map(Some)
}

/// Rebuilds the order of a buffer from its store.
async fn load(state: &State) -> Result<BufferIndex, Fault> {
    let mut index = BufferIndex::default();
    let mut cursor = None;
    loop {
        let page = page_after(
            &*state.raw,
            cursor.as_ref(),
            Bound::Unbounded,
            Bound::Unbounded,
        )
        .await?;
        for (key, raw) in &page {
            index.insert(key, &Buffered::parse(state, raw)?);
        }

        cursor = next_cursor(&page).cloned();
        if cursor.is_none() {
            return Ok(index);
        }
    }
}

impl Suppress {
    pub async fn process(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        if !context.buffers.contains_key(&self.store) {
            let index = load(&context.stores[self.store]).await?;
            context.buffers.insert(self.store, index);
        }

        let origin = context.origin();
        let spec = &context.stores[self.store].spec;
        let Some(key) = spec.keys.to_vec(&spec.topic, &message.key)? else {
            context.skip(Skip::NullKey);
            return Ok(());
        };

        let new = spec.values.to_vec(&spec.topic, &message.value)?;
        let old = spec.values.to_vec(&spec.topic, &message.old)?;
        let window = self.windows.and_then(|keys| (keys.unwrap)(&message.key));
        let window_end = window.map(|(_, window)| window.end);

        // A key that is in the buffer already keeps its prior value and its time.
        let state = &mut context.stores[self.store];
        let stored = state.raw.get(&key).await?;
        let (prior, time) = match &stored {
            Some(raw) => {
                let earlier = Buffered::parse(state, raw)?;
                (earlier.prior, earlier.time)
            }
            None => (old.as_deref(), window_end.unwrap_or(message.timestamp)),
        };

        let entry = Buffered {
            timestamp: message.timestamp,
            offset: origin.as_ref().map_or(-1, |origin| origin.offset),
            topic: origin
                .as_ref()
                .map_or(&[], |origin| origin.topic.as_str().as_bytes()),
            partition: origin.as_ref().map_or(-1, |origin| origin.partition),
            headers: message.headers,
            prior,
            old: old.as_deref(),
            new: new.as_deref(),
            time,
        };

        state.advance(0, message.timestamp);
        state.put_raw(&key, Some(&entry.write()), message.timestamp);
        let index = context.buffers.entry(self.store).or_default();
        index.insert(&key, &entry);
        self.evict(context).await
    }

    /// Emits one page of the updates whose time has come, or for which there is no room.
    pub async fn evict(&self, context: &mut Context) -> Result<(), Fault> {
        let state = &mut context.stores[self.store];
        let index = context.buffers.entry(self.store).or_default();
        let now = state.clocks[0];

        for _ in 0..PAGE {
            let records = index.order.len();
            let bytes = index.bytes;
            let is_full = records > self.max_records || bytes > self.max_bytes;
            let Some(oldest) = index.order.first_entry() else {
                return Ok(());
            };

            let (time, _) = oldest.key();
            let is_due = *time <= now.saturating_sub(self.delay);
            if !is_due && !is_full {
                return Ok(());
            }
            if !is_due && !self.emit_early {
                let name = &state.spec.name;
                let message = format!(
                    "the buffer {name} is over its limit, with {records} records of {bytes} bytes"
                );
                return Err(Fault::new(ErrorKind::Store, message));
            }

            let ((_, key), size) = oldest.remove_entry();
            index.bytes -= size;
            let Some(raw) = state.raw.get(&key).await? else {
                return Err(state.spec.damaged("an update is missing"));
            };
            let update = Buffered::parse(state, &raw)?;

            state.put_raw(&key, None, now);

            // A final result that is a delete has nothing to retract downstream.
            let is_final_delete = self.windows.is_some() && update.new.is_none();
            if !is_final_delete {
                context.emitted.push(Message {
                    key: state.spec.key(&key)?,
                    value: decode(state, update.new)?,
                    old: decode(state, update.prior)?,
                    timestamp: update.timestamp,
                    headers: update.headers,
                    partition: None,
                });
            }
        }

        context.resume_later(Message::default());
        Ok(())
    }
}
