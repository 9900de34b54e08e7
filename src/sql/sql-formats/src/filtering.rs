//! Reads single records for the filters of the console and of `milena consume`, with the parser and
//! the types of a query. A filter has no sample of its topic, so each record stands for itself.

use milena_sql_core::ast::Name;
use milena_sql_core::{SqlType, Value};

pub use super::reader::plain_value;
use crate::content::{Content, Layer, find_member};
use crate::json_read::Parser;
use crate::shape::Typing;

impl Content<'_> {
    /// All of it; `None` if it does not parse.
    pub fn whole(&self) -> Option<Value> {
        let mut parser = self.filter_parser(0);
        let value = parser.value(&SqlType::Any).ok()?;
        parser.end().is_ok().then_some(value)
    }

    /// The value of each of `names` that it has. `None` if it is no object, or if a value does not
    /// fit its entry of `types`. See [`TopicReader::keeps_decimals`](crate::TopicReader).
    pub fn fields(
        &self,
        names: &[Name],
        types: &[SqlType],
        keeps_decimals: bool,
    ) -> Option<Vec<Option<Value>>> {
        let members = self.members().ok()?;
        let mut values = Vec::new();
        for (name, ty) in names.iter().zip(types) {
            let Some((layer, start)) =
                find_member(&self.json, &members, &name.written, !name.quoted)
            else {
                values.push(None);
                continue;
            };

            let mut parser = self.filter_parser(start);
            parser.converts_decimals = !keeps_decimals || layer != Layer::Outer;
            values.push(match parser.value(ty) {
                Err(_) if *ty == SqlType::Any => Some(Value::Null),
                read => Some(read.ok()?),
            });
        }
        Some(values)
    }

    /// The layers and types of the fields `names` in its schema; `None` if that gives no columns.
    pub fn field_types(&self, names: &[Name], typing: Typing) -> Option<Vec<(Layer, SqlType)>> {
        let columns = self.typed_columns(typing)?;
        let mut types = Vec::new();
        for name in names {
            let meant = columns.iter().filter(|(_, field, _)| {
                *field == name.written
                    || (!name.quoted && field.eq_ignore_ascii_case(&name.written))
            });
            let best = meant.min_by_key(|(layer, field, _)| (*layer, *field != name.written));
            types.push(best.map_or((Layer::Outer, SqlType::Any), |(layer, _, ty)| {
                (*layer, ty.clone())
            }));
        }
        Some(types)
    }

    fn filter_parser(&self, start: usize) -> Parser<'_> {
        let mut parser = self.parser_at(start);
        parser.converts_times = true;
        parser
    }
}
