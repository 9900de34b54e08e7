//! The checks that only new Avro schemas must pass.

use super::model::{Avro, Kind, TypeId};
use super::parse::check_name;
use crate::document::Json;
use crate::error::{Error, Result, deeper, excerpt, refuse};

/// A default can refer to other defaults many times over.
const MAX_STEPS: usize = 2_000_000;

impl Avro {
    pub(crate) fn validate(&self) -> Result<()> {
        let mut steps = 0;
        for named in &self.types {
            if named.name.is_empty() || named.imported {
                continue;
            }

            for part in named.name.split('.') {
                check_name(part).map_err(|error| error.within(&named.name))?;
            }

            for field in named.fields() {
                let Some(default) = &field.default else {
                    continue;
                };

                let place = |error: Error| error.within(&field.name).within(&named.name);
                if !self.fits(field.of, default, 0, &mut steps).map_err(place)? {
                    let default = excerpt(default);
                    let label = self.types[field.of].label();
                    return Err(place(Error::new(format!(
                        "the default {default} is not a value of the field's type, {label}"
                    ))));
                }
            }
        }

        Ok(())
    }

    /// Whether `value` can be a default of the type `id`.
    pub(super) fn fits(
        &self,
        id: TypeId,
        value: &Json,
        depth: usize,
        steps: &mut usize,
    ) -> Result<bool> {
        let depth = deeper(depth)?;
        *steps += 1;
        if *steps > MAX_STEPS {
            refuse!("the defaults expand to more than the limit of {MAX_STEPS} values");
        }

        match (&self.types[id].kind, value) {
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_))
            | (Kind::String | Kind::Bytes, Json::String(_))
            | (Kind::Fixed(_) | Kind::Enum { .. }, Json::String(_)) => Ok(true),
            (Kind::Float | Kind::Double, Json::String(text)) => {
                Ok(matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity"))
            }
            (Kind::Int, _) => Ok(value.as_number::<i32>().is_some()),
            (Kind::Long, _) => Ok(value.as_number::<i64>().is_some()),
            (Kind::Union(branches), _) => {
                for branch in branches {
                    if self.fits(*branch, value, depth, steps)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            (Kind::Array(item_type), Json::Array(items)) => {
                for item in items {
                    if !self.fits(*item_type, item, depth, steps)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            (Kind::Map(item_type), Json::Object(map)) => {
                for (_, item) in map.sorted_entries() {
                    if !self.fits(*item_type, item, depth, steps)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            (Kind::Record { fields, .. }, Json::Object(record)) => {
                for field in fields {
                    let Some(item) = record.get(&field.name).or(field.default.as_ref()) else {
                        return Ok(false);
                    };
                    if !self.fits(field.of, item, depth, steps)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            _ => Ok(false),
        }
    }
}
