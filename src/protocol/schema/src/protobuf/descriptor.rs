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
    let extended = pool.get_message_by_name(standard.full_name());
    let extended =
        extended.filter(|found| found.parent_file().name() == standard.parent_file().name());
    DynamicMessage::decode(extended.unwrap_or(standard), bytes).map_err(Error::new)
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
        if style == Style::Normalized
            && options
                .get_field_by_name("map_entry")
                .is_some_and(|set| set.as_bool() == Some(true))
        {
            return Ok(());
        }

        let Some(Kind::Message(of)) = options
            .descriptor()
            .get_field_by_name(WRITTEN)
            .map(|field| field.kind())
        else {
            return Ok(());
        };

        let mut list = Vec::new();
        for option in spell_out(options, style) {
            let mut message = DynamicMessage::new(of.clone());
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
        let of = options.descriptor();
        let stays = |option: UninterpretedOption| match &option.name[..] {
            [first, ..] if first.is_extension => is_kept(&first.name_part),
            [only] => of.get_field_by_name(&only.name_part).is_some(),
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

fn each_options(
    message: &mut DynamicMessage,
    change: &dyn Fn(&mut DynamicMessage) -> Result<()>,
) -> Result<()> {
    message
        .fields_mut()
        .try_for_each(|(field, value)| match value {
            Value::Message(options) if field.name() == "options" => change(options),
            Value::List(items) => items
                .iter_mut()
                .filter_map(Value::as_message_mut)
                .try_for_each(|item| each_options(item, change)),
            _ => Ok(()),
        })
}

fn spell_out(options: &DynamicMessage, style: Style) -> Vec<UninterpretedOption> {
    let mut standard: Vec<_> = options
        .fields()
        .filter(|(field, _)| field.name() != WRITTEN)
        .collect();

    // Confluent's order is that of the declarations, not of their numbers.
    let of = options.descriptor();
    standard.sort_by_key(|(field, _)| {
        of.descriptor_proto()
            .field
            .iter()
            .position(|declared| declared.name() == field.name())
    });

    let standard = standard
        .into_iter()
        .map(|(field, value)| (field.name().to_owned(), false, field.kind(), value));
    let custom = options
        .extensions()
        .map(|(field, value)| (field.full_name().to_owned(), true, field.kind(), value));
    let mut written = Vec::new();
    for (name_part, is_extension, kind, value) in standard.chain(custom) {
        for item in value.as_list().unwrap_or(std::slice::from_ref(value)) {
            let name = vec![NamePart {
                name_part: name_part.clone(),
                is_extension,
            }];

            written.push(match item {
                Value::Message(message) => UninterpretedOption {
                    name,
                    aggregate_value: Some(fields(message, style)),
                    ..Default::default()
                },
                scalar => UninterpretedOption {
                    name,
                    identifier_value: Some(text(scalar, &kind, style)),
                    ..Default::default()
                },
            });
        }
    }

    written
}

/// The text format with a space between tokens, as `protox` gives it.
fn fields(message: &DynamicMessage, style: Style) -> String {
    let own = message.fields().map(|(field, value)| {
        let name = match field.kind() {
            Kind::Message(group) if field.is_group() => group.name().to_owned(),
            _ => field.name().to_owned(),
        };
        format!("{name} : {}", text(value, &field.kind(), style))
    });

    let custom = message.extensions().map(|(field, value)| {
        format!(
            "[ {} ] : {}",
            field.full_name(),
            text(value, &field.kind(), style)
        )
    });
    let mut fields: Vec<_> = own.chain(custom).collect();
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
            .and_then(|of| of.get_value(*number))
            .map_or(number.to_string(), |value| value.name().into()),
        Value::Message(message) => format!("{{ {} }}", fields(message, style)),
        Value::List(items) => list(items.iter().map(|item| text(item, kind, style)).collect()),
        Value::Map(entries) => {
            let of = kind
                .as_message()
                .map_or(Kind::Int32, |entry| entry.map_entry_value_field().kind());
            let entry = |key: Value, value| {
                format!(
                    "{{ key : {} value : {} }}",
                    text(&key, kind, style),
                    text(value, &of, style)
                )
            };

            let mut entries: Vec<_> = entries
                .iter()
                .map(|(key, value)| entry(key.clone().into(), value))
                .collect();
            entries.sort();
            list(entries)
        }
    }
}
