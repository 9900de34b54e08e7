//! The two typed views of a `Flow`. Each turns into the other, so their operators are in the
//! modules above this one.

use std::marker::PhantomData;

use super::flow::Flow;
use crate::data::Data;

/// Records with keys of type `K` and values of type `V`. A stream may be used any number of times.
///
/// Kafka allows null keys and values, so functions get them as `Option`. The operators whose names
/// end in `_values` are simpler: their functions see only values that are not null.
#[derive(Clone)]
pub struct Stream<K, V>(pub(super) Flow, PhantomData<fn(K) -> V>);

impl<K: Data, V: Data> Stream<K, V> {
    pub(super) fn new(flow: Flow) -> Self {
        Stream(flow, PhantomData)
    }
}

/// The latest value of type `V` for each key of type `K`. Its functions never see null: a delete
/// passes through them.
///
/// A function may be called several times for the same value, and must give the same result each
/// time.
#[derive(Clone)]
pub struct Table<K, V>(pub(super) Flow, PhantomData<fn(K) -> V>);

impl<K: Data, V: Data> Table<K, V> {
    pub(super) fn new(flow: Flow) -> Self {
        Table(flow, PhantomData)
    }
}
