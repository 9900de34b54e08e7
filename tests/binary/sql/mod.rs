//! SQL with the real binary: a query on a plain topic, and a persistent query that continues after
//! a restart. The language is tested in `src/sql/sql/cases`; `tests/proofs/sql/` has the longer proofs.

mod creators;
mod statements;
mod text_files;
mod time_limits;

mod persistent;
mod test_files;

use crate::support::cluster::wait_for;
use crate::support::{Run, Scratch, Server, assert_contains, milena};

/// The standard output, or else the standard error.
fn run(arguments: &[&str], input: &str) -> Result<String, String> {
    milena(arguments).outcome(input)
}

#[test]
fn topics_answer_queries_and_persistent_queries_survive_a_restart() {
    let data = Scratch::new("sql");
    let state = Scratch::new("sql-state");
    let config = state.path().join("sql.properties");
    std::fs::write(
        &config,
        format!(
            "ksql.streams.state.dir={}\nksql.streams.commit.interval.ms=50",
            state.path().display()
        ),
    )
    .unwrap();
    let config = format!("milena.sql.config={}", config.display());
    let start = || {
        let settings = [
            "http.listeners=sql://127.0.0.1:0",
            "group.streams.initial.rebalance.delay.ms=0",
            &config,
        ];
        let mut node = Server::with(data.path(), &settings);
        let url = node.text_after("sql at ");
        (node, url)
    };
    let (node, url) = start();
    let orders = "{\"status\":\"paid\",\"amount\":5}\n{\"status\":\"=open\",\"amount\":1}\n\
        {\"status\":\"paid\",\"amount\":2}\n";
    run(
        &[
            "topic",
            "create",
            "Orders",
            "--partitions",
            "2",
            "-b",
            &node.address,
        ],
        "",
    )
    .unwrap();
    run(&["produce", "Orders", "-b", &node.address], orders).unwrap();
    let query = "SELECT status, SUM(amount) AS total FROM orders WHERE ROWTIME > '2020-01-01' \
        GROUP BY status";
    assert_eq!(
        run(&["sql", query, "--format", "csv", "-b", &node.address], "").unwrap(),
        "status,total\n'=open,1\npaid,7\n"
    );

    let script = "SET 'auto.offset.reset'='earliest';
        CREATE STREAM orders (status STRING, amount INT) WITH (kafka_topic='Orders', \
            value_format='JSON');
        CREATE TABLE totals AS SELECT status, SUM(amount) AS total FROM orders GROUP BY status;
        SELECT status FROM totals WHERE total = 7 EMIT CHANGES LIMIT 1;
        DROP STREAM order_s;";
    let problem = run(&["sql", "-s", &url], script).unwrap_err();
    assert_contains(
        &problem,
        "line 5:21: ORDER_S does not exist. Did you mean ORDERS?",
    );

    assert!(node.stop().success());
    let (_node, url) = start();
    run(
        &["sql", "-s", &url, "INSERT INTO orders VALUES ('paid', 10)"],
        "",
    )
    .unwrap();
    let total = || {
        run(
            &[
                "sql",
                "-s",
                &url,
                "--json",
                "SELECT total FROM totals WHERE status = 'paid'",
            ],
            "",
        )
        .unwrap()
    };
    assert_eq!(
        wait_for("a new total", || Some(total())
            .filter(|printed| printed != "{\"TOTAL\":7}\n")),
        "{\"TOTAL\":17}\n"
    );
}
