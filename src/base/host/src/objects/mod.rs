//! Real object stores: S3 and its relatives, Google Cloud, Azure and a directory. They need the
//! feature `cloud`.

#[cfg(feature = "cloud")]
mod aws;
#[cfg(feature = "cloud")]
mod body;
#[cfg(feature = "cloud")]
mod connect;
#[cfg(feature = "cloud")]
mod directory;
#[cfg(feature = "cloud")]
mod errors;
#[cfg(feature = "cloud")]
mod store;
#[cfg(feature = "cloud")]
mod write_limit;

use std::sync::Arc;

use milena_runtime::{ObjectStore, ObjectStores, StoreLocation, StoreResult};

pub(crate) struct RealStores;

impl ObjectStores for RealStores {
    #[cfg(feature = "cloud")]
    fn open(&self, location: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        Ok(Arc::new(store::Store::open(location)?))
    }

    #[cfg(feature = "cloud")]
    fn aws_identity(&self) -> StoreResult<Arc<dyn milena_runtime::AwsIdentity>> {
        Ok(Arc::new(aws::Identity::of_environment()?))
    }

    #[cfg(not(feature = "cloud"))]
    fn open(&self, _: &StoreLocation) -> StoreResult<Arc<dyn ObjectStore>> {
        use milena_runtime::{StoreError, StoreErrorKind};

        let message = "this build has no object stores: it lacks the feature `cloud`";
        Err(StoreError::new(StoreErrorKind::Invalid, message))
    }
}
