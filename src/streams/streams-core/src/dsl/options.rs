//! Names and settings of stores, repartition topics and buffers. A `&str` converts to each of them,
//! as its name.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::time::Duration;

use crate::serdes::{Codec, Serde};
use crate::window::millis;

#[derive(Clone, Default)]
pub(crate) struct StoreOptions {
    pub name: Option<String>,
    pub values: Option<Codec>,
    pub retention: Option<i64>,
    pub configs: BTreeMap<String, String>,
    pub unlogged: bool,
    pub uncached: bool,
}

/// The store of a table with values of type `V`.
///
/// The default has the name that Kafka Streams would generate. That name changes when operators are
/// added before it, and then the state is lost, so give names to the stores of applications that
/// will change.
pub struct Materialized<V>(pub(crate) StoreOptions, PhantomData<fn(V) -> V>);

impl<V> Default for Materialized<V> {
    fn default() -> Self {
        Materialized(StoreOptions::default(), PhantomData)
    }
}

impl<V> From<&str> for Materialized<V> {
    fn from(name: &str) -> Self {
        Materialized::named(name)
    }
}

impl<V> Materialized<V> {
    /// A store with a name for queries. Its changelog topic is `APPLICATION-NAME-changelog`.
    pub fn named(name: &str) -> Self {
        let options = StoreOptions {
            name: Some(name.to_owned()),
            ..StoreOptions::default()
        };
        Materialized(options, PhantomData)
    }

    /// The serde of the values.
    #[must_use]
    pub fn serde(mut self, values: Serde<V>) -> Self {
        self.0.values = Some(values.codec);
        self
    }

    /// Keeps windows for queries for this long. It must be at least as long as they accept records,
    /// which is the default.
    #[must_use]
    pub fn retention(mut self, retention: Duration) -> Self {
        self.0.retention = Some(millis(retention));
        self
    }

    /// A setting with which the changelog topic is created.
    #[must_use]
    pub fn changelog_config(mut self, key: &str, value: &str) -> Self {
        self.0.configs.insert(key.to_owned(), value.to_owned());
        self
    }

    /// The store has no changelog topic, so it cannot be restored.
    #[must_use]
    pub fn without_changelog(mut self) -> Self {
        self.0.unlogged = true;
        self
    }

    /// Every update is passed on at once.
    #[must_use]
    pub fn without_cache(mut self) -> Self {
        self.0.uncached = true;
        self
    }
}

/// A repartition topic.
#[derive(Clone, Debug, Default)]
pub struct Repartitioned {
    pub(crate) name: Option<String>,
    pub(crate) partitions: Option<i32>,
}

impl From<&str> for Repartitioned {
    fn from(name: &str) -> Self {
        Repartitioned::named(name)
    }
}

impl Repartitioned {
    /// The topic `APPLICATION-NAME-repartition`.
    pub fn named(name: &str) -> Self {
        Repartitioned {
            name: Some(name.to_owned()),
            partitions: None,
        }
    }

    /// The number of partitions, at least 1. By default it follows from the topics upstream.
    #[must_use]
    pub fn partitions(self, partitions: i32) -> Self {
        Repartitioned {
            partitions: Some(partitions),
            ..self
        }
    }
}

/// The buffer of a suppression. By default it has no limit.
#[derive(Clone, Debug, Default)]
pub struct Buffer {
    pub(crate) name: Option<String>,
    pub(crate) max_records: Option<usize>,
    pub(crate) max_bytes: Option<usize>,
    pub(crate) emit_early: bool,
}

impl From<&str> for Buffer {
    fn from(name: &str) -> Self {
        Buffer::named(name)
    }
}

impl Buffer {
    /// A buffer in the store `NAME-store`.
    pub fn named(name: &str) -> Self {
        Buffer {
            name: Some(name.to_owned()),
            ..Buffer::default()
        }
    }

    /// The most keys in each task. With more, the task fails, unless the buffer emits early.
    #[must_use]
    pub fn max_records(self, records: usize) -> Self {
        Buffer {
            max_records: Some(records),
            ..self
        }
    }

    /// The most bytes in each task. With more, the task fails, unless the buffer emits early.
    #[must_use]
    pub fn max_bytes(self, bytes: usize) -> Self {
        Buffer {
            max_bytes: Some(bytes),
            ..self
        }
    }

    /// A full buffer passes on its oldest updates before their time.
    #[must_use]
    pub fn emit_early(self) -> Self {
        Buffer {
            emit_early: true,
            ..self
        }
    }
}

/// The names of a foreign-key join, and the store of its result.
pub struct ForeignKeyJoin<V> {
    pub(crate) name: Option<String>,
    pub(crate) result: Materialized<V>,
}

impl<V> Default for ForeignKeyJoin<V> {
    fn default() -> Self {
        ForeignKeyJoin {
            name: None,
            result: Materialized::default(),
        }
    }
}

impl<V> From<&str> for ForeignKeyJoin<V> {
    fn from(name: &str) -> Self {
        ForeignKeyJoin::named(name)
    }
}

impl<V> ForeignKeyJoin<V> {
    /// Names its two topics and its store of subscriptions, as `TableJoined.as`.
    pub fn named(name: &str) -> Self {
        ForeignKeyJoin {
            name: Some(name.to_owned()),
            ..Self::default()
        }
    }

    /// The store of the result.
    #[must_use]
    pub fn materialized(self, store: impl Into<Materialized<V>>) -> Self {
        ForeignKeyJoin {
            result: store.into(),
            ..self
        }
    }
}
