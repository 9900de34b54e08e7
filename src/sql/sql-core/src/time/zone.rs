//! Time zones in statements.

use milena_zone::Zone;

use crate::EvalError;
use crate::error::excerpt;

/// Reads `Europe/Paris`, `UTC`, `+02:00` or `GMT+2`.
pub(crate) fn parse_zone(id: &str) -> Result<Zone, EvalError> {
    Zone::parse(id).ok_or_else(|| EvalError::new(format!("Unknown time zone {}.", excerpt(id))))
}
