//! The seam's store on a client of `object_store`.
//!
//! It learns from a refusal what its bucket demands of a write, so that tiered storage, backups and
//! sinks need no option for that. An upload in parts fails once before it has checksums, and is never
//! conditional.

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
use object_store::path::Path;
use object_store::{GetOptions, MultipartUpload, ObjectStoreExt, PutMode};

use crate::blocking;
use crate::body::body_of;
use crate::connect::{Clients, connect};
use crate::directory;
use crate::errors::{ErrorContext, demands_checksum};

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
    async fn writer(&self) -> StoreResult<&Arc<dyn object_store::ObjectStore>> {
        if let Some(root) = self.clients.root.clone() {
            self.on_files("creating the directory", move || directory::create(&root))
                .await?;
        }
        match &self.clients.checksum_writer {
            Some(writer) if self.demands.checksum.load(Relaxed) => Ok(writer),
            _ => Ok(&self.clients.writer),
        }
    }

    async fn put_as(&self, path: &Path, content: &Bytes, is_conditional: bool) -> StoreResult<()> {
        let attempt = || async {
            let mode = if is_conditional {
                PutMode::Create
            } else {
                PutMode::Overwrite
            };
            let writer = self.writer().await?;
            let call = writer.put_opts(path, content.clone().into(), mode.into());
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
            let is_conditional = self.demands.condition.load(Relaxed);
            let refusal = match self.put_as(&path, &content, is_conditional).await {
                Err(error) if is_conditional || error.message.contains("AccessDenied") => error,
                other => return other,
            };

            match self.put_as(&path, &content, !is_conditional).await {
                Ok(()) => self.demands.condition.store(!is_conditional, Relaxed),
                Err(_) => return Err(refusal),
            }
            Ok(())
        })
    }

    fn upload<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>> {
        Box::pin(async move {
            let path = self.object(key)?;
            let call = self.writer().await?.put_multipart(&path);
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
