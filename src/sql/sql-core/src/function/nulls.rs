//! Functions that choose among their arguments.

use crate::Value;
use crate::eval::{Args, Outcome};

catalogue! { "CONDITIONAL":
    AS_VALUE ["(T) -> T"] "A copy of a key column for the value of the record." Nullable(first_present);
    COALESCE ["(T, T...) -> T"] "The first argument that is not NULL." Nullable(first_present);
    IFNULL ["(T, T?) -> T"] "The first argument, or the second if the first is NULL." Nullable(first_present);
    NULLIF ["(T, T) -> T"] "The first argument, or NULL if it equals the second."
        Nullable(|a| Ok(if a.get(0) == a.get(1) { Value::Null } else { a.get(0).clone() }));
}

fn first_present(a: &Args<'_>) -> Outcome {
    Ok(a.starting_at(0)
        .find(|value| !value.is_null())
        .cloned()
        .unwrap_or_default())
}
