//! The stores of processors. A handle names a store; the processor's context holds the data of its
//! task.

use std::marker::PhantomData;
use std::ops::Bound;
use std::sync::Arc;

use super::{Access, ProcessorContext};
use crate::data::{Data, Datum};
use crate::error::{ErrorKind, Fault, StoreError};
use crate::store::{Entry, Row, State, StoreSpec, Stored};
use crate::window::{Window, Windowed};

/// A store of a builder.
#[derive(Clone, Debug)]
pub struct Handle {
    pub(crate) store: usize,
    pub(crate) name: Arc<str>,
    /// Tells a store from that of another builder at the same position.
    pub(crate) types: [std::any::TypeId; 2],
}

impl Handle {
    pub(crate) fn is(&self, spec: &StoreSpec) -> bool {
        *spec.name == *self.name && self.types == [spec.keys.type_id, spec.values.type_id]
    }
}

/// A store that can be connected to a processor.
pub trait StoreHandle {
    #[doc(hidden)]
    fn handle(&self) -> &Handle;
}

type Key<'a> = &'a (dyn std::any::Any + Sync);

impl Access<'_> {
    fn state(&mut self, handle: &Handle) -> Result<&mut State, StoreError> {
        let context = &mut *self.context;
        let node = &context.plan.nodes[context.node];
        let is_listed = node.stores.contains(&handle.store);
        if let Some(state) = context.stores.get_mut(handle.store)
            && handle.is(&state.spec)
            && (state.spec.global || is_listed)
        {
            return Ok(state);
        }

        Err(StoreError(format!(
            "the store {} is not connected to {}: pass it to `process`",
            handle.name, node.name
        )))
    }

    /// Remembers a failure of the store itself, so that the processor cannot ignore it.
    fn check<T>(&mut self, result: Result<T, Fault>) -> Result<T, StoreError> {
        result.map_err(|fault| {
            let kind = fault.kind;
            let error = StoreError::from(fault);
            if kind == ErrorKind::Store {
                self.broken = Some(error.clone());
            }
            error
        })
    }

    fn select(
        &mut self,
        handle: &Handle,
        key: Key<'_>,
        window: Option<Window>,
    ) -> Result<&mut State, StoreError> {
        if let Some(Window { start, end }) = window
            && (start < 0 || end < start)
        {
            return Err(StoreError(format!(
                "the window from {start} to {end} is not valid in {}",
                handle.name
            )));
        }

        let state = self.state(handle)?;
        state.select(key)?;
        if let Some(window) = window {
            state.select_window(window);
        }
        Ok(state)
    }

    async fn get(
        &mut self,
        handle: &Handle,
        key: Key<'_>,
        window: Option<Window>,
    ) -> Result<Datum, StoreError> {
        let result = self.select(handle, key, window)?.read().await;
        let (value, _) = self.check(result)?;
        Ok(value)
    }

    fn put(
        &mut self,
        handle: &Handle,
        key: Key<'_>,
        window: Option<Window>,
        value: Option<&dyn std::any::Any>,
    ) -> Result<(), StoreError> {
        let timestamp = self.timestamp;
        let state = self.select(handle, key, window)?;
        Ok(state.write(value, timestamp, &[])?)
    }

    async fn fetch(
        &mut self,
        handle: &Handle,
        key: Key<'_>,
        (from, to): (i64, i64),
    ) -> Result<Vec<(Window, Stored)>, StoreError> {
        let result = self.select(handle, key, None)?.fetch(from, to).await;
        self.check(result)
    }

    async fn fetch_all(
        &mut self,
        handle: &Handle,
        from: i64,
        to: i64,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        let state = self.state(handle)?;
        let times = (from.max(state.horizon()), to);
        let result = state.spec.all_windows(&*state.raw, times, limit).await;
        self.check(result)
    }
}

fn windows<V: Data>(found: Vec<(Window, Stored)>) -> Vec<(Window, V)> {
    found
        .into_iter()
        .filter_map(|(window, (value, _))| Some((window, value.typed()?)))
        .collect()
}

/// A window store finds a window by its start alone.
fn window_at(start: i64) -> Option<Window> {
    Some(Window { start, end: start })
}

macro_rules! handle {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        ///
        /// Its methods fail if the store is not connected to the processor, or a key or value
        /// cannot be serialised. If the store cannot be read, the task fails whatever the processor
        /// does with the error.
        #[derive(Clone, Debug)]
        pub struct $name<K, V>(pub(crate) Handle, pub(crate) PhantomData<fn(K) -> V>);

        impl<K, V> StoreHandle for $name<K, V> {
            fn handle(&self) -> &Handle {
                &self.0
            }
        }
    };
}

handle!(
    /// A value for each key.
    KeyValueStore
);
handle!(
    /// A value for each key and start of a window, until the retention has passed.
    WindowStore
);
handle!(
    /// A value for each key and session, until the retention has passed.
    SessionStore
);

impl<K: Data, V: Data> KeyValueStore<K, V> {
    /// The value of `key`.
    pub async fn get<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
    ) -> Result<Option<V>, StoreError> {
        Ok(context.access.get(&self.0, key, None).await?.typed())
    }

    /// Sets the value of `key`.
    pub fn put<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        value: &V,
    ) -> Result<(), StoreError> {
        context.access.put(&self.0, key, None, Some(value))
    }

    /// Removes `key`.
    pub fn delete<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
    ) -> Result<(), StoreError> {
        context.access.put(&self.0, key, None, None)
    }

    /// The first `limit` entries of a range, or the last ones if `reverse`, in the order of the
    /// serialised keys.
    pub async fn range<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        from: Bound<&K>,
        to: Bound<&K>,
        reverse: bool,
        limit: usize,
    ) -> Result<Vec<Entry<K, V>>, StoreError> {
        let state = context.access.state(&self.0)?;
        let bounds = state.spec.bounds(from, to)?;
        let result = state.spec.range(&*state.raw, bounds, reverse, limit).await;
        context.access.check(result).map(Row::typed)
    }
}

impl<K: Data, V: Data> WindowStore<K, V> {
    /// The value of `key` in the window that begins at `start`.
    pub async fn get<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        start: i64,
    ) -> Result<Option<V>, StoreError> {
        let value = context.access.get(&self.0, key, window_at(start)).await?;
        Ok(value.typed())
    }

    /// Sets the value of `key` in the window that begins at `start`, which must not be negative.
    pub fn put<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        start: i64,
        value: &V,
    ) -> Result<(), StoreError> {
        context
            .access
            .put(&self.0, key, window_at(start), Some(value))
    }

    /// Removes the window of `key` that begins at `start`.
    pub fn delete<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        start: i64,
    ) -> Result<(), StoreError> {
        context.access.put(&self.0, key, window_at(start), None)
    }

    /// The windows of `key` that start from `from` to `to`, both included, oldest first.
    pub async fn fetch<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        from: i64,
        to: i64,
    ) -> Result<Vec<(Window, V)>, StoreError> {
        let found = context.access.fetch(&self.0, key, (from, to)).await?;
        Ok(windows(found))
    }

    /// At most `limit` windows of any key that start from `from` to `to`, both included, in no
    /// particular order.
    pub async fn fetch_all<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        from: i64,
        to: i64,
        limit: usize,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, StoreError> {
        let rows = context.access.fetch_all(&self.0, from, to, limit).await?;
        Ok(Row::typed(rows))
    }
}

impl<K: Data, V: Data> SessionStore<K, V> {
    /// Sets the value of a session of `key`. Its start must not be negative or after its end.
    pub fn put<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        session: Window,
        value: &V,
    ) -> Result<(), StoreError> {
        context.access.put(&self.0, key, Some(session), Some(value))
    }

    /// Removes a session of `key`.
    pub fn delete<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        session: Window,
    ) -> Result<(), StoreError> {
        context.access.put(&self.0, key, Some(session), None)
    }

    /// The sessions of `key` that overlap the time from `from` to `to`, both included, in the order
    /// of their ends.
    pub async fn fetch<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
        from: i64,
        to: i64,
    ) -> Result<Vec<(Window, V)>, StoreError> {
        let mut found = context.access.fetch(&self.0, key, (from, i64::MAX)).await?;
        found.retain(|(session, _)| session.start <= to);
        Ok(windows(found))
    }

    /// At most `limit` sessions of any key that end from `from` to `to`, both included, in no
    /// particular order.
    pub async fn fetch_all<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        from: i64,
        to: i64,
        limit: usize,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, StoreError> {
        let rows = context.access.fetch_all(&self.0, from, to, limit).await?;
        Ok(Row::typed(rows))
    }
}

/// A table of which every instance has all partitions.
#[derive(Clone, Debug)]
pub struct GlobalTable<K, V>(pub(crate) Handle, pub(crate) PhantomData<fn(K) -> V>);

impl<K: Data, V: Data> GlobalTable<K, V> {
    /// The value of `key`, in a processor. A global table need not be connected to it.
    pub async fn get<A, B>(
        &self,
        context: &mut ProcessorContext<'_, A, B>,
        key: &K,
    ) -> Result<Option<V>, StoreError> {
        Ok(context.access.get(&self.0, key, None).await?.typed())
    }
}
