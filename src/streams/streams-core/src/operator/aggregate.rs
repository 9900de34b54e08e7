//! Aggregations of streams: without windows, in time windows and in sessions; and the emission of
//! closed windows.

use bytes::Bytes;

use super::Fold;
use crate::context::{Context, Skip};
use crate::data::{Datum, Message};
use crate::error::Fault;
use crate::store::Stored;
use crate::window::{SessionWindows, TimeWindows, Window, WindowRule};

/// The functions of an aggregation.
#[derive(Clone)]
pub(crate) struct Folds {
    pub add: Fold,
    /// For sessions: adds the aggregate of a session, in place of a value.
    pub merge: Option<Fold>,
    /// `add` does not look at values. Kafka Streams counts null values in time windows and
    /// sessions.
    pub counts: bool,
}

#[derive(Clone)]
pub(crate) struct Aggregate {
    pub store: usize,
    /// Its stream time, among those of the store.
    pub clock: usize,
    pub rule: WindowRule,
    pub on_close: bool,
    pub folds: Folds,
}

impl Aggregate {
    pub async fn process(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let takes_null =
            self.folds.counts && matches!(self.rule, WindowRule::Time(_) | WindowRule::Session(_));
        let Some(key) = message.key.any() else {
            context.skip(Skip::NullKey);
            return Ok(());
        };
        if message.value.is_null() && !takes_null {
            context.skip(Skip::NullValue);
            return Ok(());
        }

        context.stores[self.store].select(key)?;
        let may_close = match self.rule {
            WindowRule::None => return self.unwindowed(context, message).await,
            WindowRule::Time(windows) => self.time_windows(context, &message, windows).await?,
            WindowRule::Sliding(windows) => {
                self.sliding_windows(context, &message, windows).await?
            }
            WindowRule::Session(windows) => self.sessions(context, &message, windows).await?,
        };

        if may_close && self.on_close {
            // `emit_closed` takes `old` as the place at which to continue.
            let first_page = Message {
                old: Datum::Null,
                ..message
            };
            return self.emit_closed(context, first_page).await;
        }

        Ok(())
    }

    async fn unwindowed(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let (aggregate, timestamp) = context.stores[self.store].read().await?;
        let old = context.old_value(self.store, &aggregate);
        let update = Message {
            value: (self.folds.add)(&message.key, &message.value, aggregate),
            old,
            timestamp: timestamp.max(message.timestamp),
            ..message
        };
        context.update(self.store, update)
    }

    /// Advances the stream time of the operator. Returns the time before which windows are closed.
    pub(super) fn advance(&self, context: &mut Context, timestamp: i64) -> i64 {
        let stream_time = context.stores[self.store].advance(self.clock, timestamp);
        stream_time.saturating_sub(self.rule.grace().unwrap_or(0))
    }

    /// Notes that a record has come too late for `window`.
    pub(super) fn late(&self, context: &mut Context, window: Window) {
        context.skip(Skip::Late {
            window,
            stream_time: context.stores[self.store].clocks[self.clock],
        });
    }

    /// Writes a window of the selected key, and passes the change on.
    pub(super) fn put(
        &self,
        context: &mut Context,
        message: &Message,
        window: Window,
        (value, timestamp): Stored,
        old: Datum,
    ) -> Result<(), Fault> {
        let state = &mut context.stores[self.store];
        state.select_window(window);
        state.write(value.any(), timestamp, &message.headers)?;

        if let Some(keys) = state.spec.windowed
            && !self.on_close
            && !state.is_cached()
        {
            let key = (keys.wrap)(message.key.clone(), window);
            let mut update = message.derive(key, value, timestamp);
            update.old = old;
            context.emit(update);
        }

        Ok(())
    }

    /// Adds `message` to the aggregate that `window` has.
    pub(super) fn add(
        &self,
        context: &mut Context,
        message: &Message,
        window: Window,
        (aggregate, timestamp): Stored,
    ) -> Result<(), Fault> {
        let old = context.old_value(self.store, &aggregate);
        let value = (self.folds.add)(&message.key, &message.value, aggregate);
        let timestamp = timestamp.max(message.timestamp);
        self.put(context, message, window, (value, timestamp), old)
    }

    async fn time_windows(
        &self,
        context: &mut Context,
        message: &Message,
        windows: TimeWindows,
    ) -> Result<bool, Fault> {
        let close = self.advance(context, message.timestamp);
        for window in windows.containing(message.timestamp) {
            if window.end > close {
                context.stores[self.store].select_window(window);
                let stored = context.stores[self.store].read().await?;
                self.add(context, message, window, stored)?;
            } else {
                self.late(context, window);
            }
        }

        Ok(true)
    }

    async fn sessions(
        &self,
        context: &mut Context,
        message: &Message,
        SessionWindows { gap, .. }: SessionWindows,
    ) -> Result<bool, Fault> {
        let time = message.timestamp;
        let close = self.advance(context, time);

        // The record merges all sessions that are at most `gap` away.
        let mut near = context.stores[self.store]
            .fetch(time - gap, i64::MAX)
            .await?;
        near.retain(|(session, _)| session.start <= time.saturating_add(gap));

        let alone = Window {
            start: time,
            end: time,
        };
        let mut merged = alone;
        for (session, _) in &near {
            merged.start = merged.start.min(session.start);
            merged.end = merged.end.max(session.end);
        }
        if merged.end < close {
            self.late(context, merged);
            return Ok(true);
        }

        let mut aggregate = Datum::Null;
        if let Some(merge) = &self.folds.merge {
            for (_, (value, _)) in &near {
                aggregate = merge(&message.key, value, aggregate);
            }
        }
        let value = (self.folds.add)(&message.key, &message.value, aggregate);

        // The old sessions must stay if the new one cannot be written, so try that first.
        if !near.is_empty() {
            let state = &mut context.stores[self.store];
            state.select_window(merged);
            state.encode(value.any(), merged.end)?;
        }

        // The updates of sessions have no headers in Kafka Streams.
        let bare = Message {
            key: message.key.clone(),
            ..Message::default()
        };
        let mut replaced = Datum::Null;
        for (session, (old, _)) in near {
            if merged == alone {
                replaced = old;
            } else {
                self.put(context, &bare, session, (Datum::Null, session.end), old)?;
            }
        }

        self.put(context, &bare, merged, (value, merged.end), replaced)?;
        Ok(true)
    }

    /// The times in the index of the windows that are closed and not yet emitted.
    fn closed(&self, emitted: i64, close: i64) -> Option<(i64, i64)> {
        let span = match self.rule {
            WindowRule::Time(windows) => windows.size,
            rule => rule.size().unwrap_or(0).saturating_add(1),
        };
        let from = emitted.saturating_sub(span).saturating_add(1).max(0);
        let to = close.saturating_sub(span);
        let last_start = match self.rule {
            WindowRule::Time(windows) if to > 0 => to - to % windows.advance,
            _ => to,
        };
        (from <= last_start).then_some((from, to))
    }

    /// Emits one page of closed windows, oldest first.
    pub async fn emit_closed(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let state = &mut context.stores[self.store];
        let close = state.clocks[self.clock].saturating_sub(self.rule.grace().unwrap_or(0));
        let Some(times) = self.closed(state.emitted, close) else {
            return Ok(());
        };
        let Some(segments) = state.spec.segments() else {
            return Ok(());
        };

        let cursor = message.old.get::<Bytes>();
        let mut page = segments.index_page(&*state.raw, cursor, times).await?;
        for (key, slot) in page.iter().filter_map(|index| segments.split_index(index)) {
            let entry = segments.entry(key, slot);
            if let Some(value) = state.raw.get(&entry).await? {
                let (value, timestamp) = state.spec.value(&value)?;
                let timestamp = if timestamp < 0 { slot.time } else { timestamp };
                let key = state.spec.key(&entry)?;
                context.emitted.push(message.derive(key, value, timestamp));
            }
        }

        match page.pop() {
            Some(cursor) => context.resume_later(Message {
                old: Datum::new(cursor),
                ..message
            }),
            None => {
                state.emitted = close;
                state.expire();
            }
        }

        Ok(())
    }
}
