//! Wraps typed functions for the operators. Operators pass null only where the function takes an
//! `Option`.

use std::sync::Arc;

use crate::data::{Data, Datum};
use crate::operator::{Binary, Fold, Folds};

/// What every function of the application must be, since all tasks share it.
pub trait Function: Send + Sync + 'static {}

impl<T: Send + Sync + 'static> Function for T {}

/// `None` from the function is null.
pub(super) fn binary<A: Data, B: Data, R: Data>(
    f: impl Fn(Option<&A>, Option<&B>) -> Option<R> + Function,
) -> Binary {
    Arc::new(move |a, b| Datum::nullable(f(a.get(), b.get())))
}

pub(super) fn inner<A: Data, B: Data, R: Data>(joiner: impl Fn(&A, &B) -> R + Function) -> Binary {
    binary(move |a, b| Some(joiner(a?, b?)))
}

pub(super) fn left<A: Data, B: Data, R: Data>(
    joiner: impl Fn(&A, Option<&B>) -> R + Function,
) -> Binary {
    binary(move |a, b| Some(joiner(a?, b)))
}

pub(super) fn outer<A: Data, B: Data, R: Data>(
    joiner: impl Fn(Option<&A>, Option<&B>) -> R + Function,
) -> Binary {
    binary(move |a, b| Some(joiner(a, b)))
}

pub(super) type Initial<A> = Arc<dyn Fn() -> A + Send + Sync>;

pub(super) fn fold<K: Data, V: Data, A: Data>(
    initial: &Initial<A>,
    add: impl Fn(&K, &V, A) -> A + Function,
) -> Fold {
    let initial = initial.clone();
    Arc::new(move |key, value, aggregate| {
        let (Some(key), Some(value)) = (key.get(), value.get()) else {
            return aggregate;
        };
        let aggregate = aggregate.typed().unwrap_or_else(&*initial);
        Datum::new(add(key, value, aggregate))
    })
}

/// The first value becomes the aggregate, and `reduce` adds each later one.
pub(super) fn reduce<V: Data>(reduce: impl Fn(V, &V) -> V + Function) -> Fold {
    Arc::new(
        move |_, value, aggregate| match (aggregate.typed(), value.get()) {
            (Some(aggregate), Some(value)) => Datum::new(reduce(aggregate, value)),
            _ => value.clone(),
        },
    )
}

fn number(datum: &Datum) -> i64 {
    if let Datum::Long(number) = datum {
        *number
    } else {
        0
    }
}

pub(super) fn count_by(step: i64) -> Fold {
    Arc::new(move |_, _, count| Datum::Long(number(&count).wrapping_add(step)))
}

pub(super) fn count() -> Folds {
    let merge: Fold =
        Arc::new(|_, other, count| Datum::Long(number(&count).wrapping_add(number(other))));
    Folds {
        add: count_by(1),
        merge: Some(merge),
        counts: true,
    }
}
