//! Real object stores.

use std::sync::Arc;

use milena_runtime::{
    ObjectStore, ObjectStores, StoreError, StoreErrorKind, StoreLocation, StoreResult,
};

pub(crate) struct RealStores;

impl ObjectStores for RealStores {
    fn open(&self, location: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        let message = format!("this build has no store for {}", location.url);
        Err(StoreError::new(StoreErrorKind::Invalid, message))
    }
}
