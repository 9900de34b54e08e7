//! Turns the binary options of a descriptor back into options as source text has them.

use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, ReflectMessage, Value};

use super::options::quote;
use super::print::Style;
use crate::error::{Error, Result};

const WRITTEN: &str = "uninterpreted_option";

/// Decodes a `FileDescriptorProto` with the custom options that `pool` declares.
pub(super) fn decode(bytes: &[u8], pool: &DescriptorPool) -> Result<DynamicMessage> {
    let standard = FileDescriptorProto::default().descriptor();
    let descriptor = match pool.get_message_by_name(standard.full_name()) {
        Some(extended) if extended.parent_file().name() == standard.parent_file().name() => {
            extended
        }
        _ => standard,
    };
    DynamicMessage::decode(descriptor, bytes).map_err(Error::new)
}

/// A descriptor in which all options are uninterpreted.
pub(super) fn printable(
    bytes: &[u8],
    pool: &DescriptorPool,
    style: Style,
) -> Result<FileDescriptorProto> {
    let mut file = decode(bytes, pool)?;
    file.clear_field_by_name("source_code_info");

    each_options(&mut file, &|options| {
        // The printer writes `map<…>` for a map entry whose option is still interpreted.
        let map_entry = options.get_field_by_name("map_entry");
        let is_map_entry = map_entry.is_some_and(|flag| flag.as_bool() == Some(true));
        if style == Style::Normalized && is_map_entry {
            return Ok(());
        }

        let field = options.descriptor().get_field_by_name(WRITTEN);
        let Some(Kind::Message(option_type)) = field.map(|field| field.kind()) else {
            return Ok(());
        };

        let mut list = Vec::new();
        for option in spell_out(options, style) {
            let mut message = DynamicMessage::new(option_type.clone());
            message.transcode_from(&option).map_err(Error::new)?;
            list.push(Value::Message(message));
        }

        *options = DynamicMessage::new(options.descriptor());
        options
            .try_set_field_by_name(WRITTEN, Value::List(list))
            .map_err(Error::new)
    })?;

    file.transcode_to().map_err(Error::new)
}

/// Removes the options that are not plain fields of the `descriptor.proto` that is built in, except
/// the extensions whose name `is_kept` accepts.
pub(super) fn without_custom_options(
    file: &FileDescriptorProto,
    is_kept: fn(&str) -> bool,
) -> Result<FileDescriptorProto> {
    let mut file = file.transcode_to_dynamic();
    each_options(&mut file, &|options| {
        let descriptor = options.descriptor();
        let stays = |option: UninterpretedOption| match &option.name[..] {
            [first, ..] if first.is_extension => is_kept(&first.name_part),
            [only] => descriptor.get_field_by_name(&only.name_part).is_some(),
            _ => false,
        };

        if let Some(Value::List(list)) = options.get_field_by_name_mut(WRITTEN) {
            list.retain(|option| {
                option
                    .as_message()
                    .and_then(|option| option.transcode_to().ok())
                    .is_some_and(stays)
            });
        }

        Ok(())
    })?;

    file.transcode_to().map_err(Error::new)
}

/// Calls `change` for the options of `message` and of all elements in it.
fn each_options(
    message: &mut DynamicMessage,
    change: &dyn Fn(&mut DynamicMessage) -> Result<()>,
) -> Result<()> {
    for (field, value) in message.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => change(options)?,
            Value::List(items) => {
                for item in items.iter_mut().filter_map(Value::as_message_mut) {
                    each_options(item, change)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}

fn spell_out(options: &DynamicMessage, style: Style) -> Vec<UninterpretedOption> {
    let mut standard: Vec<_> = options
        .fields()
        .filter(|(field, _)| field.name() != WRITTEN)
        .collect();

    // Confluent's order is that of the declarations, not of their numbers.
    let descriptor = options.descriptor();
    let declarations = &descriptor.descriptor_proto().field;
    standard.sort_by_key(|(field, _)| {
        declarations
            .iter()
            .position(|declared| declared.name() == field.name())
    });

    let mut written = Vec::new();
    for (field, value) in standard {
        let name = NamePart {
            name_part: field.name().to_owned(),
            is_extension: false,
        };
        written.extend(uninterpreted(&name, value, &field.kind(), style));
    }
    for (field, value) in options.extensions() {
        let name = NamePart {
            name_part: field.full_name().to_owned(),
            is_extension: true,
        };
        written.extend(uninterpreted(&name, value, &field.kind(), style));
    }
    written
}

/// One option for a single value, or one for each item of a list.
fn uninterpreted(
    name: &NamePart,
    value: &Value,
    kind: &Kind,
    style: Style,
) -> Vec<UninterpretedOption> {
    let mut written = Vec::new();
    for item in value.as_list().unwrap_or(std::slice::from_ref(value)) {
        let mut option = UninterpretedOption {
            name: vec![name.clone()],
            ..Default::default()
        };
        match item {
            Value::Message(message) => option.aggregate_value = Some(fields(message, style)),
            scalar => option.identifier_value = Some(text(scalar, kind, style)),
        }
        written.push(option);
    }

    written
}

/// The text format with a space between tokens, as `protox` gives it.
fn fields(message: &DynamicMessage, style: Style) -> String {
    let mut fields = Vec::new();
    for (field, value) in message.fields() {
        let name = match field.kind() {
            Kind::Message(group) if field.is_group() => group.name().to_owned(),
            _ => field.name().to_owned(),
        };
        let value = text(value, &field.kind(), style);
        fields.push(format!("{name} : {value}"));
    }
    for (field, value) in message.extensions() {
        let value = text(value, &field.kind(), style);
        fields.push(format!("[ {} ] : {value}", field.full_name()));
    }

    if style == Style::Normalized {
        fields.sort();
    }

    fields.join(" ")
}

fn text(value: &Value, kind: &Kind, style: Style) -> String {
    let list = |items: Vec<String>| match &items[..] {
        [only] if style == Style::Normalized => only.clone(),
        _ => format!("[ {} ]", items.join(" , ")),
    };

    match value {
        Value::Bool(value) => value.to_string(),
        Value::I32(number) => number.to_string(),
        Value::I64(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        Value::U64(number) => number.to_string(),
        Value::F32(number) => format!("{number:?}").to_lowercase(),
        Value::F64(number) => format!("{number:?}").to_lowercase(),
        Value::String(text) => quote(text.as_bytes()),
        Value::Bytes(bytes) => quote(bytes),
        Value::EnumNumber(number) => kind
            .as_enum()
            .and_then(|enumeration| enumeration.get_value(*number))
            .map_or(number.to_string(), |value| value.name().into()),
        Value::Message(message) => format!("{{ {} }}", fields(message, style)),
        Value::List(items) => list(items.iter().map(|item| text(item, kind, style)).collect()),
        Value::Map(entries) => {
            let value_kind = kind
                .as_message()
                .map_or(Kind::Int32, |entry| entry.map_entry_value_field().kind());

            let mut items = Vec::new();
            for (key, value) in entries {
                let key = text(&key.clone().into(), kind, style);
                let value = text(value, &value_kind, style);
                items.push(format!("{{ key : {key} value : {value} }}"));
            }
            items.sort();
            list(items)
        }
    }
}
