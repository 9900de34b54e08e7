//! Implements the runtime's object stores. A call travels to the store, takes effect there, and its
//! answer travels back.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::{
    BoxFuture, ObjectBody, ObjectInfo, ObjectStore, ObjectStores, StoreError, StoreErrorKind,
    StoreLocation, StoreResult, Upload,
};

use super::bucket::Bucket;
use crate::clock::EPOCH_MS;
use crate::entropy::{Ratio, Salt};
use crate::executor::nanos;
use crate::port::Port;
use crate::state::buckets::{StoreChange, StoreFaults};
use crate::trace::digest;

/// The mark that a node reaches when it begins a call to an object store.
pub const STORE_CALL: &str = "store: a call begins";
/// After this time a call to a store that does not answer fails.
pub const STORE_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a request or an answer travels, in nanoseconds.
const TRAVEL_NS: (u64, u64) = (500_000, 15_000_000);
/// The least size of all parts of an upload but the last.
const PART_BYTES_MIN: usize = 5 << 20;

impl ObjectStores for Port {
    fn open(&self, location: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        let Some(("s3" | "gs" | "az" | "file", place)) = location.url.split_once("://") else {
            return Err(invalid(format!("{} names no store", location.url)));
        };

        let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
        Ok(Arc::new(Store {
            port: self.clone(),
            bucket: self.world.bucket(name),
            prefix: as_directory(prefix),
        }))
    }
}

/// A store that one process has opened.
#[derive(Clone)]
struct Store {
    port: Port,
    bucket: Bucket,
    /// Empty, or with a `/` at its end.
    prefix: String,
}

impl Store {
    fn faults(&self) -> StoreFaults {
        self.bucket.with(|bucket| bucket.faults_of(self.port.node))
    }

    fn chance(&self, ratio: Ratio) -> bool {
        let mut state = self.port.world.lock();
        state.draw_chance(Salt::Store, self.port.node, ratio)
    }

    fn span_up_to(&self, longest: Duration) -> Duration {
        let mut state = self.port.world.lock();
        Duration::from_nanos(state.draw_between(Salt::Store, self.port.node, (0, nanos(longest))))
    }

    fn travel_time(&self) -> Duration {
        let mut state = self.port.world.lock();
        Duration::from_nanos(state.draw_delay_ns(Salt::Store, self.port.node, TRAVEL_NS))
    }

    fn time_to_store(&self) -> Duration {
        self.travel_time() + self.span_up_to(self.faults().slowdown)
    }

    async fn wait(&self, span: Duration) {
        self.port.world.sleep(span).await;
    }

    /// Lets a call wait in vain for its answer.
    async fn time_out(&self, what: &str) -> StoreError {
        let until = self.port.world.now() + STORE_TIMEOUT;
        self.bucket.with(|bucket| bucket.hangs_until = until);
        self.wait(STORE_TIMEOUT).await;
        unavailable(&format!("the {what} timed out"))
    }

    fn current_prefix(&self) -> String {
        if self.faults().is_unmounted {
            return format!("{}{}", StoreFaults::MOUNT_POINT, self.prefix);
        }
        self.prefix.clone()
    }

    fn full_key(&self, key: &str) -> StoreResult<String> {
        if key.split('/').any(|part| matches!(part, "" | "." | "..")) {
            return Err(invalid(format!("{key:?} is not a valid key")));
        }
        Ok(format!("{}{key}", self.current_prefix()))
    }

    /// Begins a call, and lets it fail if a fault keeps it from having any effect.
    async fn begin(&self, kind: &'static str, key: &str) -> StoreResult<()> {
        {
            let mut state = self.port.world.lock();
            if !state.alive(self.port.node, self.port.incarnation) {
                return Err(unavailable("the process has ended"));
            }
            let numbers = [digest(key.as_bytes())];
            state.note(self.port.node, kind, &numbers, || key.to_owned());
            state.marks.reached(STORE_CALL, self.port.node);
        }
        self.bucket.with(|bucket| bucket.stats.calls += 1);

        let faults = self.faults();
        if faults.is_away {
            self.bucket.with(|bucket| bucket.stats.errors += 1);
            return Err(self.time_out("request").await);
        }

        let (delay, error) = if faults.refuses_keys {
            let error = StoreError::new(StoreErrorKind::Refused, "400 ExpiredToken");
            (self.time_to_store(), error)
        } else if self.chance(faults.errors) {
            (self.time_to_store(), unavailable("503 SlowDown"))
        } else {
            return Ok(());
        };

        self.bucket.with(|bucket| bucket.stats.errors += 1);
        self.wait(delay).await;
        Err(error)
    }

    /// A request that changes no object. It returns once the store has it.
    async fn reach(&self, kind: &'static str, key: &str) -> StoreResult<()> {
        self.begin(kind, key).await?;
        self.wait(self.time_to_store()).await;
        Ok(())
    }

    /// Lets the body of an answer travel back. It has `bytes` of an object.
    async fn receive<T>(&self, body: T, bytes: usize) -> StoreResult<T> {
        let now = self.port.world.now();
        let arrival = now + self.travel_time();
        self.bucket
            .with(|bucket| bucket.download(self.port.node, bytes as u64, now..arrival));
        self.port.world.sleep_until(arrival).await;

        if self.chance(self.faults().cut_bodies) {
            self.bucket.with(|bucket| bucket.stats.cut_bodies += 1);
            return Err(unavailable("the connection closed inside the body"));
        }
        Ok(body)
    }

    /// Writes an object, or deletes it.
    async fn change(&self, key: String, content: Option<Bytes>) -> StoreResult<()> {
        let kind = match content {
            Some(_) => "store put",
            None => "store delete",
        };
        self.begin(kind, &key).await?;

        let is_late = self.chance(self.faults().late_writes);
        let arrives_after = if is_late {
            self.span_up_to(2 * STORE_TIMEOUT)
        } else {
            self.time_to_store()
        };

        let sent_at = self.port.world.now();
        let node = self.port.world.lock().nodes[self.port.node]
            .name
            .to_string();
        self.bucket.with(|bucket| {
            bucket.stats.late_writes += u64::from(is_late);
            let bytes = content.as_ref().map_or(0, Bytes::len);
            bucket.largest_write = bucket.largest_write.max(bytes as u64);
            bucket.send(StoreChange {
                key,
                content,
                node,
                sent_at,
                at: sent_at + arrives_after,
                is_late,
            });
        });

        if is_late {
            return Err(self.time_out("request").await);
        }
        self.wait(arrives_after + self.travel_time()).await;
        Ok(())
    }

    /// Asks for an object. Its bytes have yet to travel.
    async fn request(&self, key: &str, range: Option<Range<u64>>) -> StoreResult<Bytes> {
        let key = self.full_key(key)?;
        self.reach("store get", &key).await?;

        let Some(mut content) = self.bucket.contents(&key) else {
            let message = format!("404 NoSuchKey: {key}");
            return Err(StoreError::new(StoreErrorKind::NotFound, message));
        };
        if let Some(range) = range {
            let end = range.end.min(content.len() as u64);
            if range.start >= end {
                return Err(invalid(format!("416 InvalidRange: {range:?} of {key}")));
            }
            content = content.slice(range.start as usize..end as usize);
        }
        Ok(content)
    }

    async fn download(&self, content: Bytes) -> StoreResult<Bytes> {
        let bytes = content.len();
        let content = self.receive(content, bytes).await?;
        self.bucket.with(|bucket| {
            bucket.stats.reads += 1;
            bucket.stats.bytes_read += bytes as u64;
        });
        Ok(content)
    }

    async fn objects_below(&self, directory: &str) -> StoreResult<Vec<ObjectInfo>> {
        let prefix = self.current_prefix();
        let directory = format!("{prefix}{}", as_directory(directory));
        self.reach("store list", &directory).await?;

        let mut listing = Vec::new();
        self.bucket.with(|bucket| {
            for (key, object) in bucket.objects.range(directory.clone()..) {
                if !key.starts_with(&directory) {
                    break;
                }
                listing.push(ObjectInfo {
                    key: key[prefix.len()..].to_owned(),
                    size: object.content.len() as u64,
                    modified_ms: EPOCH_MS + object.written_at.as_millis() as i64,
                });
            }
        });
        self.receive(listing, 0).await
    }
}

impl ObjectStore for Store {
    fn put<'a>(&'a self, key: &'a str, content: Bytes) -> BoxFuture<'a, StoreResult<()>> {
        Box::pin(async move { self.change(self.full_key(key)?, Some(content)).await })
    }

    fn upload<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>> {
        Box::pin(async move {
            let key = self.full_key(key)?;
            self.reach("store upload", &key).await?;

            let upload: Box<dyn Upload> = Box::new(Parts {
                store: self.clone(),
                key,
                parts: Vec::new(),
            });
            Ok(upload)
        })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, StoreResult<Bytes>> {
        Box::pin(async move { self.download(self.request(key, range).await?).await })
    }

    fn get_in_steps<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, StoreResult<Box<dyn ObjectBody>>> {
        Box::pin(async move {
            let body: Box<dyn ObjectBody> = Box::new(Body {
                store: self.clone(),
                unread: self.request(key, Some(range)).await?,
            });
            Ok(body)
        })
    }

    fn list<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        Box::pin(self.objects_below(directory))
    }

    fn directories<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<String>>> {
        Box::pin(async move {
            let parent_length = as_directory(directory).len();
            let mut names = BTreeSet::new();
            for object in self.objects_below(directory).await? {
                if let Some((name, _)) = object.key[parent_length..].split_once('/') {
                    names.insert(name.to_owned());
                }
            }
            Ok(names.into_iter().collect())
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<()>> {
        Box::pin(async move { self.change(self.full_key(key)?, None).await })
    }
}

/// A response whose steps travel one by one. Each of them can be cut.
struct Body {
    store: Store,
    unread: Bytes,
}

impl ObjectBody for Body {
    fn read(&mut self, len: usize) -> BoxFuture<'_, StoreResult<Bytes>> {
        Box::pin(async move {
            if self.store.faults().is_away {
                return Err(self.store.time_out("response").await);
            }

            let step = self.unread.read(len).await?;
            self.store.download(step).await
        })
    }
}

/// An upload that is not finished.
struct Parts {
    store: Store,
    key: String,
    parts: Vec<Bytes>,
}

impl Upload for Parts {
    fn write(&mut self, part: Bytes) -> BoxFuture<'_, StoreResult<()>> {
        Box::pin(async move {
            self.store.reach("store part", &self.key).await?;
            self.parts.push(part);
            Ok(())
        })
    }

    fn finish(self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move {
            let Parts { store, key, parts } = *self;
            if let Some((_last, others)) = parts.split_last() {
                let fits =
                    |part: &Bytes| part.len() >= PART_BYTES_MIN && part.len() == others[0].len();
                if !others.iter().all(fits) {
                    return Err(invalid(format!("400 EntityTooSmall: a part of {key}")));
                }
            }
            store.change(key, Some(parts.concat().into())).await
        })
    }

    fn abort(self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move { self.store.reach("store abort", &self.key).await })
    }
}

/// `path` with one `/` at its end, unless it is empty.
fn as_directory(path: &str) -> String {
    match path.trim_matches('/') {
        "" => String::new(),
        path => format!("{path}/"),
    }
}

fn invalid(message: String) -> StoreError {
    StoreError::new(StoreErrorKind::Invalid, message)
}

fn unavailable(message: &str) -> StoreError {
    StoreError::new(StoreErrorKind::Unavailable, message)
}
