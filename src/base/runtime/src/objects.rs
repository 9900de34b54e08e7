//! Object stores: S3 and its relatives. An object appears whole or not at all, and a call that
//! failed may still take effect, even later.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::BoxFuture;

/// Opens object stores.
pub trait ObjectStores: Send + Sync + 'static {
    /// Checks `location` and returns its store. This sends no request.
    fn open(&self, location: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>>;

    /// The identity that a store at AWS would take from the environment. This sends no request.
    fn aws_identity(&self) -> StoreResult<Arc<dyn AwsIdentity>> {
        let message = "this build has no credentials of AWS: it lacks the feature `cloud`";
        Err(StoreError::new(StoreErrorKind::Invalid, message))
    }
}

/// The user or role of this process at AWS.
pub trait AwsIdentity: Send + Sync + 'static {
    /// The region that the environment names.
    fn region(&self) -> Option<String>;
    /// Its keys. Temporary ones are renewed minutes before they expire.
    fn keys(&self) -> BoxFuture<'_, StoreResult<AwsKeys>>;
}

/// The keys that sign a request to AWS.
#[derive(Clone)]
pub struct AwsKeys {
    /// The id of the access key.
    pub id: String,
    /// Its secret.
    pub secret: String,
    /// The token of temporary keys.
    pub session_token: Option<String>,
}

/// The objects below the prefix of a [`StoreLocation`]. Keys are relative to that prefix, and `/`
/// separates their parts. Every call ends by itself, after a limited number of retries.
pub trait ObjectStore: Send + Sync + 'static {
    /// Writes an object in one request, and replaces one that has the same key.
    fn put<'a>(&'a self, key: &'a str, content: Bytes) -> BoxFuture<'a, StoreResult<()>>;
    /// Begins to write a large object in parts.
    fn upload<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>>;
    /// Reads `range` of an object, or all of it. A range may end after the object does. A body that
    /// is cut short is an error.
    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, StoreResult<Bytes>>;
    /// Begins to read a range that is not empty. A store that cannot hold its bytes back until they
    /// are wanted reads them all at once.
    fn get_in_steps<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, StoreResult<Box<dyn ObjectBody>>> {
        Box::pin(async move {
            let body: Box<dyn ObjectBody> = Box::new(self.get(key, Some(range)).await?);
            Ok(body)
        })
    }
    /// All objects below `directory` at any depth, sorted by key. The empty string lists the store.
    fn list<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>>;
    /// The uploads below `directory` that have not finished, if the store can list them. A directory
    /// can; a cloud drops them by a rule of the bucket.
    fn list_unfinished<'a>(
        &'a self,
        _directory: &'a str,
    ) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        Box::pin(std::future::ready(Ok(Vec::new())))
    }
    /// The names of the directories directly below `directory`, sorted.
    fn directories<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<String>>>;
    /// Deletes an object, and its unfinished uploads if the store can list them. An object that does
    /// not exist is no error.
    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<()>>;
}

/// A range of an object that is being read. Dropping it ends the request.
pub trait ObjectBody: Send + 'static {
    /// The next `len` bytes; fewer only at the end of the range or of the object. After an error, or
    /// if the future is dropped, the body is of no further use.
    fn read(&mut self, len: usize) -> BoxFuture<'_, StoreResult<Bytes>>;
}

impl ObjectBody for Bytes {
    fn read(&mut self, len: usize) -> BoxFuture<'_, StoreResult<Bytes>> {
        let step = self.split_to(len.min(self.len()));
        Box::pin(std::future::ready(Ok(step)))
    }
}

/// An object that is being written. Nobody sees it before it is finished.
pub trait Upload: Send + 'static {
    /// Appends a part. All parts but the last must have the same size, of at least 5 MiB.
    fn write(&mut self, part: Bytes) -> BoxFuture<'_, StoreResult<()>>;
    /// Makes the object visible.
    fn finish(self: Box<Self>) -> BoxFuture<'static, StoreResult<()>>;
    /// Asks the store to drop the parts.
    fn abort(self: Box<Self>) -> BoxFuture<'static, StoreResult<()>>;
}

/// Where a store is, and how to log in to it.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct StoreLocation {
    /// `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix` or `file:///directory`.
    pub url: String,
    /// Settings by the names of the `object_store` crate, such as `aws_endpoint`. Some are secret.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for StoreLocation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("StoreLocation")
            .field("url", &self.url)
            .field("options", &self.options.keys())
            .finish()
    }
}

/// An entry of a listing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ObjectInfo {
    /// The whole key.
    pub key: String,
    /// The size in bytes.
    pub size: u64,
    /// When it was written, in milliseconds since 1970 by the store's clock.
    pub modified_ms: i64,
}

/// The result of a call to a store.
pub type StoreResult<T> = Result<T, StoreError>;

/// A failed call to a store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreError {
    /// What a caller can do about it.
    pub kind: StoreErrorKind,
    /// The store's own words, without secrets.
    pub message: String,
}

/// The kinds of [`StoreError`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoreErrorKind {
    /// The location or the key cannot be used. Another attempt fails too.
    Invalid,
    /// The object does not exist.
    NotFound,
    /// The store refuses the credentials, or does not know the bucket. Its owner must act.
    Refused,
    /// The store did not answer, or failed. Another attempt may work.
    Unavailable,
}

impl StoreError {
    /// An error of `kind`.
    pub fn new(kind: StoreErrorKind, message: impl Into<String>) -> StoreError {
        StoreError {
            kind,
            message: message.into(),
        }
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for StoreError {}
