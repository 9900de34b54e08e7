//! A filter in SQL's `WHERE`, with the columns that a query of a topic has. Pure.

use milena_sql_core::ast::Name;
use milena_sql_core::{BoundExpr, Column, Context, Env, Scope, SqlType, Value, parse_expression};
use milena_types::{PartitionIndex, Timestamp};

use crate::data::{Data, Decoded, Shown};
use crate::decoding::signed;
use crate::fields;

const TEXT_BYTES_MAX: usize = 8 << 10;

/// The work that any record may cause, in SQL's measure of bytes. A search can end only between two
/// records, so this is far less than a query may do.
const WORK_PER_RECORD: usize = 1 << 20;
/// What each byte of the record's columns adds to that.
const WORK_PER_BYTE: usize = 32;

/// Tests the records of one search, and remembers what the user must be told.
pub struct Condition {
    expression: BoundExpr,
    /// One for each column of `expression`.
    sources: Vec<Source>,
    tested: u64,
    failed: u64,
    first_failure: Option<String>,
}

/// Where the value of a column comes from.
enum Source {
    Key,
    Value,
    Headers,
    Time,
    Partition,
    Offset,
    Field { name: Name, was_seen: bool },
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
        let parsed =
            parse_expression(text, &Context::default()).map_err(|error| error.to_string())?;

        let mut columns: Vec<Column> = Vec::new();
        let mut sources = Vec::new();
        for (qualifier, name) in parsed.columns() {
            // With a column `a`, the error for `a.b` suggests `a->b`.
            let (column, source) = column_of(qualifier.unwrap_or(name));
            if columns.iter().all(|known| known.name != column.name) {
                columns.push(column);
                sources.push(source);
            }
        }

        let scope = Scope::new(columns).ignoring_case();
        let expression = scope
            .bind_condition(&parsed)
            .map_err(|error| error.to_string())?;
        Ok(Condition {
            expression,
            sources,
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
        let row = self.row(partition, decoded);
        let bytes: usize = row.iter().map(Value::size).sum();
        let work_max = WORK_PER_RECORD + WORK_PER_BYTE * bytes;

        self.tested += 1;
        let env = Env::new(now.get(), self.tested);
        let error = match self.expression.test_within(&row, &env, work_max) {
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
        let mut unseen = Vec::new();
        for source in &self.sources {
            if let Source::Field {
                name,
                was_seen: false,
            } = source
            {
                unseen.push(name.written.as_str());
            }
        }
        unseen
    }

    fn row(&mut self, partition: PartitionIndex, decoded: &Decoded) -> Vec<Value> {
        let is_wanted = |field: &str| {
            let mut sources = self.sources.iter();
            sources.any(|source| matches!(source, Source::Field { name, .. } if means(name, field)))
        };
        let object = decoded
            .value
            .as_ref()
            .and_then(|value| fields::read(value, &is_wanted));

        let mut row = Vec::with_capacity(self.sources.len());
        for source in &mut self.sources {
            row.push(match source {
                Source::Key => decoded.key.as_ref().map(key_of).into(),
                Source::Value => decoded.value.as_ref().map(Data::text).into(),
                Source::Headers => headers_of(decoded),
                Source::Time => decoded.record.timestamp.get().into(),
                Source::Partition => partition.get().into(),
                Source::Offset => decoded.record.offset.get().into(),
                Source::Field { name, was_seen } => {
                    let value = object.as_ref().and_then(|object| field_of(object, name));
                    *was_seen |= value.is_some();
                    value.cloned().into()
                }
            });
        }
        row
    }
}

fn column_of(name: &Name) -> (Column, Source) {
    let (ty, source) = match name.text.as_str() {
        "ROWKEY" => (SqlType::Any, Source::Key),
        "ROWVAL" => (SqlType::Any, Source::Value),
        "ROWHEADERS" => (SqlType::Any, Source::Headers),
        "ROWTIME" => (SqlType::BigInt, Source::Time),
        "ROWPARTITION" => (SqlType::Int, Source::Partition),
        "ROWOFFSET" => (SqlType::BigInt, Source::Offset),
        _ => {
            let source = Source::Field {
                name: name.clone(),
                was_seen: false,
            };
            return (Column::new(&name.written, SqlType::Any), source);
        }
    };
    (Column::new(&name.text, ty).pseudo(), source)
}

fn means(name: &Name, field: &str) -> bool {
    field == name.written || (!name.quoted && field.eq_ignore_ascii_case(&name.written))
}

/// The case as it was written wins.
fn field_of<'a>(object: &'a Value, name: &Name) -> Option<&'a Value> {
    let Value::Map(fields) = object else {
        return None;
    };

    let mut found = None;
    for (field, value) in fields.iter() {
        let field = field.as_str()?;
        if field == name.written {
            return Some(value);
        }
        if means(name, field) {
            found = Some(value);
        }
    }
    found
}

fn key_of(key: &Data) -> Value {
    match key.shown {
        Shown::Hex(_) if matches!(key.bytes.len(), 4 | 8) => signed(key.bytes).into(),
        Shown::Schema(_) | Shown::Chosen { is_json: true, .. } => {
            fields::read(key, &|_| true).into()
        }
        _ => key.text().into(),
    }
}

/// Of headers with the same name, the last one counts.
fn headers_of(decoded: &Decoded) -> Value {
    Value::map(decoded.record.headers.iter().map(|header| {
        let name = Value::string(String::from_utf8_lossy(&header.key));
        let value = header.value.as_deref().map(Data::plain);
        (name, value.as_ref().map(Data::text).into())
    }))
}
