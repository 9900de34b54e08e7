//! Protobuf schemas: `protox` parses them and `prost-reflect` resolves their names.

mod builtin;
mod compatibility;
mod decode;
mod descriptor;
mod encode;
mod indexes;
mod link;
mod meta;
mod options;
mod print;
mod well_known;

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
pub(crate) use compatibility::ProtobufRules;
pub use meta::field_parameter;
use print::Style;
use prost_reflect::FileDescriptor;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use crate::error::Result;

pub(crate) struct Protobuf {
    pub file: FileDescriptor,
    /// With names and options as they were written.
    written: FileDescriptorProto,
    /// Whether `file` lacks imports or custom options that could not be resolved.
    is_partial: bool,
    pub name: Option<String>,
}

impl Protobuf {
    pub fn normalized(&self) -> Result<String> {
        if self.is_partial {
            return print::file(&self.written, Style::Normalized);
        }

        let resolved = descriptor::printable(
            &self.file.encode_to_vec(),
            self.file.parent_pool(),
            Style::Normalized,
        )?;
        print::file(&resolved, Style::Normalized)
    }

    pub fn without_extensions(&self) -> Result<String> {
        print::file(&self.written, Style::WithoutExtensions)
    }

    /// The `FileDescriptorProto` in base64.
    pub fn serialized(&self) -> Result<String> {
        let mut file = descriptor::decode(&self.file.encode_to_vec(), &Default::default())?;
        file.clear_field_by_name("source_code_info");
        Ok(BASE64_STANDARD.encode(file.encode_to_vec()))
    }

    pub fn field_names(&self) -> BTreeSet<String> {
        self.written
            .message_type
            .iter()
            .flat_map(|message| &message.field)
            .map(|field| field.name().into())
            .collect()
    }
}
