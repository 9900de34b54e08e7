//! The event that describes a table before its rows. It always has the types, signs and character
//! sets of the columns. Names, labels and the key need `binlog_row_metadata=FULL`. Pure.

use std::collections::BTreeMap;

use super::cells::{Fraction, Storage};
use super::charset::{Charset, Charsets};
use crate::connection::{ColumnType, Failure, Fields, Result, Value as Cell};
use crate::definition::{Column, Definition, Kind};
use crate::sql::Declaration;

// The sections of the optional metadata.
const SIGNEDNESS: u8 = 1;
const DEFAULT_CHARSET: u8 = 2;
const COLUMN_CHARSET: u8 = 3;
const COLUMN_NAME: u8 = 4;
const SET_LABELS: u8 = 5;
const ENUM_LABELS: u8 = 6;
const GEOMETRY_TYPE: u8 = 7;
const PRIMARY_KEY: u8 = 8;
const PRIMARY_KEY_WITH_PREFIX: u8 = 9;
const LABEL_DEFAULT_CHARSET: u8 = 10;
const LABEL_COLUMN_CHARSET: u8 = 11;

const GEOMETRY_POINT: u64 = 1;
const ENUM: u8 = ColumnType::MYSQL_TYPE_ENUM as u8;
const SET: u8 = ColumnType::MYSQL_TYPE_SET as u8;

/// The start of the event. The rest is read only for a captured table.
pub struct TableMap<'a> {
    /// The number by which the next rows name the table.
    pub id: u64,
    pub database: &'a str,
    pub name: &'a str,
    rest: Fields<'a>,
}

/// How the rows of a table are stored.
pub struct RowFormat(Vec<Storage>);

/// What the event tells about its table.
pub struct Description {
    pub definition: Definition,
    pub format: RowFormat,
    /// Without names it has no labels and no key either.
    pub has_names: bool,
}

/// The rest of the event.
struct Parts<'a> {
    types: &'a [u8],
    sizes: Fields<'a>,
    nulls: &'a [u8],
    sections: BTreeMap<u8, Fields<'a>>,
}

impl<'a> Parts<'a> {
    fn section(&self, kind: u8) -> Fields<'a> {
        self.sections.get(&kind).copied().unwrap_or(Fields(&[]))
    }

    fn text_collations(&self) -> Result<Collations> {
        Collations::new(self.section(DEFAULT_CHARSET), self.section(COLUMN_CHARSET))
    }

    fn label_collations(&self) -> Result<Collations> {
        Collations::new(
            self.section(LABEL_DEFAULT_CHARSET),
            self.section(LABEL_COLUMN_CHARSET),
        )
    }
}

impl<'a> TableMap<'a> {
    pub fn parse(body: &'a [u8]) -> Result<TableMap<'a>> {
        let mut fields = Fields(body);
        let id = fields.unsigned(6)?;
        let _flags = fields.u16()?;

        let mut name = || {
            let bytes = fields.packed_bytes()?;
            let _zero = fields.u8()?;
            str::from_utf8(bytes).map_err(|_| Failure::malformed())
        };
        Ok(TableMap {
            id,
            database: name()?,
            name: name()?,
            rest: fields,
        })
    }

    fn parts(&self) -> Result<Parts<'a>> {
        let mut fields = self.rest;
        let types = fields.packed_bytes()?;
        let sizes = Fields(fields.packed_bytes()?);
        let nulls = fields.bytes(types.len().div_ceil(8))?;

        let mut sections = BTreeMap::new();
        while !fields.is_empty() {
            sections.insert(fields.u8()?, Fields(fields.packed_bytes()?));
        }
        Ok(Parts {
            types,
            sizes,
            nulls,
            sections,
        })
    }

    pub fn has_names(&self) -> Result<bool> {
        Ok(!self.parts()?.section(COLUMN_NAME).is_empty())
    }

    /// The collations whose character sets `describe` needs.
    pub fn collations(&self) -> Result<Vec<u64>> {
        let parts = self.parts()?;
        let mut all = Vec::new();
        for collations in [parts.text_collations()?, parts.label_collations()?] {
            all.extend(collations.default);
            all.extend(collations.by_position.into_values());
        }
        Ok(all)
    }

    pub fn describe(&self, charsets: &Charsets) -> Result<Description> {
        let parts = self.parts()?;
        let section = |kind: u8| parts.section(kind);
        let mut names = section(COLUMN_NAME);
        let has_names = !names.is_empty();

        let mut details = Details {
            table: format!("{}.{}", self.database, self.name),
            sizes: parts.sizes,
            signs: section(SIGNEDNESS).0,
            numbers_seen: 0,
            charsets,
            text_collations: parts.text_collations()?,
            label_collations: parts.label_collations()?,
            enum_labels: section(ENUM_LABELS),
            set_labels: section(SET_LABELS),
            shapes: section(GEOMETRY_TYPE),
        };

        let mut columns = Vec::new();
        let mut format = Vec::new();
        for (index, &code) in parts.types.iter().enumerate() {
            let (kind, storage) = details.next_column(code)?;
            let charset = match &storage {
                Storage::String { charset, .. } => charset,
                _ => &Charset::Utf8,
            };
            columns.push(Column {
                name: if has_names {
                    names.packed_text()?
                } else {
                    String::new()
                },
                kind,
                is_optional: has_bit(parts.nulls, index),
                charset: charset.name().to_owned(),
                has_doubtful_labels: false,
                default: None,
            });
            format.push(storage);
        }

        let mut key = numbers(section(PRIMARY_KEY))?;
        let with_prefixes = numbers(section(PRIMARY_KEY_WITH_PREFIX))?;
        key.extend(with_prefixes.into_iter().step_by(2));

        let definition = Definition {
            database: self.database.to_owned(),
            name: self.name.to_owned(),
            columns,
            key: key.into_iter().map(|index| index as usize).collect(),
        };
        Ok(Description {
            definition,
            format: RowFormat(format),
            has_names,
        })
    }
}

impl Description {
    /// Whether `declaration` can be that of this table.
    pub fn fits(&self, declaration: &Declaration) -> bool {
        let columns = &self.definition.columns;
        columns.len() == declaration.columns.len()
            && columns
                .iter()
                .zip(&declaration.columns)
                .all(|(column, declared)| {
                    declared.family.includes(&column.kind)
                        && (!self.has_names || column.name == declared.name)
                })
    }

    /// Adds what the event lacks, apart from defaults.
    pub fn complete(&mut self, declaration: &Declaration) {
        assert!(self.fits(declaration));
        if !self.has_names {
            self.definition.key = declaration.key();
        }

        for (position, declared) in declaration.columns.iter().enumerate() {
            let column = &mut self.definition.columns[position];
            column.name.clone_from(&declared.name);

            // The log has FLOAT for a FLOAT(7,3), which Debezium treats as a DOUBLE.
            if column.kind == Kind::Float && declared.sizes.len() == 2 {
                column.kind = Kind::Double;
            }

            if !self.has_names
                && let Kind::Enum(allowed) | Kind::Set(allowed) = &mut column.kind
                && let Storage::Enum { labels, .. } | Storage::Set { labels, .. } =
                    &mut self.format.0[position]
            {
                allowed.clone_from(&declared.labels);
                labels.clone_from(&declared.labels);
                column.has_doubtful_labels = declared.has_doubtful_labels;
            }
        }
    }
}

impl RowFormat {
    pub fn columns(&self) -> usize {
        self.0.len()
    }

    /// Reads a row that has all columns.
    pub fn read(&self, fields: &mut Fields<'_>) -> Result<Vec<Cell>> {
        // A row without columns would take no bytes, and so an event would never end.
        let nulls = fields.bytes(self.0.len().div_ceil(8).max(1))?;

        let mut row = Vec::with_capacity(self.0.len());
        for (index, storage) in self.0.iter().enumerate() {
            if has_bit(nulls, index) {
                row.push(Cell::NULL);
            } else {
                row.push(storage.read(fields)?);
            }
        }
        Ok(row)
    }
}

pub fn has_bit(bits: &[u8], index: usize) -> bool {
    bits[index / 8] >> (index % 8) & 1 == 1
}

fn numbers(mut fields: Fields<'_>) -> Result<Vec<u64>> {
    let mut numbers = Vec::new();
    while !fields.is_empty() {
        numbers.push(fields.packed()?);
    }
    Ok(numbers)
}

/// The collations of the columns that have one. The server sends the shorter of two forms: a
/// default and the exceptions, or one for each column.
struct Collations {
    default: Option<u64>,
    by_position: BTreeMap<u64, u64>,
    position: u64,
}

impl Collations {
    fn new(with_default: Fields<'_>, for_each: Fields<'_>) -> Result<Collations> {
        let with_default = numbers(with_default)?;
        let (exceptions, _) = with_default.get(1..).unwrap_or_default().as_chunks();

        let mut by_position: BTreeMap<u64, u64> = (0..).zip(numbers(for_each)?).collect();
        by_position.extend(
            exceptions
                .iter()
                .map(|&[position, collation]| (position, collation)),
        );
        Ok(Collations {
            default: with_default.first().copied(),
            by_position,
            position: 0,
        })
    }

    fn take(&mut self) -> Result<u64> {
        let own = self.by_position.get(&self.position).copied();
        self.position += 1;
        own.or(self.default).ok_or_else(Failure::malformed)
    }
}

/// Lists that each have an item only for the columns of some types.
struct Details<'a> {
    table: String,
    sizes: Fields<'a>,
    signs: &'a [u8],
    numbers_seen: usize,
    charsets: &'a Charsets,
    text_collations: Collations,
    label_collations: Collations,
    enum_labels: Fields<'a>,
    set_labels: Fields<'a>,
    shapes: Fields<'a>,
}

impl Details<'_> {
    fn next_column(&mut self, code: u8) -> Result<(Kind, Storage)> {
        use ColumnType::*;

        Ok(
            match ColumnType::try_from(code).unwrap_or(MYSQL_TYPE_NULL) {
                MYSQL_TYPE_TINY => self.integer(1),
                MYSQL_TYPE_SHORT => self.integer(2),
                MYSQL_TYPE_INT24 => self.integer(3),
                MYSQL_TYPE_LONG => self.integer(4),
                MYSQL_TYPE_LONGLONG => self.integer(8),
                MYSQL_TYPE_YEAR => {
                    self.take_sign();
                    (Kind::Year, Storage::Year)
                }
                MYSQL_TYPE_FLOAT => {
                    self.take_sign();
                    self.size()?;
                    (Kind::Float, Storage::Float)
                }
                MYSQL_TYPE_DOUBLE => {
                    self.take_sign();
                    self.size()?;
                    (Kind::Double, Storage::Double)
                }
                MYSQL_TYPE_NEWDECIMAL => {
                    self.take_sign();
                    let [precision, scale] = self.sizes.array()?;
                    (
                        Kind::Decimal { precision, scale },
                        Storage::Decimal { precision, scale },
                    )
                }
                MYSQL_TYPE_BIT => {
                    let bits = self.size()? + 8 * self.size()?;
                    (
                        Kind::Bits(bits),
                        Storage::Bits {
                            bytes: bits.div_ceil(8),
                        },
                    )
                }
                MYSQL_TYPE_DATE => (Kind::Date, Storage::Date),
                MYSQL_TYPE_TIME2 => (Kind::Time, Storage::Time(Fraction::new(self.size()?)?)),
                MYSQL_TYPE_DATETIME2 => {
                    let places = self.size()?;
                    (
                        Kind::DateTime { places },
                        Storage::DateTime(Fraction::new(places)?),
                    )
                }
                MYSQL_TYPE_TIMESTAMP2 => {
                    let places = self.size()?;
                    (
                        Kind::Timestamp { places },
                        Storage::Timestamp(Fraction::new(places)?),
                    )
                }
                MYSQL_TYPE_VARCHAR => {
                    let length = self.sizes.u16()?;
                    self.string(prefix_for(length.into()))?
                }
                MYSQL_TYPE_BLOB => {
                    let prefix = self.size()?;
                    self.string(prefix)?
                }
                MYSQL_TYPE_STRING => self.fixed_string()?,
                MYSQL_TYPE_JSON => (
                    Kind::Json,
                    Storage::Json {
                        prefix: self.size()?,
                    },
                ),
                MYSQL_TYPE_GEOMETRY => {
                    let kind = match self.shapes.packed()? {
                        GEOMETRY_POINT => Kind::Point,
                        _ => Kind::Geometry,
                    };
                    (kind, raw(self.size()?))
                }
                _ => {
                    return Err(Failure::Unusable(format!(
                        "{} has a column of a type that is not supported (number {code} in the binary \
                     log); leave the table out",
                        self.table
                    )));
                }
            },
        )
    }

    fn size(&mut self) -> Result<usize> {
        self.sizes.u8().map(usize::from)
    }

    /// Whether the next number is unsigned. These bits start at the high end of their bytes.
    fn take_sign(&mut self) -> bool {
        let index = self.numbers_seen;
        self.numbers_seen += 1;
        let byte = self.signs.get(index / 8);
        byte.is_some_and(|byte| byte << (index % 8) & 0x80 != 0)
    }

    fn integer(&mut self, bytes: usize) -> (Kind, Storage) {
        let is_unsigned = self.take_sign();
        (
            Kind::Integer { bytes, is_unsigned },
            Storage::Integer { bytes, is_unsigned },
        )
    }

    fn string(&mut self, prefix: usize) -> Result<(Kind, Storage)> {
        Ok(
            match self.charsets.get(self.text_collations.take()?)?.clone() {
                Charset::Binary => (Kind::Binary, raw(prefix)),
                charset => (Kind::Text, Storage::String { prefix, charset }),
            },
        )
    }

    /// `CHAR`, `BINARY`, `ENUM` and `SET` share one type, and their size tells them apart.
    fn fixed_string(&mut self) -> Result<(Kind, Storage)> {
        let real_type = self.sizes.u8()?;
        let bytes = self.size()?;
        if real_type == ENUM || real_type == SET {
            return self.with_labels(real_type, bytes);
        }

        // Two inverted bits of the type hold the high bits of the length.
        let length = usize::from(!real_type & 0x30) << 4 | bytes;
        let prefix = prefix_for(length);
        Ok(match self.string(prefix)? {
            (Kind::Binary, _) => (Kind::Binary, Storage::Padded { prefix, length }),
            text => text,
        })
    }

    fn with_labels(&mut self, real_type: u8, bytes: usize) -> Result<(Kind, Storage)> {
        let list = match real_type {
            ENUM => &mut self.enum_labels,
            _ => &mut self.set_labels,
        };

        let mut labels = Vec::new();
        if !list.is_empty() {
            let charset = self.charsets.get(self.label_collations.take()?)?;
            for _ in 0..list.packed()? {
                labels.push(charset.text(list.packed_bytes()?));
            }
        }

        Ok(match real_type {
            ENUM => (Kind::Enum(labels.clone()), Storage::Enum { bytes, labels }),
            _ => (Kind::Set(labels.clone()), Storage::Set { bytes, labels }),
        })
    }
}

fn raw(prefix: usize) -> Storage {
    Storage::String {
        prefix,
        charset: Charset::Binary,
    }
}

/// The bytes that the length of a string takes, by the most bytes of its column.
fn prefix_for(length: usize) -> usize {
    if length > 255 { 2 } else { 1 }
}
