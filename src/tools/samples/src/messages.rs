//! Writes random messages directly from Kafka's JSON definitions, for any message at any version.
//! It shares only the parser of the definitions with the code generator.

#![allow(
    clippy::disallowed_methods,
    reason = "a test reads the definitions from files"
)]

use std::collections::BTreeMap;
use std::path::Path;

use milena_definitions::{Field, Message, Struct, Type, Versions};
use milena_machine::{Rng, SplitMix64};

/// Reads every definition that is in use, by name.
pub fn definitions() -> BTreeMap<String, Message> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../protocol/wire/schema");
    let mut found = BTreeMap::new();
    for folder in std::fs::read_dir(root).expect("schema") {
        for file in std::fs::read_dir(folder.expect("folder").path()).expect("files") {
            let text = std::fs::read_to_string(file.expect("file").path()).expect("text");
            if let Some(message) = Message::parse(&text).expect("a definition") {
                found.insert(message.name.clone(), message);
            }
        }
    }

    found
}

/// Random choices that follow from a seed.
pub struct Random(SplitMix64);

impl Random {
    /// The same seed gives the same choices.
    pub fn new(seed: u64) -> Random {
        Random(SplitMix64::new(seed))
    }

    fn next(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number below `end`.
    pub fn below(&mut self, end: usize) -> usize {
        (self.next() % end as u64) as usize
    }

    /// True once in `count` calls, on average.
    pub fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}

/// Makes one to four small changes that often reveal errors: flipped bits, extreme values,
/// truncation and insertion.
pub fn mutate(random: &mut Random, bytes: &mut Vec<u8>) {
    for _ in 0..1 + random.below(4) {
        if bytes.is_empty() {
            bytes.extend([0xff; 5]);
            return;
        }

        let position = random.below(bytes.len());
        match random.below(6) {
            0 => bytes[position] ^= 1 << random.below(8),
            1 => bytes[position] = [0, 1, 0x7f, 0x80, 0xff][random.below(5)],
            2 => bytes.truncate(position),
            3 => drop(bytes.splice(position..position, [0xff, 0xff, 0xff, 0xff, 0x0f])),
            4 => drop(bytes.remove(position)),
            _ => bytes[position] = random.next() as u8,
        }
    }
}

fn varint(out: &mut Vec<u8>, mut value: u32) {
    while value >= 128 {
        out.push((value % 128) as u8 + 128);
        value /= 128;
    }
    out.push(value as u8);
}

fn has(versions: Versions, version: i16) -> bool {
    versions.low <= version && version <= versions.high
}

/// Writes a random valid message at `version`, as Kafka would encode it.
pub fn random_bytes(random: &mut Random, message: &Message, version: i16) -> Vec<u8> {
    write_message(random, message, version, false)
}

/// Writes a message at `version` that needs much more memory than it has bytes: many small structs,
/// array lengths just above a power of two, empty unknown tags everywhere, invalid UTF-8, and no
/// null values.
pub fn expensive_bytes(random: &mut Random, message: &Message, version: i16) -> Vec<u8> {
    write_message(random, message, version, true)
}

fn write_message(
    random: &mut Random,
    message: &Message,
    version: i16,
    is_expensive: bool,
) -> Vec<u8> {
    let mut writer = Writer {
        message,
        version,
        random,
        is_expensive,
    };
    let mut out = Vec::new();
    writer.structure(&mut out, &message.structs[0]);
    out
}

/// Above this size, expensive messages get no more long arrays.
const EXPENSIVE_BYTES: usize = 1_000;

struct Writer<'a> {
    message: &'a Message,
    version: i16,
    random: &'a mut Random,
    is_expensive: bool,
}

impl<'a> Writer<'a> {
    fn named(&self, name: &str) -> &'a Struct {
        self.message
            .structs
            .iter()
            .find(|structure| structure.name == name)
            .expect("a struct of the message")
    }

    fn flexible(&self) -> bool {
        has(self.message.flexible, self.version)
    }

    fn compact(&self, field: &Field) -> bool {
        let flexible = field.flexible.unwrap_or(self.message.flexible);
        has(flexible, self.version)
    }

    fn structure(&mut self, out: &mut Vec<u8>, structure: &Struct) {
        for field in &structure.fields {
            if has(field.versions, self.version) && !has(field.tagged, self.version) {
                self.value(out, field);
            }
        }

        if !self.flexible() {
            return;
        }

        let mut tags = BTreeMap::new();
        let mut taken = Vec::new();
        for field in structure
            .fields
            .iter()
            .filter(|field| !field.tagged.is_empty())
        {
            taken.push(field.tag);
            if !has(field.tagged, self.version) {
                continue;
            }
            if !self.is_expensive && self.random.one_in(2) {
                continue;
            }

            let mut bytes = Vec::new();
            let mut default = Vec::new();
            self.value(&mut bytes, field);
            self.default(&mut default, field);
            if bytes != default {
                tags.insert(field.tag, bytes);
            }
        }

        // Add tags that the definition does not know.
        if self.is_expensive {
            let count = [0, 1, 5][self.random.below(3)];
            let free = (0..).filter(|tag| !taken.contains(tag));
            tags.extend(free.take(count).map(|tag| (tag, Vec::new())));
        }

        while !self.is_expensive && self.random.one_in(6) {
            let tag = if self.random.one_in(3) {
                self.random.next() as u32 >> 1
            } else {
                self.random.below(12) as u32
            };

            if !taken.contains(&tag) {
                let length = if self.random.one_in(9) {
                    200
                } else {
                    self.random.below(6)
                };
                tags.insert(tag, (0..length).map(|_| self.random.next() as u8).collect());
            }
        }

        varint(out, tags.len() as u32);
        for (tag, bytes) in tags {
            varint(out, tag);
            varint(out, bytes.len() as u32);
            out.extend(bytes);
        }
    }

    fn value(&mut self, out: &mut Vec<u8>, field: &Field) {
        let nullable = has(field.nullable, self.version);
        let null = nullable && !self.is_expensive && self.random.one_in(4);
        let compact = self.compact(field);

        match &field.kind {
            Type::Struct(name) => {
                if nullable {
                    out.push(self.null_marker(field, null));
                }
                if !null {
                    self.structure(out, self.named(name));
                }
            }
            Type::Array(element) => {
                let mut count = if self.random.one_in(20) {
                    150
                } else {
                    self.random.below(4)
                };
                if self.is_expensive {
                    count = self.expensive_count(out.len());
                } else if element.struct_name().is_some() {
                    // Long arrays of structs would be too slow.
                    count = count.min(4);
                }

                if null {
                    length(out, compact, false, None);
                    return;
                }
                length(out, compact, false, Some(count));
                for _ in 0..count {
                    self.element(out, element, compact);
                }
            }
            kind if null => length(out, compact, *kind == Type::String, None),
            kind => self.element(out, kind, compact),
        }
    }

    fn expensive_count(&mut self, written: usize) -> usize {
        let many = [1, 5, 33, 65, 129, 513, 1_025, 2_049][self.random.below(8)];
        if written < EXPENSIVE_BYTES { many } else { 1 }
    }

    /// The marker before a nullable struct: a varint in tagged fields, otherwise a signed byte.
    fn null_marker(&self, field: &Field, null: bool) -> u8 {
        match (null, has(field.tagged, self.version)) {
            (false, _) => 1,
            (true, true) => 0,
            (true, false) => 0xff,
        }
    }

    fn element(&mut self, out: &mut Vec<u8>, kind: &Type, compact: bool) {
        let bits = match self.random.below(4) {
            0 => 0,
            1 => u64::MAX,
            _ => self.random.next(),
        };

        match kind {
            Type::Bool => out.push((bits & 1) as u8),
            Type::Int8 => out.push(bits as u8),
            Type::Int16 | Type::Uint16 => out.extend(&bits.to_be_bytes()[6..]),
            Type::Int32 | Type::Uint32 => out.extend(&bits.to_be_bytes()[4..]),
            Type::Int64 => out.extend(bits.to_be_bytes()),
            Type::Float64 => out.extend((bits as i64 as f64 / 8.0).to_be_bytes()),
            Type::Uuid => {
                out.extend(bits.to_be_bytes());
                out.extend(self.random.next().to_be_bytes());
            }
            Type::String if self.is_expensive => {
                // the length in memory always differs: 7 of these bytes become 15
                let text: &[u8] =
                    [&b"\xff\xff\xff\xffaaa"[..], b"\xf0\x90\x80", b""][self.random.below(3)];
                length(out, compact, true, Some(text.len()));
                out.extend(text);
            }
            Type::String => {
                let count = if self.random.one_in(20) {
                    140
                } else {
                    self.random.below(9)
                };
                let text: String = (0..count)
                    .map(|_| ['a', 'z', '-', 'ü', '水', '🦀'][self.random.below(6)])
                    .collect();
                length(out, compact, true, Some(text.len()));
                out.extend(text.as_bytes());
            }
            Type::Bytes | Type::Records => {
                let count = if self.random.one_in(8) {
                    600
                } else {
                    self.random.below(9)
                };
                length(out, compact, false, Some(count));
                out.extend((0..count).map(|_| self.random.next() as u8));
            }
            Type::Struct(name) => self.structure(out, self.named(name)),
            Type::Array(_) => panic!("no definition has arrays of arrays"),
        }
    }

    /// The bytes of the field's default value, because tagged fields with their default value are
    /// left out.
    fn default(&mut self, out: &mut Vec<u8>, field: &Field) {
        let compact = self.compact(field);
        let null = field.default == "null";

        let number = || -> i64 {
            match field.default.strip_prefix("0x") {
                _ if field.default.is_empty() => 0,
                Some(hex) => i64::from_str_radix(hex, 16).expect("a number"),
                None => field.default.parse().expect("a number"),
            }
        };

        match &field.kind {
            Type::Bool => out.push(u8::from(field.default == "true")),
            Type::Int8 => out.push(number() as u8),
            Type::Int16 | Type::Uint16 => out.extend((number() as i16).to_be_bytes()),
            Type::Int32 | Type::Uint32 => out.extend((number() as i32).to_be_bytes()),
            Type::Int64 => out.extend(number().to_be_bytes()),
            Type::Float64 => out.extend(0f64.to_be_bytes()),
            Type::Uuid => out.extend([0; 16]),
            Type::Struct(name) => {
                if has(field.nullable, self.version) {
                    out.push(self.null_marker(field, null));
                }
                if null {
                    return;
                }

                for inner in &self.named(name).fields {
                    if has(inner.versions, self.version) && !has(inner.tagged, self.version) {
                        self.default(out, inner);
                    }
                }

                if self.flexible() {
                    out.push(0);
                }
            }
            kind => {
                assert!(
                    null || field.default.is_empty(),
                    "{}: this default value is not supported",
                    field.name
                );
                length(out, compact, *kind == Type::String, (!null).then_some(0));
            }
        }
    }
}

/// Writes a length, or null for `None`. Unless it is `compact`, it has 16 bits if it is `short`,
/// and otherwise 32.
fn length(out: &mut Vec<u8>, compact: bool, short: bool, length: Option<usize>) {
    if compact {
        varint(out, length.map_or(0, |length| length as u32 + 1));
    } else if short {
        out.extend(length.map_or(-1, |length| length as i16).to_be_bytes());
    } else {
        out.extend(length.map_or(-1, |length| length as i32).to_be_bytes());
    }
}
