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
    /// Messages and enums.
    pub const FILE_TYPES: [i32; 2] = [4, 5];
    pub const NESTED_TYPES: [i32; 2] = [3, 4];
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
        printer
            .starts
            .entry(&location.path)
            .or_default()
            .extend(location.span.get(..2));
    }

    printer
        .starts
        .values_mut()
        .for_each(|starts| starts.sort_unstable());

    let mut text = match file.syntax() {
        "" | "proto2" if style == Style::Normalized => String::new(),
        "" if printer.starts.contains_key(&[tag::SYNTAX][..]) => "syntax = \"proto2\";\n".into(),
        "" => String::new(),
        syntax => format!("syntax = {};\n", quote(syntax.as_bytes())),
    };
    if !file.package().is_empty() {
        text += &format!("package {};\n", file.package());
    }

    let mut messages = messages(&file.message_type, &[], tag::FILE_TYPES[0]);
    let extends = printer.extends(&file.extension, &mut messages)?;
    let sections = [
        printer.imports(file),
        printer.statements(options!(file))?,
        printer.types(messages, &file.enum_type, &[tag::FILE_TYPES[1]])?,
        extends,
        file.service
            .iter()
            .map(|service| printer.service(service))
            .collect::<Result<_>>()?,
    ];

    text.extend(
        sections
            .iter()
            .filter(|section| !section.is_empty())
            .flat_map(|section| ["\n", section]),
    );
    Ok(text)
}

fn messages<'a>(list: &'a [DescriptorProto], path: &[i32], tag: i32) -> Messages<'a> {
    (0..)
        .zip(list)
        .map(|(index, message)| (message.name(), ([path, &[tag, index]].concat(), message)))
        .collect()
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
    match last {
        _ if last == first => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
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
    let previous = [' '].into_iter().chain(name.chars());
    let letters = name
        .chars()
        .zip(previous)
        .filter(|(letter, _)| *letter != '_');

    letters
        .map(|(letter, previous)| {
            if previous == '_' {
                letter.to_ascii_uppercase()
            } else {
                letter
            }
        })
        .collect()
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

        let modifier = |index| {
            if public.contains(index) {
                "public "
            } else {
                ""
            }
        };

        imports
            .iter()
            .map(|(index, name)| format!("import {}{};\n", modifier(index), quote(name.as_bytes())))
            .collect()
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
        Ok(self
            .assignments(options, Vec::new())?
            .iter()
            .flat_map(|option| ["option ", option, ";\n"])
            .collect())
    }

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
        let messages: BTreeMap<_, _> = messages.into_values().collect();
        let messages = messages.iter().map(|(path, message)| {
            self.message(&format!("message {}", message.name()), message, path)
        });
        messages
            .chain(
                (0..)
                    .zip(enums)
                    .map(|(index, of)| self.enumeration(of, &[enums_path, &[index]].concat())),
            )
            .collect()
    }

    fn message(&self, head: &str, message: &DescriptorProto, path: &[i32]) -> Result<String> {
        let mut nested = messages(&message.nested_type, path, tag::NESTED_TYPES[0]);
        let mut fields = String::new();
        let mut groups = String::new();
        let mut members = BTreeMap::new();
        for field in self.ordered(&message.field, |field| field.number) {
            let section = match field.oneof_index.filter(|_| !field.proto3_optional()) {
                Some(index) => {
                    &mut members
                        .entry(index)
                        .or_insert((field.number, String::new()))
                        .1
                }
                None if field.r#type() == Type::Group => &mut groups,
                None => &mut fields,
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

            oneofs += &block(
                &format!("oneof {}", oneof.name()),
                &[self.statements(options!(oneof))?, fields],
            );
        }

        let mut extensions = String::new();
        let ranges = message
            .extension_range
            .iter()
            .filter(|_| self.style != Style::WithoutExtensions);

        for numbers in self.ordered(ranges, |numbers| numbers.start) {
            let options = self.suffix(options!(numbers), Vec::new())?;
            extensions += &format!(
                "extensions {}{options};\n",
                range(
                    numbers.start(),
                    numbers.end().saturating_sub(1),
                    MAX_FIELD_NUMBER
                )
            );
        }

        let reserved = self.ordered(&message.reserved_range, |numbers| numbers.start);
        let reserved = reserved.iter().map(|numbers| {
            range(
                numbers.start(),
                numbers.end().saturating_sub(1),
                MAX_FIELD_NUMBER,
            )
        });

        let sections = [
            self.reserved(
                reserved.collect(),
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
            self.types(
                nested,
                &message.enum_type,
                &[path, &[tag::NESTED_TYPES[1]]].concat(),
            )?,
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
                let start = self
                    .statement_start(&[path, &[tag, index]].concat())
                    .filter(|_| self.style != Style::Normalized);
                statements
                    .entry(start.unwrap_or_else(|| vec![tag, index]))
                    .or_default()
                    .push(item);
            }
        }

        statements
            .values()
            .map(|items| format!("reserved {};\n", items.join(", ")))
            .collect()
    }

    fn statement_start(&self, item: &[i32]) -> Option<Vec<i32>> {
        let own = self.starts.get(item)?.first()?;
        let statements = self.starts.get(item.split_last()?.1)?;
        statements[..statements.partition_point(|start| start <= own)]
            .last()
            .map(|start| start.to_vec())
    }

    fn field(&self, field: &FieldDescriptorProto, nested: &mut Messages) -> Result<String> {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional
                if field.proto3_optional() || !(self.proto3 || field.oneof_index.is_some()) =>
            {
                "optional "
            }
            Label::Optional => "",
        };

        let default =
            field
                .default_value
                .as_ref()
                .filter(|_| !self.proto3)
                .map(|value| match field.r#type() {
                    Type::String => format!("default = {}", quote(value.as_bytes())),
                    Type::Bytes => format!("default = \"{value}\""),
                    // Digits alone would be read as an integer, which has only 64 bits.
                    Type::Float | Type::Double if field.type_name.is_none() && value.len() > 18 => {
                        format!(
                            "default = {}",
                            value
                                .parse()
                                .map_or(value.clone(), |number: f64| format!("{number:?}"))
                        )
                    }
                    _ => format!("default = {value}"),
                });

        let json_name = (field.json_name.as_ref())
            .filter(|name| !name.is_empty() && field.extendee().is_empty())
            .filter(|name| {
                self.style != Style::Normalized || **name != default_json_name(field.name())
            })
            .map(|name| format!("json_name = {}", quote(name.as_bytes())));

        let tail = format!(
            "= {}{}",
            field.number(),
            self.suffix(
                options!(field),
                default.into_iter().chain(json_name).collect()
            )?
        );

        let local = field.type_name().rsplit('.').next().unwrap_or_default();
        if field.r#type() == Type::Group
            && let Some((path, group)) = nested.remove(local)
        {
            return self.message(&format!("{label}group {local} {tail}"), group, &path);
        }

        if (field.r#type(), field.label()) == (Type::Message, Label::Repeated)
            && let Some(&(_, entry)) = nested.get(local)
            && entry
                .options
                .as_ref()
                .is_some_and(|options| options.map_entry())
            && let [Some(key), Some(value)] =
                [1, 2].map(|number| entry.field.iter().find(|field| field.number() == number))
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
        let mut text = String::new();
        for run in fields
            .chunk_by(|a, b| a.extendee == b.extendee)
            .filter(|_| self.style != Style::WithoutExtensions)
        {
            let fields = self
                .ordered(run, |field| field.number)
                .into_iter()
                .map(|field| self.field(field, nested));
            text += &block(
                &format!("extend {}", run[0].extendee()),
                &[fields.collect::<Result<_>>()?],
            );
        }

        Ok(text)
    }

    fn enumeration(&self, of: &EnumDescriptorProto, path: &[i32]) -> Result<String> {
        let reserved = self.ordered(&of.reserved_range, |numbers| numbers.start);
        let reserved = reserved
            .iter()
            .map(|numbers| range(numbers.start(), numbers.end(), i32::MAX))
            .collect();
        let mut body = self.reserved(reserved, &of.reserved_name, path, tag::ENUM_RESERVED)
            + &self.statements(options!(of))?;

        // In proto3, zero must stay before negative values.
        for value in self.ordered(&of.value, |value| {
            (
                self.proto3 && value.number() != 0,
                value.number,
                value.name.clone(),
            )
        }) {
            body += &format!(
                "{} = {}{};\n",
                value.name(),
                value.number(),
                self.suffix(options!(value), Vec::new())?
            );
        }

        Ok(block(&format!("enum {}", of.name()), &[body]))
    }

    fn service(&self, service: &ServiceDescriptorProto) -> Result<String> {
        let side = |streaming, name| format!("({}{name})", if streaming { "stream " } else { "" });
        let mut methods = String::new();
        for method in &service.method {
            let input = side(method.client_streaming(), method.input_type());
            let output = side(method.server_streaming(), method.output_type());
            let head = format!("rpc {} {input} returns {output}", method.name());
            let options = self.statements(options!(method))?;
            methods += &format!(
                "{};\n",
                if options.is_empty() {
                    head
                } else {
                    block(&head, &[options])
                }
                .trim_end()
            );
        }

        Ok(block(
            &format!("service {}", service.name()),
            &[self.statements(options!(service))?, methods],
        ))
    }
}
