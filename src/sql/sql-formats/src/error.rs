//! Columns or a schema that do not fit their format are a mistake in the statement.

use milena_sql_core::SqlError;

pub(crate) type Result<T, E = SqlError> = std::result::Result<T, E>;

/// A mistake without a position in the statement.
pub(crate) fn mistake(message: String) -> SqlError {
    SqlError::new(Default::default(), message)
}

/// Returns a [`mistake`].
macro_rules! refuse {
    ($($text:tt)*) => {
        return Err($crate::error::mistake(format!($($text)*)))
    };
}
pub(crate) use refuse;
