//! Input at and past the limits.

use milena_sql_core::{
    Column, Context, Env, MAX_DEPTH, MAX_SCRIPT_BYTES, MAX_TOKENS, Scope, SqlType, Stop, Value,
    parse, parse_expression,
};

use crate::expr;

/// Each wraps an expression in one more level.
const WRAPPERS: [(&str, &str); 9] = [
    ("ABS(", ")"),
    ("", " + 1"),
    ("- ", ""),
    ("(1 * ", ")"),
    ("CAST(", " AS INT)"),
    ("CASE ", " WHEN 1 THEN 1 END"),
    ("CASE WHEN true THEN ", " END"),
    ("ARRAY[", "]"),
    ("STRUCT(a := ", ")"),
];

fn refusal(script: &str) -> String {
    parse(script, &Context::default()).unwrap_err().message
}

/// Test threads have the 2 MiB of stack that the threads of the server have.
#[test]
fn the_deepest_expressions_parse_print_bind_and_evaluate() {
    let scope = Scope::new(vec![Column::new("X", SqlType::Int)]);
    for (before, after) in WRAPPERS {
        let nested = |levels| format!("{}x{}", before.repeat(levels), after.repeat(levels));
        let deepest = expr(&nested(MAX_DEPTH - 1));
        assert_eq!(expr(&deepest.to_string()), deepest);

        assert!(
            !scope
                .bind(&deepest)
                .unwrap()
                .eval(&[1.into()], &Env::new(0, 0))
                .unwrap()
                .is_null()
        );

        for levels in [MAX_DEPTH, 10_000] {
            let error = parse_expression(&nested(levels), &Context::default()).unwrap_err();
            assert_eq!(
                error.message, "The statement is nested more than 100 levels deep.",
                "{before}{after}"
            );
        }
    }

    assert!(
        refusal(&format!("CREATE TYPE t AS {}", "ARRAY<".repeat(10_000))).contains("levels deep")
    );
}

#[test]
fn long_chains_of_or_are_not_deep() {
    let condition =
        expr(&Vec::from_iter((0..2000).map(|number| format!("x = {number}"))).join(" OR "));
    let bound = Scope::new(vec![Column::new("X", SqlType::Int)])
        .bind_condition(&condition)
        .unwrap();
    assert_eq!(
        [1999, 2000].map(|x| bound.test(&[x.into()], &Env::new(0, 0))),
        [Ok(true), Ok(false)]
    );
}

#[test]
fn scripts_statements_variables_and_types_are_bounded() {
    assert_eq!(
        refusal(&" ".repeat(MAX_SCRIPT_BYTES + 1)),
        "The script is larger than 4 MiB."
    );
    assert_eq!(
        refusal(&"a ".repeat(MAX_TOKENS + 1)),
        "The statement has more than 100000 words and symbols."
    );

    let patterns = format!(
        "SELECT {}1 FROM s",
        "a LIKE 'b', REGEXP_EXTRACT('c', d), ".repeat(129)
    );
    assert_eq!(
        refusal(&patterns),
        "The statement has more than 256 patterns."
    );

    let doubling = format!(
        "DEFINE a = '{}';{}",
        "x".repeat(1000),
        "DEFINE a = '${a}${a}';".repeat(60)
    );
    assert_eq!(
        refusal(&doubling),
        "Variables add more than 4 MiB to the script."
    );

    let types = (0..60).map(|n| format!("CREATE TYPE t{} AS STRUCT<a t{n}, b t{n}>;", n + 1));
    assert_eq!(
        refusal(&format!(
            "CREATE TYPE t0 AS INT;{}",
            String::from_iter(types)
        )),
        "This type is too large or too deep."
    );

    let doubled = format!(
        "{}ARRAY[1]{}",
        "TRANSFORM(".repeat(60),
        ", x => STRUCT(a := x, b := x))".repeat(60)
    );

    assert!(
        Scope::default()
            .bind(&expr(&doubled))
            .unwrap_err()
            .message
            .contains("too large or too deep")
    );
}

#[test]
fn a_stop_fails_every_kind_of_evaluation() {
    let scope = Scope::new(vec![Column::new("X", SqlType::String)]);
    let row = [Value::from("abc")];
    let stop = Stop::default();
    let env = Env::new(0, 0).stopped_by(Some(stop.clone()));
    let condition = scope
        .bind_condition(&expr("LEN(LPAD(x, 9, '-')) = 9"))
        .unwrap();
    let list = scope.bind_aggregate(&expr("COLLECT_LIST(x)")).unwrap();
    assert_eq!(condition.test(&row, &env), Ok(true));

    stop.request();
    let stopped = "The query was stopped.";
    assert_eq!(condition.test(&row, &env).unwrap_err().to_string(), stopped);
    assert_eq!(
        list.add(&mut list.init(), &row, &env)
            .unwrap_err()
            .to_string(),
        stopped
    );
}

#[test]
fn binding_computes_only_cheap_constants() {
    let is_computed = |text| {
        Scope::default()
            .bind(&expr(text))
            .unwrap()
            .as_constant()
            .is_some()
    };
    assert!(is_computed(
        r"REGEXP_REPLACE(RPAD('', 10, 'x'), '\S+@\S+|\w', '')"
    ));
    assert!(!is_computed(
        r"REGEXP_REPLACE(RPAD('', 5000, 'x'), '\S+@\S+|\w', '')"
    ));
}

#[test]
fn collected_values_stop_at_the_limit_and_are_kept() {
    let scope = Scope::new(vec![Column::new("X", SqlType::String)]);
    let list = scope.bind_aggregate(&expr("COLLECT_LIST(x)")).unwrap();
    let row = [Value::from("x".repeat(1 << 20))];
    let mut state = list.init();
    let added = (0..20)
        .filter(|_| list.add(&mut state, &row, &Env::new(0, 0)).is_ok())
        .count();
    assert_eq!(
        (
            added,
            list.result(&state).unwrap().as_array().unwrap().len()
        ),
        (15, 15)
    );
}

#[test]
fn count_distinct_is_exact_for_few_values_and_close_for_many() {
    let function = Scope::new(vec![Column::new("X", SqlType::Int)])
        .bind_aggregate(&expr("COUNT(DISTINCT x)"))
        .unwrap();
    let fold = |numbers: std::ops::Range<i32>| {
        let mut state = function.init();
        numbers.for_each(|number| {
            function
                .add(&mut state, &[number.into()], &Env::new(0, 0))
                .unwrap()
        });
        state
    };
    assert_eq!(function.result(&fold(0..2000)).unwrap(), 2000.into());

    for (first, second, all) in [
        (0..1500, 1000..2500, 2500.0),
        (0..10, 5..45_000, 45e3),
        (0..60_000, 30_000..100_000, 1e5),
    ] {
        let mut state = fold(first);
        function.merge(&mut state, &fold(second)).unwrap();
        let estimate = function.result(&state).unwrap().as_f64().unwrap();
        assert!(
            (estimate / all - 1.0).abs() < 0.025 && state.size() < 17_000,
            "{estimate} for {all}"
        );
    }
}

#[test]
fn a_histogram_ignores_keys_after_the_first_thousand() {
    let function = Scope::new(vec![Column::new("X", SqlType::String)])
        .bind_aggregate(&expr("HISTOGRAM(x)"))
        .unwrap();
    let mut state = function.init();
    for key in (0..1100).chain([0]) {
        function
            .add(&mut state, &[key.to_string().into()], &Env::new(0, 0))
            .unwrap();
    }

    let Value::Map(counts) = function.result(&state).unwrap() else {
        panic!()
    };

    assert_eq!((counts.len(), &counts[&"0".into()]), (1000, &2.into()));
}
