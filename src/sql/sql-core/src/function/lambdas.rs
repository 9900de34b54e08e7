//! The functions that take lambdas. The binder checks their arguments, and `eval::node` runs them.

use crate::eval::Invocation;

catalogue! { "LAMBDA":
    FILTER ["(ARRAY<T>, (T) => BOOLEAN) -> ARRAY<T>", "(MAP<K, V>, (K, V) => BOOLEAN) -> MAP<K, V>"]
        "The elements or entries for which the lambda is true."
        Lambda(Invocation::Filter);

    REDUCE ["(ARRAY<T>, S, (S, T) => S) -> S", "(MAP<K, V>, S, (S, K, V) => S) -> S"]
        "Applies the lambda to a state and each element or entry in turn."
        Lambda(Invocation::Reduce);

    TRANSFORM [
        "(ARRAY<T>, (T) => R) -> ARRAY<R>",
        "(MAP<K, V>, (K, V) => R, (K, V) => S) -> MAP<R, S>"
    ]
        "Replaces each element, or each key and value."
        Lambda(Invocation::Transform);
}
