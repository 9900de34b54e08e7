//! Expressions that would compute for many minutes: their queries end in time, and others are
//! served meanwhile.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use serde_json::json;

use super::run;
use crate::support::{Scratch, Server, assert_contains};

/// After this long without a byte, a reply counts as missing.
const PATIENCE: Duration = Duration::from_secs(60);

const PATTERN: &str = r"LEN(REGEXP_REPLACE(s, '\S+@\S+|\w', '*'))";
const LAMBDA: &str = "REDUCE(GENERATE_SERIES(1, 400000 + n), 0, (sum, x) => (sum + x) % 7)";

/// A node with a SQL server.
pub struct SqlNode {
    pub url: String,
    node: Server,
    _data: Scratch,
    _state: Scratch,
}

impl SqlNode {
    pub fn start(name: &str) -> SqlNode {
        let data = Scratch::new(name);
        let state = Scratch::new(&format!("{name}-state"));
        let config = state.path().join("sql.properties");
        std::fs::write(
            &config,
            format!("ksql.streams.state.dir={}", state.path().display()),
        )
        .unwrap();

        let config = format!("milena.sql.config={}", config.display());
        let settings = [
            "http.listeners=sql://127.0.0.1:0",
            "group.streams.initial.rebalance.delay.ms=0",
            &config,
        ];
        let mut node = Server::with(data.path(), &settings);
        let url = node.text_after("sql at ");

        SqlNode {
            url,
            node,
            _data: data,
            _state: state,
        }
    }

    /// With the stream `T`, whose one record has 300 kB.
    fn with_a_long_record(name: &str) -> SqlNode {
        let sql = SqlNode::start(name);
        let record = format!("{}\n", json!({ "s": "x".repeat(300_000), "n": 1 }));

        run(
            &[
                "topic",
                "create",
                "t",
                "--partitions",
                "1",
                "-b",
                &sql.node.address,
            ],
            "",
        )
        .unwrap();

        run(&["produce", "t", "-b", &sql.node.address], &record).unwrap();
        sql.statements(
            "CREATE STREAM t (s STRING, n INT) WITH (kafka_topic='t', value_format='JSON');",
        );
        sql
    }

    fn statements(&self, script: &str) -> String {
        run(&["sql", "-s", &self.url], script).unwrap()
    }

    /// Sends a request, and leaves the reply to the caller.
    pub fn post(&self, path: &str, body: &[u8]) -> TcpStream {
        let mut stream =
            TcpStream::connect(self.url.trim_start_matches("http://").trim_end_matches('/'))
                .unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();

        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
        stream
    }

    fn query(&self, query: &str, timeout_ms: u32) -> TcpStream {
        let properties = json!({
            "milena.sql.query.timeout.ms": timeout_ms.to_string(),
            "auto.offset.reset": "earliest",
        });
        self.post(
            "/query",
            json!({ "ksql": query, "streamsProperties": properties })
                .to_string()
                .as_bytes(),
        )
    }

    fn assert_answers_a_small_query(&self) {
        let reply = reply(self.query("SELECT LEN(s) FROM t;", 50_000));
        assert_contains(&reply, r#"{"row":{"columns":[300000]}}"#);
    }
}

pub fn reply(mut stream: TcpStream) -> String {
    let mut reply = String::new();
    stream.read_to_string(&mut reply).unwrap();
    reply
}

fn repeated(expression: &str, columns: usize) -> String {
    Vec::from_iter((0..columns).map(|number| format!("{expression} AS c{number}"))).join(", ")
}

#[test]
fn the_time_limit_holds_inside_every_kind_of_function() {
    let sql = SqlNode::with_a_long_record("sql-time-limit");

    for (expression, columns) in [
        (PATTERN, 250),
        (r"REGEXP_EXTRACT('(?=x)(x+x+)+y', s)", 250),
        ("LPAD(s, 16000000, 'x') LIKE '%x%x_%y'", 250),
        ("LEN(REPLACE(RPAD(s, 8000000, 'x'), 'x', 'yy'))", 2000),
        (
            "ARRAY_LENGTH(ARRAY_DISTINCT(GENERATE_SERIES(n, 400000)))",
            2000,
        ),
        (LAMBDA, 2000),
        (
            "ARRAY_LENGTH(TRANSFORM(GENERATE_SERIES(n, 20000), x => CAST(x AS DECIMAL(400, 390)) / \
             7))",
            2000,
        ),
    ] {
        let reply = reply(sql.query(
            &format!("SELECT {} FROM t;", repeated(expression, columns)),
            1000,
        ));
        assert!(
            reply.contains("The query did not end within 1000 ms."),
            "{expression}: {reply:.600}"
        );
        assert!(
            !reply.contains(r#""row""#),
            "{expression}: a row of a query that was stopped"
        );
    }
}

#[test]
fn a_pattern_that_needs_too_much_work_is_reported() {
    let sql = SqlNode::with_a_long_record("sql-pattern-work");

    // The limit on work must end this query, however slow the machine is.
    let stream = sql.query(&format!("SELECT {PATTERN} FROM t;"), 600_000);
    stream.set_read_timeout(Some(10 * PATIENCE)).unwrap();
    let reply = reply(stream);

    assert_contains(&reply, r#"{"row":{"columns":[null]}}"#);
    assert_contains(&reply, "needs too much work for a text of 300000 bytes");
}

#[test]
fn queries_that_are_given_up_stop_computing() {
    let sql = SqlNode::with_a_long_record("sql-given-up");
    let endless = format!("SELECT {} FROM t;", repeated(LAMBDA, 500));

    // There are more of them than may compute at once. If they went on, no other query would get
    // its turn.
    for stream in Vec::from_iter((0..34).map(|_| sql.query(&endless, 3000))) {
        assert!(reply(stream).contains("The query did not end within 3000 ms."));
    }
    sql.assert_answers_a_small_query();
}

#[test]
fn queries_that_compute_do_not_hold_up_others() {
    let sql = SqlNode::with_a_long_record("sql-fairness");
    let columns = repeated(PATTERN, 250);
    let threads = std::thread::available_parallelism().unwrap().get().min(8);

    let mut running = Vec::new();
    for number in 0..threads {
        sql.statements(&format!(
            "SET 'auto.offset.reset'='earliest'; CREATE STREAM slow{number} AS SELECT {columns} \
             FROM t;"
        ));
        let mut push =
            BufReader::new(sql.query(&format!("SELECT {columns} FROM t EMIT CHANGES;"), 50_000));
        let mut status = String::new();
        push.read_line(&mut status).unwrap();
        assert_eq!(status, "HTTP/1.1 200 OK\r\n");
        running.push(push);
    }

    // The persistent queries need a moment to reach the record.
    for _ in 0..10 {
        sql.assert_answers_a_small_query();
        assert!(sql.statements("SHOW STREAMS;").contains("SLOW0"));
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[test]
fn queries_that_fill_their_slots_leave_room_for_statements_and_persistent_queries() {
    let sql = SqlNode::with_a_long_record("sql-full-slots");
    sql.statements(
        "SET 'auto.offset.reset'='earliest';
         CREATE STREAM small (n INT) WITH (kafka_topic='small', value_format='JSON', partitions=1);
         CREATE STREAM doubled WITH (kafka_topic='doubled') AS SELECT 2 * n AS n FROM small;",
    );

    // Push queries have no time limit. They need a moment to reach the record.
    let endless = format!("SELECT {} FROM t EMIT CHANGES;", repeated(LAMBDA, 500));
    let _running = Vec::from_iter((0..34).map(|_| sql.query(&endless, 50_000)));
    std::thread::sleep(Duration::from_secs(5));

    let insert = json!({ "ksql": "INSERT INTO small (n) VALUES (21);" }).to_string();
    let inserted = reply(sql.post("/ksql", insert.as_bytes()));
    assert!(inserted.starts_with("HTTP/1.1 200 OK"), "{inserted}");

    let consume = [
        "consume",
        "doubled",
        "--from",
        "beginning",
        "--exit",
        "-b",
        &sql.node.address,
    ];
    let started = Instant::now();
    while run(&consume, "").unwrap().trim() != r#"{"N":42}"# {
        assert!(
            started.elapsed() < PATIENCE,
            "the persistent query has not written its result"
        );
        std::thread::sleep(Duration::from_millis(200));
    }
}
