//! Scripts as editors save them, and the mistakes that scripts from elsewhere have.

use std::fs::File;
use std::process::{Command, Output};

use super::time_limits::{SqlNode, reply};
use crate::support::{Scratch, assert_contains, milena};

/// The same text in the forms that must all give the same result.
fn saved_forms(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![
        ("plain", text.into()),
        ("BOM and CRLF", windows.clone().into()),
        ("CR", text.replace('\n', "\r").into()),
        (
            "UTF-16 LE",
            windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ),
        (
            "UTF-16 BE",
            windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ),
        ("non-breaking spaces", text.replace(' ', "\u{a0}").into()),
        (
            "joined files",
            text.replace(";\n", ";\n\u{feff}\u{200b}").into(),
        ),
        (
            "no last semicolon",
            text.trim_end_matches([';', '\n']).into(),
        ),
        (
            "a last comment",
            format!("{} -- that's all", text.trim_end()).into(),
        ),
    ]
}

fn printed(command: &mut Command) -> String {
    let Output { stdout, stderr, .. } = command.output().unwrap();
    String::from_utf8([stdout, stderr].concat()).unwrap()
}

fn tested(folder: &Scratch, script: &[u8]) -> String {
    std::fs::write(folder.path().join("test.sql"), script).unwrap();
    printed(milena(&["sql", "--test", "test.sql"]).current_dir(folder.path()))
}

#[test]
fn files_standard_input_and_run_script_read_every_form() {
    let folder = Scratch::new("sql-saved-forms");
    let path = folder.path().join("saved.sql");
    let file = path.to_str().unwrap();

    for (form, bytes) in saved_forms("-- a comment\nDEFINE a='é\nb';\nSHOW VARIABLES;\n") {
        std::fs::write(&path, bytes).unwrap();
        for result in [
            printed(&mut milena(&["sql", "--json", "-f", file])),
            printed(&mut milena(&[
                "sql",
                "--json",
                &format!("RUN SCRIPT '{file}';"),
            ])),
            printed(milena(&["sql", "--json"]).stdin(File::open(&path).unwrap())),
        ] {
            assert!(result.contains(r#""é\nb""#), "{form}: {result}");
        }
    }
}

#[test]
fn a_test_runs_to_its_last_statement_in_every_form() {
    let folder = Scratch::new("sql-saved-tests");
    let script = "-- a comment
        CREATE STREAM s (n INT) WITH (kafka_topic='s', value_format='JSON');
        INSERT INTO s (n) VALUES (1);
        ASSERT VALUES s (n) VALUES (N);\n";

    for (form, bytes) in saved_forms(&script.replace("(N)", "(1)")) {
        assert_eq!(tested(&folder, &bytes), "passed test.sql\n", "{form}");
    }
    for (form, bytes) in saved_forms(&script.replace("(N)", "(2)")) {
        assert!(
            tested(&folder, &bytes).starts_with("FAILED test.sql: line 4"),
            "{form}: {}",
            tested(&folder, &bytes)
        );
    }
}

#[test]
fn the_server_reads_requests_and_statements_in_every_form() {
    let sql = SqlNode::start("sql-saved-requests");
    let request = |script: &str| serde_json::json!({ "ksql": script }).to_string();

    let mut bodies = Vec::new();
    for (form, bytes) in saved_forms("-- a comment\nSHOW TABLES;\nSHOW STREAMS;\n") {
        bodies.extend(String::from_utf8(bytes).map(|script| (form, request(&script).into_bytes())));
    }
    let whole_requests = saved_forms(&request("SHOW/**/STREAMS;"));
    bodies.extend(
        whole_requests
            .into_iter()
            .filter(|(form, _)| form.starts_with(['B', 'U'])),
    );

    for (form, body) in bodies {
        let reply = reply(sql.post("/ksql", &body));
        assert!(reply.contains(r#""@type":"streams""#), "{form}: {reply}");
    }

    let refusal =
        super::run(&["sql", "-s", &sql.url], "SHOW STREAMS; DROP STREAM “s”;").unwrap_err();
    assert_contains(&refusal, "line 1:27: The curly quote “ is not part of SQL");
}

#[test]
fn what_cannot_be_read_is_named_as_the_cause() {
    let folder = Scratch::new("sql-unreadable");
    for (script, cause) in [
        (
            "SET ‘a’=‘b’;".as_bytes(),
            "line 1:5: The curly quote ‘ is not part of SQL; write ' in its place.",
        ),
        (
            "SET 'a'='b’;".as_bytes(),
            "The curly quote ’ in its line does not count as one.",
        ),
        (
            "– a comment\nSHOW STREAMS;".as_bytes(),
            "The dash – is not part of SQL",
        ),
        (
            b"SHOW STREAMS;\n-- caf\xe9",
            "test.sql: line 2 is not UTF-8; save it as UTF-8",
        ),
        (b"S\0H\0O\0W\0", "UTF-16 without a byte order mark"),
    ] {
        let result = tested(&folder, script);
        assert_contains(&result, cause);
    }
}

#[test]
fn an_unknown_aggregate_is_named() {
    let folder = Scratch::new("sql-unknown-aggregate");
    let stream = "CREATE STREAM s (k INT KEY, n INT) WITH (kafka_topic='s', value_format='JSON');";

    for query in [
        "CREATE TABLE t AS SELECT k, MEDIAN(n) FROM s GROUP BY k;",
        "CREATE TABLE t AS SELECT k, n + MEDIAN(n), COUNT(*) FROM s GROUP BY k, n;",
        "CREATE TABLE t AS SELECT k FROM s GROUP BY k HAVING ABS(MEDIAN(n)) > 1;",
        "CREATE TABLE t AS SELECT MEDIAN(n) FROM s WINDOW TUMBLING (SIZE 1 HOUR);",
    ] {
        let result = tested(&folder, format!("{stream}\n{query}").as_bytes());
        assert!(
            result.contains("Unknown function MEDIAN."),
            "{query}: {result}"
        );
    }
}
