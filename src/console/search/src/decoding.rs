//! The ways to read bytes that a user can choose from. Pure.

use milena_client::Record;
use milena_client::registry::RecordPart;
use milena_records::to_hex;
use milena_schema::{Format, Schema};
use milena_text::date::iso;
use milena_types::TopicName;

use crate::data::{Data, Encoded, Shown};
use crate::internal;

/// How to read the keys or the values of a topic. Numbers are big-endian, as Kafka's serialisers
/// write them.
#[derive(Clone)]
pub enum Decoding {
    /// UTF-8, with a replacement character for each mistake.
    Text,
    /// Hexadecimal digits.
    Hex,
    /// A signed integer of 1, 2, 4 or 8 bytes.
    Int,
    /// The same without a sign.
    Uint,
    /// A floating-point number of 4 or 8 bytes.
    Float,
    /// Milliseconds since 1970, in 8 bytes.
    Timestamp,
    /// A UUID of 16 bytes.
    Uuid,
    /// A message of a `.proto` file.
    Protobuf {
        /// The file.
        schema: Schema,
        /// The bytes that select the message in that file.
        indexes: Vec<u8>,
    },
    /// A record of a topic in which brokers keep their state.
    Internal,
}

const WITHOUT_FILE: [Decoding; 8] = [
    Decoding::Text,
    Decoding::Hex,
    Decoding::Int,
    Decoding::Uint,
    Decoding::Float,
    Decoding::Timestamp,
    Decoding::Uuid,
    Decoding::Internal,
];

impl Decoding {
    /// Reads a name such as `int` or `protobuf:shop.Order`. `proto` is the text of a `.proto` file.
    pub fn parse(name: &str, proto: Option<&str>) -> Result<Decoding, String> {
        if name == "protobuf" {
            return Decoding::of_proto(proto, None);
        }
        if let Some(message) = name.strip_prefix("protobuf:") {
            return Decoding::of_proto(proto, Some(message));
        }

        let found = WITHOUT_FILE
            .into_iter()
            .find(|decoding| decoding.name() == name);
        found.ok_or_else(|| {
            let names = WITHOUT_FILE.map(|decoding| decoding.name()).join(", ");
            format!("there is no decoder `{name:.100}`; choose {names} or protobuf[:MESSAGE]")
        })
    }

    fn of_proto(proto: Option<&str>, message: Option<&str>) -> Result<Decoding, String> {
        let proto = proto.ok_or("the decoder protobuf needs a .proto file")?;
        let schema = Schema::parse(Format::Protobuf, proto, &[])
            .map_err(|error| format!("cannot use the .proto file: {error}"))?;
        let (first, _) = schema
            .find_message(None)
            .ok_or("the .proto file has no message")?;

        let Some((_, indexes)) = schema.find_message(message) else {
            let file = first.parent_file();
            let names = Vec::from_iter(file.messages().map(|known| known.full_name().to_owned()));
            return Err(format!(
                "the .proto file has no such message, but {:.500}",
                names.join(", ")
            ));
        };
        Ok(Decoding::Protobuf { schema, indexes })
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Decoding::Text => "text",
            Decoding::Hex => "hex",
            Decoding::Int => "int",
            Decoding::Uint => "uint",
            Decoding::Float => "float",
            Decoding::Timestamp => "timestamp",
            Decoding::Uuid => "uuid",
            Decoding::Protobuf { .. } => "protobuf",
            Decoding::Internal => "internal",
        }
    }

    /// Reads `bytes`, which are this `part` of `record`. The error says why they do not fit.
    pub(crate) fn read<'a>(
        &self,
        topic: &TopicName,
        record: &Record,
        part: RecordPart,
        bytes: &'a [u8],
    ) -> Result<Data<'a>, String> {
        let shown = |text, is_json| {
            Data::new(
                bytes,
                Shown::Chosen {
                    decoding: self.name(),
                    text,
                    is_json,
                },
            )
        };
        let string = |text| shown(text, false);
        let json = |text| shown(text, true);

        Ok(match (self, bytes.len()) {
            (Decoding::Text, _) => string(String::from_utf8_lossy(bytes).into_owned()),
            (Decoding::Hex, _) => string(to_hex(bytes)),
            (Decoding::Int, 1 | 2 | 4 | 8) => json(signed(bytes).to_string()),
            (Decoding::Uint, 1 | 2 | 4 | 8) => json(unsigned(bytes).to_string()),
            (Decoding::Float, 4) => {
                let number = f32::from_bits(unsigned(bytes) as u32);
                shown(format!("{number:?}"), number.is_finite())
            }
            (Decoding::Float, 8) => {
                let number = f64::from_bits(unsigned(bytes));
                shown(format!("{number:?}"), number.is_finite())
            }
            (Decoding::Timestamp, 8) => string(iso::format_timestamp(signed(bytes)) + "Z"),
            (Decoding::Uuid, 16) => {
                let groups = [0..4, 4..6, 6..8, 8..10, 10..16];
                string(groups.map(|group| to_hex(&bytes[group])).join("-"))
            }
            (Decoding::Protobuf { schema, indexes }, _) => {
                // No message starts as a schema id does. A record with an id names its own message.
                let payload = match part.split(bytes, &record.headers) {
                    Some((_, payload)) => payload.into_owned(),
                    None => [indexes.as_slice(), bytes].concat(),
                };
                let mut data = json(schema.decode(&payload).map_err(|error| error.to_string())?);
                data.encoded = Some(Encoded {
                    schema: schema.clone(),
                    payload: payload.into(),
                });
                data
            }
            (Decoding::Internal, _) => json(internal::to_json(topic, record, part)?),
            (_, length) => return Err(format!("it has {length} bytes")),
        })
    }
}

fn unsigned(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0, |number, byte| (number << 8) | u64::from(*byte))
}

/// The number in 1 to 8 bytes.
fn signed(bytes: &[u8]) -> i64 {
    let unused_bits = 64 - 8 * bytes.len();
    (unsigned(bytes) << unused_bits).cast_signed() >> unused_bits
}
