//! Typed, read-only access to a [`Store`], for queries. A view holds no data, so one serves every
//! partition.

use std::any::{Any, TypeId, type_name};
use std::marker::PhantomData;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::raw::{Store, is_empty_range};
use super::segments::{Segments, SlotKind};
use super::spec::{Layout, StoreSpec};
use crate::data::{Data, Datum};
use crate::error::{Fault, QueryError};
use crate::window::Windowed;

/// An entry of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
    /// The latest timestamp of the records in the value. Session stores and the stores of
    /// processors have none.
    pub timestamp: Option<i64>,
}

/// An entry without its types.
pub(crate) struct Row {
    key: Datum,
    value: Datum,
    /// -1 if it has none.
    timestamp: i64,
}

impl Row {
    pub fn typed<K: Data, V: Data>(rows: Vec<Row>) -> Vec<Entry<K, V>> {
        rows.into_iter().filter_map(Row::into_entry).collect()
    }

    fn into_entry<K: Data, V: Data>(self) -> Option<Entry<K, V>> {
        Some(Entry {
            key: self.key.typed()?,
            value: self.value.typed()?,
            timestamp: (self.timestamp >= 0).then_some(self.timestamp),
        })
    }
}

impl StoreSpec {
    fn key_bytes(&self, key: &dyn Any) -> Result<Vec<u8>, Fault> {
        let mut bytes = Vec::new();
        self.keys.encode(&self.topic, key, &mut bytes)?;
        Ok(bytes)
    }

    fn row(&self, key: &[u8], value: &[u8]) -> Result<Row, Fault> {
        let (value, timestamp) = self.value(value)?;
        Ok(Row {
            key: self.key(key)?,
            value,
            timestamp,
        })
    }

    /// The bounds of a range of keys, serialised.
    pub(crate) fn bounds<K: Data>(
        &self,
        from: Bound<&K>,
        to: Bound<&K>,
    ) -> Result<[Bound<Vec<u8>>; 2], Fault> {
        let bound = |bound: Bound<&K>| -> Result<_, Fault> {
            Ok(match bound {
                Bound::Included(key) => Bound::Included(self.key_bytes(key)?),
                Bound::Excluded(key) => Bound::Excluded(self.key_bytes(key)?),
                Bound::Unbounded => Bound::Unbounded,
            })
        };
        Ok([bound(from)?, bound(to)?])
    }

    pub(crate) async fn range(
        &self,
        store: &dyn Store,
        bounds: [Bound<Vec<u8>>; 2],
        reverse: bool,
        limit: usize,
    ) -> Result<Vec<Row>, Fault> {
        let [from, to] = bounds
            .each_ref()
            .map(|bound| bound.as_ref().map(Vec::as_slice));
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }

        let found = store.scan(from, to, reverse, limit).await?;
        found
            .iter()
            .map(|(key, value)| self.row(key, value))
            .collect()
    }

    async fn windows(
        &self,
        store: &dyn Store,
        key: Vec<u8>,
        times: (i64, i64),
    ) -> Result<Vec<Row>, Fault> {
        let Some(segments) = self.segments() else {
            return Ok(Vec::new());
        };

        let newest = Segments::newest(store).await?;
        let found = segments.fetch(store, newest, &key, times).await?;
        found
            .iter()
            .map(|(slot, value)| self.row(&segments.entry(&key, *slot), value))
            .collect()
    }

    pub(crate) async fn all_windows(
        &self,
        store: &dyn Store,
        times: (i64, i64),
        limit: usize,
    ) -> Result<Vec<Row>, Fault> {
        let Some(segments) = self.segments() else {
            return Ok(Vec::new());
        };

        let found = segments.fetch_all(store, times, limit).await?;
        found
            .iter()
            .map(|(key, value)| self.row(key, value))
            .collect()
    }

    /// Checks that a view of `kind` with these types can read the store.
    fn check<K: Data, V: Data>(&self, kind: &str) -> Result<(), QueryError> {
        let actual = match self.layout {
            Layout::KeyValue => "key-value",
            Layout::Segmented(Segments {
                kind: SlotKind::Window(_),
                ..
            }) => "window",
            Layout::Segmented(Segments {
                kind: SlotKind::Session,
                ..
            }) => "session",
            Layout::Segmented(_) | Layout::Internal | Layout::Buffer => {
                return Err(QueryError(format!(
                    "the store {} is internal to an operator",
                    self.name
                )));
            }
        };

        if actual != kind {
            return Err(QueryError(format!(
                "{} is a {actual} store, not a {kind} store",
                self.name
            )));
        }

        if self.keys.type_id != TypeId::of::<K>() || self.values.type_id != TypeId::of::<V>() {
            return Err(QueryError(format!(
                "the store {} has keys of type {} and values of type {}, not {} and {}",
                self.name,
                self.keys.type_name,
                self.values.type_name,
                type_name::<K>(),
                type_name::<V>()
            )));
        }

        Ok(())
    }
}

macro_rules! view {
    ($(#[$doc:meta])* $name:ident, $kind:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub struct $name<K, V> {
            spec: Arc<StoreSpec>,
            of: PhantomData<fn(K) -> V>,
        }

        impl<K: Data, V: Data> $name<K, V> {
            pub(crate) fn new(spec: &Arc<StoreSpec>) -> Result<Self, QueryError> {
                spec.check::<K, V>($kind)?;
                Ok($name { spec: spec.clone(), of: PhantomData })
            }

            /// The store that it reads.
            pub fn spec(&self) -> &StoreSpec {
                &self.spec
            }

            /// The bytes whose hash selects the partition that holds `key`.
            pub fn partition_key(&self, key: &K) -> Result<Bytes, QueryError> {
                Ok(self.spec.keys.partition_key(&self.spec.key_bytes(key)?.into()))
            }
        }
    };
}

view!(
    /// Reads a table, or the key-value store of a processor.
    KeyValueView,
    "key-value"
);
view!(
    /// Reads a store of tumbling, hopping or sliding windows. A window may be visible for half the
    /// retention longer than the retention.
    WindowView,
    "window"
);
view!(
    /// Reads a store of sessions. A session may be visible for half the retention longer than the
    /// retention.
    SessionView,
    "session"
);

impl<K: Data, V: Data> KeyValueView<K, V> {
    /// The value of `key`.
    pub async fn get(&self, store: &dyn Store, key: &K) -> Result<Option<V>, QueryError> {
        Ok(self.entry(store, key).await?.map(|entry| entry.value))
    }

    /// The value of `key`, with its timestamp.
    pub async fn entry(
        &self,
        store: &dyn Store,
        key: &K,
    ) -> Result<Option<Entry<K, V>>, QueryError> {
        let key = self.spec.key_bytes(key)?;
        let Some(value) = store.get(&key).await.map_err(Fault::from)? else {
            return Ok(None);
        };
        Ok(self.spec.row(&key, &value)?.into_entry())
    }

    /// The first `limit` entries of a range, or the last ones if `reverse`, in the order of the
    /// serialised keys.
    pub async fn range(
        &self,
        store: &dyn Store,
        from: Bound<&K>,
        to: Bound<&K>,
        reverse: bool,
        limit: usize,
    ) -> Result<Vec<Entry<K, V>>, QueryError> {
        let bounds = self.spec.bounds(from, to)?;
        let rows = self.spec.range(store, bounds, reverse, limit).await?;
        Ok(Row::typed(rows))
    }
}

impl<K: Data, V: Data> WindowView<K, V> {
    /// The windows of `key` that start from `from` to `to`, both included, oldest first.
    pub async fn fetch(
        &self,
        store: &dyn Store,
        key: &K,
        from: i64,
        to: i64,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, QueryError> {
        let key = self.spec.key_bytes(key)?;
        let rows = self.spec.windows(store, key, (from, to)).await?;
        Ok(Row::typed(rows))
    }

    /// At most `limit` windows of any key that start from `from` to `to`, both included, in no
    /// particular order.
    pub async fn fetch_all(
        &self,
        store: &dyn Store,
        from: i64,
        to: i64,
        limit: usize,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, QueryError> {
        let rows = self.spec.all_windows(store, (from, to), limit).await?;
        Ok(Row::typed(rows))
    }
}

impl<K: Data, V: Data> SessionView<K, V> {
    /// The sessions of `key` that overlap the time from `from` to `to`, both included, oldest
    /// first.
    pub async fn fetch(
        &self,
        store: &dyn Store,
        key: &K,
        from: i64,
        to: i64,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, QueryError> {
        let key = self.spec.key_bytes(key)?;
        let rows = self.spec.windows(store, key, (from, i64::MAX)).await?;

        let mut sessions = Row::typed::<Windowed<K>, V>(rows);
        sessions.retain(|session| session.key.window.start <= to);
        Ok(sessions)
    }

    /// At most `limit` sessions of any key that end from `from` to `to`, both included, in no
    /// particular order.
    pub async fn fetch_all(
        &self,
        store: &dyn Store,
        from: i64,
        to: i64,
        limit: usize,
    ) -> Result<Vec<Entry<Windowed<K>, V>>, QueryError> {
        let rows = self.spec.all_windows(store, (from, to), limit).await?;
        Ok(Row::typed(rows))
    }
}
