//! Functions on arrays.

use std::collections::BTreeSet;

use super::math::{greatest, least};
use crate::eval::{Args, Outcome, kernel};
use crate::value::{Order, check_size, order_of};
use crate::{EvalError, Value};

catalogue! { "ARRAY":
    ARRAY_CONCAT ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"] "The elements of the first array, then those of the second."
        Nullable(concat);
    ARRAY_CONTAINS ["(ARRAY<T>, T) -> BOOLEAN"] "Whether an element equals the value."
        Nullable(|a| Ok(a.array(0).contains(a.get(1)).into()));
    ARRAY_DISTINCT ["(ARRAY<T>) -> ARRAY<T>"] "The array without repeats." Strict(|a| Ok(distinct(a.array(0))));
    ARRAY_EXCEPT ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"] "The different elements that only the first array has."
        Strict(|a| Ok(select(a, false)));
    ARRAY_INTERSECT ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"] "The different elements that both arrays have."
        Strict(|a| Ok(select(a, true)));
    ARRAY_JOIN ["(ARRAY<C>, STRING?) -> STRING"] "The elements as text, with a delimiter or commas between them."
        Nullable(join);
    ARRAY_LENGTH ["(ARRAY<T>) -> INT"] "The number of elements." Strict(|a| Ok(Value::Int(a.array(0).len() as i32)));
    ARRAY_MAX ["(ARRAY<C>) -> C"] "The greatest element."
        Prepare(|call| {
            let order = order_of(&call.result);
            Ok(kernel(move |a| Ok(greatest(a.array(0).iter(), order))))
        });
    ARRAY_MIN ["(ARRAY<C>) -> C"] "The least element."
        Prepare(|call| {
            let order = order_of(&call.result);
            Ok(kernel(move |a| Ok(least(a.array(0).iter(), order))))
        });
    ARRAY_REMOVE ["(ARRAY<T>, T) -> ARRAY<T>"] "The array without the elements that equal the value."
        Nullable(remove);
    ARRAY_SORT ["(ARRAY<C>, STRING?) -> ARRAY<C>"] "The array in ASC or DESC order, with NULLs last."
        Prepare(|call| {
            let order = order_of(call.result.parts().1);
            Ok(kernel(move |a| sort(a, order)))
        });
    ARRAY_UNION ["(ARRAY<T>, ARRAY<T>) -> ARRAY<T>"] "The different elements of both arrays."
        Strict(|a| Ok(distinct(a.array(0).iter().chain(a.array(1)))));
    GENERATE_SERIES ["(BIGINT, BIGINT, INT?) -> ARRAY<BIGINT>", "(INT, INT, INT?) -> ARRAY<INT>"]
        "The numbers from the first to the last, with a step." Strict(series);
    SLICE ["(ARRAY<T>, INT, INT) -> ARRAY<T>"] "The elements from one index to another, both included." Nullable(slice);
}

fn concat(a: &Args<'_>) -> Outcome {
    let is_null = a.get(0).is_null() && a.get(1).is_null();
    Ok(if is_null {
        Value::Null
    } else {
        Value::Array([a.array(0), a.array(1)].concat().into())
    })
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

fn select(a: &Args<'_>, is_in_second: bool) -> Value {
    let second = BTreeSet::from_iter(a.array(1));
    distinct(
        a.array(0)
            .iter()
            .filter(|element| second.contains(element) == is_in_second),
    )
}

fn remove(a: &Args<'_>) -> Outcome {
    let kept = a
        .array(0)
        .iter()
        .filter(|element| *element != a.get(1))
        .cloned();
    Ok(if a.get(0).is_null() {
        Value::Null
    } else {
        Value::array(kept)
    })
}

fn join(a: &Args<'_>) -> Outcome {
    let delimiter = if a.len() == 1 { "," } else { a.text(1) };
    check_size(
        a.array(0)
            .len()
            .saturating_sub(1)
            .saturating_mul(delimiter.len()),
    )?;
    Ok(a.get(0)
        .as_array()
        .map(|all| Vec::from_iter(all.iter().map(Value::to_string)).join(delimiter))
        .into())
}

fn sort(a: &Args<'_>, order: Order) -> Outcome {
    let mut elements = a.array(0).to_vec();
    match if a.len() == 1 {
        "ASC".to_owned()
    } else {
        a.text(1).to_ascii_uppercase()
    }
    .as_str()
    {
        "ASC" | "ASCENDING" => elements.sort_by(order),
        "DESC" | "DESCENDING" => {
            elements.sort_by(|x, y| x.is_null().cmp(&y.is_null()).then_with(|| order(y, x)))
        }
        _ => return Ok(Value::Null),
    }

    Ok(Value::Array(elements.into()))
}

fn series(a: &Args<'_>) -> Outcome {
    let first = i128::from(a.int(0));
    let distance = i128::from(a.int(1)) - i128::from(a.int(0));
    let step = if a.len() == 3 {
        i128::from(a.int(2))
    } else {
        distance.signum() | 1
    };
    if step == 0 || distance.signum() == -step.signum() {
        return Err(EvalError::new(
            "The step of GENERATE_SERIES must lead from the first number to the last.",
        ));
    }

    let count = usize::try_from(distance / step).unwrap_or(usize::MAX);
    a.work
        .check_room(count.saturating_mul(size_of::<Value>()))?;

    let numbers = (0..=distance / step).map(|index| first + index * step);
    let is_int = matches!(a.get(0), Value::Int(_));
    Ok(Value::array(numbers.map(|number| {
        if is_int {
            Value::Int(number as i32)
        } else {
            Value::BigInt(number as i64)
        }
    })))
}

fn slice(a: &Args<'_>) -> Outcome {
    let part = a.get(0).as_array().and_then(|elements| {
        let start = usize::try_from(a.get(1).as_i64().unwrap_or(1) - 1).ok()?;
        elements.get(
            start
                ..a.get(2)
                    .as_i64()
                    .map_or(Ok(elements.len()), usize::try_from)
                    .ok()?,
        )
    });
    Ok(part.map(|part| Value::Array(part.to_vec().into())).into())
}
