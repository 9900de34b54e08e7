//! Serdes: objects that turn keys and values into bytes and back.

use std::any::{Any, TypeId, type_name};
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::data::{Data, Datum};
use crate::error::{BoxError, ErrorKind, Fault};
use crate::fields::Fields;
use crate::window::{Window, Windowed, millis};

/// A format of the application's own. Null never reaches it. Equal keys must give equal bytes.
pub trait Format<T>: Send + Sync + 'static {
    /// Appends the bytes of `value` to `out`. For a store, `topic` is the name of its changelog
    /// topic.
    fn serialize(&self, topic: &str, value: &T, out: &mut Vec<u8>) -> Result<(), BoxError>;
    /// Parses a key or value of `topic`.
    fn deserialize(&self, topic: &str, bytes: &[u8]) -> Result<T, BoxError>;
}

/// Serialises and deserialises keys or values of type `T`.
pub struct Serde<T> {
    pub(crate) codec: Codec,
    of: PhantomData<fn(T) -> T>,
}

impl<T> Clone for Serde<T> {
    fn clone(&self) -> Self {
        Serde {
            codec: self.codec.clone(),
            of: PhantomData,
        }
    }
}

impl<T> fmt::Debug for Serde<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Serde<{}>", type_name::<T>())
    }
}

impl<T: Data> Serde<T> {
    /// A serde with a format of the application's own.
    pub fn new(format: impl Format<T>) -> Serde<T> {
        Serde {
            codec: Codec::of::<T>(Some(Arc::new(Typed(format, PhantomData)))),
            of: PhantomData,
        }
    }

    /// The bytes of `value` in `topic`.
    pub fn serialize(&self, topic: &str, value: &T) -> Result<Bytes, BoxError> {
        let mut out = Vec::new();
        self.codec.format()?.encode(topic, value, &mut out)?;
        Ok(out.into())
    }

    /// Parses a key or value of `topic`.
    pub fn deserialize(&self, topic: &str, bytes: &[u8]) -> Result<T, BoxError> {
        let datum = self.codec.decode(topic, bytes)?;
        datum.typed().ok_or_else(|| WRONG_TYPE.into())
    }
}

impl<T: Data + Serialize + DeserializeOwned> Serde<T> {
    /// JSON, through the `serde` crate. Nesting deeper than 128 levels does not parse.
    pub fn json() -> Serde<T> {
        Serde::new(Json)
    }
}

impl Serde<String> {
    /// UTF-8, as Kafka's `Serdes.String()`: invalid bytes are read as U+FFFD.
    pub fn string() -> Self {
        Serde::new(Kafka)
    }
}

impl Serde<i64> {
    /// 8 bytes, as Kafka's `Serdes.Long()`.
    pub fn long() -> Self {
        Serde::new(Kafka)
    }
}

impl Serde<i32> {
    /// 4 bytes, as Kafka's `Serdes.Integer()`.
    pub fn integer() -> Self {
        Serde::new(Kafka)
    }
}

impl Serde<f64> {
    /// 8 bytes, as Kafka's `Serdes.Double()`.
    pub fn double() -> Self {
        Serde::new(Kafka)
    }
}

impl Serde<Bytes> {
    /// The bytes as they are.
    pub fn bytes() -> Self {
        Serde::new(Kafka)
    }
}

impl<K: Data> Serde<Windowed<K>> {
    /// The key and the start of its window, as Kafka's `TimeWindowedSerde`.
    pub fn time_windowed(key: Serde<K>, size: Duration) -> Self {
        Serde {
            codec: Codec::windowed::<K>(&key.codec, Some(millis(size))),
            of: PhantomData,
        }
    }

    /// The key, the end and the start of its session, as Kafka's `SessionWindowedSerde`.
    pub fn session_windowed(key: Serde<K>) -> Self {
        Serde {
            codec: Codec::windowed::<K>(&key.codec, None),
            of: PhantomData,
        }
    }
}

const WRONG_TYPE: &str = "the serde is for another type";

trait Erased: Send + Sync {
    fn encode(&self, topic: &str, value: &dyn Any, out: &mut Vec<u8>) -> Result<(), BoxError>;
    fn decode(&self, topic: &str, bytes: &[u8]) -> Result<Datum, BoxError>;
}

struct Typed<F, T>(F, PhantomData<fn(T) -> T>);

impl<T: Data, F: Format<T>> Erased for Typed<F, T> {
    fn encode(&self, topic: &str, value: &dyn Any, out: &mut Vec<u8>) -> Result<(), BoxError> {
        let value = value.downcast_ref().ok_or(WRONG_TYPE)?;
        self.0.serialize(topic, value, out)
    }

    fn decode(&self, topic: &str, bytes: &[u8]) -> Result<Datum, BoxError> {
        self.0.deserialize(topic, bytes).map(Datum::new)
    }
}

/// A serde without its type, or the knowledge that there is none: that is a mistake only if a topic
/// or a store needs it.
#[derive(Clone)]
pub(crate) struct Codec {
    format: Option<Arc<dyn Erased>>,
    pub type_id: TypeId,
    pub type_name: &'static str,
    /// The bytes at the end of a key that describe its window. They do not select the partition.
    pub window_bytes: usize,
}

impl Codec {
    fn of<T: Data>(format: Option<Arc<dyn Erased>>) -> Codec {
        Codec {
            format,
            type_id: TypeId::of::<T>(),
            type_name: type_name::<T>(),
            window_bytes: 0,
        }
    }

    pub fn missing<T: Data>() -> Codec {
        Codec::of::<T>(None)
    }

    /// `size` is `None` for sessions.
    pub fn windowed<K: Data>(key: &Codec, size: Option<i64>) -> Codec {
        let Some(format) = key.format.clone() else {
            return Codec {
                type_name: key.type_name,
                ..Codec::missing::<Windowed<K>>()
            };
        };

        let serde = Serde::<Windowed<K>>::new(WindowedFormat { key: format, size });
        Codec {
            window_bytes: key.window_bytes + window_bytes(size),
            ..serde.codec
        }
    }

    pub fn is_missing(&self) -> bool {
        self.format.is_none()
    }

    fn format(&self) -> Result<&dyn Erased, BoxError> {
        self.format
            .as_deref()
            .ok_or_else(|| format!("there is no serde for {}", self.type_name).into())
    }

    pub fn encode(&self, topic: &str, value: &dyn Any, out: &mut Vec<u8>) -> Result<(), Fault> {
        let encoded = self
            .format()
            .and_then(|format| format.encode(topic, value, out));
        encoded.map_err(|error| {
            let name = self.type_name;
            Fault::new(
                ErrorKind::Serialization,
                format_args!("cannot serialise {name} for {topic}: {error}"),
            )
        })
    }

    /// `None` for null.
    pub fn to_vec(&self, topic: &str, value: &Datum) -> Result<Option<Vec<u8>>, Fault> {
        let Some(value) = value.any() else {
            return Ok(None);
        };
        let mut out = Vec::new();
        self.encode(topic, value, &mut out)?;
        Ok(Some(out))
    }

    pub fn decode(&self, topic: &str, bytes: &[u8]) -> Result<Datum, BoxError> {
        self.format()?.decode(topic, bytes)
    }

    /// Parses the key or the value of a record, as `part` says.
    pub fn parse(&self, topic: &str, part: &str, bytes: Option<&[u8]>) -> Result<Datum, Fault> {
        let Some(bytes) = bytes else {
            return Ok(Datum::Null);
        };

        self.decode(topic, bytes).map_err(|error| {
            Fault::new(
                ErrorKind::Deserialization,
                format_args!("the {part} does not parse: {error}"),
            )
        })
    }

    /// The part of a serialised key that selects its partition.
    pub fn partition_key(&self, key: &Bytes) -> Bytes {
        key.slice(..key.len().saturating_sub(self.window_bytes))
    }
}

struct Json;

impl<T: Serialize + DeserializeOwned> Format<T> for Json {
    fn serialize(&self, _: &str, value: &T, out: &mut Vec<u8>) -> Result<(), BoxError> {
        Ok(serde_json::to_writer(out, value)?)
    }

    fn deserialize(&self, _: &str, bytes: &[u8]) -> Result<T, BoxError> {
        Ok(serde_json::from_slice(bytes)?)
    }
}

/// The formats of Kafka's `Serdes`.
struct Kafka;

impl Format<String> for Kafka {
    fn serialize(&self, _: &str, value: &String, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.extend_from_slice(value.as_bytes());
        Ok(())
    }

    fn deserialize(&self, _: &str, bytes: &[u8]) -> Result<String, BoxError> {
        // The strict check is faster than the lossy one.
        match str::from_utf8(bytes) {
            Ok(text) => Ok(text.to_owned()),
            Err(_) => Ok(String::from_utf8_lossy(bytes).into_owned()),
        }
    }
}

impl Format<Bytes> for Kafka {
    fn serialize(&self, _: &str, value: &Bytes, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.extend_from_slice(value);
        Ok(())
    }

    fn deserialize(&self, _: &str, bytes: &[u8]) -> Result<Bytes, BoxError> {
        Ok(Bytes::copy_from_slice(bytes))
    }
}

macro_rules! number_format {
    ($number:ty, $name:literal) => {
        impl Format<$number> for Kafka {
            fn serialize(
                &self,
                _: &str,
                value: &$number,
                out: &mut Vec<u8>,
            ) -> Result<(), BoxError> {
                out.extend_from_slice(&value.to_be_bytes());
                Ok(())
            }

            fn deserialize(&self, _: &str, bytes: &[u8]) -> Result<$number, BoxError> {
                let wrong = |_| {
                    format!(
                        "{} has {} bytes, not {}",
                        $name,
                        size_of::<$number>(),
                        bytes.len()
                    )
                };
                Ok(<$number>::from_be_bytes(bytes.try_into().map_err(wrong)?))
            }
        }
    };
}

number_format!(i64, "a long");
number_format!(i32, "an integer");
number_format!(f64, "a double");

/// A key ends with the start of its window, or with the end and the start of its session.
fn window_bytes(size: Option<i64>) -> usize {
    if size.is_some() { 8 } else { 16 }
}

struct WindowedFormat {
    key: Arc<dyn Erased>,
    /// `None` for sessions.
    size: Option<i64>,
}

impl WindowedFormat {
    fn split<'a>(&self, bytes: &'a [u8]) -> Option<(&'a [u8], Window)> {
        let key_len = bytes.len().checked_sub(window_bytes(self.size))?;
        let (key, suffix) = bytes.split_at(key_len);

        let mut fields = Fields(suffix);
        let window = match self.size {
            Some(size) => Window::sized(fields.long()?, size),
            None => {
                let end = fields.long()?;
                let start = fields.long()?;
                Window { start, end }
            }
        };
        Some((key, window))
    }
}

impl<K: Data> Format<Windowed<K>> for WindowedFormat {
    fn serialize(
        &self,
        topic: &str,
        value: &Windowed<K>,
        out: &mut Vec<u8>,
    ) -> Result<(), BoxError> {
        self.key.encode(topic, &value.key, out)?;
        if self.size.is_none() {
            out.put_i64(value.window.end);
        }
        out.put_i64(value.window.start);
        Ok(())
    }

    fn deserialize(&self, topic: &str, bytes: &[u8]) -> Result<Windowed<K>, BoxError> {
        let (key, window) = self
            .split(bytes)
            .ok_or("the key is too short to hold a window")?;
        Ok(Windowed {
            key: self.key.decode(topic, key)?.typed().ok_or(WRONG_TYPE)?,
            window,
        })
    }
}
