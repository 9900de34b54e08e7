//! The seam's store on a client of `object_store`.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryStreamExt;
use milena_runtime::{
    BoxFuture, ObjectBody, ObjectInfo, ObjectStore, StoreErrorKind, StoreLocation, StoreResult,
    Upload,
};
use object_store::path::Path;
use object_store::{GetOptions, MultipartUpload, ObjectStoreExt};

use super::body::body_of;
use super::connect::connect;
use super::errors::ErrorContext;

pub(super) struct Store {
    client: Arc<dyn object_store::ObjectStore>,
    errors: Arc<ErrorContext>,
}

impl Store {
    pub(super) fn open(location: &StoreLocation) -> StoreResult<Store> {
        let (client, errors) = connect(location)?;
        Ok(Store {
            client,
            errors: Arc::new(errors),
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
            None => self.client.get(path).await?.bytes().await,
            // HTTP cannot ask for no bytes.
            Some(range) if range.is_empty() => self.client.head(path).await.map(|_| Bytes::new()),
            Some(range) => self.client.get_range(path, range).await,
        }
    }
}

impl ObjectStore for Store {
    fn put<'a>(&'a self, key: &'a str, content: Bytes) -> BoxFuture<'a, StoreResult<()>> {
        Box::pin(async move {
            let path = self.object(key)?;
            match self.client.put(&path, content.into()).await {
                Ok(_) => Ok(()),
                Err(error) => Err(self.errors.of_bucket(&error)),
            }
        })
    }

    fn upload<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>> {
        Box::pin(async move {
            let path = self.object(key)?;
            let begun = self.client.put_multipart(&path).await;
            let parts = Parts {
                upload: begun.map_err(|error| self.errors.of_bucket(&error))?,
                errors: Arc::clone(&self.errors),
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
            match self.client.get_opts(&path, options).await {
                Ok(response) => Ok(body_of(response, Arc::clone(&self.errors))),
                Err(error) => Err(self.errors.of_object(&error)),
            }
        })
    }

    fn list<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        Box::pin(async move {
            let path = self.directory(directory)?;
            let entries = self.client.list(Some(&path)).map_ok(|entry| ObjectInfo {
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

    fn directories<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<String>>> {
        Box::pin(async move {
            let path = self.directory(directory)?;
            let listed = self.client.list_with_delimiter(Some(&path)).await;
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
            let deleted = self.client.delete(&path).await;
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
    errors: Arc<ErrorContext>,
}

impl Upload for Parts {
    fn write(&mut self, part: Bytes) -> BoxFuture<'_, StoreResult<()>> {
        Box::pin(async move {
            let written = self.upload.put_part(part.into()).await;
            written.map_err(|error| self.errors.of_bucket(&error))
        })
    }

    fn finish(mut self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move {
            let Err(error) = self.upload.complete().await else {
                return Ok(());
            };

            // The caller cannot abort any more, and a store keeps the parts until someone does.
            let _ = self.upload.abort().await;
            Err(self.errors.of_bucket(&error))
        })
    }

    fn abort(mut self: Box<Self>) -> BoxFuture<'static, StoreResult<()>> {
        Box::pin(async move {
            let aborted = self.upload.abort().await;
            aborted.map_err(|error| self.errors.of_bucket(&error))
        })
    }
}
