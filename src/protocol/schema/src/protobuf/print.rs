//! Prints a Protobuf file in the layout in which Confluent stores it.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    ServiceDescriptorProto, UninterpretedOption,
};

use super::options::{assignment, bracketed, indent, quote};
use crate::error::{Result, refuse};

const MAX_FIELD_NUMBER: i32 = (1 << 29) - 1;

/// Field numbers of `descriptor.proto`, of which the paths to source positions are made.
mod tag {
    pub const SYNTAX: i32 = 12;
    pub const FILE_MESSAGES: i32 = 4;
    pub const FILE_ENUMS: i32 = 5;
    pub const NESTED_MESSAGES: i32 = 3;
    pub const NESTED_ENUMS: i32 = 4;
    /// Numbers and names.
    pub const MESSAGE_RESERVED: [i32; 2] = [9, 10];
    pub const ENUM_RESERVED: [i32; 2] = [4, 5];
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    Stored,
    /// Imports, options, fields and reservations are sorted.
    Normalized,
    WithoutExtensions,
}

/// The options of any element, as they were written.
macro_rules! options {
    ($element:expr) => {
        $element
            .options
            .as_ref()
            .map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

struct Printer<'a> {
    style: Style,
    proto3: bool,
    /// Where each element starts in the source, in ascending order.
    starts: BTreeMap<&'a [i32], Vec<&'a [i32]>>,
}

/// The messages of a file or a message that are not printed yet, with their paths. Maps and groups
/// take theirs out.
type Messages<'a> = BTreeMap<&'a str, (Vec<i32>, &'a DescriptorProto)>;

pub(super) fn file(file: &FileDescriptorProto, style: Style) -> Result<String> {
    let mut printer = Printer {
        style,
        proto3: file.syntax() == "proto3",
        starts: BTreeMap::new(),
    };

    for location in file.source_code_info.iter().flat_map(|info| &info.location) {
        let starts = printer.starts.entry(&location.path).or_default();
        // A span begins with a line and a column.
        starts.extend(location.span.get(..2));
    }
    for starts in printer.starts.values_mut() {
        starts.sort_unstable();
    }

    let mut text = match file.syntax() {
        "" | "proto2" if style == Style::Normalized => String::new(),
        "" if printer.starts.contains_key(&[tag::SYNTAX][..]) => "syntax = \"proto2\";\n".into(),
        "" => String::new(),
        syntax => format!("syntax = {};\n", quote(syntax.as_bytes())),
    };
    if !file.package().is_empty() {
        text += &format!("package {};\n", file.package());
    }

    let mut messages = messages(&file.message_type, &[], tag::FILE_MESSAGES);
    let extends = printer.extends(&file.extension, &mut messages)?;
    let sections = [
        printer.imports(file),
        printer.statements(options!(file))?,
        printer.types(messages, &file.enum_type, &[tag::FILE_ENUMS])?,
        extends,
        file.service
            .iter()
            .map(|service| printer.service(service))
            .collect::<Result<_>>()?,
    ];

    for section in sections {
        if !section.is_empty() {
            text.push('\n');
            text.push_str(&section);
        }
    }
    Ok(text)
}

fn messages<'a>(list: &'a [DescriptorProto], path: &[i32], tag: i32) -> Messages<'a> {
    let mut messages = Messages::new();
    for (index, message) in (0..).zip(list) {
        let message_path = [path, &[tag, index]].concat();
        messages.insert(message.name(), (message_path, message));
    }
    messages
}

/// `head { … }` with an empty line between sections.
fn block(head: &str, sections: &[String]) -> String {
    let body: String = sections
        .iter()
        .filter(|section| !section.is_empty())
        .map(|section| format!("\n{}", indent(section)))
        .collect();
    format!("{head} {{{body}}}\n")
}

fn range(first: i32, last: i32, max: i32) -> String {
    if last == first {
        first.to_string()
    } else if last >= max {
        format!("{first} to max")
    } else {
        format!("{first} to {last}")
    }
}

/// The ranges of a message exclude their end, unlike those of an enum.
fn field_range(start: i32, end: i32) -> String {
    range(start, end.saturating_sub(1), MAX_FIELD_NUMBER)
}

fn type_name(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => field
            .r#type()
            .as_str_name()
            .trim_start_matches("TYPE_")
            .to_lowercase(),
        name => name.into(),
    }
}

fn default_json_name(name: &str) -> String {
    let mut json_name = String::new();
    let mut follows_underscore = false;
    for letter in name.chars() {
        match letter {
            '_' => {}
            _ if follows_underscore => json_name.push(letter.to_ascii_uppercase()),
            _ => json_name.push(letter),
        }
        follows_underscore = letter == '_';
    }
    json_name
}

fn default_option(field: &FieldDescriptorProto, value: &str) -> String {
    match field.r#type() {
        Type::String => format!("default = {}", quote(value.as_bytes())),
        Type::Bytes => format!("default = \"{value}\""),
        // Digits alone would be read as an integer, which has only 64 bits.
        Type::Float | Type::Double if field.type_name.is_none() && value.len() > 18 => {
            match value.parse::<f64>() {
                Ok(number) => format!("default = {number:?}"),
                Err(_) => format!("default = {value}"),
            }
        }
        _ => format!("default = {value}"),
    }
}

/// The key and the value, if `message` is the entry of a map.
fn map_entry(message: &DescriptorProto) -> Option<(&FieldDescriptorProto, &FieldDescriptorProto)> {
    if !message.options.as_ref()?.map_entry() {
        return None;
    }
    let field = |number| message.field.iter().find(|field| field.number() == number);
    Some((field(1)?, field(2)?))
}

impl Printer<'_> {
    /// Sorted only in the normalised style.
    fn ordered<T, K: Ord>(
        &self,
        items: impl IntoIterator<Item = T>,
        key: impl Fn(&T) -> K,
    ) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        if self.style == Style::Normalized {
            items.sort_by_cached_key(key);
        }
        items
    }

    fn imports(&self, file: &FileDescriptorProto) -> String {
        let public: BTreeSet<i32> = file.public_dependency.iter().copied().collect();
        let mut imports = self.ordered((0..).zip(&file.dependency), |(_, name)| *name);
        imports.sort_by_key(|(index, _)| public.contains(index));

        let mut text = String::new();
        for (index, name) in imports {
            let modifier = if public.contains(&index) {
                "public "
            } else {
                ""
            };
            text += &format!("import {modifier}{};\n", quote(name.as_bytes()));
        }
        text
    }

    fn assignments(
        &self,
        options: &[UninterpretedOption],
        more: Vec<String>,
    ) -> Result<Vec<String>> {
        let mut all = options.iter().map(assignment).collect::<Result<Vec<_>>>()?;
        if self.style == Style::WithoutExtensions {
            all.retain(|option| !option.starts_with('(') || option.starts_with("(confluent."));
        }

        let name = |option: &String| {
            option
                .trim_start_matches('(')
                .split([')', ' '])
                .next()
                .map(String::from)
        };

        // `default` and `json_name` stay last, where parsing and printing the text again would put
        // them.
        Ok([self.ordered(all, name), more].concat())
    }

    fn statements(&self, options: &[UninterpretedOption]) -> Result<String> {
        let mut text = String::new();
        for option in self.assignments(options, Vec::new())? {
            text += &format!("option {option};\n");
        }
        Ok(text)
    }

    /// The options in brackets after a field, a value or a range.
    fn suffix(&self, options: &[UninterpretedOption], more: Vec<String>) -> Result<String> {
        Ok(match &self.assignments(options, more)?[..] {
            [] => String::new(),
            [only] => format!(" [{only}]"),
            all => format!(" {}", bracketed('[', all, ']')),
        })
    }

    /// Messages keep their order in every style, because records refer to them by index.
    fn types(
        &self,
        messages: Messages,
        enums: &[EnumDescriptorProto],
        enums_path: &[i32],
    ) -> Result<String> {
        let by_path: BTreeMap<_, _> = messages.into_values().collect();

        let mut text = String::new();
        for (path, message) in by_path {
            let head = format!("message {}", message.name());
            text += &self.message(&head, message, &path)?;
        }
        for (index, enumeration) in (0..).zip(enums) {
            let path = [enums_path, &[index]].concat();
            text += &self.enumeration(enumeration, &path)?;
        }
        Ok(text)
    }

    fn message(&self, head: &str, message: &DescriptorProto, path: &[i32]) -> Result<String> {
        let mut nested = messages(&message.nested_type, path, tag::NESTED_MESSAGES);
        let mut fields = String::new();
        let mut groups = String::new();
        // For each oneof, the number of its first field and the text of all.
        let mut members = BTreeMap::new();
        for field in self.ordered(&message.field, |field| field.number) {
            let section = match field.oneof_index {
                Some(index) if !field.proto3_optional() => {
                    let (_, text) = members
                        .entry(index)
                        .or_insert((field.number, String::new()));
                    text
                }
                _ if field.r#type() == Type::Group => &mut groups,
                _ => &mut fields,
            };
            section.push_str(&self.field(field, &mut nested)?);
        }

        let mut oneofs = String::new();
        for (index, (_, fields)) in self.ordered(members, |(_, (first, _))| *first) {
            let Some(oneof) = message.oneof_decl.get(index as usize) else {
                refuse!(
                    "a field of `{}` belongs to a oneof that does not exist",
                    message.name()
                );
            };

            let options = self.statements(options!(oneof))?;
            oneofs += &block(&format!("oneof {}", oneof.name()), &[options, fields]);
        }

        let mut extensions = String::new();
        if self.style != Style::WithoutExtensions {
            for numbers in self.ordered(&message.extension_range, |numbers| numbers.start) {
                let options = self.suffix(options!(numbers), Vec::new())?;
                let range = field_range(numbers.start(), numbers.end());
                extensions += &format!("extensions {range}{options};\n");
            }
        }

        let reserved = self.ordered(&message.reserved_range, |numbers| numbers.start);
        let reserved = reserved
            .iter()
            .map(|numbers| field_range(numbers.start(), numbers.end()))
            .collect();

        let enums_path = [path, &[tag::NESTED_ENUMS]].concat();
        let sections = [
            self.reserved(
                reserved,
                &message.reserved_name,
                path,
                tag::MESSAGE_RESERVED,
            ),
            self.statements(options!(message))?,
            fields,
            oneofs,
            groups,
            extensions,
            self.extends(&message.extension, &mut nested)?,
            self.types(nested, &message.enum_type, &enums_path)?,
        ];
        Ok(block(head, &sections))
    }

    /// Keeps together what one statement of the source reserves.
    fn reserved(
        &self,
        numbers: Vec<String>,
        names: &[String],
        path: &[i32],
        tags: [i32; 2],
    ) -> String {
        let names = self
            .ordered(names, |name| *name)
            .iter()
            .map(|name| quote(name.as_bytes()))
            .collect();

        let mut statements: BTreeMap<Vec<i32>, Vec<String>> = BTreeMap::new();
        for (tag, items) in tags.into_iter().zip([numbers, names]) {
            for (index, item) in (0..).zip(items) {
                let start = match self.style {
                    Style::Normalized => None,
                    _ => self.statement_start(&[path, &[tag, index]].concat()),
                };
                // Without a place in the source, an item gets a statement of its own.
                let statement = start.unwrap_or_else(|| vec![tag, index]);
                statements.entry(statement).or_default().push(item);
            }
        }

        statements
            .values()
            .map(|items| format!("reserved {};\n", items.join(", ")))
            .collect()
    }

    /// Where the statement starts that contains the element with the path `item`.
    fn statement_start(&self, item: &[i32]) -> Option<Vec<i32>> {
        let own = self.starts.get(item)?.first()?;
        let (_, list) = item.split_last()?;
        let statements = self.starts.get(list)?;
        let earlier = &statements[..statements.partition_point(|start| start <= own)];
        earlier.last().map(|start| start.to_vec())
    }

    fn field(&self, field: &FieldDescriptorProto, nested: &mut Messages) -> Result<String> {
        let spells_optional =
            field.proto3_optional() || (!self.proto3 && field.oneof_index.is_none());
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if spells_optional => "optional ",
            Label::Optional => "",
        };

        let mut pseudo_options = Vec::new();
        if let Some(value) = &field.default_value
            && !self.proto3
        {
            pseudo_options.push(default_option(field, value));
        }
        let json_name = field.json_name();
        let is_implied =
            self.style == Style::Normalized && json_name == default_json_name(field.name());
        if !json_name.is_empty() && field.extendee().is_empty() && !is_implied {
            pseudo_options.push(format!("json_name = {}", quote(json_name.as_bytes())));
        }

        let options = self.suffix(options!(field), pseudo_options)?;
        let tail = format!("= {}{options}", field.number());

        let local = field.type_name().rsplit('.').next().unwrap_or_default();
        if field.r#type() == Type::Group
            && let Some((path, group)) = nested.remove(local)
        {
            return self.message(&format!("{label}group {local} {tail}"), group, &path);
        }

        if field.r#type() == Type::Message
            && field.label() == Label::Repeated
            && let Some(&(_, entry)) = nested.get(local)
            && let Some((key, value)) = map_entry(entry)
        {
            nested.remove(local);
            return Ok(format!(
                "map<{}, {}> {} {tail};\n",
                type_name(key),
                type_name(value),
                field.name()
            ));
        }

        Ok(format!(
            "{label}{} {} {tail};\n",
            type_name(field),
            field.name()
        ))
    }

    fn extends(&self, fields: &[FieldDescriptorProto], nested: &mut Messages) -> Result<String> {
        if self.style == Style::WithoutExtensions {
            return Ok(String::new());
        }

        let mut text = String::new();
        for run in fields.chunk_by(|field, next| field.extendee == next.extendee) {
            let mut body = String::new();
            for field in self.ordered(run, |field| field.number) {
                body += &self.field(field, nested)?;
            }
            text += &block(&format!("extend {}", run[0].extendee()), &[body]);
        }

        Ok(text)
    }

    fn enumeration(&self, descriptor: &EnumDescriptorProto, path: &[i32]) -> Result<String> {
        let reserved = self.ordered(&descriptor.reserved_range, |numbers| numbers.start);
        let reserved = reserved
            .iter()
            .map(|numbers| range(numbers.start(), numbers.end(), i32::MAX))
            .collect();
        let mut body = self.reserved(
            reserved,
            &descriptor.reserved_name,
            path,
            tag::ENUM_RESERVED,
        ) + &self.statements(options!(descriptor))?;

        // In proto3, zero must stay before negative values.
        let values = self.ordered(&descriptor.value, |value| {
            let is_after_zero = self.proto3 && value.number() != 0;
            (is_after_zero, value.number, value.name.clone())
        });
        for value in values {
            let options = self.suffix(options!(value), Vec::new())?;
            body += &format!("{} = {}{options};\n", value.name(), value.number());
        }

        Ok(block(&format!("enum {}", descriptor.name()), &[body]))
    }

    fn service(&self, service: &ServiceDescriptorProto) -> Result<String> {
        let side = |streaming, name| format!("({}{name})", if streaming { "stream " } else { "" });
        let mut methods = String::new();
        for method in &service.method {
            let input = side(method.client_streaming(), method.input_type());
            let output = side(method.server_streaming(), method.output_type());
            let head = format!("rpc {} {input} returns {output}", method.name());
            let options = self.statements(options!(method))?;
            let declaration = if options.is_empty() {
                head
            } else {
                block(&head, &[options])
            };
            methods += &format!("{};\n", declaration.trim_end());
        }

        let options = self.statements(options!(service))?;
        Ok(block(
            &format!("service {}", service.name()),
            &[options, methods],
        ))
    }
}
