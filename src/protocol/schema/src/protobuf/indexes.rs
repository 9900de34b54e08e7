//! Message indexes: they follow the schema id of a record, and say which message of the schema it
//! is.

use prost_reflect::MessageDescriptor;
use prost_reflect::prost::encoding::decode_varint;
use prost_reflect::prost_types::DescriptorProto;

use super::Protobuf;
use crate::error::{Error, Result, refuse};
use crate::varint::put_signed;

impl Protobuf {
    /// The message with the full name `name`, or the first one, and the indexes that select it.
    pub fn find_message(&self, name: Option<&str>) -> Option<(MessageDescriptor, Vec<u8>)> {
        let message = match name {
            Some(name) => self.file.parent_pool().get_message_by_name(name)?,
            None => self.file.messages().next()?,
        };

        // Innermost first.
        let mut path = Vec::new();
        let mut inner = message.clone();
        while let Some(outer) = inner.parent_message() {
            path.push(self.declared_in(&outer).position(|other| other == inner)?);
            inner = outer;
        }
        path.push(self.file.messages().position(|other| other == inner)?);

        // The length of the list comes first. The first message has the empty list.
        if path == [0] {
            path.clear();
        }
        let mut indexes = Vec::new();
        put_signed(path.len() as i64, &mut indexes);
        for index in path.into_iter().rev() {
            put_signed(index as i64, &mut indexes);
        }
        Some((message, indexes))
    }

    /// Reads the indexes that lead to the record's message. An empty list stands for the first
    /// message.
    pub fn message(&self, payload: &mut &[u8]) -> Result<MessageDescriptor> {
        let mut number = || match decode_varint(payload) {
            Ok(zigzag) if zigzag % 2 == 0 => usize::try_from(zigzag / 2).map_err(Error::new),
            _ => refuse!("the record does not start with message indexes"),
        };
        let missing = || Error::new("the record's message indexes name no message of the schema");

        let count = number()?;
        let first = if count == 0 { 0 } else { number()? };
        let mut message = self.file.messages().nth(first).ok_or_else(missing)?;

        for _ in 1..count {
            let nested = self
                .declared_in(&message)
                .nth(number()?)
                .ok_or_else(missing)?;
            message = nested;
        }

        Ok(message)
    }

    /// Serialisers count the messages that the text declares, which `map<…>` does not.
    fn declared_in(&self, outer: &MessageDescriptor) -> impl Iterator<Item = MessageDescriptor> {
        outer
            .child_messages()
            .filter(|nested| !self.is_implied(nested))
    }

    /// Whether `message` is the entry of a `map<…>` in the text.
    fn is_implied(&self, message: &MessageDescriptor) -> bool {
        let options = self
            .as_written(message)
            .and_then(|written| written.options.as_ref());
        options.is_some_and(|options| options.map_entry())
    }

    fn as_written(&self, message: &MessageDescriptor) -> Option<&DescriptorProto> {
        // A path has the number of a field of `descriptor.proto` before each index.
        let mut indexes = message.path().iter().skip(1).step_by(2);
        let mut written = self.written.message_type.get(*indexes.next()? as usize)?;
        for &index in indexes {
            written = written.nested_type.get(index as usize)?;
        }
        Some(written)
    }
}
