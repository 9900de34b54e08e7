//! The seam's store on a client of `object_store`.
//!
//! It learns from a refusal what its bucket demands of a write, so that tiered storage, backups and
//! sinks need no option for that. An upload in parts fails once before it has checksums.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use futures_util::TryStreamExt;
use milena_runtime::{
    BoxFuture, ObjectBody, ObjectInfo, ObjectStore, StoreErrorKind, StoreLocation, StoreResult,
    Upload,
};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{GetOptions, MultipartId, MultipartUpload, ObjectStoreExt, PutMode};

use crate::blocking;
use crate::body::body_of;
use crate::connect::{Client, Clients, connect};
use crate::directory;
use crate::errors::{ErrorContext, demands_checksum};
use crate::multipart::Multipart;

#[derive(Clone)]
pub(super) struct Store {
    clients: Arc<Clients>,
    errors: Arc<ErrorContext>,
    demands: Arc<Demands>,
}

/// What the bucket has demanded of a write. Some relatives of S3 understand neither.
#[derive(Default)]
struct Demands {
    checksum: AtomicBool,
    /// `If-None-Match`, with which a policy of S3 forbids overwriting.
    condition: AtomicBool,
}

impl Store {
    pub(super) fn open(location: &StoreLocation) -> StoreResult<Store> {
        let (clients, errors) = connect(location)?;
        Ok(Store {
            clients: Arc::new(clients),
            errors: Arc::new(errors),
            demands: Arc::default(),
        })
    }

    /// The client for the next write. A directory exists afterwards.
    async fn writer(&self) -> StoreResult<&Client> {
        if let Some(root) = self.clients.root.clone() {
            self.on_files("creating the directory", move || directory::create(&root))
                .await?;
        }
        match &self.clients.checksum_writer {
            Some(writer) if self.demands.checksum.load(Relaxed) => Ok(writer),
            _ => Ok(&self.clients.writer),
        }
    }

    /// Makes an `attempt` with or without `If-None-Match`, whichever worked last, and then the other.
    async fn with_demanded_condition<F>(&self, attempt: impl Fn(bool) -> F) -> StoreResult<()>
    where
        F: Future<Output = StoreResult<()>>,
    {
        let is_conditional = self.demands.condition.load(Relaxed);
        let refusal = match attempt(is_conditional).await {
            Err(error) if is_conditional || error.message.contains("AccessDenied") => error,
            other => return other,
        };

        attempt(!is_conditional).await.map_err(|_| refusal)?;
        self.demands.condition.store(!is_conditional, Relaxed);
        Ok(())
    }

    async fn put_as(&self, path: &Path, content: &Bytes, is_conditional: bool) -> StoreResult<()> {
        let attempt = || async {
            let mode = if is_conditional {
                PutMode::Create
            } else {
                PutMode::Overwrite
            };
            let writer = self.writer().await?;
            let call = writer
                .objects
                .put_opts(path, content.clone().into(), mode.into());
            self.write(content.len(), call).await.map(drop)
        };
        match attempt().await {
            Err(error) if demands_checksum(&error) => attempt().await,
            other => other,
        }
    }

    /// Runs a `call` of the writing client, which sends so many `bytes`, within its time limit.
    async fn write<T>(
        &self,
        bytes: usize,
        call: BoxFuture<'_, object_store::Result<T>>,
    ) -> StoreResult<T> {
        let ended = match &self.clients.write_limit {
            Some(limit) => limit.run(bytes as u64, call).await,
            None => Ok(call.await),
        };

        match ended {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) => {
                let error = self.errors.of_bucket(&error);
                self.demands
                    .checksum
                    .fetch_or(demands_checksum(&error), Relaxed);
                Err(error)
            }
            Err(limit) => {
                let reason = format!("a write timed out after {} s", limit.as_secs());
                Err(self.errors.error(StoreErrorKind::Unavailable, &reason))
            }
        }
    }

    /// Runs a blocking `job` on the files of a directory.
    async fn on_files<T: Send + 'static>(
        &self,
        key: &str,
        job: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> StoreResult<T> {
        let result = blocking::run(job).await;
        result.map_err(|error| {
            let reason = format!("{key}: {error}");
            self.errors.error(StoreErrorKind::Unavailable, &reason)
        })
    }

    /// Refuses `.`, `..` and empty parts, so that no key leaves the store's prefix.
    fn directory(&self, key: &str) -> StoreResult<Path> {
        Path::parse(key).map_err(|error| {
            self.errors
                .error(StoreErrorKind::Invalid, &error.to_string())
        })
    }

    fn object(&self, key: &str) -> StoreResult<Path> {
        if key.is_empty() || key.starts_with('/') || key.ends_with('/') {
            let reason = format!("`{key}` is not the key of an object");
            return Err(self.errors.error(StoreErrorKind::Invalid, &reason));
        }
        self.directory(key)
    }

    async fn read(&self, path: &Path, range: Option<Range<u64>>) -> object_store::Result<Bytes> {
        match range {
            None => self.clients.reader.get(path).await?.bytes().await,
            // HTTP cannot ask for no bytes.
            Some(range) if range.is_empty() => {
                self.clients.reader.head(path).await.map(|_| Bytes::new())
            }
            Some(range) => self.clients.reader.get_range(path, range).await,
        }
    }
}

impl ObjectStore for Store {
    fn put<'a>(&'a self, key: &'a str, content: Bytes) -> BoxFuture<'a, StoreResult<()>> {
        Box::pin(async move {
            let path = self.object(key)?;
            let attempt = |is_conditional: bool| self.put_as(&path, &content, is_conditional);
            self.with_demanded_condition(attempt).await
        })
    }

    fn upload<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>> {
        Box::pin(async move {
            let path = self.object(key)?;
            let writer = self.writer().await?;
            if let Some(clients) = &writer.multipart {
                let id = self.write(0, clients.plain.create_multipart(&path)).await?;
                let parts = S3Parts {
                    clients: Arc::clone(clients),
                    path,
                    id,
                    begun: 0,
                    written: Vec::new(),
                    store: self.clone(),
                };
                return Ok(Box::new(parts) as Box<dyn Upload>);
            }

            let call = writer.objects.put_multipart(&path);
            let parts = Parts {
                upload: self.write(0, Box::pin(call)).await?,
                store: self.clone(),
            };
            Ok(Box::new(parts) as Box<dyn Upload>)
        })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, StoreResult<Bytes>> {
        Box::pin(async move {
            let path = self.object(key)?;
            let read = self.read(&path, range).await;
            read.map_err(|error| self.errors.of_object(&error))
        })
    }

    fn get_in_steps<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, StoreResult<Box<dyn ObjectBody>>> {
        Box::pin(async move {
            let path = self.object(key)?;
            let options = GetOptions::new().with_range(Some(range));
            match self.clients.reader.get_opts(&path, options).await {
                Ok(response) => Ok(body_of(response, Arc::clone(&self.errors))),
                Err(error) => Err(self.errors.of_object(&error)),
            }
        })
    }

    fn list<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        Box::pin(async move {
            let path = self.directory(directory)?;
            let entries = self
                .clients
                .reader
                .list(Some(&path))
                .map_ok(|entry| ObjectInfo {
                    key: entry.location.into(),
                    size: entry.size,
                    modified_ms: entry.last_modified.timestamp_millis(),
                });

            let listed = entries.try_collect().await;
            let mut objects: Vec<ObjectInfo> =
                listed.map_err(|error| self.errors.of_bucket(&error))?;
            objects.sort_by(|left, right| left.key.cmp(&right.key));
            Ok(objects)
        })
    }

    fn list_unfinished<'a>(
        &'a self,
        directory: &'a str,
    ) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        Box::pin(async move {
            let path = self.directory(directory)?;
            let Some(root) = self.clients.root.clone() else {
                return Ok(Vec::new());
            };

            let job = move || directory::list_unfinished(&root, path.as_ref());
            self.on_files(directory, job).await
        })
    }

    fn directories<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<String>>> {
        Box::pin(async move {
            let path = self.directory(directory)?;
            let listed = self.clients.reader.list_with_delimiter(Some(&path)).await;
            let listing = listed.map_err(|error| self.errors.of_bucket(&error))?;

            let mut names: Vec<String> = listing
                .common_prefixes
                .iter()
                .filter_map(|prefix| prefix.filename().map(str::to_owned))
                .collect();
            names.sort();
            Ok(names)
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<()>> {
        Box::pin(async move {
            let path = self.object(key)?;
            if let Some(root) = self.clients.root.clone() {
                let job = move || directory::delete(&root, path.as_ref());
                return self.on_files(key, job).await;
            }

            let deleted = self.clients.reader.delete(&path).await;
            match deleted.map_err(|error| self.errors.of_object(&error)) {
                Err(error) if error.kind == StoreErrorKind::NotFound => Ok(()),
                other => other,
            }
        })
    }
}

/// An object that is being written in parts.
struct Parts {
    upload: Box<dyn MultipartUpload>,
    store: Store,
}

impl Upload for Parts {
    fn write(&mut self, part: Bytes) -> BoxFuture<'_, StoreResult<()>> {
        let bytes = part.len();
        Box::pin(self.store.write(bytes, self.upload.put_part(part.into())))
    }

    fn finish(mut self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move {
            let Err(error) = self.store.write(0, self.upload.complete()).await else {
                return Ok(());
            };

            // The caller cannot abort any more, and a store keeps the parts until someone does.
            let _ = self.abort().await;
            Err(error)
        })
    }

    fn abort(mut self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move { self.store.write(0, self.upload.abort()).await })
    }
}

/// Like [`Parts`], for a bucket of S3, which may demand a condition of the last request.
struct S3Parts {
    clients: Arc<Multipart>,
    path: Path,
    id: MultipartId,
    /// The number of parts that were sent, including those that failed.
    begun: usize,
    written: Vec<PartId>,
    store: Store,
}

impl S3Parts {
    async fn complete(&self, is_conditional: bool) -> StoreResult<()> {
        let client = if is_conditional {
            self.clients
                .conditional()
                .map_err(|error| self.store.errors.of_bucket(&error))?
        } else {
            &self.clients.plain
        };
        let call = client.complete_multipart(&self.path, &self.id, self.written.clone());
        self.store.write(0, call).await.map(drop)
    }
}

impl Upload for S3Parts {
    fn write(&mut self, part: Bytes) -> BoxFuture<'_, StoreResult<()>> {
        Box::pin(async move {
            let bytes = part.len();
            let client = &self.clients.plain;
            let call = client.put_part(&self.path, &self.id, self.begun, part.into());
            self.begun += 1;
            let id = self.store.write(bytes, call).await?;
            self.written.push(id);
            Ok(())
        })
    }

    fn finish(self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move {
            let completed = if self.written.len() == self.begun {
                let attempt = |is_conditional: bool| self.complete(is_conditional);
                self.store.with_demanded_condition(attempt).await
            } else {
                Err(self
                    .store
                    .errors
                    .error(StoreErrorKind::Unavailable, "a part was not written"))
            };

            if completed.is_err() {
                let _ = self.abort().await;
            }
            completed
        })
    }

    fn abort(self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move {
            let call = self.clients.plain.abort_multipart(&self.path, &self.id);
            self.store.write(0, call).await
        })
    }
}
