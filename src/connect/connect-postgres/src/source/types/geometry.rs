//! The geometric types of Postgres and PostGIS, with their well-known binary form (WKB).

use milena_connect_api::{Field, Schema, Type, Value};
use milena_connect_changes::geometry;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Shape {
    Point,
    Line,
    Circle,
    Segment,
    Rectangle,
    Path,
    Polygon,
    Geometry,
    Geography,
}

const NAMES: [(&str, Shape); 9] = [
    ("point", Shape::Point),
    ("line", Shape::Line),
    ("circle", Shape::Circle),
    ("lseg", Shape::Segment),
    ("box", Shape::Rectangle),
    ("path", Shape::Path),
    ("polygon", Shape::Polygon),
    ("geometry", Shape::Geometry),
    ("geography", Shape::Geography),
];

// The types of WKB.
const WKB_POINT: usize = 1;
const WKB_LINE_STRING: usize = 2;
const WKB_POLYGON: usize = 3;
/// The bit in the type of extended WKB which says that a reference system follows.
const HAS_SRID: i32 = 0x2000_0000;

/// Little-endian WKB: the type and the counts in `head`, then the coordinates.
fn wkb(head: &[usize], coordinates: &[f64]) -> Value {
    const LITTLE_ENDIAN: u8 = 1;

    let mut bytes = Vec::with_capacity(1 + 4 * head.len() + 8 * coordinates.len());
    bytes.push(LITTLE_ENDIAN);
    for &number in head {
        bytes.extend((number as u32).to_le_bytes());
    }
    for coordinate in coordinates {
        bytes.extend(coordinate.to_le_bytes());
    }
    Value::Bytes(bytes.into())
}

fn point(x: f64, y: f64) -> Value {
    Value::Struct(vec![
        Value::Float64(x),
        Value::Float64(y),
        wkb(&[WKB_POINT], &[x, y]),
        Value::Null,
    ])
}

impl Shape {
    pub fn named(name: &str) -> Option<Shape> {
        NAMES
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, shape)| *shape)
    }

    pub fn schema(self) -> Schema {
        let number = |name| Field::new(name, Schema::new(Type::Float64));
        match self {
            Shape::Point => geometry::point_schema(),
            Shape::Line => {
                let fields = vec![number("a"), number("b"), number("c")];
                geometry::schema("Line", "Geometry (LINE)", fields).or_null()
            }
            Shape::Circle => {
                let center = Field::new("center", geometry::point_schema());
                let fields = vec![center, number("radius")];
                geometry::schema("Circle", "Geometry (CIRCLE)", fields).or_null()
            }
            Shape::Geography => geometry::schema("Geography", "Geography", geometry::wkb_fields()),
            _ => geometry::any_schema(),
        }
    }

    pub fn value(self, text: &str) -> Option<Value> {
        if matches!(self, Shape::Geometry | Shape::Geography) {
            return self.of_postgis(text);
        }

        let words = text
            .split(|c| "()[]{}<>,".contains(c))
            .filter(|word| !word.is_empty());
        let numbers: Vec<f64> = words.map(|word| word.parse().ok()).collect::<Option<_>>()?;
        let line = || wkb(&[WKB_LINE_STRING, numbers.len() / 2], &numbers);

        Some(match (self, &numbers[..]) {
            (Shape::Point, &[x, y]) => point(x, y),
            (Shape::Line, &[a, b, c]) => Value::Struct([a, b, c].map(Value::Float64).into()),
            (Shape::Circle, &[x, y, radius]) => {
                Value::Struct(vec![point(x, y), Value::Float64(radius)])
            }
            (Shape::Segment, _) => self.figure(line(), None),
            (Shape::Path, _) => self.figure(line(), Some(text.starts_with('('))),
            (Shape::Rectangle, &[x1, y1, x2, y2]) => {
                let ring = [x1, y1, x1, y2, x2, y2, x2, y1, x1, y1];
                self.figure(wkb(&[WKB_POLYGON, 1, ring.len() / 2], &ring), None)
            }
            (Shape::Polygon, &[x, y, ..]) => {
                let ring = if numbers.ends_with(&[x, y]) {
                    numbers.clone()
                } else {
                    [&numbers[..], &[x, y]].concat()
                };
                self.figure(wkb(&[WKB_POLYGON, 1, ring.len() / 2], &ring), None)
            }
            _ => return None,
        })
    }

    /// A `Geometry` whose extensions name the type of Postgres.
    fn figure(self, wkb: Value, is_closed: Option<bool>) -> Value {
        let pair = |key: &str, value: String| (Value::String(key.to_owned()), Value::String(value));
        let mut extensions = Vec::new();
        if let Some((name, _)) = NAMES.iter().find(|(_, shape)| *shape == self) {
            extensions.push(pair("type", (*name).to_owned()));
        }
        if let Some(is_closed) = is_closed {
            extensions.push(pair("closed", is_closed.to_string()));
        }
        Value::Struct(vec![wkb, Value::Null, Value::Map(extensions)])
    }

    /// From extended WKB in hexadecimal, which has a reference system if a bit of its type says so.
    fn of_postgis(self, text: &str) -> Option<Value> {
        let bytes = super::from_hex(text)?;
        let is_big_endian = bytes.starts_with(&[0]);
        let number = |offset: usize| {
            let word = *bytes.get(offset..)?.first_chunk()?;
            Some(if is_big_endian {
                i32::from_be_bytes(word)
            } else {
                i32::from_le_bytes(word)
            })
        };

        let srid = if number(1)? & HAS_SRID == 0 {
            Value::Null
        } else {
            Value::Int32(number(5)?)
        };

        let wkb = Value::Bytes(bytes.into());
        if self == Shape::Geometry {
            Some(Value::Struct(vec![wkb, srid, Value::Null]))
        } else {
            Some(Value::Struct(vec![wkb, srid]))
        }
    }

    pub fn zero(self) -> Value {
        let text = match self {
            Shape::Path => {
                return self.figure(wkb(&[WKB_LINE_STRING, 2], &[0.0, 0.0, 1.0, 0.0]), None);
            }
            Shape::Point => "0,0",
            Shape::Line => "0,1,0",
            Shape::Circle => "0,0,0",
            Shape::Segment => "0,0,1,0",
            Shape::Rectangle => "0,0,1,1",
            Shape::Polygon => "0,0,1,0,0,1",
            // This is an empty collection.
            Shape::Geometry | Shape::Geography => "010700000000000000",
        };
        self.value(text).unwrap_or_default()
    }
}
