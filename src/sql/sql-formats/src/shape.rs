//! The type of a record in any schema language, with what its decimals, dates and times mean.

use milena_sql_core::SqlType;
use milena_text::logical::Logical;

use crate::json_read::{Mark, Meaning, Parsed, Parser, time_type};

/// Which types the columns get.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Typing {
    /// As in ksqlDB, where a date of Debezium is an INT.
    Stored,
    /// The types of Debezium are what they mean.
    Logical,
    /// So are Avro's own times in microseconds and nanoseconds.
    AllTimes,
}

#[derive(Clone)]
pub enum Shape {
    Plain(SqlType),
    /// With its type under [`Typing::Stored`].
    Marked(Meaning, SqlType),
    Array(Box<Shape>),
    Map(SqlType, Box<Shape>),
    Struct(Vec<(String, Shape)>),
}

impl Shape {
    pub fn map(key: &Shape, value: Shape) -> Shape {
        Shape::Map(key.sql_type(Typing::Stored), value.into())
    }

    /// Adds the meaning of the name that Connect gives the type.
    pub fn named(self, name: Option<&str>) -> Shape {
        let meaning = match name.and_then(Logical::named) {
            Some(Logical::Time(unit)) => Meaning::Time(unit),
            Some(Logical::VariableDecimal) => Meaning::VariableDecimal,
            Some(Logical::ZonedTimestamp) => Meaning::ZonedTimestamp,
            // Each language has its own place for the scale.
            Some(Logical::Decimal) | None => return self,
        };
        Shape::Marked(meaning, self.sql_type(Typing::Stored))
    }

    pub fn sql_type(&self, typing: Typing) -> SqlType {
        match self {
            Shape::Plain(ty) => ty.clone(),
            Shape::Marked(meaning, stored) => match (meaning, typing) {
                (_, Typing::Stored) => stored.clone(),
                (Meaning::Time(unit), _) | (Meaning::AvroTime(unit), Typing::AllTimes) => {
                    time_type(*unit)
                }
                (Meaning::ZonedTimestamp, _) => SqlType::Timestamp,
                // No DECIMAL holds every scale.
                (Meaning::VariableDecimal | Meaning::Decimal { scale: ..0 }, _) => SqlType::Any,
                _ => stored.clone(),
            },
            Shape::Array(items) => SqlType::array(items.sql_type(typing)),
            Shape::Map(key, value) => SqlType::map(key.clone(), value.sql_type(typing)),
            Shape::Struct(fields) => SqlType::structure(
                fields
                    .iter()
                    .map(|(name, shape)| (name, shape.sql_type(typing))),
            ),
        }
    }

    /// Whether [`Shape::mark`] can find anything that Avro's decoder does not report.
    pub fn needs_marks(&self) -> bool {
        match self {
            Shape::Plain(_) | Shape::Marked(Meaning::AvroTime(_), _) => false,
            Shape::Marked(..) => true,
            Shape::Array(inner) | Shape::Map(_, inner) => inner.needs_marks(),
            Shape::Struct(fields) => fields.iter().any(|(_, shape)| shape.needs_marks()),
        }
    }

    /// Passes the next value, and notes where its decimals, dates and times start.
    pub fn mark(&self, parser: &mut Parser<'_>, marks: &mut Vec<Mark>) -> Parsed<()> {
        match (self, parser.peek()) {
            (_, b'n') => parser.skip(),
            (Shape::Marked(meaning, _), _) => {
                marks.push((parser.position(), *meaning));
                parser.skip()
            }
            (Shape::Array(items), b'[') => parser.array(|parser| items.mark(parser, marks)),
            (Shape::Map(_, values), b'{') => parser.object(|parser, _| values.mark(parser, marks)),
            (Shape::Map(_, values), b'[') => parser.array(|parser| {
                parser.object(|parser, name| match name {
                    b"value" => values.mark(parser, marks),
                    _ => parser.skip(),
                })
            }),
            (Shape::Struct(fields), b'{') => {
                // Converters write the fields in the order of the schema.
                let mut in_order = fields.iter();
                parser.object(|parser, name| {
                    let is_it = |field: &&(String, Shape)| field.0.as_bytes() == name;
                    match in_order
                        .next()
                        .filter(is_it)
                        .or_else(|| fields.iter().find(is_it))
                    {
                        Some((_, shape)) => shape.mark(parser, marks),
                        None => parser.skip(),
                    }
                })
            }
            _ => parser.skip(),
        }
    }
}
