//! Which changes to a Protobuf file keep its records readable, by Confluent's rules.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
};

use crate::comparison::{Comparison, Remedies, Rules};

const NEW_NUMBER: Remedies =
    ["Keep the field as it was, or reserve its number and add a field with a new one"; 2];

pub(crate) struct ProtobufRules<'a> {
    pub reader: &'a FileDescriptor,
    pub writer: &'a FileDescriptor,
}

/// The full names of a message of the reader and of the writer; `None` for the files.
type Pair = Option<(String, String)>;

fn pair(reader: &MessageDescriptor, writer: &MessageDescriptor) -> Pair {
    Some((reader.full_name().into(), writer.full_name().into()))
}

impl Rules for ProtobufRules<'_> {
    type Pair = Pair;

    fn judge(&self, pair: &Pair, out: &mut Comparison<Pair>) {
        let Some((reader, writer)) = pair else {
            let expected = self.reader.package_name();
            let written = self.writer.package_name();
            if expected != written {
                let problem =
                    format!("the reader's package is `{expected}` and the writer's `{written}`");
                out.refuse("", "PACKAGE_CHANGED", problem, ["Keep the package"; 2]);
            }
            return messages(self.reader.messages(), self.writer.messages(), out);
        };

        if let Some(reader) = self.reader.parent_pool().get_message_by_name(reader)
            && let Some(writer) = self.writer.parent_pool().get_message_by_name(writer)
        {
            out.spend(reader.fields().len() + writer.fields().len());
            messages(reader.child_messages(), writer.child_messages(), out);
            fields(&reader, &writer, out);
            merged_oneofs(&reader, &writer, out);
            reduced_oneofs(&reader, &writer, out);
        }
    }
}

fn messages<I: Iterator<Item = MessageDescriptor>>(
    known: I,
    written: I,
    out: &mut Comparison<Pair>,
) {
    let known: BTreeMap<_, _> = known
        .map(|message| (message.name().to_owned(), message))
        .collect();

    for writer in written.filter(|message| !message.is_map_entry()) {
        match known.get(writer.name()) {
            Some(reader) => _ = out.require(writer.name(), pair(reader, &writer)),
            None => out.refuse(
                writer.name(),
                "MESSAGE_REMOVED",
                format!(
                    "the reader does not have the message `{}`",
                    writer.full_name()
                ),
                [
                    "Keep the message",
                    "Define the new message in an imported file, or use the level BACKWARD",
                ],
            ),
        }
    }
}

fn fields(reader: &MessageDescriptor, writer: &MessageDescriptor, out: &mut Comparison<Pair>) {
    let optional = "Make the new field optional";
    let keep = "Keep the required field";

    for expected in reader.fields() {
        match writer.get_field(expected.number()) {
            Some(written) => field(expected.name(), &expected, &written, out),
            None if expected.cardinality() == Cardinality::Required => {
                let problem = format!(
                    "only the reader has the required field {}",
                    expected.number()
                );
                out.refuse(
                    expected.name(),
                    "REQUIRED_FIELD_ADDED",
                    problem,
                    [optional, keep],
                );
            }
            None => {}
        }
    }

    for written in writer.fields() {
        if written.cardinality() == Cardinality::Required
            && reader.get_field(written.number()).is_none()
        {
            let problem = format!(
                "only the writer has the required field {}",
                written.number()
            );
            out.refuse(
                written.name(),
                "REQUIRED_FIELD_REMOVED",
                problem,
                [keep, optional],
            );
        }
    }
}

fn field(
    step: &str,
    reader: &FieldDescriptor,
    writer: &FieldDescriptor,
    out: &mut Comparison<Pair>,
) {
    let kind = match (reader.kind(), writer.kind()) {
        _ if reader.is_map() != writer.is_map() => "FIELD_KIND_CHANGED",
        (Kind::Message(expected), Kind::Message(written)) => {
            if reader.is_map() || local_name(&expected) == local_name(&written) {
                out.require(step, pair(&expected, &written));
                return;
            }
            "FIELD_NAMED_TYPE_CHANGED"
        }
        (Kind::Message(_), _) | (_, Kind::Message(_)) => "FIELD_KIND_CHANGED",
        (expected, written) if encoding(&expected) != encoding(&written) => {
            "FIELD_SCALAR_KIND_CHANGED"
        }
        (Kind::String | Kind::Bytes, _) => return,
        _ if labels_differ(reader, writer) => "FIELD_NUMERIC_LABEL_CHANGED",
        _ => return,
    };

    let problem = format!(
        "field {} is `{}` for the reader but `{}` for the writer",
        reader.number(),
        describe(reader),
        describe(writer)
    );
    out.refuse(step, kind, problem, NEW_NUMBER);
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

/// One type for all that can be read as each other.
fn encoding(kind: &Kind) -> Kind {
    match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int64,
        Kind::Sint32 => Kind::Sint64,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::String => Kind::Bytes,
        other => other.clone(),
    }
}

/// A field without a label agrees with every other.
fn labels_differ(reader: &FieldDescriptor, writer: &FieldDescriptor) -> bool {
    match (label(reader), label(writer)) {
        (Some(expected), Some(written)) => expected != written,
        _ => false,
    }
}

/// The label that the source spells out.
fn label(field: &FieldDescriptor) -> Option<&'static str> {
    let proto2 =
        field.parent_file().syntax() == Syntax::Proto2 && field.containing_oneof().is_none();

    match field.cardinality() {
        Cardinality::Repeated => Some("repeated "),
        Cardinality::Required => Some("required "),
        Cardinality::Optional => {
            (proto2 || field.field_descriptor_proto().proto3_optional()).then_some("optional ")
        }
    }
}

fn describe(field: &FieldDescriptor) -> String {
    if field.is_map() {
        "map".into()
    } else {
        format!("{}{:?}", label(field).unwrap_or_default(), field.kind())
    }
}

/// The oneof that the source declares; `optional` in proto3 also creates one.
fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    if field.field_descriptor_proto().proto3_optional() {
        return None;
    }
    field.containing_oneof()
}

fn merged_oneofs(
    reader: &MessageDescriptor,
    writer: &MessageDescriptor,
    out: &mut Comparison<Pair>,
) {
    for oneof in reader.oneofs() {
        let mut independent = 0;
        let mut oneofs = BTreeSet::new();
        for field in oneof.fields() {
            let Some(written) = writer.get_field(field.number()) else {
                continue;
            };
            match declared_oneof(&written) {
                Some(origin) => _ = oneofs.insert(origin.name().to_owned()),
                None => independent += 1,
            }
        }

        if independent + oneofs.len() > 1 {
            let kind = if independent > 1 {
                "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
            } else {
                "FIELD_MOVED_TO_EXISTING_ONEOF"
            };
            out.refuse(
                oneof.name(),
                kind,
                "the writer may set several fields of the reader's oneof, and the reader would \
                 keep only one",
                [
                    "Move at most one existing field, and only into a new oneof",
                    "Keep the fields in their oneof",
                ],
            );
        }
    }
}

fn reduced_oneofs(
    reader: &MessageDescriptor,
    writer: &MessageDescriptor,
    out: &mut Comparison<Pair>,
) {
    let names: BTreeSet<_> = reader
        .oneofs()
        .map(|oneof| oneof.name().to_owned())
        .collect();

    for oneof in writer.oneofs() {
        let members = oneof
            .fields()
            .filter(|field| declared_oneof(field).is_some());
        let (kept, lost): (Vec<_>, Vec<_>) =
            members.partition(|field| reader.get_field(field.number()).is_some());

        // A oneof may be removed as a whole.
        if kept.is_empty() && !names.contains(oneof.name()) {
            continue;
        }

        for field in &lost {
            let problem = format!(
                "the reader lacks field {} of the oneof `{}`",
                field.number(),
                oneof.name()
            );

            out.refuse(
                field.name(),
                "ONEOF_FIELD_REMOVED",
                problem,
                [
                    "Keep the field and mark it as deprecated",
                    "Add the field outside the oneof",
                ],
            );
        }
    }
}
