//! The operators of streams that have no state.

use std::sync::Arc;

use super::erase::Function;
use super::flow::Flow;
use super::grouped::GroupedStream;
use super::options::{Materialized, Repartitioned};
use super::typed::{Stream, Table};
use crate::data::{Data, Datum, Message};
use crate::error::BoxError;
use crate::operator::{Operator, Values};
use crate::processor::{self, CreateProcessor, Processor, StoreHandle};
use crate::serdes::Serde;

/// Divides a stream. A record goes to the first branch whose predicate it meets, or to none.
pub struct Branches<K, V>(Stream<K, V>);

fn take<K: Data, V: Data>(message: &mut Message) -> (Option<K>, Option<V>) {
    (message.key.take().typed(), message.value.take().typed())
}

impl<K: Data, V: Data> Stream<K, V> {
    /// The serde for its keys in the topics and stores that follow.
    #[must_use]
    pub fn with_key_serde(&self, keys: Serde<K>) -> Self {
        Stream::new(Flow {
            keys: keys.codec,
            ..self.0.clone()
        })
    }

    /// The serde for its values in the topics and stores that follow.
    #[must_use]
    pub fn with_value_serde(&self, values: Serde<V>) -> Self {
        Stream::new(Flow {
            values: values.codec,
            ..self.0.clone()
        })
    }

    /// Takes the time of each record from its key, its value and its own timestamp. A record with a
    /// negative result is skipped. It must directly follow
    /// [`Builder::stream`](crate::Builder::stream).
    #[must_use]
    pub fn timestamps(
        self,
        extract: impl Fn(Option<&K>, Option<&V>, i64) -> i64 + Function,
    ) -> Self {
        self.0.extract_timestamps(Arc::new(move |message| {
            extract(message.key.get(), message.value.get(), message.timestamp)
        }));
        self
    }

    fn keep(&self, prefix: &str, keep: impl Fn(Option<&K>, Option<&V>) -> bool + Function) -> Self {
        Stream::new(self.0.map(prefix, move |message, out| {
            if keep(message.key.get(), message.value.get()) {
                out.push(message);
            }
            Ok(())
        }))
    }

    /// Keeps the records that meet `predicate`.
    #[must_use]
    pub fn filter(&self, predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Function) -> Self {
        self.keep("KSTREAM-FILTER", predicate)
    }

    /// Keeps the records whose value is not null and meets `predicate`.
    #[must_use]
    pub fn filter_values(&self, predicate: impl Fn(&V) -> bool + Function) -> Self {
        self.filter(move |_, value| value.is_some_and(&predicate))
    }

    /// Calls `action` for each record, and passes it on. After a crash it may be called again.
    #[must_use]
    pub fn peek(&self, action: impl Fn(Option<&K>, Option<&V>) + Function) -> Self {
        self.keep("KSTREAM-PEEK", move |key, value| {
            action(key, value);
            true
        })
    }

    /// Calls `action` for each record. After a crash it may be called again.
    pub fn foreach(&self, action: impl Fn(Option<&K>, Option<&V>) + Function) {
        self.keep("KSTREAM-FOREACH", move |key, value| {
            action(key, value);
            false
        });
    }

    /// Replaces the key and the value.
    pub fn map<K2: Data, V2: Data>(
        &self,
        map: impl Fn(Option<K>, Option<V>) -> (Option<K2>, Option<V2>) + Function,
    ) -> Stream<K2, V2> {
        self.try_map(move |key, value| Ok(map(key, value)))
    }

    /// As `map`. An error goes to [`ErrorPolicy::processing`](crate::ErrorPolicy::processing).
    pub fn try_map<K2: Data, V2: Data>(
        &self,
        map: impl Fn(Option<K>, Option<V>) -> Result<(Option<K2>, Option<V2>), BoxError> + Function,
    ) -> Stream<K2, V2> {
        let flow = self.0.map("KSTREAM-MAP", move |mut message, out| {
            let (key, value) = take(&mut message);
            let (key, value) = map(key, value)?;
            out.push(Message {
                key: Datum::nullable(key),
                value: Datum::nullable(value),
                ..message
            });
            Ok(())
        });
        Stream::new(flow.new_keys::<K2>().new_values::<V2>())
    }

    /// Replaces each value that is not null.
    pub fn map_values<V2: Data>(&self, map: impl Fn(V) -> V2 + Function) -> Stream<K, V2> {
        self.map_with_key(move |_, value| value.map(&map))
    }

    /// As `map_values`. An error goes to
    /// [`ErrorPolicy::processing`](crate::ErrorPolicy::processing).
    pub fn try_map_values<V2: Data>(
        &self,
        map: impl Fn(V) -> Result<V2, BoxError> + Function,
    ) -> Stream<K, V2> {
        self.replace_values(move |_, value| value.map(&map).transpose())
    }

    /// Replaces each value, null or not, and keeps the key.
    pub fn map_with_key<V2: Data>(
        &self,
        map: impl Fn(Option<&K>, Option<V>) -> Option<V2> + Function,
    ) -> Stream<K, V2> {
        self.replace_values(move |key, value| Ok(map(key, value)))
    }

    fn replace_values<V2: Data>(
        &self,
        map: impl Fn(Option<&K>, Option<V>) -> Result<Option<V2>, BoxError> + Function,
    ) -> Stream<K, V2> {
        let flow = self.0.map("KSTREAM-MAPVALUES", move |mut message, out| {
            let value = message.value.take().typed();
            message.value = Datum::nullable(map(message.key.get(), value)?);
            out.push(message);
            Ok(())
        });
        Stream::new(flow.new_values::<V2>())
    }

    /// Replaces each record by any number of records.
    pub fn flat_map<K2: Data, V2: Data, I: IntoIterator<Item = (Option<K2>, Option<V2>)>>(
        &self,
        map: impl Fn(Option<K>, Option<V>) -> I + Function,
    ) -> Stream<K2, V2> {
        let flow = self.0.map("KSTREAM-FLATMAP", move |mut message, out| {
            let (key, value) = take(&mut message);
            for (key, value) in map(key, value) {
                let key = Datum::nullable(key);
                let value = Datum::nullable(value);
                out.push(message.derive(key, value, message.timestamp));
            }

            Ok(())
        });
        Stream::new(flow.new_keys::<K2>().new_values::<V2>())
    }

    /// Replaces each record by any number of records with its key. A null value gives none.
    pub fn flat_map_values<V2: Data, I: IntoIterator<Item = V2>>(
        &self,
        map: impl Fn(V) -> I + Function,
    ) -> Stream<K, V2> {
        let flat_map = move |mut message: Message, out: &mut Vec<Message>| {
            let Some(value) = message.value.take().typed() else {
                return Ok(());
            };

            for value in map(value) {
                let key = message.key.clone();
                out.push(message.derive(key, Datum::new(value), message.timestamp));
            }
            Ok(())
        };
        let flow = self.0.map("KSTREAM-FLATMAPVALUES", flat_map);
        Stream::new(flow.new_values::<V2>())
    }

    /// Replaces the key.
    pub fn select_key<K2: Data>(
        &self,
        select: impl Fn(Option<&K>, Option<&V>) -> Option<K2> + Function,
    ) -> Stream<K2, V> {
        let flow = self.0.map("KSTREAM-KEY-SELECT", move |mut message, out| {
            message.key = Datum::nullable(select(message.key.get(), message.value.get()));
            out.push(message);
            Ok(())
        });
        Stream::new(flow.new_keys::<K2>())
    }

    /// Starts to divide the stream.
    pub fn split(&self) -> Branches<K, V> {
        let flow = self
            .0
            .then("KSTREAM-BRANCH", Operator::Branch(Vec::new()), &[]);
        Branches(Stream::new(flow))
    }

    /// The records of both streams, with the serdes of this one.
    #[must_use]
    pub fn merge(&self, other: &Stream<K, V>) -> Self {
        let parts = [self.0.clone(), self.0.partner(&other.0).clone()];
        let name = self.0.graph().name("KSTREAM-MERGE");
        Stream::new(Flow::merged(name, &parts))
    }

    /// Sends the records through an internal topic, partitioned by key. Grouping and joins do this
    /// by themselves after an operator that may change keys.
    #[must_use]
    pub fn repartition(&self, topic: impl Into<Repartitioned>) -> Self {
        Stream::new(repartition(&self.0, topic.into()))
    }

    /// Writes the records to a topic.
    pub fn to(&self, topic: &str) {
        let name = self.0.graph().name("KSTREAM-SINK");
        let topic = self.0.graph().topic(topic);
        let values = Values::Plain(self.0.values.clone());
        self.0.sink(name, topic, values);
    }

    /// Reads the records as updates of a table. Those with a null key are skipped.
    pub fn to_table(&self, store: impl Into<Materialized<V>>) -> Table<K, V> {
        let options = store.into().0;
        let name = self.0.graph().name("KSTREAM-TOTABLE");
        let store_name = self.0.graph().store_name(&options, "KSTREAM-TOTABLE");

        let mut flow = self.0.clone();
        if let Some(values) = &options.values {
            flow.values = values.clone();
        }
        Table::new(flow.by_key(&name).table(name, store_name, &options))
    }

    /// Groups the records by their keys.
    pub fn group_by_key(&self) -> GroupedStream<K, V> {
        GroupedStream::new(self.0.clone())
    }

    /// Groups the records by a new key. Those with a null value are skipped.
    pub fn group_by<K2: Data>(
        &self,
        select: impl Fn(Option<&K>, &V) -> K2 + Function,
    ) -> GroupedStream<K2, V> {
        self.select_key(move |key, value| Some(select(key, value?)))
            .group_by_key()
    }

    /// Passes the records to a processor, which may use `stores`. `create` makes one for each task.
    pub fn process<P: Processor<K, V>>(
        &self,
        stores: &[&dyn StoreHandle],
        create: impl Fn() -> P + Function,
    ) -> Stream<P::Key, P::Value> {
        let keeps_keys = false;
        let create = processor::erase(create, keeps_keys);
        let flow = process(&self.0, "KSTREAM-PROCESSOR", stores, create);
        Stream::new(flow.new_keys::<P::Key>().new_values::<P::Value>())
    }

    /// As `process`, but what the processor forwards for a record has the key of that record, so
    /// nothing is repartitioned. What a punctuation forwards must have a key that belongs to the
    /// task.
    pub fn process_values<P: Processor<K, V, Key = K>>(
        &self,
        stores: &[&dyn StoreHandle],
        create: impl Fn() -> P + Function,
    ) -> Stream<K, P::Value> {
        let keeps_keys = true;
        let create = processor::erase(create, keeps_keys);
        let flow = process(&self.0, "KSTREAM-PROCESSVALUES", stores, create);
        Stream::new(flow.new_values::<P::Value>())
    }
}

fn repartition(flow: &Flow, Repartitioned { name, partitions }: Repartitioned) -> Flow {
    let name = name.unwrap_or_else(|| flow.graph().name("KSTREAM-REPARTITION"));
    let repartitioned = flow.repartition(&name);

    let mut graph = flow.graph();
    if let Some(count) = partitions
        && count < 1
    {
        graph.refuse(format!(
            "the repartition topic {name} cannot have {count} partitions"
        ));
    }

    if let Operator::Source(source) = &mut graph.nodes[repartitioned.node].operator {
        source.partitions = partitions;
    }

    repartitioned
}

fn process(
    flow: &Flow,
    prefix: &str,
    stores: &[&dyn StoreHandle],
    create: CreateProcessor,
) -> Flow {
    let mut resolved = Vec::new();
    for store in stores {
        resolved.extend(flow.graph().resolve(store.handle()));
    }
    flow.then(prefix, Operator::Processor(create), &resolved)
}

impl<K: Data, V: Data> Branches<K, V> {
    /// The records that meet `predicate` and went to no earlier branch.
    pub fn branch(
        &self,
        predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Function,
    ) -> Stream<K, V> {
        let split = &self.0.0;
        let branch = split.then("KSTREAM-BRANCHCHILD", Operator::Merge, &[]);
        if let Operator::Branch(branches) = &mut split.graph().nodes[split.node].operator {
            let matches =
                move |message: &Message| predicate(message.key.get(), message.value.get());
            branches.push((Arc::new(matches), branch.node));
        }
        Stream::new(branch)
    }

    /// The records that went to no other branch.
    pub fn otherwise(self) -> Stream<K, V> {
        self.branch(|_, _| true)
    }
}
