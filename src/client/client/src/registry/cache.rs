//! What was built from the schemas that records name.

use std::collections::BTreeMap;

use milena_runtime::{Runtime, Shared};

use super::{RegistryError, SchemaId};

const ENTRIES_MAX: usize = 1000;

/// An id never changes its schema, so entries do not expire. Clones share them.
#[derive(Clone)]
pub(super) struct Cache<T>(Shared<BTreeMap<SchemaId, T>>);

impl<T: Clone + Send> Cache<T> {
    pub fn new(runtime: &Runtime) -> Cache<T> {
        Cache(runtime.shared(BTreeMap::new()))
    }

    pub async fn get_or(
        &self,
        id: SchemaId,
        load: impl Future<Output = Result<T, RegistryError>>,
    ) -> Result<T, RegistryError> {
        if let Some(known) = self.0.with(|entries| entries.get(&id).cloned()).await {
            return Ok(known);
        }

        let loaded = load.await?;
        let cached = loaded.clone();
        self.0
            .with(|entries| {
                if entries.len() >= ENTRIES_MAX {
                    // The lowest id is the oldest schema.
                    entries.pop_first();
                }
                entries.insert(id, cached);
            })
            .await;

        Ok(loaded)
    }
}
