//! The policy of a bucket, in front of the simulated store.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use milena_client::Bytes;
use milena_runtime::{
    BoxFuture, ObjectInfo, ObjectStore, ObjectStores, Runtime, StoreError, StoreErrorKind,
    StoreLocation, StoreResult, Upload,
};

#[derive(Clone, Copy, Default)]
pub struct Policy {
    pub denies_deleting: bool,
    pub denies_overwriting: bool,
    /// The first write of the head is refused, as while a policy changes.
    pub denies_head_once: bool,
    pub quota_bytes: Option<u64>,
}

struct Guarded<T: ?Sized> {
    inner: Arc<T>,
    policy: Policy,
    has_denied_head: AtomicBool,
}

impl Policy {
    /// `runtime` with this policy on all its stores.
    pub fn applied_to(self, runtime: &Runtime) -> Runtime {
        let mut runtime = runtime.clone();
        runtime.objects = Arc::new(Guarded {
            inner: runtime.objects,
            policy: self,
            has_denied_head: AtomicBool::new(false),
        });
        runtime
    }
}

impl ObjectStores for Guarded<dyn ObjectStores> {
    fn open(&self, location: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        Ok(Arc::new(Guarded {
            inner: self.inner.open(location)?,
            policy: self.policy,
            has_denied_head: AtomicBool::new(false),
        }))
    }
}

impl ObjectStore for Guarded<dyn ObjectStore> {
    fn put<'a>(&'a self, key: &'a str, content: Bytes) -> BoxFuture<'a, StoreResult<()>> {
        Box::pin(async move {
            if self.policy.denies_head_once
                && key == "head"
                && !self.has_denied_head.swap(true, Ordering::Relaxed)
            {
                return refuse("AccessDenied");
            }
            if self.policy.denies_overwriting {
                match self.inner.get(key, None).await {
                    Ok(_) => return refuse("AccessDenied"),
                    Err(error) if error.kind != StoreErrorKind::NotFound => return Err(error),
                    Err(_) => {}
                }
            }
            if let Some(quota) = self.policy.quota_bytes {
                let used: u64 = self
                    .inner
                    .list("")
                    .await?
                    .iter()
                    .map(|object| object.size)
                    .sum();
                if used + content.len() as u64 > quota {
                    return refuse("QuotaExceeded");
                }
            }
            self.inner.put(key, content).await
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<()>> {
        if self.policy.denies_deleting {
            return Box::pin(async { refuse("AccessDenied") });
        }
        self.inner.delete(key)
    }

    fn upload<'a>(&'a self, key: &'a str) -> BoxFuture<'a, StoreResult<Box<dyn Upload>>> {
        self.inner.upload(key)
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, StoreResult<Bytes>> {
        self.inner.get(key, range)
    }

    fn list<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<ObjectInfo>>> {
        self.inner.list(directory)
    }

    fn directories<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, StoreResult<Vec<String>>> {
        self.inner.directories(directory)
    }
}

fn refuse(code: &str) -> StoreResult<()> {
    Err(StoreError::new(StoreErrorKind::Refused, code))
}
