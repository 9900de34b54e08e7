//! A server's copies of the last record of each key of tables, so that a pull query fetches only
//! what is new.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_client::{Client, Header, Record, TopicName};
use milena_runtime::sync::Mutex;
use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, TopicId};

use super::read::fetch_kept;
use crate::error::Result;

/// A copy is dropped after this time without use, long before compaction removes a tombstone that
/// it has not seen.
const IDLE_MAX: Duration = Duration::from_secs(600);
const ENTRY_BYTES: usize = 256;

#[derive(Default)]
struct Copy {
    next: i64,
    records: BTreeMap<Bytes, Record>,
    bytes: usize,
}

struct Entry {
    /// `None`: the partition did not fit.
    copy: Option<Arc<Mutex<Copy>>>,
    bytes: usize,
    used: Instant,
}

pub struct Tables {
    partitions: Shared<BTreeMap<(TopicName, TopicId, i32), Entry>>,
    bytes_max: usize,
}

fn size(record: &Record) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = record
        .headers
        .iter()
        .map(|header| ENTRY_BYTES + header.key.len() + length(&header.value));
    ENTRY_BYTES + length(&record.key) + length(&record.value) + headers.sum::<usize>()
}

impl Copy {
    /// It copies the bytes, which would keep their whole fetch in memory.
    fn apply(&mut self, record: &Record) {
        let own = |bytes: &Option<Bytes>| bytes.as_deref().map(Bytes::copy_from_slice);
        let Some(key) = own(&record.key) else { return };
        self.bytes -= self.records.remove(&key).as_ref().map_or(0, size);

        if record.value.is_none() {
            return;
        }

        let headers = record.headers.iter().map(|header| Header {
            key: Bytes::copy_from_slice(&header.key),
            value: own(&header.value),
        });
        let copied = Record {
            key: Some(key.clone()),
            value: own(&record.value),
            headers: headers.collect(),
            ..*record
        };
        self.bytes += size(record);
        self.records.insert(key, copied);
    }
}

impl Tables {
    pub fn new(runtime: &Runtime, bytes_max: usize) -> Tables {
        Tables {
            partitions: runtime.shared(BTreeMap::new()),
            bytes_max,
        }
    }

    /// The last record of each key that starts with `prefix`, if its offset is at least the start
    /// of `offsets`. `None` if the partition does not fit in memory. The future may be dropped.
    pub async fn latest(
        &self,
        client: &Client,
        topic: &TopicName,
        partition: i32,
        offsets: &Range<i64>,
        prefix: Bytes,
    ) -> Result<Option<Vec<Record>>> {
        let described = client.describe_topics(std::slice::from_ref(topic)).await?;
        let Some(id) = described.topics.get(topic).map(|info| info.id) else {
            return Ok(None);
        };

        let name = (topic.clone(), id, partition);
        let now = client.runtime().clock.now();
        let found = self.partitions.with_now(|all| {
            all.retain(|_, entry| now.since(entry.used) < IDLE_MAX);
            let entry = all.entry(name.clone()).or_insert_with(|| Entry {
                copy: Some(Arc::default()),
                bytes: 0,
                used: now,
            });
            // A partition that did not fit expires, and is then tried again.
            if entry.copy.is_some() {
                entry.used = now;
            }
            entry.copy.clone()
        });
        let Some(copy) = found else { return Ok(None) };

        let mut copy = copy.lock().await;
        while copy.next < offsets.end {
            let fetched =
                fetch_kept(client, topic, partition, copy.next.max(offsets.start)).await?;
            for record in &fetched.records {
                copy.apply(record);
            }
            copy.next = fetched.next_offset.get();

            let fits = self.partitions.with_now(|all| {
                let total = all.values().map(|entry| entry.bytes).sum::<usize>() + copy.bytes;
                let Some(entry) = all.get_mut(&name) else {
                    return false;
                };

                if total - entry.bytes > self.bytes_max {
                    milena_probe::reachable!("the copy of a table outgrows its memory");
                    entry.copy = None;
                }
                entry.bytes = if entry.copy.is_some() { copy.bytes } else { 0 };
                entry.copy.is_some()
            });
            if !fits {
                return Ok(None);
            }
        }

        let matching = copy
            .records
            .range(prefix.clone()..)
            .take_while(|(key, _)| key.starts_with(&prefix));
        let mut records = Vec::new();
        for (_, record) in matching {
            if record.offset.get() >= offsets.start {
                records.push(record.clone());
            }
        }
        records.sort_by_key(|record| record.offset);
        Ok(Some(records))
    }
}
