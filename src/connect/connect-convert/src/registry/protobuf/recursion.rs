//! Message types that contain themselves, such as `google.protobuf.Struct`.
//!
//! Connect's schemas are finite trees, so such a type has no one schema. Each record gets a schema
//! that goes as deep as the record does.

use std::collections::{BTreeMap, BTreeSet};

use milena_connect_api::Result;
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor, Value as Proto};

use crate::MAX_DEPTH;
use crate::model::refuse;

/// The number of the field `value` in the entry of a map.
const MAP_VALUE: u32 = 2;

/// The full names of the types in `message` that would never end if they were written out: those
/// that contain themselves, and those that contain such a type.
pub fn recursive_types(message: &MessageDescriptor) -> Result<BTreeSet<String>> {
    let mut is_recursive = BTreeMap::new();
    visit(message, &mut is_recursive, 0)?;

    is_recursive.retain(|_, is_recursive| *is_recursive);
    Ok(is_recursive.into_keys().collect())
}

/// Returns whether `message` is recursive, and notes that in `known` for each type that it meets.
fn visit(
    message: &MessageDescriptor,
    known: &mut BTreeMap<String, bool>,
    depth: usize,
) -> Result<bool> {
    if let Some(is_recursive) = known.get(message.full_name()) {
        return Ok(*is_recursive);
    }
    if depth > MAX_DEPTH {
        refuse!("the schema is nested deeper than {MAX_DEPTH} levels");
    }

    // A field that leads back here while this type is open has closed a cycle.
    known.insert(message.full_name().to_owned(), true);
    let mut is_recursive = false;
    for field in message.fields() {
        if let Kind::Message(inner) = field.kind() {
            is_recursive |= visit(&inner, known, depth + 1)?;
        }
    }
    known.insert(message.full_name().to_owned(), is_recursive);
    Ok(is_recursive)
}

/// Where a record has messages, as a tree of field numbers. The items of a list or a map share one
/// branch.
#[derive(Default, PartialEq)]
pub struct Outline(BTreeMap<u32, Outline>);

impl Outline {
    pub fn of(message: &DynamicMessage) -> Outline {
        let mut outline = Outline::default();
        outline.add_message(message);
        outline
    }

    /// `None` if the record has no message in that field.
    pub fn field(&self, number: u32) -> Option<&Outline> {
        self.0.get(&number)
    }

    fn add_message(&mut self, message: &DynamicMessage) {
        for (field, value) in message.fields() {
            self.add_field(field.number(), value);
        }
    }

    fn add_field(&mut self, number: u32, value: &Proto) {
        match value {
            Proto::Message(message) => self.0.entry(number).or_default().add_message(message),
            Proto::List(items) => {
                for item in items {
                    self.add_field(number, item);
                }
            }
            Proto::Map(entries) => {
                let entry = self.0.entry(number).or_default();
                for value in entries.values() {
                    entry.add_field(MAP_VALUE, value);
                }
            }
            _ => {}
        }
    }
}
