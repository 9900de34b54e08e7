//! The object stores that a runtime starts with. Without the feature `cloud` there are none.

use std::sync::Arc;

use milena_runtime::ObjectStores;

#[cfg(feature = "cloud")]
pub(crate) fn default_stores() -> Arc<dyn ObjectStores> {
    Arc::new(milena_cloud::Stores)
}

#[cfg(not(feature = "cloud"))]
pub(crate) fn default_stores() -> Arc<dyn ObjectStores> {
    use milena_runtime::{ObjectStore, StoreError, StoreErrorKind, StoreLocation, StoreResult};

    struct NoStores;

    impl ObjectStores for NoStores {
        fn open(&self, _: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
            let message = "this build has no object stores: it lacks the feature `cloud`";
            Err(StoreError::new(StoreErrorKind::Invalid, message))
        }
    }

    Arc::new(NoStores)
}
