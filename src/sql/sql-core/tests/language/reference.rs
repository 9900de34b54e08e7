//! Generates the table of functions in `docs/reference/sql-reference.md` from ksqlDB's list and the passing
//! cases.

use std::collections::BTreeMap;

use milena_sql_core::ast::ExprKind;
use milena_sql_core::{function, functions};

use crate::cases::run_all;

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../docs/reference/sql-reference.md"
);
const MARK: &str =
    "<!-- The rest is generated: UPDATE_DOCS=1 cargo test -p milena-sql-core reference -->\n";

/// Entries of ksqlDB's list that are syntax.
const SYNTAX: [(&str, &str); 3] = [
    ("ARRAY", "`ARRAY[T, ...]` | An array."),
    ("CAST", "`CAST(value AS type)` | The value in another type."),
    ("MAP", "`MAP(K := V, ...)` | A map."),
];

/// For each function, the passing cases that have it outermost and give a value.
fn passing_cases() -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    let gives_value =
        |actual: &str| !actual.starts_with("error: ") && !actual.starts_with("fails: ");
    for case in run_all()
        .iter()
        .filter(|case| case.passes() && gives_value(&case.actual))
    {
        let name = match crate::expr(&case.text).kind {
            ExprKind::Call { name, .. } => name,
            ExprKind::Array(_) => "ARRAY".to_owned(),
            ExprKind::Cast { .. } => "CAST".to_owned(),
            ExprKind::Map(_) => "MAP".to_owned(),
            _ => continue,
        };
        *counts.entry(name).or_default() += 1;
    }

    counts
}

fn generate(counts: &BTreeMap<String, usize>) -> String {
    let listed = include_str!("../ksqldb-functions.txt")
        .lines()
        .filter(|line| !line.starts_with('#'));
    let listed = Vec::from_iter(listed.flat_map(str::split_whitespace));
    let mut groups = BTreeMap::<_, String>::new();
    for name in listed.iter().copied().chain(
        functions()
            .map(|info| info.name)
            .filter(|name| !listed.contains(name)),
    ) {
        let syntax = SYNTAX.iter().find(|(own, _)| *own == name);
        let (group, cells) = match (function(name), syntax) {
            (Some(info), _) => (
                info.category,
                format!("`{}` | {}", info.signatures.join("`, `"), info.description),
            ),
            (None, Some((_, cells))) => ("SYNTAX", (*cells).to_owned()),
            (None, None) => ("MISSING", "| Not supported.".to_owned()),
        };

        let count = counts.get(name).copied().unwrap_or(0);
        groups
            .entry(group)
            .or_default()
            .push_str(&format!("| `{name}` | {cells} | {count} |\n"));
    }

    let passing = listed
        .iter()
        .filter(|name| counts.contains_key(**name))
        .count();
    let mut text = format!(
        "\n{passing} of the {} functions in ksqlDB's reference have passing cases.\n",
        listed.len()
    );

    for (group, rows) in groups {
        let title = if matches!(group, "JSON" | "URL") {
            group.to_owned()
        } else {
            group[..1].to_owned() + &group[1..].to_lowercase()
        };
        text += &format!(
            "\n### {title}\n\n| function | types | result | cases |\n| --- | --- | --- | --- |\n{rows}"
        );
    }

    text
}

#[test]
fn the_table_of_functions_is_current_and_every_function_has_a_case() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let counts = passing_cases();
    let current = [page.split_once(MARK).unwrap().0, MARK, &generate(&counts)].concat();

    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(PAGE, current).unwrap();
    } else {
        assert!(
            page == current,
            "docs/reference/sql-reference.md is out of date: {MARK}"
        );
    }

    let untested = Vec::from_iter(
        functions()
            .map(|info| info.name)
            .filter(|name| !counts.contains_key(*name)),
    );
    assert_eq!(untested, [""; 0]);
}
