//! The ordered map of bytes on which every store is built, and its implementation in memory.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;

use crate::error::StoreError;

/// The entries that an operator reads at a time.
pub(crate) const PAGE: usize = 256;

/// The result of a read: at once, or later if a disk has it.
pub enum Read<'a, T> {
    /// The result.
    Ready(Result<T, StoreError>),
    /// A future of the result.
    Wait(Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>),
}

impl<T: Unpin> Future for Read<'_, T> {
    type Output = Result<T, StoreError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.get_mut() {
            Read::Ready(result) => {
                // A future is not polled again, so nobody sees the error that is left behind.
                let placeholder = Err(StoreError(String::new()));
                Poll::Ready(std::mem::replace(result, placeholder))
            }
            Read::Wait(future) => future.as_mut().poll(context),
        }
    }
}

/// The bytes of one store in one task, ordered by key. Reads see all earlier writes.
pub trait Store: Send + Sync {
    /// The value of `key`.
    fn get(&self, key: &[u8]) -> Read<'_, Option<Bytes>>;

    /// The first `limit` keys and values of the range, or the last ones, last first, if `reverse`.
    /// Fewer only if the range has no more. `from` is never above `to`.
    fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        reverse: bool,
        limit: usize,
    ) -> Read<'_, Vec<(Bytes, Bytes)>>;

    /// Sets the value of `key`; `None` deletes it.
    fn put(&mut self, key: &[u8], value: Option<&[u8]>);

    /// From now on the store may drop, without changelog records, the entries whose first 8 key
    /// bytes are below `segment` as a big-endian number. Only window and session stores get this
    /// call.
    fn expire(&mut self, segment: u64);
}

pub(crate) fn is_empty_range(from: Bound<&[u8]>, to: Bound<&[u8]>) -> bool {
    match (from, to) {
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (
            Bound::Included(from) | Bound::Excluded(from),
            Bound::Included(to) | Bound::Excluded(to),
        ) => from >= to,
        _ => false,
    }
}

/// The next page of the range: from `from` at first, and then after the key `cursor`.
pub(crate) fn page_after<'a>(
    store: &'a dyn Store,
    cursor: Option<&Bytes>,
    from: Bound<&[u8]>,
    to: Bound<&[u8]>,
) -> Read<'a, Vec<(Bytes, Bytes)>> {
    let from = cursor.map_or(from, |key| Bound::Excluded(key));
    if is_empty_range(from, to) {
        Read::Ready(Ok(Vec::new()))
    } else {
        store.scan(from, to, false, PAGE)
    }
}

/// The key after which the next page starts. Only a full page can have a successor.
pub(crate) fn next_cursor(page: &[(Bytes, Bytes)]) -> Option<&Bytes> {
    let (key, _) = page.get(PAGE - 1)?;
    Some(key)
}

/// The highest key of a store.
pub(crate) async fn last_key(store: &dyn Store) -> Result<Option<Bytes>, StoreError> {
    let reverse = true;
    let mut entries = store
        .scan(Bound::Unbounded, Bound::Unbounded, reverse, 1)
        .await?;
    Ok(entries.pop().map(|(key, _)| key))
}

/// A store in memory, without a limit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryStore {
    entries: BTreeMap<Bytes, Bytes>,
    expired: u64,
}

impl Store for MemoryStore {
    fn get(&self, key: &[u8]) -> Read<'_, Option<Bytes>> {
        Read::Ready(Ok(self.entries.get(key).cloned()))
    }

    fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        reverse: bool,
        limit: usize,
    ) -> Read<'_, Vec<(Bytes, Bytes)>> {
        if is_empty_range(from, to) {
            return Read::Ready(Ok(Vec::new()));
        }

        let range = self
            .entries
            .range::<[u8], _>((from, to))
            .map(|(key, value)| (key.clone(), value.clone()));
        let entries = if reverse {
            range.rev().take(limit).collect()
        } else {
            range.take(limit).collect()
        };
        Read::Ready(Ok(entries))
    }

    fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        let Some(value) = value else {
            self.entries.remove(key);
            return;
        };

        let value = Bytes::copy_from_slice(value);
        if let Some(old) = self.entries.get_mut(key) {
            *old = value;
        } else {
            self.entries.insert(Bytes::copy_from_slice(key), value);
        }
    }

    fn expire(&mut self, segment: u64) {
        if segment > self.expired {
            self.expired = segment;
            self.entries = self.entries.split_off(&segment.to_be_bytes()[..]);
        }
    }
}
