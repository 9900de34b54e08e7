//! The messages to which Protobuf's JSON mapping gives a form of their own.

use prost_reflect::{FieldDescriptor, MessageDescriptor};

/// The member of an `Any` that names the type of its content.
pub(super) const TYPE_KEY: &str = "@type";
/// The enum whose one value is `null`.
pub(super) const NULL_VALUE: &str = "google.protobuf.NullValue";

pub(super) enum WellKnown {
    /// Its content, with [`TYPE_KEY`].
    Any,
    /// A string, which `prost-reflect` writes and reads.
    Text,
    /// The value of its only field.
    Wrapper(FieldDescriptor),
    /// The value of whichever field is set.
    Value,
    /// An ordinary object, except inside an `Any`.
    Empty,
}

impl WellKnown {
    pub fn of(message: &MessageDescriptor) -> Option<WellKnown> {
        match message.full_name().strip_prefix("google.protobuf.")? {
            "Any" => Some(WellKnown::Any),
            "Timestamp" | "Duration" | "FieldMask" => Some(WellKnown::Text),
            "Struct" | "ListValue" | "BoolValue" | "StringValue" | "BytesValue" | "FloatValue"
            | "DoubleValue" | "Int32Value" | "Int64Value" | "UInt32Value" | "UInt64Value" => {
                message.get_field(1).map(WellKnown::Wrapper)
            }
            "Value" => Some(WellKnown::Value),
            "Empty" => Some(WellKnown::Empty),
            _ => None,
        }
    }
}

/// The message that the URL of an `Any` names, if the schema or its imports define it.
pub(super) fn content_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    let (_, name) = url.rsplit_once('/')?;
    any.parent_pool().get_message_by_name(name)
}
