//! Reads the current value of a key in a table, which may be derived from the stores of other
//! tables.

use std::pin::Pin;
use std::sync::Arc;

use super::{Binary, JoinKind, Side, suppress};
use crate::context::Context;
use crate::data::Datum;
use crate::error::Fault;
use crate::store::{ABSENT, Stored};

#[derive(Clone)]
pub(crate) enum Getter {
    Store(usize),
    Mapped(Arc<Getter>, Binary),
    Joined(Arc<TableJoin>),
    /// A key that is in the buffer has the value that it had before.
    Suppressed(Arc<Getter>, usize),
}

/// Joins two tables on their keys. Each side is a node of its own.
pub(crate) struct TableJoin {
    pub kind: JoinKind,
    pub joiner: Binary,
    /// The nodes of the left and the right table.
    pub tables: [usize; 2],
    pub getters: [Getter; 2],
}

impl TableJoin {
    /// The joined value, or null.
    pub fn result(&self, side: Side, this: &Datum, other: &Datum) -> Datum {
        let exists = match (this.is_null(), other.is_null()) {
            (false, false) => true,
            (false, true) => self.kind.keeps(side),
            (true, false) => self.kind.keeps(side.other()),
            (true, true) => false,
        };

        if exists {
            side.join(&self.joiner, this, other)
        } else {
            Datum::Null
        }
    }
}

impl Getter {
    /// The stores that it reads.
    pub fn stores(&self) -> Vec<usize> {
        match self {
            Getter::Store(store) => vec![*store],
            Getter::Mapped(parent, _) => parent.stores(),
            Getter::Joined(join) => join.getters.iter().flat_map(Getter::stores).collect(),
            Getter::Suppressed(parent, buffer) => [parent.stores(), vec![*buffer]].concat(),
        }
    }

    pub async fn get(&self, context: &mut Context, key: &Datum) -> Result<Stored, Fault> {
        match self {
            Getter::Store(store) => read(context, *store, key).await,
            _ => self.derive(context, key).await,
        }
    }

    /// The future is boxed because it is recursive.
    fn derive<'a>(
        &'a self,
        context: &'a mut Context,
        key: &'a Datum,
    ) -> Pin<Box<dyn Future<Output = Result<Stored, Fault>> + Send + 'a>> {
        Box::pin(async move {
            match self {
                Getter::Store(store) => read(context, *store, key).await,
                Getter::Mapped(parent, map) => {
                    let (value, timestamp) = parent.get(context, key).await?;
                    if value.is_null() {
                        return Ok(ABSENT);
                    }
                    Ok(stored(map(key, &value), timestamp))
                }
                Getter::Joined(join) => {
                    let (left, left_time) = join.getters[0].get(context, key).await?;
                    let (right, right_time) = join.getters[1].get(context, key).await?;
                    let value = join.result(Side::Left, &left, &right);
                    Ok(stored(value, left_time.max(right_time)))
                }
                Getter::Suppressed(parent, buffer) => {
                    match suppress::prior(context, *buffer, key).await? {
                        Some(value) => Ok((value, -1)),
                        None => parent.get(context, key).await,
                    }
                }
            }
        })
    }
}

/// A null value has no timestamp.
fn stored(value: Datum, timestamp: i64) -> Stored {
    if value.is_null() {
        ABSENT
    } else {
        (value, timestamp)
    }
}

async fn read(context: &mut Context, store: usize, key: &Datum) -> Result<Stored, Fault> {
    let state = &mut context.stores[store];
    let Some(keys) = state.spec.windowed else {
        let Some(key) = key.any() else {
            return Ok(ABSENT);
        };
        state.select(key)?;
        return state.read().await;
    };

    let Some((key, window)) = (keys.unwrap)(key) else {
        return Ok(ABSENT);
    };

    state.select(key)?;
    state.select_window(window);
    let (value, timestamp) = state.read().await?;

    // A session has the time of its end.
    let timestamp = if timestamp < 0 && !value.is_null() {
        window.end
    } else {
        timestamp
    };
    Ok((value, timestamp))
}
