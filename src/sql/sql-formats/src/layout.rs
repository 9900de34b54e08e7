//! What is the same for all records of a schema, and a cache of that.

use std::fmt;
use std::sync::{Arc, OnceLock};

use milena_schema::Schema;

use crate::connect_schema;
use crate::inference::NameCase;
use crate::shape::Shape;

/// Further or larger schemas are read again for each record.
const CACHED_MAX: usize = 128;
const CACHED_SCHEMA_BYTES_MAX: usize = 512 << 10;

pub struct Layout {
    origin: Origin,
    /// `None` if the schema gives no columns.
    pub shape: Option<Shape>,
    pub needs_marks: bool,
}

enum Origin {
    /// The text of a schema inside a record.
    Record(Box<[u8]>),
    /// With the name of a Protobuf message.
    Registry(Schema, Option<String>),
}

impl Layout {
    fn new(origin: Origin, shape: Option<Shape>) -> Arc<Layout> {
        let needs_marks = shape.as_ref().is_some_and(Shape::needs_marks);
        Arc::new(Layout {
            origin,
            shape,
            needs_marks,
        })
    }
}

/// The schemas that a query or a search has met. Clones share them, and the threads of a scan find
/// them without a lock. The default keeps none.
#[derive(Clone, Default)]
pub struct Layouts(Arc<[OnceLock<Arc<Layout>>]>);

impl Layouts {
    pub fn cached() -> Layouts {
        Layouts((0..CACHED_MAX).map(|_| OnceLock::new()).collect())
    }

    /// Whether records of `schema` can have decimals, dates or times that only it explains.
    pub fn may_have_marks(&self, schema: &Schema, message: Option<&str>) -> bool {
        let layout = self.of_registered(schema, message);
        layout.needs_marks || layout.shape.is_none() || schema.text().contains("logicalType")
    }

    pub(crate) fn of_registered(&self, schema: &Schema, message: Option<&str>) -> Arc<Layout> {
        for layout in self.0.iter().map_while(OnceLock::get) {
            // Equal texts can refer to different schemas, so only a clone counts.
            if let Origin::Registry(known, known_message) = &layout.origin
                && std::ptr::eq(known.text(), schema.text())
                && known_message.as_deref() == message
            {
                return layout.clone();
            }
        }

        let shape = crate::shape_of(schema, message, NameCase::AsInSchema);
        let origin = Origin::Registry(schema.clone(), message.map(str::to_owned));
        self.keep(Layout::new(origin, shape.ok()))
    }

    /// The cached schema of Connect with which `json` starts, and its length.
    pub(crate) fn at_start_of(&self, json: &[u8]) -> Option<(Arc<Layout>, usize)> {
        self.0
            .iter()
            .map_while(OnceLock::get)
            .find_map(|layout| match &layout.origin {
                Origin::Record(text) if json.starts_with(text) => {
                    Some((layout.clone(), text.len()))
                }
                _ => None,
            })
    }

    /// `None` if `text` is no schema of Connect.
    pub(crate) fn of_connect(&self, text: &[u8]) -> Option<Arc<Layout>> {
        if let Some((layout, _)) = self.at_start_of(text) {
            return Some(layout);
        }

        let shape = connect_schema::shape(text)?;
        let layout = Layout::new(Origin::Record(text.into()), Some(shape));
        if text.len() > CACHED_SCHEMA_BYTES_MAX {
            return Some(layout);
        }
        Some(self.keep(layout))
    }

    fn keep(&self, layout: Arc<Layout>) -> Arc<Layout> {
        // If another thread takes the place first, the next record of this schema tries again.
        if let Some(free) = self.0.iter().find(|place| place.get().is_none()) {
            _ = free.set(layout.clone());
        }
        layout
    }
}

impl fmt::Debug for Layouts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Layouts").finish_non_exhaustive()
    }
}
