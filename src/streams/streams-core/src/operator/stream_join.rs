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
use crate::store::{PAGE, Slot, State, page_after};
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

fn waiting_key(time: i64, side: Side, key: &[u8]) -> Vec<u8> {
    [
        &time.to_be_bytes()[..],
        &[u8::from(side == Side::Left)],
        key,
    ]
    .concat()
}

fn split_key<'a>(state: &State, raw: &'a [u8]) -> Result<(i64, Side, &'a [u8]), Fault> {
    let mut fields = Fields(raw);
    let head = fields.long().filter(|time| *time >= 0).zip(fields.byte());
    let (time, flag) = head.ok_or_else(|| state.spec.damaged("a key has no time"))?;
    Ok((
        time,
        if flag == 1 { Side::Left } else { Side::Right },
        fields.0,
    ))
}

fn split_list<'a>(state: &State, raw: &'a [u8]) -> Result<Vec<&'a [u8]>, Fault> {
    let mut fields = Fields(raw);
    let count = fields
        .byte()
        .filter(|flag| *flag == VARIABLE_SIZE)
        .and_then(|_| fields.int());
    let items = count.and_then(|count| {
        (0..count)
            .map(|_| fields.sized().filter(|item| !item.is_empty()))
            .collect()
    });
    items.ok_or_else(|| state.spec.damaged("a value is not a list"))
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

    fn is_open(&self, time: i64, side: Side, stream_time: i64) -> bool {
        time.saturating_add(self.reach(side).1)
            .saturating_add(self.windows.grace)
            >= stream_time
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

        let due = |store: usize| {
            let next = context.stores[store].emitted;
            message.timestamp == now && (next < 0 || !self.is_open(next, side, now))
        };

        if self.waiting.is_some_and(due) {
            return self
                .emit_unjoined(
                    context,
                    Message {
                        old: Datum::Null,
                        ..message
                    },
                    side,
                )
                .await;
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
        state.sequence = (state.sequence.max(0) & i64::from(i32::MAX)) + 1;
        state.select_slot(Slot {
            time: message.timestamp,
            tail: state.sequence & i64::from(i32::MAX),
        });

        let Some(value) = message.value.any() else {
            // Kafka Streams logs a tombstone, and the retention does not count from it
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

    async fn join(&self, context: &mut Context, message: Message, side: Side) -> Result<(), Fault> {
        // first, so that a record that cannot be serialised has no effect
        self.keep(context, &message, side)?;
        let (before, after) = self.reach(side);
        let time = message.timestamp;
        let other = self.stores[side.other() as usize];
        let last = time.saturating_add(after);
        let Some(key) = message.key.any() else {
            return Ok(());
        };

        context.stores[other].select(key)?;
        let partners = context.stores[other].fetch(time - before, last).await?;
        for (window, (partner, _)) in &partners {
            if let Some(waiting) = self.waiting.filter(|_| self.kind.keeps(side.other())) {
                let key = waiting_key(window.start, side.other(), context.stores[other].selected());
                if context.stores[waiting].raw.get(&key).await?.is_some() {
                    context.stores[waiting].put_raw(&key, None, time);
                }
            }

            let value = side.join(&self.joiner, &message.value, partner);
            context.emit(message.derive(message.key.clone(), value, time.max(window.start)));
        }

        if partners.is_empty() && self.kind.keeps(side) {
            if let Some(waiting) = self.waiting.filter(|_| last >= self.stream_time(context)) {
                return self.wait(context, &message, side, waiting).await;
            }

            context.emit(Message {
                value: side.join(&self.joiner, &message.value, &Datum::Null),
                ..message
            });
        }

        Ok(())
    }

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
        let mut item = vec![u8::from(side == Side::Left)];
        item.extend(
            own.spec
                .values
                .to_vec(&context.stores[waiting].spec.topic, &message.value)?
                .unwrap_or_default(),
        );

        let state = &mut context.stores[waiting];
        let stored = state.raw.get(&key).await?;
        let mut items = stored
            .as_ref()
            .map_or(Ok(Vec::new()), |list| split_list(state, list))?;
        items.push(&item);

        let mut list = vec![VARIABLE_SIZE];
        list.put_i32(length(items.len()));
        items
            .iter()
            .for_each(|item| put_nullable(&mut list, Some(item)));
        state.check_size(&key, Some(&list))?;
        state.put_raw(&key, Some(&list), time);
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
        let (Some(waiting), now) = (self.waiting, self.stream_time(context)) else {
            return Ok(());
        };

        let (cursor, open) = message.old.take().typed::<(Bytes, [bool; 2])>().unzip();
        let state = &mut context.stores[waiting];
        let mut open = open.unwrap_or_default();

        let front = state.front.to_be_bytes();
        let page = page_after(
            &*state.raw,
            cursor.as_ref(),
            Bound::Included(&front),
            Bound::Unbounded,
        )
        .await?;

        if cursor.is_none() {
            state.emitted = i64::MAX;
            state.front = i64::MAX;
        }

        let mut last = page.get(PAGE - 1).map(|(key, _)| key);
        let mut near_closed = false;
        for (raw, list) in &page {
            let state = &mut context.stores[waiting];
            let (time, of, _) = split_key(state, raw)?;
            let stop = open == [true; 2];
            let is_open = self.is_open(time, of, now);
            state.emitted = time;
            open[of as usize] = open[of as usize] || is_open;
            state.front = if is_open {
                state.front.min(time)
            } else {
                state.front
            };
            near_closed |=
                !is_open || self.kind == JoinKind::Outer && !self.is_open(time, of.other(), now);

            // each record of a list counts as one
            if stop || open == [true; 2] && split_list(state, list)?.len() > 1 {
                last = None;
                break;
            }

            if !is_open {
                self.emit_list(context, &message, waiting, (raw, list))?;
            }
        }

        if let Some(last) = last {
            if near_closed || open == [true; 2] {
                context.resume_later(Message {
                    old: Datum::new((last.clone(), open)),
                    ..message
                });
                return Ok(());
            }

            // a whole page of one side is open, so all later records are, and need not be read
            let state = &mut context.stores[waiting];
            for (newest, _) in state
                .raw
                .scan(Bound::Unbounded, Bound::Unbounded, true, 1)
                .await?
            {
                state.emitted = split_key(state, &newest)?.0;
            }
        }

        self.join(context, message, side).await
    }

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
            let value = context.stores[waiting].spec.decode(values, &item[1..])?;
            context.emit(message.derive(
                key.clone(),
                side.join(&self.joiner, &value, &Datum::Null),
                time,
            ));
        }

        Ok(())
    }
}
