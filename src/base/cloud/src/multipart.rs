//! The clients for an upload in parts to S3.
//!
//! A policy that demands `If-None-Match` demands it of the request that completes an upload, and of
//! none before it. `object_store` has no option for that, so a second client, which adds the header
//! to every request, sends that one request.

use std::sync::OnceLock;

use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::prefix::PrefixStore;

pub(super) struct Multipart {
    pub(super) plain: PrefixStore<AmazonS3>,
    /// Few buckets need this client, so it is built at its first use.
    conditional: OnceLock<PrefixStore<AmazonS3>>,
    conditional_builder: AmazonS3Builder,
    prefix: Path,
}

impl Multipart {
    pub(super) fn new(
        plain: AmazonS3,
        conditional_builder: AmazonS3Builder,
        prefix: &Path,
    ) -> Multipart {
        Multipart {
            plain: PrefixStore::new(plain, prefix.clone()),
            conditional: OnceLock::new(),
            conditional_builder,
            prefix: prefix.clone(),
        }
    }

    pub(super) fn conditional(&self) -> object_store::Result<&PrefixStore<AmazonS3>> {
        if let Some(client) = self.conditional.get() {
            return Ok(client);
        }
        let store = self.conditional_builder.clone().build()?;
        Ok(self
            .conditional
            .get_or_init(|| PrefixStore::new(store, self.prefix.clone())))
    }
}
