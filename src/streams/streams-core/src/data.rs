//! Keys and values without their types. The DSL checks types when the application is compiled;
//! operators work on `Datum`, so that they are compiled once.

use std::any::Any;
use std::sync::Arc;

use milena_batch::Header;

/// A type that keys and values may have. Records are cloned where a stream has several consumers.
pub trait Data: Clone + Send + Sync + 'static {}

impl<T: Clone + Send + Sync + 'static> Data for T {}

/// A key or a value. The two most common types need no allocation of their own.
#[derive(Clone, Default)]
pub(crate) enum Datum {
    #[default]
    Null,
    Long(i64),
    Text(String),
    Other(Arc<dyn Any + Send + Sync>),
}

/// Moves `value` into a `B` if `A` is `B`. The compiler removes the check.
fn cast<A: 'static, B: 'static>(value: &mut Option<A>) -> Option<B> {
    (value as &mut dyn Any).downcast_mut::<Option<B>>()?.take()
}

impl Datum {
    pub fn new<T: Data>(value: T) -> Datum {
        Datum::nullable(Some(value))
    }

    pub fn nullable<T: Data>(mut value: Option<T>) -> Datum {
        if let Some(long) = cast(&mut value) {
            return Datum::Long(long);
        }
        if let Some(text) = cast(&mut value) {
            return Datum::Text(text);
        }
        value.map_or(Datum::Null, |value| Datum::Other(Arc::new(value)))
    }

    pub fn is_null(&self) -> bool {
        matches!(self, Datum::Null)
    }

    pub fn any(&self) -> Option<&dyn Any> {
        match self {
            Datum::Null => None,
            Datum::Long(long) => Some(long),
            Datum::Text(text) => Some(text),
            Datum::Other(other) => Some(&**other),
        }
    }

    /// `None` for null.
    pub fn get<T: Data>(&self) -> Option<&T> {
        self.any()?.downcast_ref()
    }

    /// `None` for null.
    pub fn typed<T: Data>(self) -> Option<T> {
        match self {
            Datum::Null => None,
            Datum::Long(long) => cast(&mut Some(long)),
            Datum::Text(text) => cast(&mut Some(text)),
            Datum::Other(other) => other.downcast().ok().map(Arc::unwrap_or_clone),
        }
    }

    pub fn take(&mut self) -> Datum {
        std::mem::take(self)
    }
}

/// A record on its way between two operators.
#[derive(Clone, Default)]
pub(crate) struct Message {
    pub key: Datum,
    pub value: Datum,
    /// In a table: the value that `value` replaces, if an operator downstream needs it. In a
    /// message that an operator keeps for its next page: the cursor.
    pub old: Datum,
    pub timestamp: i64,
    pub headers: Vec<Header>,
    /// The partition to which a sink sends it, if the key does not decide.
    pub partition: Option<i32>,
}

impl Message {
    /// Another message with the same headers.
    pub fn derive(&self, key: Datum, value: Datum, timestamp: i64) -> Message {
        Message {
            key,
            value,
            old: Datum::Null,
            timestamp,
            headers: self.headers.clone(),
            partition: None,
        }
    }

    /// The message for the first page of an operator that works page by page.
    pub fn without_cursor(self) -> Message {
        Message {
            old: Datum::Null,
            ..self
        }
    }

    /// The message for the page that follows `cursor`.
    pub fn with_cursor<T: Data>(self, cursor: T) -> Message {
        Message {
            old: Datum::new(cursor),
            ..self
        }
    }

    /// Where the last page ended; `None` on the first page.
    pub fn cursor<T: Data>(&self) -> Option<&T> {
        self.old.get()
    }
}

/// A typed record, as processors and the test driver see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamRecord<K, V> {
    /// The key; `None` for null.
    pub key: Option<K>,
    /// The value; `None` for null.
    pub value: Option<V>,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

impl<K, V> StreamRecord<K, V> {
    /// A record without headers.
    pub fn new(key: K, value: V, timestamp: i64) -> Self {
        StreamRecord {
            key: Some(key),
            value: Some(value),
            timestamp,
            headers: Vec::new(),
        }
    }
}

impl<K: Data, V: Data> StreamRecord<K, V> {
    pub(crate) fn from_message(message: Message) -> Self {
        StreamRecord {
            key: message.key.typed(),
            value: message.value.typed(),
            timestamp: message.timestamp,
            headers: message.headers,
        }
    }

    pub(crate) fn into_message(self) -> Message {
        Message {
            key: Datum::nullable(self.key),
            value: Datum::nullable(self.value),
            timestamp: self.timestamp,
            headers: self.headers,
            ..Message::default()
        }
    }
}
