//! Finds the fields of a topic's values in a sample: those of all its schemas, and those of its
//! JSON objects.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::Record;
use milena_schema::{Form, Schema, SchemaId};
use milena_sql_core::{SqlType, common_type};
use milena_sql_formats::{
    Content, Format, Layer, Layouts, NameCase, Typing, infer, schema_columns, schema_id,
};

use crate::error::{Error, Result};
use crate::services::Services;
use crate::source::Source;

const COLUMNS_MAX: usize = 1000;
/// Each is a request to the registry. The fields of further schemas can still be named.
const SCHEMAS_MAX: usize = 100;

/// What a sample shows of the values.
#[derive(Clone)]
pub struct Sampled {
    /// That of the newest schema, or JSON if there is none. `None` if most values have no fields.
    pub format: Format,
    pub fields: Vec<(String, SqlType)>,
    /// The fields of [`Layer::Payload`].
    pub payload: Vec<(String, SqlType)>,
    /// The fields of [`Layer::Row`].
    pub row: Vec<(String, SqlType)>,
    /// The innermost layer, if that is the same for all values with fields.
    pub innermost: Option<Layer>,
}

pub async fn sampled_fields(
    services: &dyn Services,
    sample: &[Record],
    typing: Typing,
) -> Result<Sampled> {
    let mut plain = Vec::new();
    let mut by_schema = BTreeMap::<SchemaId, Vec<_>>::new();
    for record in sample {
        let Some(value) = record.value.as_deref() else {
            continue;
        };

        match schema_id(value, &record.headers) {
            Some((id, payload)) => by_schema.entry(id).or_default().push(payload),
            None => plain.push(value),
        }
    }

    let with_id: usize = by_schema.values().map(Vec::len).sum();
    let needs_registry = with_id > plain.len();

    let mut columns = Layers {
        typing,
        layouts: Layouts::cached(),
        columns: Default::default(),
        innermost: BTreeSet::new(),
        last_added: Vec::new(),
    };
    let mut format = None;
    let mut with_fields = 0;
    let mut first_error = None;

    // Ids grow, so the newest schema probably comes first, and gives the order of the columns.
    for (index, (id, payloads)) in by_schema.iter().rev().enumerate() {
        if index >= SCHEMAS_MAX {
            with_fields += payloads.len();
            continue;
        }

        let schema = match services.schema(*id).await {
            Ok(schema) => schema,
            Err(error @ Error::Unavailable(_)) if needs_registry => return Err(error),
            // A few values of any topic may start as a schema id does. They must not stop a query.
            Err(Error::Unavailable(_)) => break,
            Err(error) => {
                first_error.get_or_insert(error);
                continue;
            }
        };
        format.get_or_insert(Format::of_schema(&schema));
        with_fields += columns.add_records(&schema, payloads);
    }
    if needs_registry
        && format.is_none()
        && let Some(error) = first_error
    {
        return Err(error);
    }

    let mut last_schema = Vec::new();
    for value in &plain {
        let content = Content::plain(*value, &columns.layouts);
        let is_repeated = content.own_schema() == Some(&last_schema[..]);
        with_fields += usize::from(is_repeated || columns.add(&content));
        content
            .own_schema()
            .unwrap_or_default()
            .clone_into(&mut last_schema);
    }
    let most_lack_fields = with_fields * 2 < with_id + plain.len();
    if most_lack_fields {
        return Ok(Sampled {
            format: Format::None,
            fields: Vec::new(),
            payload: Vec::new(),
            row: Vec::new(),
            innermost: None,
        });
    }

    let [fields, payload, row] = columns.columns.map(|columns| columns.fields);
    Ok(Sampled {
        format: format.unwrap_or(Format::Json),
        fields,
        payload,
        row,
        innermost: columns
            .innermost
            .first()
            .copied()
            .filter(|_| columns.innermost.len() == 1),
    })
}

/// The fields of `schema` that are no columns of `source`.
pub fn missing_from(source: &Source, schema: &Schema) -> Vec<String> {
    let Ok(SqlType::Struct(fields)) = infer(schema, None, NameCase::AsInSchema) else {
        return Vec::new();
    };

    let columns = BTreeSet::from_iter(
        source
            .columns
            .iter()
            .map(|column| column.name.to_ascii_uppercase()),
    );
    let names = fields.iter().map(|field| field.name.clone());
    names
        .filter(|name| !columns.contains(&name.to_ascii_uppercase()))
        .collect()
}

/// The fields of each [`Layer`].
struct Layers {
    typing: Typing,
    layouts: Layouts,
    columns: [Columns; 3],
    /// The innermost layer of each value.
    innermost: BTreeSet<Layer>,
    /// Most records have the fields of the one before.
    last_added: Vec<(Layer, String, SqlType)>,
}

impl Layers {
    /// Adds the fields of values that were written with `schema`. Returns how many of the values
    /// have fields.
    fn add_records(&mut self, schema: &Schema, payloads: &[impl AsRef<[u8]>]) -> usize {
        // A Protobuf schema has several messages, and each value says which of them it is.
        let mut by_message = BTreeMap::<Option<String>, Vec<&[u8]>>::new();
        for payload in payloads {
            let payload = payload.as_ref();
            let message = schema.message(&mut &payload[..]).ok();
            by_message
                .entry(message.map(|message| message.full_name().to_owned()))
                .or_default()
                .push(payload);
        }

        let mut with_fields = 0;
        for (message, payloads) in by_message {
            if let Some(columns) = schema_columns(schema, message.as_deref(), self.typing) {
                self.add_columns(&columns);
                with_fields += payloads.len();
                continue;
            }

            // A recursive schema, or a union of record types, gives no columns. Its values show
            // their fields.
            for payload in payloads {
                let content =
                    Content::with_schema(schema, payload.into(), Form::Columns, &self.layouts);
                with_fields += usize::from(content.is_ok_and(|content| self.add(&content)));
            }
        }
        with_fields
    }

    /// Adds the fields of an object. Returns whether `content` is one.
    fn add(&mut self, content: &Content<'_>) -> bool {
        let Some(columns) = content
            .typed_columns(self.typing)
            .or_else(|| content.untyped_columns())
        else {
            return false;
        };
        self.add_columns(&columns);
        true
    }

    fn add_columns(&mut self, columns: &[(Layer, String, SqlType)]) {
        if self.last_added == columns {
            return;
        }
        self.last_added = columns.to_vec();

        self.innermost
            .extend(columns.last().map(|(layer, ..)| *layer));
        for of_layer in columns.chunk_by(|left, right| left.0 == right.0) {
            let (layer, ..) = of_layer[0];
            let fields = of_layer.iter().take(COLUMNS_MAX);
            self.columns[layer as usize]
                .add(fields.map(|(_, name, ty)| (name.clone(), ty.clone())));
        }
    }
}

/// The fields of several kinds of records, in the order in which they first occur.
#[derive(Default)]
struct Columns {
    fields: Vec<(String, SqlType)>,
    /// The places in `fields`, by the name in upper case.
    places: BTreeMap<String, Vec<usize>>,
}

impl Columns {
    /// Adds the fields of one record. Names that differ in case are one column, unless a record has
    /// both.
    fn add(&mut self, fields: impl Iterator<Item = (String, SqlType)>) {
        let mut in_record = BTreeSet::new();
        for (name, ty) in fields {
            let upper_case = name.to_ascii_uppercase();
            let is_first_spelling = in_record.insert(upper_case.clone());
            let places = self.places.get(&upper_case).map_or(&[][..], Vec::as_slice);
            let exact = places.iter().find(|place| self.fields[**place].0 == name);
            let place = match exact {
                None if is_first_spelling => places.first().copied(),
                exact => exact.copied(),
            };

            if let Some(place) = place {
                self.fields[place].1 = merged(&self.fields[place].1, &ty);
            } else if self.fields.len() < COLUMNS_MAX {
                self.places
                    .entry(upper_case)
                    .or_default()
                    .push(self.fields.len());
                self.fields.push((name, ty));
            }
        }
    }
}

/// A type that holds the values of both without loss. With `ANY`, each value keeps its own.
fn merged(left: &SqlType, right: &SqlType) -> SqlType {
    let is_exact = |ty: &SqlType| ty.is_number() && *ty != SqlType::Double;
    match (left, right) {
        _ if left == right => left.clone(),
        _ if is_exact(left) && is_exact(right) => common_type(left, right).unwrap_or(SqlType::Any),
        (SqlType::Array(left), SqlType::Array(right)) => SqlType::array(merged(left, right)),
        (SqlType::Map(key, left), SqlType::Map(right_key, right)) if key == right_key => {
            SqlType::map((**key).clone(), merged(left, right))
        }
        (SqlType::Struct(left), SqlType::Struct(right)) => {
            let mut columns = Columns::default();
            for fields in [left, right] {
                columns.add(
                    fields
                        .iter()
                        .map(|field| (field.name.clone(), field.ty.clone())),
                );
            }

            SqlType::structure(columns.fields)
        }
        _ => SqlType::Any,
    }
}
