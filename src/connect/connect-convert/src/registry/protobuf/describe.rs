//! The Protobuf file of a Connect schema.

use std::collections::BTreeMap;

use milena_connect_api::{Config, Result, Schema, Type};

use super::{
    DATE, DECIMAL, ENUM, PRECISION, TAG, TIME, TIMESTAMP, TYPE, WRAPPERS, identifier, union_name,
};
use crate::model::{Logical, refuse, type_name};
use crate::registry::keys::SCRUB;
use crate::registry::symbols;

/// With these, the file is the one that Confluent's converter registers, and gets the same id.
const WRAPPER_OPTIONS: [&str; 7] = [
    r#"java_package = "com.google.protobuf""#,
    r#"java_outer_classname = "WrappersProto""#,
    "java_multiple_files = true",
    r#"go_package = "google.golang.org/protobuf/types/known/wrapperspb""#,
    "cc_enable_arenas = true",
    r#"objc_class_prefix = "GPB""#,
    r#"csharp_namespace = "Google.Protobuf.WellKnownTypes""#,
];

/// The text of the file, and the full name of the message.
pub fn describe(schema: &Schema, config: &Config) -> Result<(String, Option<String>)> {
    if !matches!(schema.kind, Type::Struct(_)) {
        return describe_wrapper(schema);
    }

    let mut file = File {
        scrubs: config.flag(SCRUB),
        marks_optional: config.flag("optional.for.nullables"),
        wraps_optional: config.flag("wrapper.for.nullables"),
        imports: Vec::new(),
        unnamed: 0,
    };

    // The package is the name without its last part. It ends with a dot, unless it is empty.
    let full_name = schema.written_name().unwrap_or("");
    let mut package = String::new();
    for part in full_name.rsplit('.').skip(1) {
        package = format!("{}.{package}", file.checked(part)?);
    }

    let name = file.simple_name(schema.written_name())?;
    let fields = schema
        .fields()
        .iter()
        .map(|field| (&*field.name, &*field.schema));
    let message = file.message(&name, fields, true)?;

    let mut text = "syntax = \"proto3\";\n".to_owned();
    if let Some(package) = package.strip_suffix('.') {
        text += &format!("package {package};\n");
    }
    for import in &file.imports {
        text += &format!("import \"{import}.proto\";\n");
    }
    text += &message;
    Ok((text, Some(package + &name)))
}

/// A primitive value is written as a message of `google/protobuf/wrappers.proto`.
fn describe_wrapper(schema: &Schema) -> Result<(String, Option<String>)> {
    let (Some(wrapper), None) = (scalar(schema).and_then(wrapper), Logical::of(schema)) else {
        refuse!("a Protobuf record must be a struct or a primitive value without a logical type");
    };

    let mut text = "syntax = \"proto3\";\npackage google.protobuf;\n".to_owned();
    for option in WRAPPER_OPTIONS {
        text += &format!("option {option};\n");
    }
    for (name, value_type) in WRAPPERS {
        text += &format!("message {name} {{ {value_type} value = 1; }}\n");
    }
    Ok((text, Some(wrapper)))
}

/// The name of the Protobuf type, unless that is a container.
fn scalar(schema: &Schema) -> Option<&str> {
    const KINDS: [&str; 8] = [
        "sint32", "sfixed32", "uint32", "fixed32", "uint64", "sint64", "fixed64", "sfixed64",
    ];

    let own = schema.parameter(TYPE).filter(|own| KINDS.contains(own));
    Some(match &schema.kind {
        Type::Int8 | Type::Int16 | Type::Int32 => own.unwrap_or("int32"),
        Type::Int64 => own.unwrap_or("int64"),
        Type::Float32 => "float",
        Type::Float64 => "double",
        Type::Boolean => "bool",
        Type::String | Type::Bytes => type_name(&schema.kind),
        _ => return None,
    })
}

/// The full name of the wrapper message for a scalar type.
fn wrapper(scalar: &str) -> Option<String> {
    let plain = scalar
        .replace("sfixed", "int")
        .replace("fixed", "uint")
        .replace("sint", "int");
    WRAPPERS
        .iter()
        .find(|(_, of)| *of == plain)
        .map(|(name, _)| format!("google.protobuf.{name}"))
}

struct File {
    scrubs: bool,
    marks_optional: bool,
    wraps_optional: bool,
    imports: Vec<&'static str>,
    unnamed: usize,
}

/// The types that a message declares.
#[derive(Default)]
struct Nested<'a> {
    text: String,
    names: BTreeMap<String, &'a Type>,
}

impl<'a> Nested<'a> {
    /// Records the type of `name`, and returns whether the name is new.
    fn define(&mut self, name: &str, kind: &'a Type) -> Result<bool> {
        match self.names.insert(name.to_owned(), kind) {
            Some(earlier) if earlier != kind => {
                refuse!("two different types have the name `{name}`")
            }
            earlier => Ok(earlier.is_none()),
        }
    }
}

impl File {
    /// Names become part of the file's text, so nothing else may pass.
    fn checked(&self, name: &str) -> Result<String> {
        let name = identifier(name, self.scrubs);
        let is_plain = name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let has_valid_start = name
            .bytes()
            .next()
            .is_some_and(|first| !first.is_ascii_digit());
        if !is_plain || !has_valid_start {
            refuse!("`{name}` is not a valid name in Protobuf; set `{SCRUB}`");
        }

        Ok(name.into_owned())
    }

    fn simple_name(&mut self, full: Option<&str>) -> Result<String> {
        match full.filter(|full| !full.is_empty()) {
            Some(full) => self.checked(full.rsplit('.').next().unwrap_or(full)),
            None => {
                self.unnamed += 1;
                Ok(format!("ConnectDefault{}", self.unnamed))
            }
        }
    }

    /// Notes that `file` must be imported, and returns `name`, which is a type in it.
    fn import(&mut self, file: &'static str, name: &str) -> String {
        if !self.imports.contains(&file) {
            self.imports.push(file);
        }
        name.to_owned()
    }

    /// The text of a message. `is_struct` is false for the entry of a map.
    fn message<'a>(
        &mut self,
        name: &str,
        fields: impl Iterator<Item = (&'a str, &'a Schema)>,
        is_struct: bool,
    ) -> Result<String> {
        let mut body = String::new();
        let mut nested = Nested::default();

        // A field that was read from Protobuf keeps its number. The others are counted from 1.
        let mut counted = 0;
        let mut tag = |schema: &Schema| {
            if is_struct
                && let Some(tag) = schema.parameter(TAG)
                && let Ok(tag) = tag.parse()
            {
                return tag;
            }
            counted += 1;
            counted
        };

        for (name, schema) in fields {
            let number = tag(schema);
            if let Some(union) = union_name(schema) {
                body += &format!("oneof {} {{\n", self.simple_name(Some(union))?);
                for field in schema.fields() {
                    let number = tag(&field.schema);
                    body += &self.field(&field.name, &field.schema, number, false, &mut nested)?;
                }
                body += "}\n";
            } else {
                let label = match schema.kind {
                    Type::Array(_) | Type::Map(..) => "repeated ",
                    _ if self.marks_optional && schema.optional && is_struct => "optional ",
                    _ => "",
                };
                body += label;
                body += &self.field(name, schema, number, self.wraps_optional, &mut nested)?;
            }
        }

        Ok(format!("message {name} {{\n{body}{}}}\n", nested.text))
    }

    fn field<'a>(
        &mut self,
        name: &str,
        schema: &'a Schema,
        tag: u32,
        wraps: bool,
        nested: &mut Nested<'a>,
    ) -> Result<String> {
        let name = self.checked(name)?;
        let schema = if let Type::Array(items) = &schema.kind {
            items
        } else {
            schema
        };

        let mut parameters = Vec::new();
        let field_type = match (Logical::of(schema), scalar(schema)) {
            (Some(Logical::Decimal(scale)), _) => {
                let precision = schema
                    .parameter(PRECISION)
                    .and_then(|precision| precision.parse::<i32>().ok());
                parameters.extend(precision.map(|precision| ("precision", precision.to_string())));
                parameters.push(("scale", scale.to_string()));
                self.import("confluent/type/decimal", DECIMAL)
            }
            (Some(Logical::Date), _) => self.import("google/type/date", DATE),
            (Some(Logical::Time), _) => self.import("google/type/timeofday", TIME),
            (Some(Logical::Timestamp), _) => self.import("google/protobuf/timestamp", TIMESTAMP),
            (None, Some(scalar)) if schema.parameter(ENUM).is_none() => {
                if matches!(schema.kind, Type::Int8 | Type::Int16) {
                    parameters.push(("connect.type", type_name(&schema.kind).to_owned()));
                }

                if wraps
                    && schema.optional
                    && let Some(wrapper) = wrapper(scalar)
                {
                    self.import("google/protobuf/wrappers", &wrapper)
                } else {
                    scalar.to_owned()
                }
            }
            _ => self.declare(&name, schema, nested)?,
        };

        let parameters: Vec<_> = parameters
            .iter()
            .map(|(key, value)| format!("{{ key: \"{key}\", value: \"{value}\" }}"))
            .collect();

        let options = if parameters.is_empty() {
            String::new()
        } else {
            format!(
                " [(confluent.field_meta) = {{ params: [{}] }}]",
                parameters.join(", ")
            )
        };
        Ok(format!("{field_type} {name} = {tag}{options};\n"))
    }

    /// Adds the message or enum of a field, and returns its name.
    fn declare<'a>(
        &mut self,
        field: &str,
        schema: &'a Schema,
        nested: &mut Nested<'a>,
    ) -> Result<String> {
        let mut name = self.simple_name(schema.parameter(ENUM).or(schema.name.as_deref()))?;

        // The entry of a map ends in `Entry`. A message must not have the name of its field.
        match &schema.kind {
            Type::Array(_) => refuse!("Protobuf has no type for the array of arrays `{field}`"),
            Type::Map(..) => {
                let capitalised =
                    |word: &str| word.get(..1).map(|first| first.to_uppercase() + &word[1..]);
                name = name.split('_').filter_map(capitalised).collect::<String>() + "Entry";
            }
            Type::Struct(_) if name == field => name += "Message",
            _ => {}
        }

        if !nested.define(&name, &schema.kind)? {
            return Ok(name);
        }

        let text = match &schema.kind {
            Type::Map(keys, values) => {
                let fields = [("key", &**keys), ("value", &**values)];
                self.message(&name, fields.into_iter(), false)?
            }
            Type::Struct(fields) => {
                let fields = fields.iter().map(|field| (&*field.name, &*field.schema));
                self.message(&name, fields, true)?
            }
            _ => {
                let mut values = String::new();
                for (symbol, number) in symbols(schema, ENUM) {
                    if let Ok(number) = number.parse::<i32>() {
                        values += &format!("{} = {number};\n", self.checked(symbol)?);
                    }
                }
                format!("enum {name} {{\n{values}}}\n")
            }
        };
        nested.text += &text;

        Ok(name)
    }
}
