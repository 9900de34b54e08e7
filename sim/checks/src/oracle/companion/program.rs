//! The part of `streams-output` and `sql-result` that judges generated programs.

use crate::observation::QueryResult;

/// A result ends as that of the test driver. Only a table may have another row on the way.
pub(super) fn check(result: &QueryResult) -> Result<(), String> {
    let extra = result.first_extra();
    let may_catch_up = !result.is_final && (result.is_table || extra.is_none());
    if may_catch_up {
        return Ok(());
    }

    let difference = match (extra, result.first_missing()) {
        (None, None) => return Ok(()),
        (Some(extra), None) => format!("`{extra}` is a row too many"),
        (None, Some(missing)) => format!("`{missing}` is missing"),
        (Some(extra), Some(missing)) => {
            format!("`{extra}` is a row too many and `{missing}` is missing")
        }
    };
    Err(format!("{difference} in {}", result.instance))
}
