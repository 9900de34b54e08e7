//! Finds the kind of a column from what the catalog says about its type.

use std::collections::BTreeMap;

use super::{Kind, Modes, Shape, Unit};

/// A row of `pg_type`.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct TypeInfo {
    pub name: String,
    /// The type and modifier of which it is a domain.
    pub base: Option<(u32, i32)>,
    /// The type of its items, if it is an array.
    pub item: Option<u32>,
    /// Its labels, if it is an enum.
    pub labels: Option<Vec<String>>,
}

/// Types by their oid.
#[derive(Clone, Debug, Default)]
pub struct Types(pub BTreeMap<u32, TypeInfo>);

/// Debezium leaves out arrays of these types.
const NO_ARRAYS: &[&str] = &[
    "money",
    "name",
    "interval",
    "varbit",
    "xml",
    "point",
    "refcursor",
];

/// Debezium puts the default of a column into the schema for these types and for enums.
const WITH_DEFAULTS: &[&str] = &[
    "bit",
    "varbit",
    "bool",
    "bpchar",
    "varchar",
    "text",
    "numeric",
    "float4",
    "float8",
    "int2",
    "int4",
    "int8",
    "json",
    "jsonb",
    "xml",
    "uuid",
    "date",
    "time",
    "timestamp",
    "timestamptz",
    "interval",
];

impl Types {
    /// `None` if the column is left out.
    pub fn kind(&self, mut oid: u32, mut modifier: i32, modes: &Modes) -> Option<Kind> {
        // A domain counts as its base type. The bound ends a cycle of domains.
        for _ in 0..self.0.len() {
            let Some(base) = self.0.get(&oid).and_then(|info| info.base) else {
                break;
            };
            (oid, modifier) = base;
        }

        // The type may have been dropped after the change.
        let Some(info) = self.0.get(&oid) else {
            return Some(Kind::Text(None));
        };

        let unknown = modes.includes_unknown.then_some(Kind::Unknown);
        match info.item.and_then(|item| self.0.get(&item)) {
            None => scalar(info, modifier, modes).or(unknown),
            Some(item) if NO_ARRAYS.contains(&item.name.as_str()) => None,
            Some(item) => {
                let items = Box::new(scalar(item, modifier, modes).or(unknown)?);
                Some(Kind::Array {
                    has_nulls: !matches!(*items, Kind::Enum(_) | Kind::Unknown),
                    items,
                })
            }
        }
    }

    pub fn has_defaults(&self, oid: u32) -> bool {
        self.0.get(&oid).is_some_and(|info| {
            info.labels.is_some() || WITH_DEFAULTS.contains(&info.name.as_str())
        })
    }
}

fn scalar(info: &TypeInfo, modifier: i32, modes: &Modes) -> Option<Kind> {
    if let Some(labels) = &info.labels {
        return Some(Kind::Enum(labels.clone()));
    }

    let places = usize::try_from(modifier).unwrap_or(6);
    let adaptive = if places <= 3 {
        Unit::Millis
    } else {
        Unit::Micros
    };

    Some(match info.name.as_str() {
        "bool" => Kind::Boolean,
        "int2" => Kind::Int16,
        "int4" => Kind::Int32,
        "int8" | "oid" => Kind::Int64,
        "float4" => Kind::Float32,
        "float8" => Kind::Float64,
        "numeric" => Kind::Numeric(precision_and_scale(modifier)),
        "money" => Kind::Money,
        "text" | "varchar" | "bpchar" | "char" | "name" | "citext" | "isbn" | "inet" | "cidr"
        | "macaddr" | "macaddr8" | "int4range" | "int8range" | "numrange" | "daterange"
        | "tsrange" | "tstzrange" => Kind::Text(None),
        "json" | "jsonb" => Kind::Text(Some("io.debezium.data.Json")),
        "uuid" => Kind::Text(Some("io.debezium.data.Uuid")),
        "xml" => Kind::Text(Some("io.debezium.data.Xml")),
        "ltree" => Kind::Text(Some("io.debezium.data.Ltree")),
        "tsvector" => Kind::Text(Some("io.debezium.data.Tsvector")),
        "bytea" => Kind::Bytea,
        "bit" | "varbit" if modifier == 1 => Kind::Boolean,
        "bit" | "varbit" => Kind::Bits(if modifier < 0 { i32::MAX } else { modifier }),
        "date" => Kind::Date(modes.timestamp.unwrap_or(adaptive)),
        "time" => Kind::Time(modes.time.unwrap_or(adaptive)),
        "timestamp" => Kind::Timestamp(modes.timestamp.unwrap_or(adaptive)),
        "timetz" => Kind::ZonedTime,
        "timestamptz" => Kind::ZonedTimestamp(places),
        "interval" => Kind::Interval,
        "hstore" => Kind::Hstore,
        "vector" => Kind::Vector(Box::new(Kind::Float64)),
        "halfvec" => Kind::Vector(Box::new(Kind::Float32)),
        name => Kind::Shape(Shape::named(name)?),
    })
}

/// From the modifier of a `numeric`. After 4 is subtracted, the precision is in the upper half, and
/// the scale, which may be negative, in the lowest 11 bits.
fn precision_and_scale(modifier: i32) -> Option<(i32, i32)> {
    if modifier < 4 {
        return None;
    }
    let packed = modifier - 4;
    Some((packed >> 16, (packed << 21) >> 21))
}
