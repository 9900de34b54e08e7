//! Statements, scripts and variables.

use std::path::Path;

use milena_sql_core::ast::{ColumnRole, JoinKind, Statement, WindowKind, Within};
use milena_sql_core::{Context, Parsed, Position, is_complete, parse, parse_duration, split};

use crate::cases::{Case, assert_all_pass, lines};

pub fn statement_lines() -> Vec<(String, String)> {
    lines(Path::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/statements.txt"
    )))
}

fn printed(script: &str) -> String {
    match parse(script, &Context::default()) {
        Ok(all) => Vec::from_iter(all.iter().map(|each| each.statement.to_string())).join("; "),
        Err(error) => format!("error: {error}"),
    }
}

fn last(script: &str) -> Parsed {
    parse(script, &Context::default()).unwrap().pop().unwrap()
}

#[test]
fn statements_print_as_expected() {
    let run = |(place, line): (String, String)| {
        let (text, expected) = line.split_once(" => ").unwrap_or((&line, &line));
        Case {
            place,
            text: text.to_owned(),
            expected: expected.to_owned(),
            actual: printed(text),
        }
    };
    assert_all_pass(&Vec::from_iter(statement_lines().into_iter().map(run)));
}

#[test]
fn durations_and_roles_reach_the_tree() {
    let script =
        "SELECT * FROM a LEFT JOIN b WITHIN (1 SECOND, 2 MINUTES) GRACE PERIOD 1 HOUR ON a.k = b.k
        WINDOW HOPPING (SIZE 1 DAY, ADVANCE BY 5 MILLISECONDS)";
    let Statement::Query(query) = last(script).statement else {
        panic!()
    };

    assert_eq!(query.joins[0].kind, JoinKind::Left);
    assert_eq!(
        query.joins[0].within,
        Some(Within {
            before_ms: 1000,
            after_ms: 120_000,
            grace_ms: Some(3_600_000)
        })
    );

    assert_eq!(
        query.window.unwrap().kind,
        WindowKind::Hopping {
            size_ms: 86_400_000,
            advance_ms: 5
        }
    );

    let Statement::CreateSource(source) = last("create table t (k int primary key)").statement
    else {
        panic!()
    };

    assert_eq!(
        (&source.columns[0].role, source.name.written.as_str()),
        (&ColumnRole::PrimaryKey, "t")
    );
    assert_eq!(
        (parse_duration("2 minutes"), parse_duration("2 moons")),
        (Some(120_000), None)
    );
}

#[test]
fn a_statement_keeps_its_text_and_position() {
    let parsed =
        last("DEFINE t = 'o''clock'; -- first; not a statement\n  /* ; */ PRINT  '${T}' ; ");
    assert_eq!(parsed.text, "PRINT  '${T}' ;");
    assert_eq!(parsed.expanded, "PRINT  'o''clock' ;");

    assert_eq!(
        parsed.at,
        Position {
            line: 2,
            column: 11
        }
    );

    let Statement::Explain { text, .. } =
        last("DEFINE s = 'a'; EXPLAIN select * from ${s};").statement
    else {
        panic!()
    };

    assert_eq!(text, "select * from a;");
}

#[test]
fn errors_count_lines_and_characters_of_the_whole_script() {
    let error = parse(
        "SHOW TOPICS;\r\n\nSELECT 'größe' + FROM s;",
        &Context::default(),
    )
    .unwrap_err();

    assert_eq!(
        error.at,
        Position {
            line: 3,
            column: 18
        }
    );
}

#[test]
fn the_expanded_text_means_the_same_without_the_variables() {
    let context = Context {
        variables: [("n".to_owned(), "-1".to_owned())].into(),
        ..Context::default()
    };
    let parsed = parse("SELECT 5-${N} FROM s", &context).unwrap().remove(0);
    assert_eq!(parsed.statement.to_string(), "SELECT (5 - -1) FROM S");
    assert_eq!(printed(&parsed.expanded), "SELECT (5 - -1) FROM S");
}

#[test]
fn scripts_split_outside_of_quotes_and_comments() {
    assert_eq!(
        split("a ';' `;`; ; -- ;\n b /* ; */ c").unwrap(),
        ["a ';' `;`;", "b /* ; */ c"]
    );

    let texts = [
        "SHOW TOPICS; -- all",
        "SHOW TOPICS",
        "SELECT ';",
        "SELECT 1 -- ;",
        "",
        "a; /* ;",
    ];

    assert_eq!(
        texts.map(is_complete),
        [true, false, false, false, false, false]
    );
}
