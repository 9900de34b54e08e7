//! Splits a nested value into the cells of its columns, as the Dremel paper describes.
//!
//! Each cell has two levels. The definition level counts the optional and repeated ancestors that
//! are present, which tells where a path ends in null or in an empty list. The repetition level
//! names the list in which the cell starts a new item; 0 starts a row.

use milena_connect_api::{Error, Result, Schema, Type, Value};
use milena_text::decimal::Decimal;

use super::columns::decimal;

/// Where a cell is.
#[derive(Clone, Copy, Default)]
pub struct Place {
    pub column: usize,
    pub definition: i16,
    pub repetition: i16,
    /// The number of lists and maps around it.
    depth: i16,
}

/// Takes cells. `Value::Null` stands for one without a value.
pub type Emit<'e> = dyn FnMut(Place, &Value) -> Result<()> + 'e;

/// Passes the cells of the struct `value` to `emit`. Fails if the value does not fit its schema.
pub fn row(schema: &Schema, value: &Value, emit: &mut Emit) -> Result<()> {
    present(schema, value, Place::default(), emit)
}

fn any(schema: &Schema, value: &Value, mut place: Place, emit: &mut Emit) -> Result<()> {
    let value = match (value, &schema.default) {
        (Value::Null, Some(default)) => default,
        _ => value,
    };

    if schema.optional {
        if matches!(value, Value::Null) {
            return absent(width(schema), place, emit);
        }
        place.definition += 1;
    }
    present(schema, value, place, emit)
}

fn present(schema: &Schema, value: &Value, mut place: Place, emit: &mut Emit) -> Result<()> {
    match (&schema.kind, value) {
        (Type::Struct(fields), Value::Struct(values)) if fields.len() == values.len() => {
            for (field, value) in fields.iter().zip(values) {
                any(&field.schema, value, place, emit)
                    .map_err(|error| Error::Data(format!("field `{}`: {error}", field.name)))?;
                place.column += width(&field.schema);
            }
        }
        (Type::Array(_), Value::Array(items)) if items.is_empty() => {
            absent(width(schema), place, emit)?
        }
        (Type::Map(..), Value::Map(entries)) if entries.is_empty() => {
            absent(width(schema), place, emit)?
        }
        (Type::Array(item_schema), Value::Array(items)) => {
            for (index, item) in items.iter().enumerate() {
                any(item_schema, item, place.of_item(index), emit)?;
            }
        }
        (Type::Map(key_schema, value_schema), Value::Map(entries)) => {
            for (index, (key, value)) in entries.iter().enumerate() {
                let mut place = place.of_item(index);
                present(key_schema, key, place, emit)?;
                place.column += width(key_schema);
                any(value_schema, value, place, emit)?;
            }
        }
        (Type::Bytes, Value::Bytes(bytes)) => match decimal(schema) {
            Some((precision, _)) => emit(place, &unscaled(bytes, precision)?)?,
            None => emit(place, value)?,
        },
        (Type::Int8, Value::Int8(_))
        | (Type::Int16, Value::Int16(_))
        | (Type::Int32, Value::Int32(_))
        | (Type::Int64, Value::Int64(_))
        | (Type::Float32, Value::Float32(_))
        | (Type::Float64, Value::Float64(_))
        | (Type::Boolean, Value::Boolean(_))
        | (Type::String, Value::String(_)) => emit(place, value)?,
        (_, Value::Null) => return Err(Error::Data("a required value is null".to_owned())),
        _ => return Err(Error::Data("the value does not fit its schema".to_owned())),
    }
    Ok(())
}

impl Place {
    /// The place of an item in the list or map that is here.
    fn of_item(self, index: usize) -> Place {
        let depth = self.depth + 1;
        Place {
            column: self.column,
            definition: self.definition + 1,
            repetition: if index == 0 { self.repetition } else { depth },
            depth,
        }
    }
}

/// A null or an empty list takes one cell in each column below it.
fn absent(columns: usize, place: Place, emit: &mut Emit) -> Result<()> {
    for column in place.column..place.column + columns {
        emit(Place { column, ..place }, &Value::Null)?;
    }
    Ok(())
}

/// The number of columns of `schema`.
fn width(schema: &Schema) -> usize {
    match &schema.kind {
        Type::Struct(fields) => fields.iter().map(|field| width(&field.schema)).sum(),
        Type::Array(items) => width(items),
        Type::Map(keys, values) => width(keys) + width(values),
        _ => 1,
    }
}

/// A decimal in its shortest form. One with more digits than its column would make readers refuse
/// the whole object.
fn unscaled(bytes: &[u8], precision: i32) -> Result<Value> {
    // A digit takes less than half a byte, so this refuses huge numbers before they cost time.
    let is_short = bytes.len() <= 16.max(precision as usize).min(1024);
    let number = is_short.then(|| Decimal::from_be_bytes_unlimited(bytes, 0));

    match number {
        Some(number) if number.precision() <= precision as u32 => {
            Ok(Value::Bytes(number.to_be_bytes().into()))
        }
        _ => Err(Error::Data(format!(
            "the decimal has more than {precision} digits"
        ))),
    }
}
