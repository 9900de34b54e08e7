//! Joins two streams within a window of time.
//!
//! Each side keeps its records in a window store. In left and outer joins, a record without a
//! partner also waits in a shared store, ordered by time, until its window closes:
//!
//! ```text
//! key:   time (8) | 1 for left, 0 for right | key
//! value: 1 | count (4) | for each record: length (4) | 1 for left, 0 for right | value
//! ```

use std::ops::Bound;

use bytes::{BufMut, Bytes};

use super::{Binary, JoinKind, Side};
use crate::context::{Context, Skip};
use crate::data::{Datum, Message};
use crate::error::Fault;
use crate::fields::{Fields, length, put_nullable};
use crate::store::{Slot, State, last_key, next_cursor, page_after};
use crate::window::JoinWindows;

/// Kafka's list serde begins with this byte if the items have different sizes.
const VARIABLE_SIZE: u8 = 1;

pub(crate) struct StreamJoin {
    pub kind: JoinKind,
    pub windows: JoinWindows,
    pub joiner: Binary,
    /// The window stores of the left and the right side. The left one has the stream time of the
    /// join.
    pub stores: [usize; 2],
    /// The store of records that wait. Its `emitted` is the time of the record whose window must
    /// close before the store is searched again; -1 if unknown.
    pub waiting: Option<usize>,
}

/// Where the search for closed windows continues on its next page.
#[derive(Clone)]
struct SearchCursor {
    last_key: Bytes,
    /// For each side, whether an open window was seen.
    seen_open: [bool; 2],
}

fn waiting_key(time: i64, side: Side, key: &[u8]) -> Vec<u8> {
    let is_left = u8::from(side == Side::Left);
    [&time.to_be_bytes()[..], &[is_left], key].concat()
}

fn split_key<'a>(state: &State, raw: &'a [u8]) -> Result<(i64, Side, &'a [u8]), Fault> {
    let mut fields = Fields(raw);
    match (fields.long(), fields.byte()) {
        (Some(time), Some(flag)) if time >= 0 => {
            let side = if flag == 1 { Side::Left } else { Side::Right };
            Ok((time, side, fields.0))
        }
        _ => Err(state.spec.damaged("a key has no time")),
    }
}

fn split_list<'a>(state: &State, raw: &'a [u8]) -> Result<Vec<&'a [u8]>, Fault> {
    let damaged = || state.spec.damaged("a value is not a list");
    let mut fields = Fields(raw);
    if fields.byte() != Some(VARIABLE_SIZE) {
        return Err(damaged());
    }

    let count = fields.int().ok_or_else(damaged)?;
    let mut items = Vec::new();
    for _ in 0..count {
        match fields.sized() {
            Some(item) if !item.is_empty() => items.push(item),
            _ => return Err(damaged()),
        }
    }
    Ok(items)
}

impl StreamJoin {
    /// How much earlier and how much later a partner of a record of `side` may be.
    fn reach(&self, side: Side) -> (i64, i64) {
        let JoinWindows { before, after, .. } = self.windows;
        if side == Side::Left {
            (before, after)
        } else {
            (after, before)
        }
    }

    fn stream_time(&self, context: &Context) -> i64 {
        context.stores[self.stores[0]].clocks[0]
    }

    /// Whether a record of `side` at `time` may still get a partner.
    fn is_open(&self, time: i64, side: Side, stream_time: i64) -> bool {
        let (_, after) = self.reach(side);
        let closes_at = time
            .saturating_add(after)
            .saturating_add(self.windows.grace);
        closes_at >= stream_time
    }

    pub async fn process(
        &self,
        context: &mut Context,
        message: Message,
        side: Side,
    ) -> Result<(), Fault> {
        let now = context.stores[self.stores[0]].advance(0, message.timestamp);
        if message.value.is_null() {
            context.skip(Skip::NullValue);
            return self.keep(context, &message, side);
        }

        if message.key.is_null() {
            if self.kind.keeps(side) {
                context.emit(Message {
                    value: side.join(&self.joiner, &message.value, &Datum::Null),
                    ..message
                });
            } else {
                context.skip(Skip::NullKey);
            }

            return Ok(());
        }

        // Only a record at the stream time can have closed windows.
        if let Some(waiting) = self.waiting
            && message.timestamp == now
        {
            let next_to_close = context.stores[waiting].emitted;
            let is_unknown = next_to_close < 0;
            if is_unknown || !self.is_open(next_to_close, side, now) {
                // This joins the message too, after the results of the closed windows.
                return self
                    .emit_unjoined(context, message.without_cursor(), side)
                    .await;
            }
        }

        self.join(context, message, side).await
    }

    /// Puts a record in the window store of its side.
    fn keep(&self, context: &mut Context, message: &Message, side: Side) -> Result<(), Fault> {
        let Some(key) = message.key.any() else {
            return Ok(());
        };

        let state = &mut context.stores[self.stores[side as usize]];
        state.select(key)?;

        // The sequence number keeps records with the same key and time apart. It wraps around
        // within 31 bits.
        state.sequence = (state.sequence.max(0) & i64::from(i32::MAX)) + 1;
        state.select_slot(Slot {
            time: message.timestamp,
            tail: state.sequence & i64::from(i32::MAX),
        });

        let Some(value) = message.value.any() else {
            // Kafka Streams logs a tombstone, and the retention does not count from it.
            return state.erase(message.timestamp);
        };

        state.write(Some(value), message.timestamp, &[])?;
        if message.timestamp < state.horizon() {
            context.skip(Skip::Expired {
                stream_time: self.stream_time(context),
            });
        }

        Ok(())
    }

    /// Stores a record, and emits a result for each of its partners.
    async fn join(&self, context: &mut Context, message: Message, side: Side) -> Result<(), Fault> {
        // This comes first, so that a record that cannot be serialised has no effect.
        self.keep(context, &message, side)?;

        let (before, after) = self.reach(side);
        let time = message.timestamp;
        let other = self.stores[side.other() as usize];
        let latest_partner_time = time.saturating_add(after);
        let Some(key) = message.key.any() else {
            return Ok(());
        };

        context.stores[other].select(key)?;
        let partners = context.stores[other]
            .fetch(time - before, latest_partner_time)
            .await?;
        for (window, (partner, _)) in &partners {
            // The partner no longer waits.
            if let Some(waiting) = self.waiting
                && self.kind.keeps(side.other())
            {
                let key = waiting_key(window.start, side.other(), context.stores[other].selected());
                if context.stores[waiting].raw.get(&key).await?.is_some() {
                    context.stores[waiting].put_raw(&key, None, time);
                }
            }

            let value = side.join(&self.joiner, &message.value, partner);
            context.emit(message.derive(message.key.clone(), value, time.max(window.start)));
        }

        // In a left or outer join, a record without a partner waits if one can still come.
        // Otherwise it has its result at once.
        if partners.is_empty() && self.kind.keeps(side) {
            if let Some(waiting) = self.waiting
                && latest_partner_time >= self.stream_time(context)
            {
                return self.wait(context, &message, side, waiting).await;
            }

            context.emit(Message {
                value: side.join(&self.joiner, &message.value, &Datum::Null),
                ..message
            });
        }

        Ok(())
    }

    /// Adds a record without a partner to the list of its key and time in the store `waiting`.
    async fn wait(
        &self,
        context: &mut Context,
        message: &Message,
        side: Side,
        waiting: usize,
    ) -> Result<(), Fault> {
        let own = &context.stores[self.stores[side as usize]];
        let time = message.timestamp;
        let key = waiting_key(time, side, own.selected());
        let topic = &context.stores[waiting].spec.topic;
        let value = own.spec.values.to_vec(topic, &message.value)?;
        let mut item = vec![u8::from(side == Side::Left)];
        item.extend(value.unwrap_or_default());

        let state = &mut context.stores[waiting];
        let stored = state.raw.get(&key).await?;
        let mut items = match &stored {
            Some(list) => split_list(state, list)?,
            None => Vec::new(),
        };
        items.push(&item);

        let mut list = vec![VARIABLE_SIZE];
        list.put_i32(length(items.len()));
        for item in items {
            put_nullable(&mut list, Some(item));
        }
        state.check_size(&key, Some(&list))?;
        state.put_raw(&key, Some(&list), time);

        // The next search must be due in time for this record, and must not start behind it.
        state.emitted = if state.emitted < 0 {
            time
        } else {
            state.emitted.min(time)
        };
        state.front = state.front.min(time);
        Ok(())
    }

    /// Emits one page of the records whose windows have closed without a partner. After the last
    /// page it joins `message`.
    ///
    /// Kafka Streams stops at the record after it has seen open windows of both sides, and searches
    /// again when the window of the last record that it saw has closed. That decides when results
    /// leave, so it is the same here.
    pub async fn emit_unjoined(
        &self,
        context: &mut Context,
        mut message: Message,
        side: Side,
    ) -> Result<(), Fault> {
        let Some(waiting) = self.waiting else {
            return Ok(());
        };
        let now = self.stream_time(context);
        let (cursor, mut seen_open) = match message.old.take().typed::<SearchCursor>() {
            Some(cursor) => (Some(cursor.last_key), cursor.seen_open),
            None => (None, [false; 2]),
        };

        let state = &mut context.stores[waiting];
        let front = state.front.to_be_bytes();
        let page = page_after(
            &*state.raw,
            cursor.as_ref(),
            Bound::Included(&front),
            Bound::Unbounded,
        )
        .await?;

        // A new search finds both times anew.
        if cursor.is_none() {
            state.emitted = i64::MAX;
            state.front = i64::MAX;
        }

        let mut continue_after = next_cursor(&page);
        // Whether later pages can have closed windows, of this or the other side.
        let mut closed_may_follow = false;
        for (raw, list) in &page {
            let state = &mut context.stores[waiting];
            let (time, record_side, _) = split_key(state, raw)?;
            let had_seen_both = seen_open == [true; 2];
            let is_open = self.is_open(time, record_side, now);

            state.emitted = time;
            if is_open {
                seen_open[record_side as usize] = true;
                state.front = state.front.min(time);
            }

            let other_side_is_closed =
                self.kind == JoinKind::Outer && !self.is_open(time, record_side.other(), now);
            closed_may_follow |= !is_open || other_side_is_closed;

            // Each record of a list counts as one, so the search can also stop within a list.
            let has_seen_both = seen_open == [true; 2];
            if had_seen_both || (has_seen_both && split_list(state, list)?.len() > 1) {
                continue_after = None;
                break;
            }

            if !is_open {
                self.emit_list(context, &message, waiting, (raw, list))?;
            }
        }

        if let Some(page_end) = continue_after {
            if closed_may_follow || seen_open == [true; 2] {
                let cursor = SearchCursor {
                    last_key: page_end.clone(),
                    seen_open,
                };
                context.resume_later(message.with_cursor(cursor));
                return Ok(());
            }

            // A whole page of one side is open, so all later records are, and need not be read.
            // The search would have ended at the last of them.
            let state = &mut context.stores[waiting];
            if let Some(key) = last_key(&*state.raw).await? {
                let (time, _, _) = split_key(state, &key)?;
                state.emitted = time;
            }
        }

        self.join(context, message, side).await
    }

    /// Removes a list from the store `waiting`, and emits its records as results without a partner.
    fn emit_list(
        &self,
        context: &mut Context,
        message: &Message,
        waiting: usize,
        (raw, list): (&[u8], &[u8]),
    ) -> Result<(), Fault> {
        let state = &mut context.stores[waiting];
        let (time, side, key) = split_key(state, raw)?;
        let key = state.spec.decode(&state.spec.keys, key)?;
        let items = split_list(state, list)?;
        state.put_raw(raw, None, message.timestamp);

        for item in items {
            let values = &context.stores[self.stores[side as usize]].spec.values;
            // An item begins with the flag of its side.
            let value = context.stores[waiting].spec.decode(values, &item[1..])?;
            let result = side.join(&self.joiner, &value, &Datum::Null);
            context.emit(message.derive(key.clone(), result, time));
        }

        Ok(())
    }
}
