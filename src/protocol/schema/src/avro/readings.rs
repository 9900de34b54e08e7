//! Which branches of a union a value may mean, if it fits several and names none.

use milena_text::decimal::Decimal;
use milena_text::json::Json;

use super::model::{Kind, Type};

/// The positions in `fitting` of the types that `json` may mean. More than one is a real doubt:
/// 5 is the same number as an `int` and as a `long`, but not as a date.
pub(super) fn readings(fitting: &[&Type], json: &Json) -> Vec<usize> {
    let all = 0..fitting.len();
    let [first, _, ..] = fitting else {
        return all.collect();
    };

    // Only the type that holds a number best may be meant.
    if let Json::Number(digits) = json {
        let ranks = Vec::from_iter(fitting.iter().map(|of| rank(of, digits)));
        let best = all.clone().min_by_key(|at| ranks[*at]).unwrap_or(0);
        let is_rival = |at: usize| {
            ranks[at] == ranks[best] && fitting[at].time_type() != fitting[best].time_type()
        };
        return all.filter(|at| *at == best || is_rival(*at)).collect();
    }

    let needs_defaults = |of: &Type| of.fields().len() > json.members().len();
    let is_rival = |other: &Type| match (&first.kind, &other.kind) {
        (Kind::String, _) => json.as_str().is_none(),
        (Kind::Enum { .. }, Kind::String) => false,
        (Kind::Record { .. }, Kind::Record { .. }) => {
            needs_defaults(first) || !needs_defaults(other)
        }
        _ => true,
    };
    all.filter(|at| *at == 0 || is_rival(fitting[*at]))
        .collect()
}

/// How well a type holds a number that fits it, best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Integer,
    AllDigits,
    RoundedToDouble,
    RoundedToFloat,
}

fn rank(of: &Type, digits: &str) -> Rank {
    let (shortest, rounded) = match of.kind {
        Kind::Int | Kind::Long => return Rank::Integer,
        Kind::Float => (
            digits.parse().map(|number: f32| number.to_string()),
            Rank::RoundedToFloat,
        ),
        Kind::Double => (
            digits.parse().map(|number: f64| number.to_string()),
            Rank::RoundedToDouble,
        ),
        _ => return Rank::AllDigits,
    };

    if shortest.is_ok_and(|shortest| Decimal::parse(&shortest) == Decimal::parse(digits)) {
        Rank::AllDigits
    } else {
        rounded
    }
}
