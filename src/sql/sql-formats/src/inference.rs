//! What the conversions of schemas to SQL types share.

use milena_sql_core::{MAX_PRECISION, SqlType};

use crate::json_read::Parsed;

const DEPTH_MAX: usize = 40;
const TYPES_MAX: usize = 20_000;

/// How the names of a schema's fields become those of columns.
#[derive(Clone, Copy)]
pub enum NameCase {
    AsInSchema,
    Upper,
}

/// Ends recursive schemas, and those that grow exponentially through references.
pub struct Inference {
    types: usize,
    case: NameCase,
}

impl Inference {
    pub fn new(case: NameCase) -> Inference {
        Inference { types: 0, case }
    }

    /// Counts one type, and returns the depth of its parts.
    pub fn enter(&mut self, depth: usize) -> Parsed<usize> {
        self.types += 1;
        if depth >= DEPTH_MAX || self.types > TYPES_MAX {
            return Err(format!(
                "it is recursive, or has more than {DEPTH_MAX} levels or {TYPES_MAX} fields"
            )
            .into());
        }
        Ok(depth + 1)
    }

    pub fn name(&self, name: &str) -> String {
        match self.case {
            NameCase::AsInSchema => name.to_owned(),
            NameCase::Upper => name.to_ascii_uppercase(),
        }
    }
}

/// Connect's default precision is 64.
pub fn decimal(precision: Option<u64>, scale: Option<u64>) -> Parsed<SqlType> {
    let precision = precision.unwrap_or(64);
    let scale = scale.unwrap_or(0);
    if !(1..=u64::from(MAX_PRECISION)).contains(&precision) || scale > precision {
        return Err(format!("there is no DECIMAL({precision}, {scale})").into());
    }

    Ok(SqlType::Decimal {
        precision: precision as u32,
        scale: scale as u32,
    })
}
