//! `milena sql --test` with the files of a project. What its sandbox computes is tested in
//! `src/sql/sql/cases`.

use std::fs;

use crate::support::{Run, Scratch, milena, stdout};

const PIPELINE: &str = "DEFINE least = '10';
CREATE TYPE amount AS INT;
CREATE SOURCE CONNECTOR shop WITH ('connector.class'='FileStreamSource', 'topic'='${topic}');
ASSERT TOPIC '${topic}' WITH (partitions=2) TIMEOUT 10 SECONDS;
CREATE STREAM orders (id INT KEY, n amount) WITH (kafka_topic='${topic}', value_format='JSON');
CREATE STREAM big AS SELECT * FROM orders WHERE n > ${least};
SHOW QUERIES;
DESCRIBE big EXTENDED;
";

/// Runs `tests/test.sql` from the folder that has `pipeline.sql`, and returns the verdicts.
fn verdicts(name: &str, files: &[(&str, &str)]) -> String {
    let project = Scratch::new(name);
    fs::create_dir(project.path().join("tests")).unwrap();
    fs::write(project.path().join("pipeline.sql"), PIPELINE).unwrap();
    for (path, text) in files {
        fs::write(project.path().join(path), text).unwrap();
    }

    let arguments = [
        "sql",
        "--test",
        "tests/test.sql",
        "--define",
        "topic=orders",
        "--set",
        "auto.offset.reset=earliest",
    ];
    let output = milena(&arguments).current_dir(project.path()).feed("");
    let verdicts = stdout(&output);
    assert_eq!(output.status.success(), !verdicts.contains("FAILED"));
    verdicts
}

#[test]
fn a_test_runs_the_deployed_script_with_the_given_variables_and_properties() {
    let test = "--@test: deployed
RUN SCRIPT 'pipeline.sql';
RUN SCRIPT 'rows.sql';
CREATE STREAM later AS SELECT id, CAST(n + ${least} AS amount) AS n FROM big;
ASSERT VALUES later (id, n) VALUES (2, 60);";

    let rows =
        "\u{feff}INSERT INTO orders VALUES (1, 5);\r\nINSERT INTO orders VALUES (2, 50);\r\n";
    assert_eq!(
        verdicts(
            "sql-test-file",
            &[("tests/test.sql", test), ("tests/rows.sql", rows)]
        ),
        "passed deployed\n"
    );
}

#[test]
fn an_error_names_the_script_and_the_place() {
    let test = "--@test: wrong
RUN SCRIPT 'wrong.sql';
--@test: missing
RUN SCRIPT 'missing.sql';
--@test: endless
--@expected.message: more than 16 levels
RUN SCRIPT 'endless.sql';";

    let files = [
        ("tests/test.sql", test),
        ("wrong.sql", "\nSHOW STREAMS; DROP STREAM nothing;"),
        ("endless.sql", "RUN SCRIPT 'endless.sql';"),
    ];
    let verdicts = verdicts("sql-test-errors", &files);
    let lines = Vec::from_iter(verdicts.lines());
    assert_eq!(
        lines[0],
        "FAILED wrong: wrong.sql: line 2:27: NOTHING does not exist."
    );
    assert!(
        lines[1].starts_with("FAILED missing: line 4:1: The script cannot be read: missing.sql"),
        "{verdicts}"
    );
    assert_eq!(lines[2], "passed endless");
}
