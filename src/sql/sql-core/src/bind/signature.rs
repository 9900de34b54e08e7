//! Matches the types of arguments with a signature such as `(ARRAY<T>, INT?) -> T`.
//!
//! `T`, `K` and `V` stand for any one type, `N` for a number type, `C` for a type with an order,
//! and `DECIMAL` for a decimal type. `ANY` takes each argument as it is. `?` marks an optional
//! parameter, and `...` one that repeats any number of times.

use std::collections::BTreeMap;

use super::common_type;
use crate::SqlType;
use crate::function::signature::{split_pattern, split_signature};
use crate::parser::simple_type;

fn fixed_type(name: &str) -> Option<SqlType> {
    // A unit is bound as its milliseconds.
    if name == "UNIT" {
        Some(SqlType::BigInt)
    } else {
        simple_type(name)
    }
}

/// A signature that fits.
pub(super) struct Match {
    /// For each argument: its pattern, and the type that it must be converted to.
    pub parameters: Vec<(&'static str, SqlType)>,
    pub result: SqlType,
}

struct Matcher {
    variables: BTreeMap<&'static str, SqlType>,
    /// Whether numbers may widen, and values without a schema be read as any type.
    converts: bool,
}

impl Matcher {
    /// Matches one argument and widens the variables of its pattern. `None` if it does not fit.
    fn accept(&mut self, pattern: &'static str, ty: &SqlType) -> Option<()> {
        let (name, parts) = split_pattern(pattern);
        let is_dynamic = self.converts && *ty == SqlType::Any;
        let fits = match (name, parts.as_slice()) {
            _ if *ty == SqlType::Null || name == "ANY" => return Some(()),
            ("ARRAY", [element]) if is_dynamic || ty.base_name() == name => {
                return self.accept(element, ty.parts().1);
            }
            ("MAP", [key, value]) if is_dynamic || ty.base_name() == name => {
                let (key_type, value_type) = ty.parts();
                self.accept(key, key_type)?;
                return self.accept(value, value_type);
            }
            ("T" | "K" | "V", _) => true,
            ("N", _) => ty.is_number() || is_dynamic,
            ("C", _) => !matches!(
                ty,
                SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_)
            ),
            ("DECIMAL", _) => ty.base_name() == name,
            _ => {
                let wanted = fixed_type(name)?;
                let widens = self.converts && common_type(&wanted, ty).as_ref() == Some(&wanted);
                return (*ty == wanted || is_dynamic || widens).then_some(());
            }
        };

        // Only variables get here. Each takes the common type of all its arguments.
        if !fits {
            return None;
        }

        let bound = self.variables.entry(name).or_insert(SqlType::Null);
        *bound = common_type(bound, ty)?;
        Some(())
    }

    fn substitute(&self, pattern: &str) -> SqlType {
        match split_pattern(pattern) {
            ("ARRAY", parts) if parts.len() == 1 => SqlType::array(self.substitute(parts[0])),
            ("MAP", parts) if parts.len() == 2 => {
                SqlType::map(self.substitute(parts[0]), self.substitute(parts[1]))
            }
            (name, _) => fixed_type(name)
                .or_else(|| self.variables.get(name).cloned())
                .unwrap_or(SqlType::Null),
        }
    }
}

fn try_signature(signature: &'static str, types: &[&SqlType], converts: bool) -> Option<Match> {
    let (parameters, result) = split_signature(signature);
    let required = parameters
        .iter()
        .filter(|parameter| !parameter.ends_with('?') && !parameter.ends_with("..."))
        .count();

    // Each argument gets one pattern.
    let mut patterns = Vec::new();
    for parameter in &parameters {
        let repeats = if parameter.ends_with("...") {
            types.len().saturating_sub(required)
        } else {
            1
        };
        let pattern = parameter.trim_end_matches(['?', '.']);
        patterns.extend(std::iter::repeat_n(pattern, repeats));
    }
    patterns.truncate(types.len());
    if types.len() < required || patterns.len() < types.len() {
        return None;
    }

    let mut matcher = Matcher {
        variables: BTreeMap::new(),
        converts,
    };
    for (pattern, ty) in patterns.iter().zip(types) {
        matcher.accept(pattern, ty)?;
    }

    let parameters = patterns
        .into_iter()
        .zip(types)
        .map(|(pattern, ty)| match pattern {
            "ANY" => (pattern, (*ty).clone()),
            _ => (pattern, matcher.substitute(pattern)),
        });

    Some(Match {
        parameters: parameters.collect(),
        result: matcher.substitute(result),
    })
}

/// The first signature that fits exactly, or else the first that fits after conversions.
pub(super) fn choose(signatures: &[&'static str], types: &[&SqlType]) -> Option<Match> {
    let first = |converts| {
        signatures
            .iter()
            .find_map(|signature| try_signature(signature, types, converts))
    };
    first(false).or_else(|| first(true))
}
