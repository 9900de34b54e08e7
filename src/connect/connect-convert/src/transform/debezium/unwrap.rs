//! `ExtractNewRecordState`: replaces a change event by its row.

use std::mem::take;
use std::sync::Arc;

use milena_connect_api::KeyType::{Boolean, List, String as Text};
use milena_connect_api::{Config, Data, Field, Header, Key, Record, Result, Schema, Type, Value};

use super::{envelope, field, field_at};
use crate::cache::SchemaCache;
use crate::class::Invalid;
use crate::json::settings::REPLACE_NULL;
use crate::model::{optional, refuse, required};
use crate::transform::shape::{Projection, Shape, fill_defaults, position, text, with_fields};
use crate::transform::{Build, Built, Definition, on_record};

const MODE: &str = "delete.tombstone.handling.mode";

pub const EXTRACT_NEW_RECORD_STATE: Definition = Definition {
    class: "io.debezium.transforms.ExtractNewRecordState",
    keys: &[
        Key::optional(
            MODE,
            Text,
            "What becomes of a delete and its tombstone. The default is tombstone.",
        )
        .one_of(&[
            "drop",
            "tombstone",
            "rewrite",
            "rewrite-with-tombstone",
            "delete-to-tombstone",
        ]),
        Key::optional("delete.handling.mode", Text, "The older key for deletes.")
            .one_of(&["drop", "rewrite", "none"]),
        Key::optional("drop.tombstones", Boolean, "The older key for tombstones."),
        Key::optional("route.by.field", Text, "The column that names the topic.").or(""),
        Key::optional(
            "add.fields",
            List,
            "Fields of the event to add to the row, such as op or source.ts_ms.",
        )
        .or(""),
        Key::optional("add.fields.prefix", Text, "What their names start with.").or("__"),
        Key::optional(
            "add.headers",
            List,
            "Fields of the event to add as headers.",
        )
        .or(""),
        Key::optional("add.headers.prefix", Text, "What their names start with.").or("__"),
        REPLACE_NULL,
        Key::optional(
            "drop.fields.header.name",
            Text,
            "The header that lists fields to remove.",
        ),
        Key::optional(
            "drop.fields.from.key",
            Boolean,
            "Whether they are removed from the key too.",
        )
        .or("false"),
        Key::optional(
            "drop.fields.keep.schema.compatible",
            Boolean,
            "Whether required fields stay.",
        )
        .or("true"),
    ],
    build: Build::Record(build),
};

/// What becomes of the event of a deleted row.
#[derive(Clone, Copy, PartialEq)]
enum Delete {
    Drop,
    /// Null with the row's schema.
    Null,
    /// Null without a schema.
    Tombstone,
    /// The old row with `__deleted`.
    Rewrite,
}

/// An entry of `add.fields` or `add.headers`.
struct Addition {
    parent: Option<String>,
    field: String,
    name: String,
}

impl Addition {
    fn list(config: &Config, key: &'static str) -> std::result::Result<Vec<Addition>, Invalid> {
        let prefix = text(config, &format!("{key}.prefix"));

        let mut additions = Vec::new();
        for spec in config.list(key) {
            let (path, alias) = match spec.split_once(':') {
                Some((path, alias)) => (path, Some(alias)),
                None => (spec, None),
            };
            let (parent, field) = match path.split_once('.') {
                Some((parent, field)) => (Some(parent), field),
                None if matches!(path, "op" | "ts_ms" | "ts_us" | "ts_ns") => (None, path),
                None if matches!(path, "id" | "total_order" | "data_collection_order") => {
                    (Some("transaction"), path)
                }
                None => (Some("source"), path),
            };
            if field.contains('.') || alias.is_some_and(|alias| alias.contains(':')) {
                return Err(Invalid::new(key, format!("Unexpected field name: {spec}")));
            }

            let name = match alias {
                Some(alias) => format!("{prefix}{alias}"),
                None => format!("{prefix}{}", path.replace('.', "_")),
            };
            additions.push(Addition {
                parent: parent.map(str::to_owned),
                field: field.to_owned(),
                name,
            });
        }

        Ok(additions)
    }

    /// The new field and the positions that lead to its value, if the event has it.
    fn locate(&self, event: &Schema) -> Option<(Field, Vec<usize>)> {
        let path = if let Some(parent) = &self.parent
            && let Some(outer) = event.position(parent)
            && let Some(inner) = event.fields()[outer].schema.position(&self.field)
        {
            vec![outer, inner]
        } else {
            vec![event.position(&self.field)?]
        };

        let mut schema = event;
        for position in &path {
            schema = &schema.fields()[*position].schema;
        }
        let schema = Schema {
            default: None,
            ..schema.clone().or_null()
        };
        Some((Field::new(&self.name, schema), path))
    }
}

fn follow(event: &Value, path: &[usize]) -> Value {
    let mut value = event;
    for position in path {
        value = field_at(value, *position);
    }
    value.clone()
}

/// `before` or `after`.
struct Row {
    position: usize,
    schema: Arc<Schema>,
    /// The schema with the added fields.
    extended: Arc<Schema>,
}

/// What is the same for all events of one schema.
struct Plan {
    before: Row,
    after: Row,
    /// The path in the event of each field that is added.
    field_paths: Vec<Vec<usize>>,
    /// Each header that is added, with the path of its value.
    headers: Vec<(Field, Vec<usize>)>,
}

struct Unwrap {
    delete: Delete,
    keeps_tombstones: bool,
    fills_defaults: bool,
    route_by: String,
    fields: Vec<Addition>,
    headers: Vec<Addition>,
    drop_header: String,
    drops_from_key: bool,
    keeps_required: bool,
}

fn build(config: &Config) -> Built {
    let lower = |key| config.get(key).map(str::to_ascii_lowercase);
    let old_delete = lower("delete.handling.mode");
    let old_tombstones = lower("drop.tombstones");
    let (delete, keeps_tombstones) = match lower(MODE).as_deref() {
        Some("drop") => (Delete::Drop, false),
        Some("rewrite") => (Delete::Rewrite, false),
        Some("rewrite-with-tombstone") => (Delete::Rewrite, true),
        Some("delete-to-tombstone") => (Delete::Tombstone, false),
        None if old_delete.is_some() || old_tombstones.is_some() => {
            let delete = match old_delete.as_deref() {
                Some("rewrite") => Delete::Rewrite,
                Some("none") => Delete::Null,
                _ => Delete::Drop,
            };
            (delete, old_tombstones.as_deref() == Some("false"))
        }
        _ => (Delete::Null, false),
    };

    let unwrap = Unwrap {
        delete,
        keeps_tombstones,
        fills_defaults: config.flag(REPLACE_NULL.name),
        route_by: text(config, "route.by.field"),
        fields: Addition::list(config, "add.fields")?,
        headers: Addition::list(config, "add.headers")?,
        drop_header: text(config, "drop.fields.header.name"),
        drops_from_key: config.flag("drop.fields.from.key"),
        keeps_required: config.flag("drop.fields.keep.schema.compatible"),
    };

    let mut plans = SchemaCache::default();
    on_record(move |record, _| {
        // The tombstone that follows a delete.
        if record.value.value == Value::Null {
            for addition in &unwrap.headers {
                if addition.field == "op" {
                    record.headers.to_mut().push(Header {
                        name: addition.name.clone(),
                        value: Data::new(&required(Type::String), Value::String("d".into())),
                    });
                }
            }

            return Ok(unwrap.keeps_tombstones);
        }

        let Some(schema) = envelope(&record.value) else {
            return Ok(true);
        };

        let plan = plans.get(schema, || unwrap.plan(schema))?;
        unwrap.apply(plan, record)
    })
}

impl Unwrap {
    fn plan(&self, event: &Schema) -> Result<Plan> {
        let mut added = Vec::new();
        let mut field_paths = Vec::new();
        for addition in &self.fields {
            if let Some((field, path)) = addition.locate(event) {
                added.push(field);
                field_paths.push(path);
            }
        }

        let row = |name| -> Result<Row> {
            let position = position(event, name)?;
            let schema = event.fields()[position].schema.clone();
            let deleted = (self.delete == Delete::Rewrite)
                .then(|| Field::new("__deleted", optional(Type::String)));
            let fields = [schema.fields(), deleted.as_slice(), &added].concat();
            let extended = with_fields(&schema, fields)?;
            Ok(Row {
                position,
                schema,
                extended: Arc::new(extended),
            })
        };

        let headers = self
            .headers
            .iter()
            .filter_map(|addition| addition.locate(event))
            .collect();
        Ok(Plan {
            before: row("before")?,
            after: row("after")?,
            field_paths,
            headers,
        })
    }

    /// Returns whether the record is kept.
    fn apply(&self, plan: &Plan, record: &mut Record) -> Result<bool> {
        let mut event = take(&mut record.value.value);
        let is_delete = *field_at(&event, plan.after.position) == Value::Null;
        let row = if is_delete { &plan.before } else { &plan.after };

        // A truncation has neither row.
        let is_truncation = is_delete && *field_at(&event, plan.before.position) == Value::Null;
        if is_truncation || (is_delete && self.delete == Delete::Drop) {
            return Ok(false);
        }

        for (field, path) in &plan.headers {
            let value = Data::new(&field.schema, follow(&event, path));
            record.headers.to_mut().push(Header {
                name: field.name.clone(),
                value,
            });
        }

        if !self.route_by.is_empty() {
            let found = field(
                (&row.schema, field_at(&event, row.position)),
                &self.route_by,
            );
            match found.map(|(_, value)| value) {
                Some(Value::String(topic)) if !topic.trim().is_empty() => {
                    record.topic = topic.as_str().into()
                }
                Some(Value::String(_) | Value::Null) => {}
                _ => refuse!("the row has no string `{}`", self.route_by),
            }
        }

        let added: Vec<_> = plan
            .field_paths
            .iter()
            .map(|path| follow(&event, path))
            .collect();
        let values = if let Value::Struct(parts) = &mut event {
            parts.get_mut(row.position).map(take)
        } else {
            None
        };

        record.value = match (self.delete, values) {
            (Delete::Null, _) if is_delete => Data::new(&plan.after.schema, Value::Null),
            (Delete::Tombstone, _) if is_delete => Data::default(),
            (_, Some(Value::Struct(mut values))) => {
                if self.delete == Delete::Rewrite {
                    if self.fills_defaults {
                        fill_defaults(&row.schema, &mut values);
                    }
                    // This is the field `__deleted`.
                    values.push(Value::String(is_delete.to_string()));
                }

                values.extend(added);
                Data::new(&row.extended, Value::Struct(values))
            }
            _ => refuse!("the row of the change event is not a struct"),
        };

        self.drop_fields(record)?;
        Ok(true)
    }

    /// Removes the fields that the header `drop_header` lists.
    fn drop_fields(&self, record: &mut Record) -> Result<()> {
        if self.drop_header.is_empty() {
            return Ok(());
        }
        let header = record
            .headers
            .iter()
            .find(|header| header.name == self.drop_header);
        let Some(Value::Array(names)) = header.map(|header| &header.value.value) else {
            return Ok(());
        };

        let is_dropped = |field: &Field| {
            (field.schema.optional || !self.keeps_required)
                && names.contains(&Value::String(field.name.clone()))
        };

        let drop_from = |data: &mut Data| -> Result<()> {
            let has_any = data
                .schema
                .as_ref()
                .is_some_and(|schema| schema.fields().iter().any(is_dropped));
            if has_any && let Ok(Shape::Struct(schema, values)) = Shape::of(data, true) {
                let kept = |field: &Field| (!is_dropped(field)).then(|| field.name.clone());
                Projection::new(schema, kept)?.apply(schema, values);
            }
            Ok(())
        };

        if self.drops_from_key {
            drop_from(&mut record.key)?;
        }
        drop_from(&mut record.value)
    }
}
