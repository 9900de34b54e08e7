//! Protobuf, mapped to Connect's data model as Confluent's `ProtobufConverter` maps it.

mod describe;
mod interpret;
mod read;
mod recursion;
mod write;

use std::borrow::Cow;

pub use describe::describe;
use milena_connect_api::Schema;
pub use read::ProtobufReader;
pub use write::ProtobufWriter;

const ENUM: &str = "io.confluent.connect.protobuf.Enum";
/// What the name of a struct for a oneof starts with.
const UNION: &str = "io.confluent.connect.protobuf.Union.";
const TAG: &str = "io.confluent.connect.protobuf.Tag";
/// The kind of integer, such as `sint32`.
const TYPE: &str = "io.confluent.connect.protobuf.Type";
const PRECISION: &str = "connect.decimal.precision";

const DECIMAL: &str = "confluent.type.Decimal";
const DATE: &str = "google.type.Date";
const TIME: &str = "google.type.TimeOfDay";
const TIMESTAMP: &str = "google.protobuf.Timestamp";

/// The messages of `google/protobuf/wrappers.proto` in their order, with the types of their values.
const WRAPPERS: [(&str, &str); 9] = [
    ("DoubleValue", "double"),
    ("FloatValue", "float"),
    ("Int64Value", "int64"),
    ("UInt64Value", "uint64"),
    ("Int32Value", "int32"),
    ("UInt32Value", "uint32"),
    ("BoolValue", "bool"),
    ("StringValue", "string"),
    ("BytesValue", "bytes"),
];

/// The number of the only field of a wrapper.
const WRAPPER_VALUE: u32 = 1;

fn is_wrapper(full_name: &str) -> bool {
    full_name
        .strip_prefix("google.protobuf.")
        .is_some_and(|name| WRAPPERS.iter().any(|(wrapper, _)| *wrapper == name))
}

fn union_name(schema: &Schema) -> Option<&str> {
    schema.name.as_deref()?.strip_prefix(UNION)
}

fn identifier(name: &str, scrubs: bool) -> Cow<'_, str> {
    super::identifier(name, scrubs, |first| {
        first.is_ascii_digit() || first == b'_'
    })
}
