//! Parquet files. The crate `parquet` encodes columns; this one makes them from values.

mod columns;
mod shred;

use std::sync::Arc;

use milena_connect_api::{Error, Result, Schema, Type, Value};
use parquet::basic::{Compression, GzipLevel};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::{ParquetError, Result as ParquetResult};
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::TypePtr;

pub use self::columns::{Times, decimal};
use self::shred::Place;

/// A row group ends with the row that reaches this number of cells.
const GROUP_CELLS: usize = 1 << 20;
/// A null takes a cell in each column below it, so a small record can have very many.
const ROW_CELLS_MAX: usize = 1 << 22;

/// The value of `parquet.codec`.
#[derive(Clone, Copy)]
pub enum Codec {
    /// No compression.
    None,
    /// Fast.
    Snappy,
    /// Small.
    Gzip,
}

/// A struct's schema as columns.
pub struct Table {
    schema: Arc<Schema>,
    message: TypePtr,
}

/// The cells of a column in one row group. Only the list for the column's type gets values.
#[derive(Default)]
struct Column {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    booleans: Vec<bool>,
    ints: Vec<i32>,
    longs: Vec<i64>,
    floats: Vec<f32>,
    doubles: Vec<f64>,
    byte_arrays: Vec<ByteArray>,
}

impl Codec {
    /// By its name in any case.
    pub fn named(name: &str) -> Codec {
        match name.to_ascii_lowercase().as_str() {
            "snappy" => Codec::Snappy,
            "gzip" => Codec::Gzip,
            _ => Codec::None,
        }
    }

    /// How the names of Confluent's objects end.
    pub fn extension(self) -> &'static str {
        match self {
            Codec::None => ".parquet",
            Codec::Snappy => ".snappy.parquet",
            Codec::Gzip => ".gz.parquet",
        }
    }

    fn compression(self) -> Compression {
        match self {
            Codec::None => Compression::UNCOMPRESSED,
            Codec::Snappy => Compression::SNAPPY,
            Codec::Gzip => Compression::GZIP(GzipLevel::default()),
        }
    }
}

impl Table {
    /// Fails with `Error::Data` if Parquet cannot express `schema`.
    pub fn new(schema: Option<&Arc<Schema>>, times: Times) -> Result<Table> {
        let Some(schema) = schema.filter(|schema| matches!(schema.kind, Type::Struct(_))) else {
            let message = "Parquet needs a struct with a schema; use a converter that gives one";
            return Err(Error::Data(message.to_owned()));
        };

        let message = columns::message(schema, times)
            .map_err(|error| Error::Data(format!("the schema cannot be written: {error}")))?;
        let schema = schema.clone();
        Ok(Table { schema, message })
    }

    /// The schema of its rows.
    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Fails with `Error::Data` if `value` cannot be a row.
    pub fn check(&self, value: &Value) -> Result<()> {
        let mut cells = 0;
        let mut count = |_: Place, _: &Value| {
            cells += 1;
            if cells > ROW_CELLS_MAX {
                let message = format!("the value takes more than {ROW_CELLS_MAX} cells in Parquet");
                return Err(Error::Data(message));
            }
            Ok(())
        };
        shred::row(&self.schema, value, &mut count)
    }

    /// A file with `rows`, which have passed `check`.
    pub fn render<'a>(
        &self,
        codec: Codec,
        rows: impl Iterator<Item = &'a Value>,
    ) -> ParquetResult<Vec<u8>> {
        let properties = WriterProperties::builder().set_compression(codec.compression());
        let properties = Arc::new(properties.build());
        let mut file = SerializedFileWriter::new(Vec::new(), self.message.clone(), properties)?;

        let mut rows = rows.peekable();
        while rows.peek().is_some() {
            let mut columns = Vec::new();
            columns.resize_with(file.schema_descr().num_columns(), Column::default);

            let mut cells = 0;
            while let Some(row) = rows.next_if(|_| cells < GROUP_CELLS) {
                let mut emit = |place: Place, value: &Value| {
                    columns[place.column].push(place, value);
                    cells += 1;
                    Ok(())
                };
                let shredded = shred::row(&self.schema, row, &mut emit);
                shredded.map_err(|error| ParquetError::General(error.to_string()))?;
            }

            let mut group = file.next_row_group()?;
            for column in columns {
                let mut writer = group.next_column()?.expect("one writer for each column");
                column.write(writer.untyped())?;
                writer.close()?;
            }
            group.close()?;
        }
        file.into_inner()
    }
}

impl Column {
    fn push(&mut self, place: Place, value: &Value) {
        self.definitions.push(place.definition);
        self.repetitions.push(place.repetition);

        match value {
            Value::Boolean(flag) => self.booleans.push(*flag),
            Value::Int8(number) => self.ints.push(i32::from(*number)),
            Value::Int16(number) => self.ints.push(i32::from(*number)),
            Value::Int32(number) => self.ints.push(*number),
            Value::Int64(number) => self.longs.push(*number),
            Value::Float32(number) => self.floats.push(*number),
            Value::Float64(number) => self.doubles.push(*number),
            Value::String(text) => self.byte_arrays.push(text.as_str().into()),
            Value::Bytes(bytes) => self.byte_arrays.push(bytes.clone().into()),
            Value::Null | Value::Array(_) | Value::Map(_) | Value::Struct(_) => {}
        }
    }

    fn write(&self, writer: &mut ColumnWriter) -> ParquetResult<usize> {
        let definitions = Some(&self.definitions[..]);
        let repetitions = Some(&self.repetitions[..]);

        match writer {
            ColumnWriter::BoolColumnWriter(writer) => {
                writer.write_batch(&self.booleans, definitions, repetitions)
            }
            ColumnWriter::Int32ColumnWriter(writer) => {
                writer.write_batch(&self.ints, definitions, repetitions)
            }
            ColumnWriter::Int64ColumnWriter(writer) => {
                writer.write_batch(&self.longs, definitions, repetitions)
            }
            ColumnWriter::FloatColumnWriter(writer) => {
                writer.write_batch(&self.floats, definitions, repetitions)
            }
            ColumnWriter::DoubleColumnWriter(writer) => {
                writer.write_batch(&self.doubles, definitions, repetitions)
            }
            ColumnWriter::ByteArrayColumnWriter(writer) => {
                writer.write_batch(&self.byte_arrays, definitions, repetitions)
            }
            _ => unreachable!("no column has another physical type"),
        }
    }
}
