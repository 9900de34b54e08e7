//! What scripts and set-ups for ksqlDB expect of a server: `SET`, `ASSERT … TIMEOUT`, a queries
//! file, and the place of its state. Also the queries on plain topics that need a real broker.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use super::run;
use crate::support::cluster::wait_for;
use crate::support::{Run, Scratch, Server, assert_contains, milena, stderr};

/// A node with a SQL server. Its log directory is `data` in its folder.
struct Node {
    server: Server,
    url: String,
}

impl Node {
    fn start(folder: &Path, sql_settings: &str, node_settings: &[&str]) -> Node {
        let file = folder.join("sql.properties");
        fs::write(
            &file,
            format!("commit.interval.ms=50\nauto.offset.reset=earliest\n{sql_settings}"),
        )
        .unwrap();
        let file = format!("milena.sql.config={}", file.display());
        let usual = [
            "http.listeners=sql://127.0.0.1:0",
            "group.streams.initial.rebalance.delay.ms=0",
            "offsets.topic.num.partitions=1",
            &file,
        ];
        let settings = [&usual, node_settings].concat();
        let mut server = Server::with(&folder.join("data"), &settings);
        let url = server.text_after("sql at ");
        Node { server, url }
    }

    fn produce(&self, topic: &str, lines: &str) {
        run(&["produce", topic, "-b", &self.server.address], lines).unwrap();
    }

    /// Runs queries in the client, and other statements on the server.
    fn sql(&self, script: &str) -> Result<String, String> {
        self.server
            .command(&["sql", "-s", &self.url, "--format", "csv"])
            .outcome(script)
    }

    fn wait_for_rows(&self, query: &str, rows: &str) {
        wait_for(rows, || {
            self.sql(query)
                .ok()
                .filter(|result| result.split_once('\n').unwrap().1 == rows)
        });
    }

    fn stop(self) {
        assert!(self.server.stop().success());
    }
}

#[test]
fn a_plain_topic_has_the_same_groups_when_it_is_followed_and_is_not_joined() {
    let scratch = Scratch::new("sql-plain");
    let node = Node::start(scratch.path(), "", &[]);
    node.produce(
        "visits",
        "{\"room\":2.5}\nGET /b 500\n{\"room\":2.50}\n{}\n",
    );
    node.produce("guests", "{\"room\":7}\n");

    let groups = "SELECT room, COUNT(*) AS n FROM visits GROUP BY room";
    assert_eq!(node.sql(groups).unwrap(), "room,n\n2.5,2\n,2\n");
    let followed = node.sql(&format!(
        "SET 'auto.offset.reset'='earliest'; {groups} EMIT CHANGES LIMIT 4"
    ));
    assert_eq!(followed.unwrap(), "room,n\n2.5,1\n,1\n2.5,2\n,2\n");

    let output = milena(&["sql", "-b", &node.server.address, groups]).feed("");
    let warning = stderr(&output);
    assert_contains(&warning, "visits-0 offset 1 does not parse");

    for statement in [
        "SELECT * FROM guests g JOIN visits v WITHIN 1 HOUR ON g.room = v.room EMIT CHANGES LIMIT \
         1",
        "CREATE STREAM copy AS SELECT * FROM guests",
    ] {
        let problem = node.sql(statement).unwrap_err();
        assert_contains(&problem, "guests is a topic");
        assert_contains(&problem, "CREATE STREAM");
    }
}

#[test]
fn an_assertion_waits_for_longer_than_a_request_may_take() {
    let scratch = Scratch::new("sql-assert");
    let node = Node::start(scratch.path(), "", &["milena.http.timeout.ms=3000"]);

    let problem = node.sql("ASSERT TOPIC late TIMEOUT 4 SECONDS").unwrap_err();
    assert_contains(&problem, "Topic late does not exist.");
    let problem = node.sql("ASSERT TOPIC late TIMEOUT 2 DAYS").unwrap_err();
    assert_contains(&problem, "at most 24 hours");

    let address = node.server.address.clone();
    let creator = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_secs(4));
        run(&["topic", "create", "late", "-b", &address], "").unwrap();
    });
    assert_eq!(
        node.sql("ASSERT TOPIC late TIMEOUT 90 SECONDS").unwrap(),
        "The assertion holds.\n"
    );
    creator.join().unwrap();
}

#[test]
fn assertions_that_still_wait_do_not_keep_out_a_new_one() {
    let scratch = Scratch::new("sql-assert-many");
    let node = Node::start(scratch.path(), "", &[]);
    node.sql(ORDERS).unwrap();

    let body = r#"{"ksql":"ASSERT TOPIC never TIMEOUT 1 HOURS;"}"#;
    let address = node.url.trim_start_matches("http://");
    let mut connections = Vec::new();
    for _ in 0..101 {
        let mut connection = TcpStream::connect(address).unwrap();
        let head = format!("POST /ksql HTTP/1.1\r\nHost: {address}\r\nConnection: close");
        write!(
            connection,
            "{head}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();
        connection.set_nonblocking(true).unwrap();
        connections.push(connection);
    }

    let mut answered = wait_for("an answer", || {
        connections
            .iter()
            .find(|connection| connection.peek(&mut [0]).is_ok())
    });
    let mut answer = String::new();
    answered.set_nonblocking(false).unwrap();
    answered.read_to_string(&mut answer).unwrap();
    assert_contains(&answer, "100 newer requests wait");

    assert_eq!(
        node.sql("ASSERT TOPIC orders TIMEOUT 1 HOURS").unwrap(),
        "The assertion holds.\n"
    );
}

#[test]
fn a_harmless_property_gives_a_warning_and_others_are_refused() {
    let scratch = Scratch::new("sql-set");
    let node = Node::start(scratch.path(), "", &[]);

    let script =
        "SET 'ksql.streams.producer.linger.ms'='5'; UNSET 'ksql.streams.producer.linger.ms';
        SET 'isolation.level'='read_committed'; SET 'processing.guarantee'='exactly_once';
        ALTER SYSTEM 'ksql.query.pull.metrics.enabled'='true'; CREATE TYPE id AS INT";
    let output = milena(&[
        "sql",
        "-s",
        &node.url,
        "--set",
        "max.poll.records=9",
        script,
    ])
    .feed("");
    let warnings = stderr(&output);
    assert!(output.status.success(), "{warnings}");
    assert_eq!(
        warnings.matches("has no effect here").count(),
        4,
        "{warnings}"
    );

    for (property, reason) in [
        ("'ksql.streams.security.protocol'='SSL'", "Not a property"),
        ("'ssl.truststore.location'='ca.jks'", "Not a property"),
        (
            "'auto.ofset.reset'='earliest'",
            "Did you mean auto.offset.reset?",
        ),
        (
            "'isolation.level'='read_uncommitted'",
            "can only be 'read_committed'",
        ),
        (
            "'ksql.timestamp.throw.on.invalid'='true'",
            "can only be 'false'",
        ),
    ] {
        let problem = node.sql(&format!("SET {property}")).unwrap_err();
        assert!(problem.contains(reason), "{property}: {problem}");
    }
}

const ORDERS: &str = "CREATE STREAM orders (status STRING, amount INT) WITH (kafka_topic='orders', \
    value_format='JSON', partitions=1);";
const TOTALS: &str =
    "CREATE TABLE totals AS SELECT status, SUM(amount) AS total FROM orders GROUP BY status;";

#[test]
fn the_state_lies_beside_the_log_directory_and_is_restored_there() {
    let scratch = Scratch::new("sql-beside");
    let elsewhere = format!(
        "ksql.streams.state.dir={}",
        scratch.path().join("elsewhere").display()
    );
    let node = Node::start(scratch.path(), &elsewhere, &[]);
    node.sql(&format!(
        "{ORDERS} {TOTALS} INSERT INTO orders VALUES ('paid', 5);"
    ))
    .unwrap();
    node.wait_for_rows("SELECT total FROM totals", "5\n");
    node.stop();

    let state = scratch.path().join("data-sql-state");
    assert!(!state.exists());
    fs::create_dir(&state).unwrap();
    fs::set_permissions(&state, fs::Permissions::from_mode(0o755)).unwrap();

    let node = Node::start(scratch.path(), "", &[]);
    node.sql("INSERT INTO orders VALUES ('paid', 2)").unwrap();
    node.wait_for_rows("SELECT total FROM totals", "7\n");
    assert_eq!(
        fs::metadata(&state).unwrap().permissions().mode() & 0o777,
        0o700
    );
    assert_eq!(fs::read_dir(&state).unwrap().count(), 1);
}

#[test]
fn a_queries_file_goes_on_after_a_restart_and_follows_its_edits() {
    const COPIES: &str =
        "CREATE STREAM copies (amount INT) WITH (kafka_topic='copies', value_format='JSON', \
            partitions=1);
        INSERT INTO copies SELECT amount FROM orders;";
    const LARGE: &str = "CREATE STREAM large AS SELECT amount FROM orders WHERE amount > 1;";

    let scratch = Scratch::new("sql-headless");
    let file = scratch.path().join("queries.sql");
    let start = |statements: &[&str]| {
        fs::write(&file, format!("\u{feff}{}", statements.join("\r\n"))).unwrap();
        Node::start(
            scratch.path(),
            &format!("ksql.queries.file={}", file.display()),
            &[],
        )
    };

    let node = start(&[ORDERS, TOTALS, COPIES, LARGE]);
    node.produce("orders", "{\"status\":\"paid\",\"amount\":5}\n");
    node.wait_for_rows("SELECT total FROM totals", "5\n");
    node.wait_for_rows("SELECT amount FROM copies", "5\n");
    node.wait_for_rows("SELECT amount FROM large", "5\n");
    let problem = node.sql("DROP TABLE totals").unwrap_err();
    assert_contains(&problem, "takes none from clients");
    node.stop();

    // The statements move, one query goes, and another gets a filter.
    let filtered = TOTALS.replace("GROUP BY", "WHERE amount < 100 GROUP BY");
    let node = start(&[ORDERS, COPIES, &filtered]);
    node.produce(
        "orders",
        "{\"status\":\"paid\",\"amount\":100}\n{\"status\":\"paid\",\"amount\":2}\n",
    );
    node.wait_for_rows("SELECT total FROM totals", "7\n");
    node.wait_for_rows("SELECT amount FROM copies", "5\n100\n2\n");
    node.stop();

    let node = Node::start(scratch.path(), "", &[]);
    let queries = node.sql("SHOW QUERIES").unwrap();
    assert_eq!(queries.matches("PERSISTENT").count(), 2, "{queries}");
    assert_eq!(node.sql("SELECT amount FROM large").unwrap(), "AMOUNT\n5\n");

    for (script, reason) in [
        (
            "DROP TABLE totals;",
            "line 1:1: A queries file can have only",
        ),
        (ORDERS, "no persistent query"),
    ] {
        fs::write(&file, script).unwrap();
        let arguments = [
            "sql-server",
            "-b",
            &node.server.address,
            "--queries-file",
            file.to_str().unwrap(),
        ];
        let problem = run(&arguments, "").unwrap_err();
        assert_contains(&problem, reason);
    }
}
