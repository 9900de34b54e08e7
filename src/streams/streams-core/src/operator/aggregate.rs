//! Aggregations of streams: without windows, in time windows and in sessions; and the emission of
//! closed windows.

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
        match self.rule {
            WindowRule::None => return self.unwindowed(context, message).await,
            WindowRule::Time(windows) => self.time_windows(context, &message, windows).await?,
            WindowRule::Session(windows) => self.sessions(context, &message, windows).await?,
            WindowRule::Sliding(windows) => {
                let should_emit = self.sliding_windows(context, &message, windows).await?;
                if !should_emit {
                    return Ok(());
                }
            }
        }

        if self.on_close {
            return self.emit_closed(context, message.without_cursor()).await;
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
    ) -> Result<(), Fault> {
        let close_time = self.advance(context, message.timestamp);
        for window in windows.containing(message.timestamp) {
            if window.end > close_time {
                context.stores[self.store].select_window(window);
                let stored = context.stores[self.store].read().await?;
                self.add(context, message, window, stored)?;
            } else {
                self.late(context, window);
            }
        }

        Ok(())
    }

    async fn sessions(
        &self,
        context: &mut Context,
        message: &Message,
        SessionWindows { gap, .. }: SessionWindows,
    ) -> Result<(), Fault> {
        let time = message.timestamp;
        let close_time = self.advance(context, time);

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
        if merged.end < close_time {
            self.late(context, merged);
            return Ok(());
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

        // The merged sessions are deleted. But if the result spans only the time of the record, the
        // one session that it found has the same window, and is replaced.
        let mut replaced = Datum::Null;
        for (session, (old, _)) in near {
            if merged == alone {
                replaced = old;
            } else {
                self.put(context, &bare, session, (Datum::Null, session.end), old)?;
            }
        }

        self.put(context, &bare, merged, (value, merged.end), replaced)?;
        Ok(())
    }

    /// The first and the last time in the index of the windows that have closed after the close
    /// time `emitted` and up to `close_time`. `None` if there can be no such window.
    fn newly_closed(&self, emitted: i64, close_time: i64) -> Option<(i64, i64)> {
        // A window closes when the close time is `span` past its time in the index. Sliding windows
        // and sessions include their end, so they close 1 ms later.
        let span = match self.rule {
            WindowRule::Time(windows) => windows.size,
            rule => rule.size().unwrap_or(0).saturating_add(1),
        };
        let from = emitted.saturating_sub(span).saturating_add(1).max(0);
        let to = close_time.saturating_sub(span);

        // Time windows start only at multiples of their advance.
        let last_start = match self.rule {
            WindowRule::Time(windows) if to > 0 => to - to % windows.advance,
            _ => to,
        };
        (from <= last_start).then_some((from, to))
    }

    /// Emits one page of closed windows, oldest first.
    pub async fn emit_closed(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let state = &mut context.stores[self.store];
        let close_time = state.clocks[self.clock].saturating_sub(self.rule.grace().unwrap_or(0));
        let Some(times) = self.newly_closed(state.emitted, close_time) else {
            return Ok(());
        };
        let Some(segments) = state.spec.segments() else {
            return Ok(());
        };

        let mut page = segments
            .index_page(&*state.raw, message.cursor(), times)
            .await?;
        for (key, slot) in page.iter().filter_map(|index| segments.split_index(index)) {
            let entry = segments.entry(key, slot);
            if let Some(value) = state.raw.get(&entry).await? {
                let (value, timestamp) = state.spec.value(&value)?;
                // A session has no timestamp of its own, and gets the time of its end.
                let timestamp = if timestamp < 0 { slot.time } else { timestamp };
                let key = state.spec.key(&entry)?;
                context.emitted.push(message.derive(key, value, timestamp));
            }
        }

        // Only an empty page shows that all closed windows were emitted.
        match page.pop() {
            Some(last_key) => context.resume_later(message.with_cursor(last_key)),
            None => {
                state.emitted = close_time;
                state.expire();
            }
        }

        Ok(())
    }
}
