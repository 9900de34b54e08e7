//! Functions on maps.

use super::call::Call;
use crate::eval::{Args, Kernel, Outcome, kernel};
use crate::{SqlError, SqlType, Value};

catalogue! { "MAP":
    AS_MAP ["(ARRAY<K>, ARRAY<V>) -> MAP<K, V>"]
        "A map of keys and values; missing values are NULL."
        Strict(as_map);

    ENTRIES ["(MAP<K, V>, BOOLEAN) -> ARRAY<STRUCT>"]
        "The entries as structs of K and V, sorted by key."
        Prepare(entries);

    MAP_KEYS ["(MAP<K, V>) -> ARRAY<K>"]
        "The keys, sorted."
        Strict(|args| Ok(Value::array(args.map(0).keys().cloned())));

    MAP_UNION ["(MAP<K, V>, MAP<K, V>) -> MAP<K, V>"]
        "The entries of both maps; the second wins."
        Nullable(union);

    MAP_VALUES ["(MAP<K, V>) -> ARRAY<V>"]
        "The values, in the order of their keys."
        Strict(|args| Ok(Value::array(args.map(0).values().cloned())));
}

fn as_map(args: &Args<'_>) -> Outcome {
    let values = args
        .array(1)
        .iter()
        .cloned()
        .chain(std::iter::repeat(Value::Null));
    Ok(Value::map(args.array(0).iter().cloned().zip(values)))
}

fn entries(call: &mut Call) -> Result<Kernel, SqlError> {
    let (key, value) = call.ty(0).parts();
    call.result = SqlType::array(SqlType::structure([
        ("K", key.clone()),
        ("V", value.clone()),
    ]));
    Ok(kernel(|args| {
        Ok(Value::array(args.map(0).iter().map(|(key, value)| {
            Value::structure([key.clone(), value.clone()])
        })))
    }))
}

fn union(args: &Args<'_>) -> Outcome {
    if args.get(0).is_null() && args.get(1).is_null() {
        return Ok(Value::Null);
    }

    Ok(Value::map(
        args.map(0)
            .iter()
            .chain(args.map(1))
            .map(|(key, value)| (key.clone(), value.clone())),
    ))
}
