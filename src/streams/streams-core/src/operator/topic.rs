//! Sources and sinks: between records of topics and messages.

use std::sync::Arc;

use bytes::{BufMut, Bytes};
use milena_batch::Record;
use milena_types::TopicName;

use crate::context::{Context, Output, Skip};
use crate::data::{Datum, Message};
use crate::error::{ErrorKind, Fault};
use crate::serdes::Codec;

/// The last byte of a change says which values it has.
const OLD: u8 = 0;
const NEW: u8 = 1;
const BOTH: u8 = 2;

/// What the values of a topic hold.
#[derive(Clone)]
pub(crate) enum Values {
    Plain(Codec),
    /// The new and the old value of a grouped table.
    Changes(Codec),
}

impl Values {
    pub fn codec(&self) -> &Codec {
        let (Values::Plain(codec) | Values::Changes(codec)) = self;
        codec
    }
}

pub(crate) type Extractor = Arc<dyn Fn(&Message) -> i64 + Send + Sync>;

#[derive(Clone)]
pub(crate) struct Source {
    pub topic: TopicName,
    pub keys: Codec,
    pub values: Values,
    pub extractor: Option<Extractor>,
    pub is_repartition: bool,
    /// For a repartition topic: the number of partitions, if the application chose it.
    pub partitions: Option<i32>,
}

impl Source {
    pub fn parse(&self, record: &Record) -> Result<Message, Fault> {
        let topic = self.topic.as_str();
        let key = self.keys.parse(topic, "key", record.key.as_deref())?;

        let (value, old) = match &self.values {
            Values::Plain(codec) => (
                codec.parse(topic, "value", record.value.as_deref())?,
                Datum::Null,
            ),
            Values::Changes(codec) => {
                let Some([new, old]) = record.value.as_deref().and_then(split_change) else {
                    let reason = "the value is not a change of a grouped table";
                    return Err(Fault::new(ErrorKind::Deserialization, reason));
                };

                (
                    codec.parse(topic, "new value", new)?,
                    codec.parse(topic, "old value", old)?,
                )
            }
        };

        let timestamp = record.timestamp.get();
        let mut message = Message {
            key,
            value,
            old,
            timestamp,
            headers: record.headers.clone(),
            partition: None,
        };

        match &self.extractor {
            Some(extractor) => message.timestamp = extractor(&message),
            None if timestamp < 0 => {
                return Err(Fault::new(
                    ErrorKind::Deserialization,
                    "it has no timestamp",
                ));
            }
            None => {}
        }

        Ok(message)
    }
}

/// The new and the old value. If there are both, the length of the new one comes first, as a zigzag
/// varint.
fn split_change(bytes: &[u8]) -> Option<[Option<&[u8]>; 2]> {
    let (flag, values) = bytes.split_last()?;
    match *flag {
        OLD => Some([None, Some(values)]),
        NEW => Some([Some(values), None]),
        BOTH => {
            let last_byte = values.iter().take(5).position(|byte| *byte < 0x80)?;
            let (varint, values) = values.split_at(last_byte + 1);
            let mut zigzag = 0_u64;
            for byte in varint.iter().rev() {
                zigzag = zigzag << 7 | u64::from(byte & 0x7f);
            }

            let new_len = usize::try_from(zigzag / 2).ok()?;
            let (new, old) = values.split_at_checked(new_len)?;
            Some([Some(new), Some(old)])
        }
        _ => None,
    }
}

/// The counterpart of `split_change`.
fn put_change(out: &mut Vec<u8>, new: Option<Vec<u8>>, old: Option<Vec<u8>>) {
    if let (Some(new), Some(_)) = (&new, &old) {
        let mut zigzag = new.len() * 2;
        while zigzag >= 0x80 {
            out.put_u8(zigzag as u8 | 0x80);
            zigzag >>= 7;
        }
        out.put_u8(zigzag as u8);
    }

    for value in new.iter().chain(&old) {
        out.put_slice(value);
    }
    out.put_u8(match (new, old) {
        (Some(_), Some(_)) => BOTH,
        (Some(_), None) => NEW,
        (None, _) => OLD,
    });
}

#[derive(Clone)]
pub(crate) struct Sink {
    pub topic: TopicName,
    pub keys: Codec,
    pub values: Values,
    /// For a repartition topic: the node that reads it.
    pub source: Option<usize>,
    /// Nothing after this repartition topic has a use for records without a key.
    pub needs_key: bool,
}

impl Sink {
    fn encode(
        &self,
        context: &mut Context,
        codec: &Codec,
        datum: &Datum,
    ) -> Result<Option<Bytes>, Fault> {
        let Some(datum) = datum.any() else {
            return Ok(None);
        };
        context.scratch.clear();
        codec.encode(self.topic.as_str(), datum, &mut context.scratch)?;
        Ok(Some(context.freeze()))
    }

    pub fn process(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        if self.needs_key && message.key.is_null() {
            context.skip(Skip::NullKey);
            return Ok(());
        }

        let key = self.encode(context, &self.keys, &message.key)?;
        let value = match &self.values {
            Values::Plain(codec) => self.encode(context, codec, &message.value)?,
            Values::Changes(codec) => {
                let topic = self.topic.as_str();
                let new = codec.to_vec(topic, &message.value)?;
                let old = codec.to_vec(topic, &message.old)?;
                context.scratch.clear();
                put_change(&mut context.scratch, new, old);
                Some(context.freeze())
            }
        };

        if let Some(limits) = context.limits.get(&self.topic) {
            limits
                .check(
                    key.as_deref(),
                    value.as_deref(),
                    &message.headers,
                    message.timestamp,
                    context.wall_clock,
                )
                .map_err(|reason| Fault::refusal(self.topic.as_str(), &reason))?;
        }

        // All windows of a key go to the same partition.
        let partition_key = match &key {
            Some(key) if self.keys.window_bytes > 0 => Some(self.keys.partition_key(key)),
            _ => None,
        };

        context.output(Output {
            topic: self.topic.clone(),
            key,
            value,
            timestamp: message.timestamp,
            headers: message.headers,
            partition: message.partition,
            partition_key,
        });

        Ok(())
    }
}
