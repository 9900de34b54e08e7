//! Names of columns, in sources and in results.

use milena_sql_core::{
    Column, ColumnNames, Context, Env, Scope, SqlType, Value, aggregate_calls, constant, function,
    parse_type, table_calls,
};

use crate::expr;

fn joined() -> Scope {
    let column = |source, name| Column::new(name, SqlType::Int).of(source);
    let tags = Column::new("tags", SqlType::array(SqlType::String)).of("B");
    Scope::new(vec![
        column("A", "ID"),
        column("A", "PRICE"),
        column("B", "ID"),
        tags,
    ])
}

fn error(scope: &Scope, text: &str) -> String {
    scope.bind(&expr(text)).unwrap_err().to_string()
}

#[test]
fn qualifiers_and_aliases_pick_columns() {
    let scope = joined();
    assert_eq!(
        scope.bind(&expr("b.id + price * b.id")).unwrap().columns(),
        [1, 2]
    );
    assert_eq!(
        error(&scope, "1 + id"),
        "line 1:5: The column ID is ambiguous. Expected A.ID or B.ID."
    );
    assert_eq!(error(&scope, "b.price"), "line 1:3: Unknown column PRICE.");
    assert_eq!(
        error(&scope, "tags"),
        "line 1:1: Unknown column TAGS. Did you mean `tags`?"
    );
    assert_eq!(
        error(&scope, "price.net"),
        "line 1:1: Unknown source PRICE. Did you mean PRICE->NET?"
    );
    assert!(scope.same(&expr("a.price + 1"), &expr("PRICE+1")));
    assert!(!scope.same(&expr("price + 1"), &expr("price + 1.0")));

    assert_eq!(
        scope
            .with_alias("ID", 2)
            .bind(&expr("id"))
            .unwrap()
            .as_column(),
        Some(2)
    );
}

#[test]
fn ignoring_case_prefers_the_spelling_as_written() {
    let scope = Scope::new(
        ["id", "ID", "userName"]
            .map(|name| Column::new(name, SqlType::Any))
            .into(),
    )
    .ignoring_case();
    let index = |text| {
        scope
            .bind(&expr(text))
            .ok()
            .and_then(|bound| bound.as_column())
    };
    assert_eq!(
        ["id", "ID", "USERNAME", "`username`"].map(index),
        [Some(0), Some(1), Some(2), None]
    );
}

#[test]
fn a_grouped_scope_reads_keys_and_aggregates() {
    let selected = expr("SUM(a.price) * 10 + a.price % 7");
    let sum = aggregate_calls(&selected)[0].clone();
    let scope = joined().grouped(vec![(expr("price % 7"), SqlType::Int), (sum, SqlType::Int)]);
    assert_eq!(
        scope
            .bind(&selected)
            .unwrap()
            .eval(&[3.into(), 5.into()], &Env::new(0, 0)),
        Ok(53.into())
    );

    let message = "line 1:1: The column PRICE must be in GROUP BY or inside an aggregate function.";
    assert_eq!(error(&scope, "price % 8"), message);
}

#[test]
fn an_extended_scope_reads_the_results_of_table_functions() {
    let selected = expr("UCASE(EXPLODE(`tags`)) + CAST(price AS STRING)");
    let scope = joined().extended(vec![(table_calls(&selected)[0].clone(), SqlType::String)]);
    let row = [Value::Null, 4.into(), Value::Null, Value::Null, "x".into()];
    assert_eq!(
        scope.bind(&selected).unwrap().eval(&row, &Env::new(0, 0)),
        Ok("X4".into())
    );
}

#[test]
fn generated_names_avoid_the_columns_of_the_sources() {
    let mut names = ColumnNames::new(["KSQL_COL_1", "CITY", "ROWKEY"]);
    let generated = ["1", "s.a", "a + 1", "a->city", "b->city", "a->zip"]
        .map(|text| names.name_for(&expr(text)));
    assert_eq!(
        generated,
        ["KSQL_COL_0", "A", "KSQL_COL_2", "CITY_1", "CITY_2", "ZIP"]
    );
    assert_eq!(names.join_key(), "ROWKEY_1");
}

#[test]
fn inserted_values_widen_but_lose_nothing() {
    let insert = |text, ty| {
        let ty = parse_type(ty, &Context::default()).unwrap();
        constant(&expr(text), &ty, &Env::new(0, 0))
            .map_or_else(|error| error.message, |value| value.to_text(&ty))
    };
    assert_eq!(insert("1", "DECIMAL(4, 2)"), "1.00");
    assert_eq!(insert("'2026-02'", "TIMESTAMP"), "2026-02-01T00:00:00.000");
    assert_eq!(
        insert("STRUCT(b := ARRAY[])", "STRUCT<a INT, b ARRAY<INT>>"),
        "Struct{B=[]}"
    );
    assert_eq!(
        insert("1.234", "DECIMAL(4, 2)"),
        "1.234 does not fit into DECIMAL(4, 2) without rounding."
    );
    assert_eq!(
        insert("3000000000", "INT"),
        "Expected INTEGER, but this is BIGINT."
    );
    assert_eq!(
        insert("STRUCT(c := 1)", "STRUCT<a INT>"),
        "Expected STRUCT<A INTEGER>, but this is STRUCT<C INTEGER>."
    );
    assert_eq!(
        insert("CAST('x' AS INT)", "BIGINT"),
        "Cannot read 'x' as INTEGER."
    );
    assert_eq!(insert("a", "INT"), "Unknown column A.");
}

#[test]
fn randomness_follows_the_seed_and_is_not_computed_ahead() {
    let uuid = Scope::default().bind(&expr("UUID()")).unwrap();
    let draw = |seed| {
        let env = Env::new(0, seed);
        [(); 2].map(|()| uuid.eval(&[], &env).unwrap())
    };
    assert_eq!(draw(1), draw(1));
    assert!(draw(1)[0] != draw(1)[1] && draw(1) != draw(2));
}

#[test]
fn variants_list_the_parameters_of_lambdas_whole() {
    let variants = function("filter").unwrap().variants();
    assert_eq!(
        variants[1],
        (vec!["MAP<K, V>", "(K, V) => BOOLEAN"], "MAP<K, V>")
    );
}
