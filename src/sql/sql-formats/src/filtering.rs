//! Reads single records for the filters of the console and of `milena consume`, with the parser and
//! the types of a query. A filter has no sample of its topic, so each record stands for itself.

use std::borrow::Cow;

use milena_schema::{Form, Schema};
use milena_sql_core::ast::Name;
use milena_sql_core::{SqlType, Value};

pub use super::reader::plain_value;
use crate::inference::{Inference, NameCase};
use crate::json_read::Parser;
use crate::topic_reader::Decoded;

/// A key or value that may have fields.
pub struct Content<'a>(Decoded<'a>);

impl<'a> Content<'a> {
    /// Bytes that may be JSON.
    pub fn plain(bytes: &'a [u8]) -> Content<'a> {
        Content(Decoded::plain(Cow::Borrowed(bytes)))
    }

    /// `None` if `payload` does not fit `schema`.
    pub fn with_schema(schema: &Schema, payload: &'a [u8]) -> Option<Content<'a>> {
        let decoded = Decoded::with_schema(schema, Cow::Borrowed(payload), Form::Columns);
        decoded.ok().map(Content)
    }

    /// All of it; `None` if it does not parse.
    pub fn whole(&self) -> Option<Value> {
        let mut parser = self.parser();
        let value = parser.value(&SqlType::Any).ok()?;
        parser.end().is_ok().then_some(value)
    }

    /// The value of each of `names` that it has. `None` if it is no object, or if a value does not
    /// fit its entry of `types`.
    pub fn fields(&self, names: &[Name], types: &[SqlType]) -> Option<Vec<Option<Value>>> {
        let mut values: Vec<Option<Value>> = vec![None; names.len()];
        let mut parser = self.parser();
        let read = parser.object(|parser, field| {
            for ((name, ty), value) in names.iter().zip(types).zip(&mut values) {
                let is_open = value.as_ref().is_none_or(Value::is_null);
                if field == name.written.as_bytes() || (is_open && may_mean(name, field)) {
                    *value = Some(match parser.clone().value(ty) {
                        Err(_) if *ty == SqlType::Any => Value::Null,
                        read => read?,
                    });
                }
            }
            parser.skip()
        });
        (read.is_ok() && parser.end().is_ok()).then_some(values)
    }

    fn parser(&self) -> Parser<'_> {
        let mut parser = self.0.parser();
        parser.converts_times = true;
        parser
    }
}

/// The types of the fields `names` in records of `schema`; `None` if it gives no columns.
pub fn field_types(schema: &Schema, message: Option<&str>, names: &[Name]) -> Option<Vec<SqlType>> {
    let mut inference = Inference::new(NameCase::AsInSchema);
    inference.converts_times = true;
    let Ok(SqlType::Struct(fields)) = super::infer_with(schema, message, &mut inference) else {
        return None;
    };

    let mut types = Vec::new();
    for name in names {
        let exact = fields.iter().find(|field| field.name == name.written);
        let field = exact.or_else(|| {
            fields
                .iter()
                .find(|field| may_mean(name, field.name.as_bytes()))
        });
        types.push(field.map_or(SqlType::Any, |field| field.ty.clone()));
    }
    Some(types)
}

fn may_mean(name: &Name, field: &[u8]) -> bool {
    !name.quoted && field.eq_ignore_ascii_case(name.written.as_bytes())
}
