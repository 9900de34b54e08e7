//! The columns and rows of a result. Pure.

use mysql_common::Value;
use mysql_common::constants::{ColumnFlags, ColumnType};

use super::failure::{Failure, Result};
use super::fields::Fields;

/// The collation of bytes that are not text.
pub const BINARY_COLLATION: u16 = 63;
/// In a row of the text protocol.
const NULL: u8 = 0xfb;
/// The bits at the start of the binary protocol's map of nulls that belong to no column.
const RESERVED_NULL_BITS: usize = 2;

/// A column of a result.
#[derive(Clone, PartialEq, Debug)]
pub struct Column {
    /// Its name or alias.
    pub name: String,
    /// The table that it comes from; empty for an expression.
    pub table: String,
    /// Its type. `ENUM` and `SET` come as strings with a flag, and `TEXT` as a `BLOB` that is not
    /// binary.
    pub kind: ColumnType,
    /// The most bytes that a value takes as text.
    pub length: u32,
    /// The digits after the point of a number or a time.
    pub decimals: u8,
    /// The number of its collation.
    pub collation: u16,
    /// Further facts.
    pub flags: ColumnFlags,
}

impl Column {
    pub(super) fn parse(message: &[u8]) -> Result<Column> {
        let mut fields = Fields(message);
        let _catalog = fields.packed_bytes()?;
        let _database = fields.packed_bytes()?;
        let _table_alias = fields.packed_bytes()?;
        let table = fields.packed_text()?;
        let name = fields.packed_text()?;
        let _original_name = fields.packed_bytes()?;

        let mut fields = Fields(fields.packed_bytes()?);
        Ok(Column {
            name,
            table,
            collation: fields.u16()?,
            length: fields.u32()?,
            kind: fields.u8()?.try_into().map_err(|_| Failure::malformed())?,
            flags: ColumnFlags::from_bits_truncate(fields.u16()?),
            decimals: fields.u8()?,
        })
    }

    /// Whether it holds numbers without a sign.
    pub fn is_unsigned(&self) -> bool {
        self.flags.contains(ColumnFlags::UNSIGNED_FLAG)
    }

    /// Whether it may hold NULL.
    pub fn is_nullable(&self) -> bool {
        !self.flags.contains(ColumnFlags::NOT_NULL_FLAG)
    }

    /// Whether a string or a `BLOB` holds bytes that are not text.
    pub fn is_binary(&self) -> bool {
        self.collation == BINARY_COLLATION
    }
}

/// A row of a plain query.
pub fn text_row(message: &[u8], columns: &[Column]) -> Result<Vec<Value>> {
    let mut fields = Fields(message);
    let mut row = Vec::with_capacity(columns.len());
    for _ in columns {
        if fields.0.first() == Some(&NULL) {
            fields.u8()?;
            row.push(Value::NULL);
        } else {
            row.push(Value::Bytes(fields.packed_bytes()?.to_vec()));
        }
    }
    Ok(row)
}

/// A row of a prepared statement.
pub fn binary_row(message: &[u8], columns: &[Column]) -> Result<Vec<Value>> {
    let mut fields = Fields(message);
    let _header = fields.u8()?;
    let nulls = fields.bytes((RESERVED_NULL_BITS + columns.len()).div_ceil(8))?;

    let mut row = Vec::with_capacity(columns.len());
    for (index, column) in columns.iter().enumerate() {
        let bit = RESERVED_NULL_BITS + index;
        if nulls[bit / 8] >> (bit % 8) & 1 == 1 {
            row.push(Value::NULL);
        } else {
            row.push(binary_value(&mut fields, column)?);
        }
    }
    Ok(row)
}

fn binary_value(fields: &mut Fields<'_>, column: &Column) -> Result<Value> {
    use ColumnType::*;

    match column.kind {
        MYSQL_TYPE_TINY => integer(fields, 1, column.is_unsigned()),
        MYSQL_TYPE_SHORT | MYSQL_TYPE_YEAR => integer(fields, 2, column.is_unsigned()),
        MYSQL_TYPE_INT24 | MYSQL_TYPE_LONG => integer(fields, 4, column.is_unsigned()),
        MYSQL_TYPE_LONGLONG => integer(fields, 8, column.is_unsigned()),
        MYSQL_TYPE_FLOAT => Ok(Value::Float(f32::from_le_bytes(fields.array()?))),
        MYSQL_TYPE_DOUBLE => Ok(Value::Double(f64::from_le_bytes(fields.array()?))),
        MYSQL_TYPE_DATE | MYSQL_TYPE_DATETIME | MYSQL_TYPE_TIMESTAMP => {
            let parts = with_zeros::<11>(fields.packed_bytes()?);
            let mut parts = Fields(&parts);
            let year = parts.u16()?;
            let [month, day, hour, minute, second] = parts.array()?;
            let micros = parts.u32()?;
            Ok(Value::Date(year, month, day, hour, minute, second, micros))
        }
        MYSQL_TYPE_TIME => {
            let parts = with_zeros::<12>(fields.packed_bytes()?);
            let mut parts = Fields(&parts);
            let is_negative = parts.u8()? == 1;
            let days = parts.u32()?;
            let [hours, minutes, seconds] = parts.array()?;
            let micros = parts.u32()?;
            Ok(Value::Time(
                is_negative,
                days,
                hours,
                minutes,
                seconds,
                micros,
            ))
        }
        _ => Ok(Value::Bytes(fields.packed_bytes()?.to_vec())),
    }
}

/// An `Int`, or a `UInt` for a number that only that can hold.
pub fn integer(fields: &mut Fields<'_>, width: usize, is_unsigned: bool) -> Result<Value> {
    if !is_unsigned {
        return Ok(Value::Int(fields.signed(width)?));
    }

    let number = fields.unsigned(width)?;
    Ok(i64::try_from(number).map_or(Value::UInt(number), Value::Int))
}

/// The server leaves out the parts at the end of a time that are zero.
fn with_zeros<const N: usize>(sent: &[u8]) -> [u8; N] {
    std::array::from_fn(|index| sent.get(index).copied().unwrap_or(0))
}

/// A value as text, with an empty string for NULL.
pub fn to_text(value: Value) -> String {
    match value {
        Value::NULL => String::new(),
        Value::Bytes(bytes) => String::from_utf8(bytes)
            .unwrap_or_else(|invalid| String::from_utf8_lossy(invalid.as_bytes()).into_owned()),
        Value::Int(number) => number.to_string(),
        Value::UInt(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        Value::Date(year, month, day, hour, minute, second, micros) => {
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{micros:06}")
        }
        Value::Time(is_negative, days, hours, minutes, seconds, micros) => {
            let sign = if is_negative { "-" } else { "" };
            let hours = u64::from(days) * 24 + u64::from(hours);
            format!("{sign}{hours:02}:{minutes:02}:{seconds:02}.{micros:06}")
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn column(kind: ColumnType) -> Column {
        Column {
            name: String::new(),
            table: String::new(),
            kind,
            length: 0,
            decimals: 0,
            collation: 0,
            flags: ColumnFlags::empty(),
        }
    }

    #[test]
    fn a_binary_row_has_its_nulls_signs_and_short_dates() {
        use ColumnType::*;
        let columns = [MYSQL_TYPE_TINY, MYSQL_TYPE_LONG, MYSQL_TYPE_DATETIME].map(column);
        let message = [0, 0b1000, 0xff, 4, 0xe8, 7, 2, 29];

        let date = Value::Date(2024, 2, 29, 0, 0, 0, 0);
        assert_eq!(
            binary_row(&message, &columns),
            Ok(vec![Value::Int(-1), Value::NULL, date])
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(51),
            ..ProptestConfig::default()
        })]

        #[test]
        fn arbitrary_bytes_give_a_whole_row_or_an_error(
            message in vec(any::<u8>(), 0..60),
            kinds in vec(0..17u8, 0..5),
        ) {
            let kinds = kinds.into_iter().filter_map(|kind| kind.try_into().ok());
            let columns: Vec<Column> = kinds.map(column).collect();

            let _ = Column::parse(&message);
            let rows = [text_row(&message, &columns), binary_row(&message, &columns)];
            for row in rows.into_iter().flatten() {
                prop_assert_eq!(row.into_iter().map(to_text).count(), columns.len());
            }
        }
    }
}
