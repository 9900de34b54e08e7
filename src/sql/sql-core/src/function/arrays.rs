//! Functions on arrays.

use std::collections::BTreeSet;

use super::math::{greatest, least};
use crate::eval::{Args, Outcome, kernel};
use crate::value::{Order, check_size, order_of};
use crate::{EvalError, Value};

catalogue! { "ARRAY":
    ARRAY_CONCAT ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"]
        "The elements of the first array, then those of the second."
        Nullable(concat);

    ARRAY_CONTAINS ["(ARRAY<T>, T) -> BOOLEAN"]
        "Whether an element equals the value."
        Nullable(|args| Ok(args.array(0).contains(args.get(1)).into()));

    ARRAY_DISTINCT ["(ARRAY<T>) -> ARRAY<T>"]
        "The array without repeats."
        Strict(|args| Ok(distinct(args.array(0))));

    ARRAY_EXCEPT ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"]
        "The different elements that only the first array has."
        Strict(except);

    ARRAY_INTERSECT ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"]
        "The different elements that both arrays have."
        Strict(intersect);

    ARRAY_JOIN ["(ARRAY<C>, STRING?) -> STRING"]
        "The elements as text, with a delimiter or commas between them."
        Nullable(join);

    ARRAY_LENGTH ["(ARRAY<T>) -> INT"]
        "The number of elements."
        Strict(|args| Ok(Value::Int(args.array(0).len() as i32)));

    ARRAY_MAX ["(ARRAY<C>) -> C"]
        "The greatest element."
        Prepare(|call| {
            let order = order_of(&call.result);
            Ok(kernel(move |args| Ok(greatest(args.array(0).iter(), order))))
        });

    ARRAY_MIN ["(ARRAY<C>) -> C"]
        "The least element."
        Prepare(|call| {
            let order = order_of(&call.result);
            Ok(kernel(move |args| Ok(least(args.array(0).iter(), order))))
        });

    ARRAY_REMOVE ["(ARRAY<T>, T) -> ARRAY<T>"]
        "The array without the elements that equal the value."
        Nullable(remove);

    ARRAY_SORT ["(ARRAY<C>, STRING?) -> ARRAY<C>"]
        "The array in ASC or DESC order, with NULLs last."
        Prepare(|call| {
            let order = order_of(call.result.parts().1);
            Ok(kernel(move |args| sort(args, order)))
        });

    ARRAY_UNION ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"]
        "The different elements of both arrays."
        Strict(|args| Ok(distinct(args.array(0).iter().chain(args.array(1)))));

    GENERATE_SERIES ["(BIGINT, BIGINT, INT?) -> ARRAY<BIGINT>", "(INT, INT, INT?) -> ARRAY<INT>"]
        "The numbers from the first to the last, with a step."
        Strict(series);

    SLICE ["(ARRAY<T>, INT, INT) -> ARRAY<T>"]
        "The elements from one index to another, both included."
        Nullable(slice);
}

fn concat(args: &Args<'_>) -> Outcome {
    if args.get(0).is_null() && args.get(1).is_null() {
        return Ok(Value::Null);
    }
    Ok(Value::Array([args.array(0), args.array(1)].concat().into()))
}

fn distinct<'a>(elements: impl IntoIterator<Item = &'a Value>) -> Value {
    let mut seen = BTreeSet::new();
    Value::array(
        elements
            .into_iter()
            .filter(|element| seen.insert(*element))
            .cloned(),
    )
}

fn except(args: &Args<'_>) -> Outcome {
    let second = BTreeSet::from_iter(args.array(1));
    let only_in_first = args
        .array(0)
        .iter()
        .filter(|element| !second.contains(element));
    Ok(distinct(only_in_first))
}

fn intersect(args: &Args<'_>) -> Outcome {
    let second = BTreeSet::from_iter(args.array(1));
    let in_both = args
        .array(0)
        .iter()
        .filter(|element| second.contains(element));
    Ok(distinct(in_both))
}

fn remove(args: &Args<'_>) -> Outcome {
    if args.get(0).is_null() {
        return Ok(Value::Null);
    }
    let kept = args
        .array(0)
        .iter()
        .filter(|element| *element != args.get(1));
    Ok(Value::array(kept.cloned()))
}

fn join(args: &Args<'_>) -> Outcome {
    let Some(elements) = args.get(0).as_array() else {
        return Ok(Value::Null);
    };
    let delimiter = if args.len() == 1 { "," } else { args.text(1) };
    let delimiters = elements.len().saturating_sub(1);
    check_size(delimiters.saturating_mul(delimiter.len()))?;

    let texts = Vec::from_iter(elements.iter().map(Value::to_string));
    Ok(texts.join(delimiter).into())
}

fn sort(args: &Args<'_>, order: Order) -> Outcome {
    let mut elements = args.array(0).to_vec();
    let direction = if args.len() == 1 { "ASC" } else { args.text(1) };
    match direction.to_ascii_uppercase().as_str() {
        "ASC" | "ASCENDING" => elements.sort_by(order),
        "DESC" | "DESCENDING" => elements.sort_by(|left, right| {
            let nulls_last = left.is_null().cmp(&right.is_null());
            nulls_last.then_with(|| order(right, left))
        }),
        _ => return Ok(Value::Null),
    }

    Ok(Value::Array(elements.into()))
}

fn series(args: &Args<'_>) -> Outcome {
    let first = i128::from(args.int(0));
    let distance = i128::from(args.int(1)) - i128::from(args.int(0));
    let step = if args.len() == 3 {
        i128::from(args.int(2))
    } else if distance < 0 {
        -1
    } else {
        1
    };
    if step == 0 || distance.signum() == -step.signum() {
        return Err(EvalError::new(
            "The step of GENERATE_SERIES must lead from the first number to the last.",
        ));
    }

    let count = usize::try_from(distance / step).unwrap_or(usize::MAX);
    args.work
        .check_room(count.saturating_mul(size_of::<Value>()))?;

    let numbers = (0..=distance / step).map(|index| first + index * step);
    let is_int = matches!(args.get(0), Value::Int(_));
    Ok(Value::array(numbers.map(|number| {
        if is_int {
            Value::Int(number as i32)
        } else {
            Value::BigInt(number as i64)
        }
    })))
}

fn slice(args: &Args<'_>) -> Outcome {
    let Some(elements) = args.get(0).as_array() else {
        return Ok(Value::Null);
    };
    let first = args.get(1).as_i64().unwrap_or(1);
    let last = args.get(2).as_i64().unwrap_or(elements.len() as i64);

    let (Ok(start), Ok(end)) = (usize::try_from(first - 1), usize::try_from(last)) else {
        return Ok(Value::Null);
    };
    match elements.get(start..end) {
        Some(part) => Ok(Value::Array(part.to_vec().into())),
        None => Ok(Value::Null),
    }
}
