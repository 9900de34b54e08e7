//! The operators of tables, and the join of a stream with a table. A message of a table is a change
//! of one key.

use super::getter::{Getter, TableJoin};
use super::{Binary, Fold, JoinKind, Side};
use crate::context::{Context, Skip};
use crate::data::{Datum, Message};
use crate::error::Fault;

/// Turns records into a table, and keeps it in a store if the store is used.
#[derive(Clone)]
pub(crate) struct TableStore {
    pub store: usize,
    /// It follows a filter, which does not repeat that a key has no value.
    pub after_filter: bool,
}

impl TableStore {
    pub async fn process(&self, context: &mut Context, mut message: Message) -> Result<(), Fault> {
        let Some(key) = message.key.any() else {
            context.skip(Skip::NullKey);
            return Ok(());
        };

        let state = &mut context.stores[self.store];
        message.old = Datum::Null;
        if !state.spec.used {
            context.emit(message);
            return Ok(());
        }

        state.select(key)?;

        // A cache finds the old value when it is flushed. After a filter it is needed now, to drop
        // the delete of a key that has no value.
        if state.spec.send_old && (self.after_filter || !state.is_cached()) {
            (message.old, _) = state.read().await?;
            if self.after_filter && message.old.is_null() && message.value.is_null() {
                return Ok(());
            }
        }

        context.update(self.store, message)
    }
}

/// Maps or filters the values of a table.
#[derive(Clone)]
pub(crate) struct TableMap {
    /// From a key and a value that is not null; null removes the key.
    pub map: Binary,
    pub is_filter: bool,
    pub send_old: bool,
}

impl TableMap {
    pub fn process(&self, context: &mut Context, mut message: Message) {
        let map = |value: &Datum| {
            if value.is_null() {
                Datum::Null
            } else {
                (self.map)(&message.key, value)
            }
        };
        message.value = map(&message.value);
        message.old = if self.send_old {
            map(&message.old)
        } else {
            Datum::Null
        };

        // A filter does not repeat that a key has no value.
        let stays_absent = self.send_old && message.value.is_null() && message.old.is_null();
        if !(self.is_filter && stays_absent) {
            context.emit(message);
        }
    }
}

/// Aggregates a grouped table: subtracts the old value of each change, and adds the new one.
#[derive(Clone)]
pub(crate) struct TableAggregate {
    pub store: usize,
    pub add: Fold,
    pub subtract: Fold,
}

impl TableAggregate {
    pub async fn process(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let Some(key) = message.key.any() else {
            context.skip(Skip::NullKey);
            return Ok(());
        };

        context.stores[self.store].select(key)?;
        let (mut value, timestamp) = context.stores[self.store].read().await?;
        let old = context.old_value(self.store, &value);
        if !message.old.is_null() && !value.is_null() {
            value = (self.subtract)(&message.key, &message.old, value);
        }

        if !message.value.is_null() {
            value = (self.add)(&message.key, &message.value, value);
        }

        let update = Message {
            value,
            old,
            timestamp: timestamp.max(message.timestamp),
            ..message
        };
        context.update(self.store, update)
    }
}

impl TableJoin {
    pub async fn process(
        &self,
        context: &mut Context,
        message: Message,
        side: Side,
        send_old: bool,
    ) -> Result<(), Fault> {
        let other_table = &self.getters[side.other() as usize];
        let (other, timestamp) = other_table.get(context, &message.key).await?;

        // Without a partner, only a side that the join keeps has a result, and only if it has a
        // value or had one.
        let stays_absent = message.value.is_null() && message.old.is_null();
        if other.is_null() && (stays_absent || !self.kind.keeps(side)) {
            return Ok(());
        }

        let value = self.result(side, &message.value, &other);
        let old = if send_old {
            self.result(side, &message.old, &other)
        } else {
            Datum::Null
        };
        context.emit(Message {
            value,
            old,
            timestamp: timestamp.max(message.timestamp),
            ..message
        });
        Ok(())
    }
}

/// Joins each record of a stream with the current value in a table.
#[derive(Clone)]
pub(crate) struct Lookup {
    pub table: Getter,
    /// For a global table: from the key and the value of a record to the key in the table.
    pub select: Option<Binary>,
    pub kind: JoinKind,
    pub joiner: Binary,
}

impl Lookup {
    pub async fn process(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        if message.value.is_null() {
            context.skip(Skip::NullValue);
            return Ok(());
        }

        let selected = self
            .select
            .as_ref()
            .map(|select| select(&message.key, &message.value));
        let key = selected.as_ref().unwrap_or(&message.key);
        if key.is_null() && self.kind == JoinKind::Inner {
            context.skip(Skip::NullKey);
            return Ok(());
        }

        let (other, _) = self.table.get(context, key).await?;
        if self.kind == JoinKind::Left || !other.is_null() {
            context.emit(Message {
                value: (self.joiner)(&message.value, &other),
                ..message
            });
        }

        Ok(())
    }
}
