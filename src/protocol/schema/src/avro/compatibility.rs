//! Avro's rules of schema resolution, with the verdicts of Java's `SchemaCompatibility`.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{Avro, Field, Kind, Type, TypeId, split_name};
use crate::comparison::{Comparison, Rules};
use crate::error::excerpt;

pub(crate) struct AvroRules<'a> {
    pub reader: &'a Avro,
    pub writer: &'a Avro,
}

/// A type of the reader and one of the writer.
type Pair = (TypeId, TypeId);

impl Rules for AvroRules<'_> {
    type Pair = Pair;

    fn judge(&self, &(reader_id, writer_id): &Pair, out: &mut Comparison<Pair>) {
        let reader = &self.reader.types[reader_id];
        let writer = &self.writer.types[writer_id];
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                for branch in branches {
                    out.require("", (reader_id, *branch));
                }
            }
            (Kind::Union(branches), _) => self.union(branches, writer_id, out),
            (Kind::Array(reader), Kind::Array(writer)) => {
                _ = out.require("items", (*reader, *writer))
            }
            (Kind::Map(reader), Kind::Map(writer)) => _ = out.require("values", (*reader, *writer)),
            _ if kinds_match(reader, writer) => same_kind(reader, writer, out),
            _ => out.refuse(
                "",
                "TYPE_MISMATCH",
                format!(
                    "the reader expects {} but the writer writes {}",
                    describe(reader),
                    describe(writer)
                ),
                [
                    "Keep the type, or use a union of the old and the new type",
                    "Keep the type, and add a new field for the new type",
                ],
            ),
        }
    }
}

impl AvroRules<'_> {
    fn union(&self, branches: &[TypeId], writer_id: TypeId, out: &mut Comparison<Pair>) {
        let writer = &self.writer.types[writer_id];
        let mut closest = None;
        for branch in branches {
            let reader = &self.reader.types[*branch];
            out.spend(1 + reader.aliases.len());

            if kinds_match(reader, writer) && names_match(reader, writer) {
                if out.holds((*branch, writer_id)) {
                    return;
                }
                closest.get_or_insert(*branch);
            }
        }

        out.refuse(
            "",
            "MISSING_UNION_BRANCH",
            format!(
                "no branch of the reader's union can read the writer's {}",
                describe(writer)
            ),
            [
                "Keep a branch that reads it",
                "Write the new type in a new field",
            ],
        );

        if let Some(branch) = closest {
            out.require("", (branch, writer_id));
        }
    }
}

fn describe(avro_type: &Type) -> String {
    if avro_type.name.is_empty() {
        avro_type.kind.name().into()
    } else {
        format!("{} `{}`", avro_type.kind.name(), avro_type.name)
    }
}

pub(super) fn kinds_match(reader: &Type, writer: &Type) -> bool {
    match (&reader.kind, &writer.kind) {
        (Kind::Long, Kind::Int)
        | (Kind::Float, Kind::Int | Kind::Long)
        | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
        | (Kind::Bytes, Kind::String)
        | (Kind::String, Kind::Bytes) => true,
        (reader, writer) => reader.name() == writer.name(),
    }
}

pub(super) fn names_match(reader: &Type, writer: &Type) -> bool {
    let (_, reader_name) = split_name(&reader.name);
    let (_, writer_name) = split_name(&writer.name);
    reader_name == writer_name || reader.aliases.contains(&writer.name)
}

fn same_kind(reader: &Type, writer: &Type, out: &mut Comparison<Pair>) {
    out.spend(reader.aliases.len());
    if !names_match(reader, writer) {
        let problem = format!(
            "the reader calls the type `{}` and the writer `{}`",
            reader.name, writer.name
        );

        out.refuse(
            "",
            "NAME_MISMATCH",
            problem,
            [
                "Keep the name, or list the old full name in `aliases`",
                "Keep the name",
            ],
        );
    }

    match (&reader.kind, &writer.kind) {
        (Kind::Fixed(expected), Kind::Fixed(written)) if expected != written => {
            let problem =
                format!("the reader expects {expected} bytes but the writer writes {written}");
            out.refuse(
                "",
                "FIXED_SIZE_MISMATCH",
                problem,
                ["Keep the size, and add a new field for the new size"; 2],
            );
        }
        (
            Kind::Enum {
                symbols: known,
                default: None,
            },
            Kind::Enum {
                symbols: written, ..
            },
        ) => {
            out.spend(known.len() + written.len());
            let known: BTreeSet<_> = known.iter().collect();
            let missing: Vec<_> = written
                .iter()
                .filter(|symbol| !known.contains(symbol))
                .map(String::as_str)
                .collect();

            if !missing.is_empty() {
                out.refuse(
                    "",
                    "MISSING_ENUM_SYMBOLS",
                    format!(
                        "the reader's enum `{}` lacks {}",
                        reader.name,
                        excerpt(missing.join(", "))
                    ),
                    [
                        "Keep the symbols, or give the enum a `default`",
                        "Symbols can be added only if the readers' enum has a `default`",
                    ],
                );
            }
        }
        _ => fields(reader.fields(), writer.fields(), out),
    }
}

fn fields(expected: &[Field], written: &[Field], out: &mut Comparison<Pair>) {
    out.spend(written.len());
    let written: BTreeMap<_, _> = written
        .iter()
        .map(|field| (&field.name, field.of))
        .collect();

    for field in expected {
        let name = &field.name;
        out.spend(1 + field.aliases.len());
        let mut sources = [name]
            .into_iter()
            .chain(&field.aliases)
            .filter_map(|name| written.get(name));

        match (sources.next(), sources.next()) {
            (Some(source), None) => _ = out.require(name, (field.of, *source)),
            (Some(_), Some(_)) => out.refuse(
                name,
                "AMBIGUOUS_FIELD",
                format!(
                    "the name and the aliases of the reader's field `{name}` match more than \
                    once"
                ),
                [
                    "Remove the alias",
                    "Do not name a field like an alias of another field",
                ],
            ),
            (None, _) if field.default.is_some() => {}
            (None, _) => out.refuse(
                name,
                "READER_FIELD_MISSING_DEFAULT_VALUE",
                format!(
                    "the reader's field `{name}` has no default and the writer does not write \
                    it"
                ),
                [
                    "Give the field a `default`, or list its old name in `aliases` if it was \
                     renamed",
                    "Keep the field: only a field with a `default` can be removed",
                ],
            ),
        }
    }
}
