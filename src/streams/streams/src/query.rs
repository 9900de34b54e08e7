//! Interactive queries: reads of the local stores, and which instance has the others.

use milena_client::{HostPort, PartitionIndex, TaskId, partition_of_key};
use milena_streams_core::{Data, KeyValueView, QueryError, Store, StoreSpec};

use crate::instance::store_name;
use crate::state::View;
use crate::{Role, Streams};

/// A partition of a store in this instance. It shows committed changes only.
pub struct StorePartition {
    /// The partition; 0 for a global table.
    pub partition: i32,
    /// What it was used for when it was looked up. Only an active store is known to have every
    /// committed change.
    pub role: Role,
    view: View,
}

impl StorePartition {
    /// The bytes, for the methods of a [`KeyValueView`], `WindowView` or `SessionView`.
    pub fn store(&self) -> &dyn Store {
        &self.view
    }
}

/// The instances that have a partition of a store, by their `application.server`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Holders {
    /// The partition.
    pub partition: i32,
    /// `None` while the task has no owner, or if that has no `application.server`.
    pub active: Option<HostPort>,
    /// Those with a standby task.
    pub standbys: Vec<HostPort>,
}

/// The answer of [`Streams::get`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Lookup<V> {
    /// This instance has the partition of the key.
    Local {
        /// The value, if the key has one.
        value: Option<V>,
        /// Unless this is `Active`, the value may be outdated.
        role: Role,
    },
    /// Another instance has to be asked.
    Elsewhere(Holders),
}

impl Streams {
    /// The value of `key` in a table or key-value store, or the instances that have it.
    pub async fn get<K: Data, V: Data>(
        &self,
        view: &KeyValueView<K, V>,
        key: &K,
    ) -> Result<Lookup<V>, QueryError> {
        let name = &view.spec().name;
        let partition = self.partition_of(name, &view.partition_key(key)?).await?;
        match self.store(name, partition)? {
            Some(local) => Ok(Lookup::Local {
                value: view.get(local.store(), key).await?,
                role: local.role,
            }),
            None => self.holders(name, partition).await.map(Lookup::Elsewhere),
        }
    }

    /// The partition of `store` for a key, given as the `partition_key` of a view. The input of the
    /// store must be partitioned by Kafka's default hash.
    pub async fn partition_of(&self, store: &str, partition_key: &[u8]) -> Result<i32, QueryError> {
        let (Some(subtopology), _) = self.find_store(store)? else {
            return Ok(0);
        };

        let sources = &self.topology().subtopologies()[subtopology].sources;
        let counts = || {
            sources
                .iter()
                .map(|source| self.instance.partition_count(&source.topic))
        };

        if counts().any(|count| count.is_none()) {
            let topics = Vec::from_iter(sources.iter().map(|source| source.topic.clone()));
            self.instance
                .describe(&topics)
                .await
                .map_err(|error| QueryError(error.to_string()))?;
        }

        let count = counts()
            .flatten()
            .max()
            .ok_or_else(|| QueryError(format!("store {store} has no partitions yet")))?;
        Ok(partition_of_key(partition_key, count).get())
    }

    /// A partition of `store`, if this instance has it: also while it is restored, or as a standby.
    pub fn store(&self, store: &str, partition: i32) -> Result<Option<StorePartition>, QueryError> {
        let (subtopology, spec) = self.find_store(store)?;
        let task = subtopology.map(|subtopology| task_id(subtopology, partition));
        let Some(local) = self.instance.state.find(&store_name(task.as_ref(), spec)) else {
            return Ok(None);
        };
        let Some(role) = local.role() else {
            return Ok(None);
        };

        Ok(Some(StorePartition {
            partition,
            role,
            view: View::committed(local),
        }))
    }

    /// All partitions of `store` that this instance has.
    pub fn stores(&self, store: &str) -> Result<Vec<StorePartition>, QueryError> {
        let (Some(subtopology), _) = self.find_store(store)? else {
            // A global store has one partition.
            return Ok(Vec::from_iter(self.store(store, 0)?));
        };

        let subtopology = subtopology.to_string();
        let mut partitions = Vec::new();
        for task in self.metrics().tasks.keys() {
            if task.subtopology == subtopology {
                partitions.extend(self.store(store, task.partition.get())?);
            }
        }
        Ok(partitions)
    }

    /// Asks the group's coordinator which instances have a partition of `store`. Each instance has
    /// a global table.
    pub async fn holders(&self, store: &str, partition: i32) -> Result<Holders, QueryError> {
        let mut holders = Holders {
            partition,
            active: None,
            standbys: Vec::new(),
        };
        let (Some(subtopology), _) = self.find_store(store)? else {
            return Ok(Holders {
                active: self.instance.config.endpoint.clone(),
                ..holders
            });
        };

        let task = task_id(subtopology, partition);
        let failed = |error: milena_client::ClientError| QueryError(error.to_string());
        let group_ids = [self.topology().application_id()];
        let described = self
            .instance
            .client
            .describe_streams_groups(&group_ids)
            .await;
        for group in described.map_err(failed)?.into_values() {
            for member in group.map_err(failed)?.members.into_values() {
                if member.tasks.active.contains(&task) {
                    holders.active = member.endpoint;
                } else if member.tasks.standby.contains(&task) {
                    holders.standbys.extend(member.endpoint);
                }
            }
        }

        Ok(holders)
    }

    /// The store with this name, and its subtopology unless it is global.
    fn find_store(&self, name: &str) -> Result<(Option<usize>, &StoreSpec), QueryError> {
        for (index, subtopology) in self.topology().subtopologies().iter().enumerate() {
            if let Some(spec) = subtopology.stores.iter().find(|spec| spec.name == name) {
                return Ok((Some(index), spec));
            }
        }

        let globals = self.topology().global_stores();
        match globals.iter().find(|spec| spec.name == name) {
            Some(spec) => Ok((None, spec)),
            None => Err(QueryError(format!("the topology has no store {name}"))),
        }
    }
}

fn task_id(subtopology: usize, partition: i32) -> TaskId {
    TaskId {
        subtopology: subtopology.to_string(),
        partition: PartitionIndex(partition),
    }
}
