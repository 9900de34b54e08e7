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
        for named in self
            .types
            .iter()
            .filter(|of| !of.name.is_empty() && !of.imported)
        {
            named
                .name
                .split('.')
                .try_for_each(check_name)
                .map_err(|error| error.within(&named.name))?;

            for field in named.fields() {
                let Some(default) = &field.default else {
                    continue;
                };

                let place = |error: Error| error.within(&field.name).within(&named.name);
                if !self.fits(field.of, default, 0, &mut steps).map_err(place)? {
                    let default = excerpt(default);
                    let of = self.types[field.of].label();
                    return Err(place(Error::new(format!(
                        "the default {default} is not a value of the field's type, {of}"
                    ))));
                }
            }
        }

        Ok(())
    }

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

        let mut fits = |id, value| self.fits(id, value, depth, steps);
        let failed = |result: &Result<bool>| *result != Ok(true);
        let failure = match (&self.types[id].kind, value) {
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_))
            | (Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum { .. }, Json::String(_)) => {
                None
            }
            (Kind::Float | Kind::Double, Json::String(text)) => {
                return Ok(matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity"));
            }
            (Kind::Int, _) => return Ok(value.as_number::<i32>().is_some()),
            (Kind::Long, _) => return Ok(value.as_number::<i64>().is_some()),
            (Kind::Union(branches), _) => {
                let mut results = branches.iter().map(|branch| fits(*branch, value));
                return results
                    .find(|result| *result != Ok(false))
                    .unwrap_or(Ok(false));
            }
            (Kind::Array(of), Json::Array(items)) => {
                items.iter().map(|item| fits(*of, item)).find(failed)
            }
            (Kind::Map(of), Json::Object(map)) => map
                .sorted_entries()
                .map(|(_, item)| fits(*of, item))
                .find(failed),
            (Kind::Record { fields, .. }, Json::Object(record)) => fields
                .iter()
                .map(|field| {
                    record
                        .get(&field.name)
                        .or(field.default.as_ref())
                        .map_or(Ok(false), |item| fits(field.of, item))
                })
                .find(failed),
            _ => return Ok(false),
        };
        failure.unwrap_or(Ok(true))
    }
}
