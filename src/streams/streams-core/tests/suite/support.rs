//! What several tests use.

use std::ops::Bound;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use milena_batch::Record;
use milena_streams_core::*;
use milena_types::{Offset, Timestamp};

pub type Raw = StreamRecord<Bytes, Bytes>;

pub fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

pub fn stream(builder: &Builder, topic: &str) -> Stream<String, String> {
    builder.stream(topic, Serde::string(), Serde::string())
}

pub fn table(builder: &Builder, topic: &str) -> Table<String, String> {
    builder.table(
        topic,
        Serde::string(),
        Serde::string(),
        Materialized::default(),
    )
}

pub fn topology(build: impl FnOnce(&Builder)) -> Topology {
    let builder = Builder::new("app");
    build(&builder);
    builder.build().unwrap()
}

pub fn raw(key: &str, value: &str, timestamp: i64) -> Raw {
    StreamRecord::new(key.to_owned().into(), value.to_owned().into(), timestamp)
}

pub fn record(key: &str, value: &str, timestamp: i64) -> Record {
    let Raw {
        key,
        value,
        headers,
        ..
    } = raw(key, value, timestamp);

    Record {
        offset: Offset(7),
        timestamp: Timestamp(timestamp),
        key,
        value,
        headers,
    }
}

pub fn send(driver: &mut TestDriver, topic: &str, key: &str, value: &str, timestamp: i64) {
    driver.send_raw(topic, raw(key, value, timestamp)).unwrap();
}

/// Polls until the future is ready.
pub fn block_on<T>(future: impl Future<Output = T> + Send) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(result) = future
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
        {
            return result;
        }
    }
}

/// What a test sees of its `Disk`s, and does to them.
#[derive(Default)]
pub struct Probe {
    pub broken: AtomicBool,
    /// The entries that scans have returned.
    pub scanned: AtomicUsize,
}

/// A store whose every read has to wait once.
pub struct Disk(MemoryStore, Arc<Probe>);

impl Disk {
    fn later<'a, T: Send + Unpin + 'a>(&self, read: Read<'a, T>) -> Read<'a, T> {
        let broken = self.1.broken.load(Ordering::Relaxed);
        let mut waited = false;
        Read::Wait(Box::pin(async move {
            std::future::poll_fn(|_| {
                if std::mem::replace(&mut waited, true) {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
            .await;

            if broken {
                Err(StoreError("the disk is gone".to_owned()))
            } else {
                read.await
            }
        }))
    }
}

impl Store for Disk {
    fn get(&self, key: &[u8]) -> Read<'_, Option<Bytes>> {
        self.later(self.0.get(key))
    }

    fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        reverse: bool,
        limit: usize,
    ) -> Read<'_, Vec<(Bytes, Bytes)>> {
        if let (
            Bound::Included(from) | Bound::Excluded(from),
            Bound::Included(to) | Bound::Excluded(to),
        ) = (from, to)
        {
            assert!(from <= to, "the range is inverted");
        }

        let found = block_on(self.0.scan(from, to, reverse, limit)).unwrap();
        self.1.scanned.fetch_add(found.len(), Ordering::Relaxed);
        self.later(Read::Ready(Ok(found)))
    }

    fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.0.put(key, value);
    }

    fn expire(&mut self, segment: u64) {
        self.0.expire(segment);
    }
}

pub fn entries(store: &dyn Store) -> usize {
    block_on(store.scan(Bound::Unbounded, Bound::Unbounded, false, usize::MAX))
        .unwrap()
        .len()
}

/// The task of partition 3 of the first subtopology, on `Disk`s.
pub fn task(topology: &Topology, options: TaskOptions) -> (Task, Arc<Probe>) {
    let probe = Arc::new(Probe::default());
    let mut open = |_: &StoreSpec| Box::new(Disk(MemoryStore::default(), probe.clone())) as _;
    (Task::new(topology, 0, 3, &mut open, options), probe)
}

pub fn process(task: &mut Task, source: usize, record: Record) -> Result<(), TaskError> {
    let input = task.parse(source, record);
    block_on(task.process(input, 0))
}
