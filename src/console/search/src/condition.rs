//! A filter in SQL's `WHERE`, with the columns that a query of a topic has. Pure.
//!
//! As in a query, the fields of a record with a schema have the types of that schema. A query
//! refuses a condition that does not fit them. A filter may meet any schema at any time, so it then
//! reads the fields as if they were plain JSON.

use std::collections::BTreeMap;

use milena_sql_core::ast::{Expr, Name};
use milena_sql_core::{
    BoundExpr, Column, Context, Env, Scope, SqlError, SqlType, Value, parse_expression,
};
use milena_sql_formats::filtering::{Content, field_types, plain_value};
use milena_types::{PartitionIndex, Timestamp};

use crate::data::{Data, Decoded, Shown};

/// The most schemas for which a filter is kept ready.
const SCHEMAS_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 8 << 10;

/// The work that any record may cause, in SQL's measure of bytes. A search can end only between two
/// records, so this is far less than a query may do.
const WORK_PER_RECORD: usize = 1 << 20;
/// What each byte of the record's columns adds to that.
const WORK_PER_BYTE: usize = 32;

/// Tests the records of one search, and remembers what the user must be told.
pub struct Condition {
    parsed: ParsedCondition,
    untyped: Binding,
    /// By the id of a schema, and the name of a Protobuf message.
    typed: BTreeMap<(Option<String>, Option<String>), Option<Binding>>,
    /// For each field, whether a record has had it.
    was_seen: Vec<bool>,
    tested: u64,
    failed: u64,
    first_failure: Option<String>,
}

/// A row has the values of `fields`, and then those of `pseudo_columns`.
struct ParsedCondition {
    expression: Expr,
    fields: Vec<Name>,
    pseudo_columns: Vec<(Column, Source)>,
}

/// The condition for fields of certain types.
struct Binding {
    expression: BoundExpr,
    types: Vec<SqlType>,
}

/// Where the value of a pseudo column comes from.
#[derive(PartialEq)]
enum Source {
    Key,
    Value,
    Headers,
    Time,
    Partition,
    Offset,
}

impl Condition {
    /// Reads a condition, with or without `WHERE`. The error is one or more sentences.
    pub fn parse(text: &str) -> Result<Condition, String> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("A filter has at most {TEXT_BYTES_MAX} bytes."));
        }

        let text = match text.trim_start().split_once(char::is_whitespace) {
            Some((first, rest)) if first.eq_ignore_ascii_case("WHERE") => rest,
            _ => text,
        };
        let expression =
            parse_expression(text, &Context::default()).map_err(|error| error.to_string())?;
        let parsed = ParsedCondition::new(expression);
        let untyped = parsed.bind(vec![SqlType::Any; parsed.fields.len()]);

        Ok(Condition {
            untyped: untyped.map_err(|error| error.to_string())?,
            typed: BTreeMap::new(),
            was_seen: vec![false; parsed.fields.len()],
            parsed,
            tested: 0,
            failed: 0,
            first_failure: None,
        })
    }

    /// Whether the condition holds. If it fails, as in a division by zero, the record does not
    /// match, and [`Condition::failures`] says so.
    pub fn matches(
        &mut self,
        partition: PartitionIndex,
        decoded: &Decoded,
        now: Timestamp,
    ) -> bool {
        self.tested += 1;
        let env = Env::new(now.get(), self.tested);

        let (expression, row) = self.row(partition, decoded);
        let bytes: usize = row.iter().map(Value::size).sum();
        let work_max = WORK_PER_RECORD + WORK_PER_BYTE * bytes;
        let error = match expression.test_within(&row, &env, work_max) {
            Ok(holds) => return holds,
            Err(error) => error,
        };

        self.failed += 1;
        let offset = decoded.record.offset;
        self.first_failure
            .get_or_insert_with(|| format!("offset {offset} of partition {partition}: {error}"));
        false
    }

    /// A sentence about the records for which the condition has failed.
    pub fn failures(&self) -> Option<String> {
        let first = self.first_failure.as_ref()?;
        Some(format!(
            "The filter fails for {} of {} records, which are left out; first at {first}",
            self.failed, self.tested
        ))
    }

    /// The fields that none of the tested records has. They may be mistyped.
    pub fn unseen_fields(&self) -> Vec<&str> {
        let fields = self.parsed.fields.iter().zip(&self.was_seen);
        let unseen = fields.filter(|(_, was_seen)| !**was_seen);
        unseen.map(|(name, _)| name.written.as_str()).collect()
    }

    /// The row of a record, and the expression for its types.
    fn row(&mut self, partition: PartitionIndex, decoded: &Decoded) -> (&BoundExpr, Vec<Value>) {
        let names = &self.parsed.fields;
        let mut expression = &self.untyped.expression;
        let mut fields = vec![None; names.len()];

        if let Some(value) = &decoded.value
            && !names.is_empty()
        {
            let mut typed = None;
            if let Some(encoded) = &value.encoded {
                if self.typed.len() > SCHEMAS_MAX {
                    self.typed.clear();
                }

                let id = value
                    .with_schema()
                    .map(|shown| shown.schema.to_json().to_string());
                let message = encoded.message();
                let bind = || {
                    let types = field_types(&encoded.schema, message.as_deref(), names)?;
                    self.parsed.bind(types).ok()
                };
                typed = self
                    .typed
                    .entry((id, message.clone()))
                    .or_insert_with(bind)
                    .as_ref();
            }

            let content = content_of(value);
            for binding in typed.into_iter().chain([&self.untyped]) {
                if let Some(read) = content.fields(names, &binding.types) {
                    expression = &binding.expression;
                    fields = read;
                    break;
                }
            }
        }

        let mut row = Vec::new();
        for (field, was_seen) in fields.into_iter().zip(&mut self.was_seen) {
            *was_seen |= field.is_some();
            row.push(field.unwrap_or(Value::Null));
        }
        for (_, source) in &self.parsed.pseudo_columns {
            row.push(match source {
                Source::Key => decoded.key.as_ref().map(whole).into(),
                Source::Value => decoded.value.as_ref().map(whole_value).into(),
                Source::Headers => headers_of(decoded),
                Source::Time => decoded.record.timestamp.get().into(),
                Source::Partition => partition.get().into(),
                Source::Offset => decoded.record.offset.get().into(),
            });
        }
        (expression, row)
    }
}

impl ParsedCondition {
    fn new(expression: Expr) -> ParsedCondition {
        let mut fields: Vec<Name> = Vec::new();
        let mut pseudo_columns = Vec::new();
        for (qualifier, name) in expression.columns() {
            // With a column `a`, the error for `a.b` suggests `a->b`.
            let name = qualifier.unwrap_or(name);
            if let Some((ty, source)) = pseudo_column(name) {
                if pseudo_columns.iter().all(|(_, known)| *known != source) {
                    pseudo_columns.push((Column::new(&name.text, ty).pseudo(), source));
                }
            } else if fields.iter().all(|known| known.written != name.written) {
                fields.push(name.clone());
            }
        }
        ParsedCondition {
            expression,
            fields,
            pseudo_columns,
        }
    }

    fn bind(&self, types: Vec<SqlType>) -> Result<Binding, SqlError> {
        let mut columns = Vec::new();
        for (name, ty) in self.fields.iter().zip(&types) {
            columns.push(Column::new(&name.written, ty.clone()));
        }
        columns.extend(self.pseudo_columns.iter().map(|(column, _)| column.clone()));

        let scope = Scope::new(columns).ignoring_case();
        let expression = scope.bind_condition(&self.expression)?;
        Ok(Binding { expression, types })
    }
}

fn pseudo_column(name: &Name) -> Option<(SqlType, Source)> {
    Some(match name.text.as_str() {
        "ROWKEY" => (SqlType::Any, Source::Key),
        "ROWVAL" => (SqlType::Any, Source::Value),
        "ROWHEADERS" => (SqlType::Any, Source::Headers),
        "ROWTIME" => (SqlType::BigInt, Source::Time),
        "ROWPARTITION" => (SqlType::Int, Source::Partition),
        "ROWOFFSET" => (SqlType::BigInt, Source::Offset),
        _ => return None,
    })
}

fn content_of<'a>(data: &'a Data) -> Content<'a> {
    if let Some(encoded) = &data.encoded
        && let Some(content) = Content::with_schema(&encoded.schema, &encoded.payload)
    {
        return content;
    }

    match data.shown {
        Shown::Hex(_) => Content::plain(data.bytes),
        _ => Content::plain(data.text().trim_start_matches('\u{feff}').as_bytes()),
    }
}

fn whole(data: &Data) -> Value {
    match data.shown {
        Shown::Text(_) | Shown::Hex(_) => plain_value(data.bytes),
        Shown::Chosen { is_json: false, .. } => data.text().into(),
        Shown::Schema(_) | Shown::Chosen { .. } => content_of(data).whole().into(),
    }
}

/// The fields of a value are columns of their own, so `ROWVAL` is its text.
fn whole_value(value: &Data) -> Value {
    let is_decoded = matches!(value.shown, Shown::Schema(_) | Shown::Chosen { .. });
    if is_decoded && value.text().starts_with('{') {
        return value.text().into();
    }
    whole(value)
}

/// Of headers with the same name, the last one counts.
fn headers_of(decoded: &Decoded) -> Value {
    Value::map(decoded.record.headers.iter().map(|header| {
        let name = Value::string(String::from_utf8_lossy(&header.key));
        (name, header.value.as_deref().map(plain_value).into())
    }))
}
