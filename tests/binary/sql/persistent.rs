//! Persistent queries on a real broker: joins over a backlog, and records that cannot be processed.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;

use super::run;
use crate::support::cluster::wait_for;
use crate::support::{
    Run, Scratch, Server, Starting, assert_contains, free_port, milena, wait_until,
};

/// A time in the year 2100.
const FUTURE: i64 = 4_102_444_800_000;
const GUARANTEES: [&str; 2] = ["at_least_once", "exactly_once_v2"];

/// A node with a SQL server whose queries read their topics from the start.
struct Node {
    server: Server,
    url: String,
    scratch: Scratch,
}

/// Writes the settings of a SQL server, and returns their path.
fn sql_settings(scratch: &Scratch, name: &str, more: &str) -> String {
    let state = scratch.path().join(name);
    let file = scratch.path().join(format!("{name}.properties"));
    fs::write(
        &file,
        format!(
            "ksql.streams.state.dir={}\nauto.offset.reset=earliest\n{more}",
            state.display()
        ),
    )
    .unwrap();

    file.display().to_string()
}

impl Node {
    fn start(name: &str) -> Node {
        Node::start_in(Scratch::new(name), &[])
    }

    /// `more` are further settings of the broker.
    fn start_in(scratch: Scratch, more: &[&str]) -> Node {
        let config = format!("milena.sql.config={}", sql_settings(&scratch, "sql", ""));
        let settings = [
            "http.listeners=sql://127.0.0.1:0",
            "group.streams.initial.rebalance.delay.ms=0",
            "offsets.topic.num.partitions=1",
            "transaction.state.log.num.partitions=1",
            // Results keep the old times of their rows. The first check of retention, after 30
            // seconds, would delete them on a slow machine.
            "log.retention.ms=-1",
            &config,
        ];

        let settings = [&settings, more].concat();
        let mut server = Server::with(&scratch.path().join("data"), &settings);
        let url = server.text_after("sql at ");
        Node {
            server,
            url,
            scratch,
        }
    }

    /// Starts a second server with the settings `more`, waits until it takes statements, and
    /// returns it with its URL.
    fn add_server(&self, more: &str) -> (Starting, String) {
        let url = format!("http://127.0.0.1:{}", free_port());
        let config = sql_settings(&self.scratch, "second", &format!("listeners={url}\n{more}"));
        let server = Starting::of(&mut milena(&[
            "sql-server",
            "--bootstrap",
            &self.server.address,
            "--config",
            &config,
        ]));
        wait_for("the second server", || {
            run(&["sql", "-s", &url, "SHOW STREAMS"], "").ok()
        });
        (server, url)
    }

    /// The group of the query that fills the stream `NAMED`.
    fn group_of_named(&self) -> String {
        wait_for("the group", || {
            let groups = run(&["group", "list", "-b", &self.server.address], "").ok()?;
            groups
                .split_whitespace()
                .find(|word| word.contains("CSAS_NAMED"))
                .map(str::to_owned)
        })
    }

    fn cli(&self, arguments: &[&str], input: &str) {
        run(&[arguments, &["-b", &self.server.address]].concat(), input).unwrap();
    }

    /// Each line is a key, `|` and a value.
    fn produce(&self, topic: &str, lines: &str) {
        self.cli(&["produce", topic, "-k", "|"], lines);
    }

    /// The lines of the result without its heading.
    fn sql(&self, script: &str) -> Vec<String> {
        let output = self
            .server
            .command(&["sql", "-s", &self.url, "--format", "csv"])
            .outcome(script)
            .unwrap();
        output.lines().skip(1).map(str::to_owned).collect()
    }

    /// The result of `query`, once it has `count` rows.
    fn rows(&self, query: &str, count: usize) -> Vec<String> {
        wait_for(query, || {
            Some(self.sql(query)).filter(|rows| rows.len() >= count)
        })
    }

    /// What `DESCRIBE … EXTENDED` says, once that has `count` problems.
    fn problems(&self, sink: &str, count: usize) -> String {
        let description = || self.sql(&format!("DESCRIBE {sink} EXTENDED")).join("\n");
        let counted = format!(": {count} records or expressions failed");
        wait_for(&format!("{sink}{counted}"), || {
            Some(description()).filter(|text| text.contains(&counted))
        })
    }
}

fn assert_same_rows(what: &str, mut actual: Vec<String>, expected: &[String]) {
    let mut expected = expected.to_vec();
    actual.sort();
    expected.sort();
    let first_difference = actual
        .iter()
        .zip(&expected)
        .find(|(found, wanted)| found != wanted);
    assert_eq!(
        (actual.len(), first_difference),
        (expected.len(), None),
        "{what}"
    );
}

const STEPS: usize = 1500;
const ORDERS_WITH_CUSTOMERS: &str = "SELECT orders.id AS id, c.id AS customer, version FROM orders \
                                     LEFT JOIN customers c ON orders.customer = c.id";

/// Fills topics with three partitions. In each hour one customer changes, and then orders
/// something. An order is paid half a second later. Returns the row that [`ORDERS_WITH_CUSTOMERS`]
/// must give for each order.
fn fill_shop(node: &Node) -> Vec<String> {
    node.sql(
        "CREATE TABLE customers (id STRING PRIMARY KEY, version INT, shop STRING, ts BIGINT)
           WITH (kafka_topic='customers', format='JSON', partitions=3, timestamp='ts');
         CREATE TABLE shops (id STRING PRIMARY KEY, revision INT, ts BIGINT)
           WITH (kafka_topic='shops', value_format='JSON', partitions=3, timestamp='ts');
         CREATE STREAM orders (id STRING KEY, customer STRING, ts BIGINT)
           WITH (kafka_topic='orders', value_format='JSON', partitions=3, timestamp='ts');
         CREATE STREAM payments (id STRING KEY, paid STRING, ts BIGINT)
           WITH (kafka_topic='payments', value_format='JSON', partitions=3, timestamp='ts');",
    );

    let mut topics = BTreeMap::<&str, String>::new();
    let mut add =
        |topic, line: String| writeln!(topics.entry(topic).or_default(), "{line}").unwrap();
    let mut expected = Vec::new();
    for step in 0..STEPS {
        let time = 1_000_000_000_000 + step * 3_600_000;
        let customer = step % 7;
        let shop = step % 5;
        // the two spellings of a key need not be in the same partition
        let key = if step % 2 == 0 {
            format!("{customer}")
        } else {
            format!("\"{customer}\"")
        };

        add(
            "shops",
            format!(r#"s{shop}|{{"revision":{step},"ts":{time}}}"#),
        );
        add(
            "customers",
            format!(r#"{key}|{{"version":{step},"shop":"s{shop}","ts":{time}}}"#),
        );
        add(
            "orders",
            format!(r#"o{step}|{{"customer":"{customer}","ts":{time}}}"#),
        );
        add(
            "payments",
            format!(r#"p{step}|{{"paid":"o{step}","ts":{}}}"#, time + 500),
        );
        expected.push(format!("o{step},{customer},{step}"));
    }
    for (topic, lines) in topics {
        node.produce(topic, &lines);
    }
    expected
}

#[test]
fn a_stream_finds_the_rows_of_its_time_in_a_backlog() {
    let node = Node::start("sql-backlog");
    let expected = fill_shop(&node);

    let settings = [
        ("processing.guarantee", "at_least_once"),
        ("processing.guarantee", "exactly_once_v2"),
        ("num.stream.threads", "3"),
    ];
    for (number, (key, value)) in settings.iter().enumerate() {
        node.sql(&format!(
            "SET '{key}'='{value}'; CREATE STREAM named{number} AS {ORDERS_WITH_CUSTOMERS};"
        ));
    }
    for (number, (_, value)) in settings.iter().enumerate() {
        let rows = node.rows(
            &format!("SELECT id, customer, version FROM named{number}"),
            STEPS,
        );
        assert_same_rows(value, rows, &expected);
    }

    let push = format!(
        "SET 'auto.offset.reset'='earliest'; {ORDERS_WITH_CUSTOMERS} EMIT CHANGES LIMIT {STEPS}"
    );
    assert_same_rows("a push query", node.sql(&push), &expected);
}

#[test]
fn a_second_server_does_not_change_the_rows_of_a_backlog() {
    let node = Node::start("sql-two-servers");
    let expected = fill_shop(&node);
    let _second = node.add_server("");

    node.sql(&format!("CREATE STREAM named AS {ORDERS_WITH_CUSTOMERS};"));
    assert_same_rows(
        "two servers",
        node.rows("SELECT id, customer, version FROM named", STEPS),
        &expected,
    );

    let second_state = node
        .scratch
        .path()
        .join("second")
        .join(node.group_of_named());
    wait_until("the second server to run the query too", || {
        second_state.exists()
    });
}

#[test]
fn after_a_crash_a_join_does_not_wait_for_the_sessions_of_its_old_threads() {
    let endless_sessions = [
        "group.streams.session.timeout.ms=3600000",
        "group.streams.max.session.timeout.ms=3600000",
    ];
    let node = Node::start_in(Scratch::new("sql-crashed-join"), &endless_sessions);
    let expected = fill_shop(&node);
    node.sql(&format!(
        "SET 'num.stream.threads'='2'; CREATE STREAM named AS {ORDERS_WITH_CUSTOMERS};"
    ));

    let group = node.group_of_named();
    wait_for("two threads with tasks", || {
        let text = run(
            &[
                "group",
                "describe",
                &group,
                "--json",
                "-b",
                &node.server.address,
            ],
            "",
        )
        .ok()?;
        let groups: serde_json::Value = serde_json::from_str(&text).unwrap();
        let members = groups[0]["members"].as_array()?;
        let working = members
            .iter()
            .filter(|member| member["tasks"]["active"][0].is_string());
        (working.count() == 2).then_some(())
    });
    assert_same_rows(
        "before the crash",
        node.rows("SELECT id, customer, version FROM named", STEPS),
        &expected,
    );

    let Node {
        server, scratch, ..
    } = node;
    server.kill();
    let node = Node::start_in(scratch, &endless_sessions);
    let orders = (0..100).map(|id| format!("late{id}|{{\"customer\":\"{}\",\"ts\":1}}\n", id % 7));
    node.produce("orders", &String::from_iter(orders));
    node.rows("SELECT id FROM named WHERE id LIKE 'late%'", 100);
}

#[test]
fn other_joins_find_all_partners_in_a_backlog() {
    let node = Node::start("sql-other-joins");
    fill_shop(&node);
    node.sql(
        "CREATE STREAM three AS SELECT o.id AS id, s.id AS shop, version, revision FROM orders o
           LEFT JOIN customers c ON o.customer = c.id LEFT JOIN shops s ON c.shop = s.id;
         CREATE STREAM paid AS SELECT o.id AS id, p.id AS payment FROM orders o
           LEFT JOIN payments p WITHIN 1 SECOND GRACE PERIOD 1 SECOND ON o.id = p.paid;
         CREATE TABLE located AS SELECT c.id AS id, version, s.id AS shop FROM customers c JOIN \
             shops s ON c.shop = s.id;",
    );

    let expected = Vec::from_iter((0..STEPS).map(|step| format!("o{step},{step},{step}")));
    assert_same_rows(
        "three inputs",
        node.rows("SELECT id, version, revision FROM three", STEPS),
        &expected,
    );

    let expected = Vec::from_iter((0..STEPS).map(|step| format!("o{step},p{step}")));
    assert_same_rows(
        "two streams",
        node.rows("SELECT id, payment FROM paid", STEPS),
        &expected,
    );

    let expected =
        Vec::from_iter((STEPS - 7..STEPS).map(|step| format!("{},{step},s{}", step % 7, step % 5)));
    wait_until("two tables", || {
        node.sql("SELECT * FROM located ORDER BY version") == expected
    });
}

#[test]
fn a_join_waits_for_a_repartitioned_table_and_for_the_query_that_fills_one() {
    let node = Node::start("sql-older-table");
    node.sql(
        "CREATE TABLE customers (k STRUCT<id INT> PRIMARY KEY, name STRING)
           WITH (kafka_topic='customers', format='JSON', partitions=1);
         CREATE STREAM orders (customer INT) WITH (kafka_topic='orders', format='JSON', \
             partitions=1);",
    );
    node.produce(
        "customers",
        &String::from_iter(
            (1..=20_000).map(|id| format!("{{\"ID\":{id}}}|{{\"name\":\"n{id}\"}}\n")),
        ),
    );
    let ids = || (1..=100).map(|order| order * 200);
    node.cli(
        &["produce", "orders"],
        &String::from_iter(ids().map(|id| format!("{{\"customer\":{id}}}\n"))),
    );

    node.sql(
        "CREATE TABLE copies AS SELECT * FROM customers;
         CREATE STREAM from_copies AS SELECT STRUCT(id:=customer) k, name FROM orders
           LEFT JOIN copies ON STRUCT(id:=customer) = copies.k;
         CREATE STREAM from_customers AS SELECT STRUCT(id:=customer) k, name FROM orders
           LEFT JOIN customers ON STRUCT(id:=customer) = customers.k;",
    );
    let expected = Vec::from_iter(ids().map(|id| format!("n{id}")));
    for sink in ["from_customers", "from_copies"] {
        assert_same_rows(
            sink,
            node.rows(&format!("SELECT name FROM {sink}"), 100),
            &expected,
        );
    }
}

#[test]
fn a_result_that_its_topic_refuses_is_skipped_counted_and_named() {
    let node = Node::start("sql-refused");
    node.sql(
        "CREATE STREAM events (id INT, name STRING, text STRING, ts BIGINT)
           WITH (kafka_topic='events', value_format='JSON', partitions=1, timestamp='ts');",
    );
    let long = "x".repeat(3000);
    let values = [
        r#"{"id":1,"name":"a","ts":1000}"#.to_owned(),
        format!(r#"{{"id":2,"name":"a","ts":{FUTURE}}}"#),
        format!(r#"{{"id":3,"name":"a","text":"{long}","ts":1000}}"#),
        r#"{"id":4,"ts":1000}"#.to_owned(),
        r#"{"id":5,"name":"a","ts":-1}"#.to_owned(),
        r#"{"id":0,"name":"a","ts":1000}"#.to_owned(),
        r#"{"id":7,"name":"a","ts":1000}"#.to_owned(),
    ];
    node.cli(&["produce", "events"], &values.join("\n"));

    for guarantee in GUARANTEES {
        let limits = [
            "--set",
            "cleanup.policy=compact",
            "--set",
            "max.message.bytes=2000",
        ];
        node.cli(&[&["topic", "create", guarantee], &limits[..]].concat(), "");
        node.sql(&format!(
            "SET 'processing.guarantee'='{guarantee}';
             CREATE STREAM {guarantee} WITH (kafka_topic='{guarantee}') AS
               SELECT name, id, text, 7 / id AS share FROM events PARTITION BY name;"
        ));

        assert_eq!(
            node.rows(&format!("SELECT id, share FROM {guarantee}"), 3),
            ["1,7", "0,", "7,1"]
        );
        let problems = node.problems(guarantee, 5);
        let causes = [
            "in the future",
            "max.message.bytes",
            "compacted",
            "negative",
            "zero",
        ];
        for (offset, cause) in (1..).zip(causes) {
            let named = problems
                .split("topic events, partition 0, ")
                .find(|rest| rest.starts_with(&format!("offset {offset}")));
            assert!(
                named.is_some_and(|problem| problem.contains(cause)),
                "{cause}: {problems}"
            );
        }
    }
}

#[test]
fn a_record_that_state_cannot_take_leaves_the_state_usable() {
    let node = Node::start("sql-refused-state");
    node.sql(
        "CREATE STREAM events (k STRING KEY, name STRING, text STRING, ts BIGINT)
           WITH (kafka_topic='events', value_format='JSON', partitions=1, timestamp='ts');",
    );
    let long = "x".repeat(1500);
    let line =
        |text: &str, time: i64| format!("a|{{\"name\":\"a\",\"text\":\"{text}\",\"ts\":{time}}}\n");
    node.produce(
        "events",
        &[
            line(&long, 1000),
            line("", FUTURE),
            line(&long, 1000),
            line("", 1000),
        ]
        .concat(),
    );

    let push = "SET 'auto.offset.reset'='earliest';
                SELECT COUNT(*) FROM events WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k EMIT CHANGES \
                    LIMIT 2";
    assert_eq!(node.sql(push), ["1", "2"]);

    // only the groups by name go through a repartition topic
    for guarantee in GUARANTEES {
        for key in ["k", "name"] {
            node.sql(&format!(
                "SET 'processing.guarantee'='{guarantee}'; SET 'max.request.size'='2500';
                 CREATE TABLE {key}_{guarantee} AS SELECT {key}, COUNT(*) AS n, COLLECT_LIST(text) \
                     AS texts FROM events
                   WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY {key};"
            ));
        }
    }
    for sink in GUARANTEES
        .iter()
        .flat_map(|guarantee| [format!("k_{guarantee}"), format!("name_{guarantee}")])
    {
        let problems = node.problems(&sink, 2);
        for offset in [1, 2] {
            assert_contains(
                &problems,
                &format!("topic events, partition 0, offset {offset}"),
            );
        }

        wait_until(&sink, || {
            node.sql(&format!("SELECT n FROM {sink}")) == ["2"]
        });
    }
}

#[test]
fn a_query_goes_on_when_its_topic_gets_a_lower_limit() {
    let node = Node::start("sql-lower-limit");
    node.sql(
        "CREATE STREAM events (id INT, text STRING) WITH (kafka_topic='events', \
            value_format='JSON', partitions=1);
         CREATE STREAM copies WITH (kafka_topic='copies') AS SELECT * FROM events;
         INSERT INTO events VALUES (1, '');",
    );
    node.rows("SELECT id FROM copies", 1);

    node.cli(
        &[
            "topic",
            "alter",
            "copies",
            "--set",
            "max.message.bytes=2000",
        ],
        "",
    );
    node.sql(&format!(
        "INSERT INTO events VALUES (2, '{}'); INSERT INTO events VALUES (3, '');",
        "x".repeat(3000)
    ));
    assert!(
        node.problems("copies", 1)
            .contains("topic events, partition 0, offset 1")
    );
    wait_until("the row after it", || {
        node.sql("SELECT id FROM copies WHERE id > 1 LIMIT 1") == ["3"]
    });
}

#[test]
fn without_describe_configs_a_query_skips_only_what_the_broker_has_objected_to() {
    let authorizer = [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ];
    let mut node = Node::start_in(Scratch::new("sql-unknown-limits"), &authorizer);
    // the node's own server is a super user
    let (_server, url) = node.add_server("ksql.service.id=limited_");
    node.url = url;

    node.cli(
        &[
            "topic",
            "create",
            "compacted",
            "--set",
            "cleanup.policy=compact",
        ],
        "",
    );
    node.cli(
        &[
            "topic",
            "create",
            "validated",
            "--set",
            "confluent.value.schema.validation=true",
        ],
        "",
    );
    for topic in ["compacted", "validated"] {
        node.cli(
            &[
                "acl",
                "allow",
                "User:*",
                "--topic",
                topic,
                "-o",
                "read,write,describe",
            ],
            "",
        );
    }
    node.sql(
        "CREATE STREAM events (k STRING KEY, id INT) WITH (kafka_topic='events', \
            value_format='JSON', partitions=1);
         INSERT INTO events (id) VALUES (1);
         CREATE STREAM compacted WITH (kafka_topic='compacted') AS SELECT * FROM events;
         CREATE STREAM validated WITH (kafka_topic='validated') AS SELECT * FROM events;",
    );

    assert!(
        node.problems("compacted", 1)
            .contains("topic events, partition 0, offset 0")
    );

    // No JSON has a schema id, so the record is not at fault. It must still be there when the topic
    // is put right.
    let is_stopped = |line: &String| line.contains("CSAS_VALIDATED") && line.contains("ERROR");
    wait_until("the error", || {
        node.sql("SHOW QUERIES").iter().any(is_stopped)
    });
    node.cli(
        &[
            "acl",
            "allow",
            "User:*",
            "--topic",
            "validated",
            "-o",
            "all",
        ],
        "",
    );
    node.cli(
        &[
            "topic",
            "alter",
            "validated",
            "--set",
            "confluent.value.schema.validation=false",
        ],
        "",
    );
    assert_eq!(node.rows("SELECT id FROM validated", 1), ["1"]);
}
