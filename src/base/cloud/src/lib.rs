//! Real object stores: S3 and its relatives, Google Cloud, Azure and a directory.
//!
//! They belong to the production runtime, but are apart from `milena-host`, so that the simulator
//! and most tests need not compile their libraries. Their futures run on tokio.

mod aws;
mod blocking;
mod body;
mod conflicts;
mod connect;
mod directory;
mod errors;
mod logins;
mod multipart;
mod options;
mod store;
mod write_limit;

use std::sync::Arc;

use milena_runtime::{AwsIdentity, ObjectStore, ObjectStores, StoreLocation, StoreResult};

/// Opens each kind of store by its URL.
pub struct Stores;

impl ObjectStores for Stores {
    fn open(&self, location: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        Ok(Arc::new(store::Store::open(location)?))
    }

    fn aws_identity(&self) -> StoreResult<Arc<dyn AwsIdentity>> {
        Ok(Arc::new(aws::Identity::of_environment()?))
    }
}
