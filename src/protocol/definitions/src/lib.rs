//! Parses Kafka's message definitions, which are JSON files. Missing parts get the same defaults as
//! in Kafka's own parser.
#![allow(
    missing_docs,
    reason = "fields and types have the names that they have in the definitions"
)]

use serde_json::Value;

/// The most structs within structs. The generated decoders call a function for each nested struct,
/// so this limits the stack that any input can use. Kafka's definitions need 6.
const DEPTH_MAX: usize = 8;

/// A range of versions. Without an upper end, `high` is `i16::MAX`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Versions {
    pub low: i16,
    pub high: i16,
}

impl Versions {
    pub const NONE: Versions = Versions { low: 0, high: -1 };

    /// Parses `none`, `3`, `3+` or `3-5`.
    pub fn parse(text: &str) -> Result<Versions, String> {
        let number = |part: &str| {
            part.parse::<i16>()
                .map_err(|_| format!("`{text}` is not a range of versions"))
        };
        if text == "none" {
            return Ok(Versions::NONE);
        }

        if let Some(low) = text.strip_suffix('+') {
            return Ok(Versions {
                low: number(low)?,
                high: i16::MAX,
            });
        }

        match text.split_once('-') {
            Some((low, high)) => Ok(Versions {
                low: number(low)?,
                high: number(high)?,
            }),
            None => Ok(Versions {
                low: number(text)?,
                high: number(text)?,
            }),
        }
    }

    pub fn is_empty(self) -> bool {
        self.low > self.high
    }

    /// The versions that are in both ranges.
    pub fn and(self, other: Versions) -> Versions {
        let both = Versions {
            low: self.low.max(other.low),
            high: self.high.min(other.high),
        };

        if both.is_empty() {
            Versions::NONE
        } else {
            both
        }
    }

    /// Whether all versions of `other` are in this range.
    pub fn covers(self, other: Versions) -> bool {
        other.is_empty() || self.low <= other.low && other.high <= self.high
    }
}

/// The type of a field.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Type {
    Bool,
    Int8,
    Int16,
    Uint16,
    Int32,
    Uint32,
    Int64,
    Float64,
    Uuid,
    String,
    Bytes,
    Records,
    Struct(String),
    Array(Box<Type>),
}

impl Type {
    fn parse(text: &str) -> Type {
        if let Some(element) = text.strip_prefix("[]") {
            return Type::Array(Box::new(Type::parse(element)));
        }

        match text {
            "bool" => Type::Bool,
            "int8" => Type::Int8,
            "int16" => Type::Int16,
            "uint16" => Type::Uint16,
            "int32" => Type::Int32,
            "uint32" => Type::Uint32,
            "int64" => Type::Int64,
            "float64" => Type::Float64,
            "uuid" => Type::Uuid,
            "string" => Type::String,
            "bytes" => Type::Bytes,
            "records" => Type::Records,
            name => Type::Struct(name.to_owned()),
        }
    }

    /// The struct of this type, or of the elements if it is an array.
    pub fn struct_name(&self) -> Option<&str> {
        match self {
            Type::Struct(name) => Some(name),
            Type::Array(element) => element.struct_name(),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Field {
    pub name: String,
    pub kind: Type,
    pub versions: Versions,
    pub nullable: Versions,
    pub tagged: Versions,
    pub tag: u32,
    pub flexible: Option<Versions>,
    pub ignorable: bool,
    /// The default in the file; empty if there is none.
    pub default: String,
    pub about: String,
    pub fields: Vec<Field>,
}

#[derive(Clone, Debug)]
pub struct Struct {
    pub name: String,
    pub about: String,
    /// The versions of the message in which the struct can occur.
    pub versions: Versions,
    pub fields: Vec<Field>,
}

#[derive(Clone, Debug)]
pub struct Message {
    pub name: String,
    /// The `type` in the file: request, response, header, data, metadata, coordinator-key or
    /// coordinator-value.
    pub role: String,
    pub key: Option<i16>,
    pub listeners: Vec<String>,
    pub versions: Versions,
    pub flexible: Versions,
    pub latest_is_unstable: bool,
    /// The message itself, then all structs in it, in the order of the file.
    pub structs: Vec<Struct>,
}

impl Message {
    /// Parses a definition. `None` if Kafka has removed the message: it has no valid versions.
    pub fn parse(text: &str) -> Result<Option<Message>, String> {
        let json: Value =
            serde_json::from_str(&without_comments(text)).map_err(|error| error.to_string())?;
        let name = string(&json, "name").ok_or("no name")?;
        let versions = Versions::parse(&string(&json, "validVersions").ok_or("no validVersions")?)?;
        if versions.is_empty() {
            return Ok(None);
        }

        let flexible = string(&json, "flexibleVersions").ok_or("no flexibleVersions")?;
        let mut message = Message {
            role: string(&json, "type").ok_or("no type")?,
            key: json["apiKey"].as_i64().map(|key| key as i16),
            listeners: items(&json, "listeners")
                .iter()
                .filter_map(|item| item.as_str().map(Into::into))
                .collect(),
            versions,
            flexible: Versions::parse(&flexible)?,
            latest_is_unstable: json["latestVersionUnstable"].as_bool().unwrap_or(false),
            structs: Vec::new(),
            name,
        };

        let top = Struct {
            name: message.name.clone(),
            about: String::new(),
            versions,
            fields: parse_fields(&json)?,
        };

        let mut common = Vec::new();
        for item in items(&json, "commonStructs") {
            let stated = string(item, "versions").ok_or("a common struct without versions")?;
            let stated = Versions::parse(&stated)?;
            common.push(Struct {
                name: string(item, "name").ok_or("a common struct without name")?,
                about: String::new(),
                versions: versions.and(stated),
                fields: parse_fields(item)?,
            });
        }

        message.add(top);
        for common_struct in common {
            message.add(common_struct);
        }

        message.depth()?;
        Ok(Some(message))
    }

    /// The number of nested structs, including the message. A struct that contains itself is an
    /// error, since input could then choose the depth of the recursion.
    pub fn depth(&self) -> Result<usize, String> {
        self.depth_from(&self.structs[0], 1)
    }

    fn depth_from(&self, from: &Struct, depth: usize) -> Result<usize, String> {
        if depth > DEPTH_MAX {
            return Err(format!(
                "{} is nested more than {DEPTH_MAX} levels deep, or contains itself",
                from.name
            ));
        }

        let mut deepest = depth;
        for field in &from.fields {
            if let Some(name) = field.kind.struct_name()
                && let Some(inner) = self.structs.iter().find(|known| known.name == name)
            {
                deepest = deepest.max(self.depth_from(inner, depth + 1)?);
            }
        }
        Ok(deepest)
    }

    /// Adds a struct and the structs that are declared in its fields.
    fn add(&mut self, new: Struct) {
        let mut declared = Vec::new();
        for field in &new.fields {
            if !field.fields.is_empty()
                && let Some(name) = field.kind.struct_name()
            {
                declared.push(Struct {
                    name: name.to_owned(),
                    about: field.about.clone(),
                    versions: new.versions.and(field.versions),
                    fields: field.fields.clone(),
                });
            }
        }

        self.structs.push(new);
        for inner in declared {
            self.add(inner);
        }
    }
}

fn parse_fields(json: &Value) -> Result<Vec<Field>, String> {
    items(json, "fields").iter().map(parse_field).collect()
}

fn parse_field(json: &Value) -> Result<Field, String> {
    let name = string(json, "name").ok_or("a field without name")?;
    let range = |key: &str| {
        string(json, key)
            .map(|text| Versions::parse(&text))
            .transpose()
    };
    let tagged = range("taggedVersions")?.unwrap_or(Versions::NONE);

    // a field without `versions` exists in the versions in which it is tagged
    let versions = match range("versions")? {
        Some(versions) => versions,
        None if tagged.is_empty() => return Err(format!("{name} has no versions")),
        None => tagged,
    };

    let tag = json["tag"].as_u64();
    if tag.is_none() != tagged.is_empty() || !versions.covers(tagged) {
        return Err(format!(
            "{name}: tag and taggedVersions contradict each other"
        ));
    }

    // the JSON value `null` means no default; the text "null" means that the default is null
    let default = match &json["default"] {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let kind = Type::parse(&string(json, "type").ok_or("a field without type")?);
    if kind == Type::Records && !tagged.is_empty() {
        return Err(format!("{name}: records cannot be tagged"));
    }

    Ok(Field {
        kind,
        versions,
        nullable: range("nullableVersions")?.unwrap_or(Versions::NONE),
        tagged,
        tag: tag.unwrap_or(0) as u32,
        flexible: range("flexibleVersions")?,
        ignorable: json["ignorable"].as_bool().unwrap_or(false),
        default,
        about: string(json, "about").unwrap_or_default(),
        fields: parse_fields(json)?,
        name,
    })
}

fn string(json: &Value, key: &str) -> Option<String> {
    json[key].as_str().map(|text| text.trim().to_owned())
}

fn items<'a>(json: &'a Value, key: &str) -> &'a [Value] {
    json[key].as_array().map(Vec::as_slice).unwrap_or(&[])
}

/// Removes `//` comments, except inside strings.
fn without_comments(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for line in text.lines() {
        let mut in_string = false;
        let mut escaped = false;
        let mut end = line.len();
        for (position, character) in line.char_indices() {
            match character {
                _ if escaped => escaped = false,
                '\\' if in_string => escaped = true,
                '"' => in_string = !in_string,
                '/' if !in_string && line[position..].starts_with("//") => {
                    end = position;
                    break;
                }
                _ => {}
            }
        }

        plain.push_str(&line[..end]);
        plain.push('\n');
    }

    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(element: &str, fields: &str) -> Result<Option<Message>, String> {
        Message::parse(&format!(
            r#"{{ "name": "M", "type": "data", "validVersions": "0", "flexibleVersions": "none", "fields": [
                {{ "name": "Ones", "type": "[]One", "versions": "0+", "fields": [
                    {{ "name": "Twos", "type": "[]{element}", "versions": "0+" {fields} }} ] }} ] }}"#
        ))
    }

    #[test]
    fn a_struct_that_contains_itself_is_refused() {
        let leaf = r#", "fields": [{ "name": "Leaf", "type": "int8", "versions": "0+" }]"#;
        let plain = message("Two", leaf)
            .expect("a valid definition")
            .expect("it has a version");
        assert_eq!(plain.depth(), Ok(3));

        for itself in ["One", "M"] {
            let refused = message(itself, "").expect_err("the depth has no limit");
            assert!(refused.contains("contains itself"), "{refused}");
        }
    }
}
