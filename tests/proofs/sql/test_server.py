"""Tries the REST API and every statement that needs a server, a stock Python client, and two servers of which one is killed."""

import json
import os
import signal
import subprocess
import tempfile

import pytest
from harness import programs
from harness.programs import python_packages

from proofs.sql.kinds import check_table
from proofs.sql.support import Companion, broker, expect, until

pytestmark = pytest.mark.section("sql-server")

os.environ["NO_PROXY"] = "127.0.0.1"
PASSED = []
ASSERTIONS = """CREATE STREAM s (n INT) WITH (kafka_topic='s', format='JSON');
CREATE TABLE t AS SELECT n, COUNT(*) AS c FROM s GROUP BY n HAVING COUNT(*) < 2;
ASSERT STREAM s (n INT) WITH (kafka_topic='s', format='JSON');
ASSERT TABLE t (n INT PRIMARY KEY, c BIGINT) WITH (kafka_topic='T', format='JSON');
INSERT INTO s VALUES (1);
INSERT INTO s VALUES (1);
ASSERT VALUES t VALUES (1, 1);
ASSERT NULL VALUES t (n) KEY (1);
"""


def milena(*arguments, lines=""):
    done = subprocess.run([programs.milena(), *arguments], input=lines, text=True, capture_output=True, check=False)
    return done.stdout if done.returncode == 0 else "ERROR " + done.stderr


def topics(server):
    return [it["name"] for it in server.ksql("SHOW ALL TOPICS;")[0]["topics"]]


def statements(server, folder):
    with open(f"{folder}/inner.sql", "w", encoding="utf-8") as file:
        file.write("CREATE TYPE place AS STRUCT<city STRING>;")
    with open(f"{folder}/lines.txt", "w", encoding="utf-8") as file:
        file.write("one\n")
    for statement, shown in [
        (f"RUN SCRIPT '{folder}/inner.sql'; SHOW TYPES", "STRUCT<CITY STRING>"),
        ("DEFINE t='orders'; CREATE STREAM orders (id INT KEY, n INT, p place) WITH (kafka_topic='${t}', format='AVRO', partitions=2)", "Stream created"),
        ("DEFINE a='b'; DEFINE c='d'; UNDEFINE a; SHOW VARIABLES", "name  value\nc     d\n"),
        ("INSERT INTO orders (id, n) VALUES (1, 100); CREATE TABLE sums AS SELECT id, SUM(n) AS n FROM orders GROUP BY id", "CTAS_SUMS_2"),
        ("INSERT INTO orders VALUES (1, 2, STRUCT(city := 'Brno')); SELECT * FROM sums EMIT CHANGES LIMIT 1", "ID  N\n1   2\n"),
        ("SELECT CAST(p AS place)->city AS c FROM orders WHERE n = 2", "Brno"),
        ("PRINT orders FROM BEGINNING INTERVAL 2 LIMIT 1", 'key: 1, value: {"N":100,"P":null}'),
        ("CREATE STREAM copy WITH (kafka_topic='orders', format='AVRO'); ALTER STREAM copy ADD COLUMN more INT; DESCRIBE copy", "MORE"),
        ("SHOW STREAMS; LIST TABLES", "SUMS"),
        ("CREATE TABLE totals (id INT PRIMARY KEY, n INT) WITH (kafka_topic='totals', format='JSON', partitions=1); DESCRIBE totals", "TOTALS"),
        ("DESCRIBE sums EXTENDED", "writeQueries: CTAS_SUMS_2 (RUNNING)"),
        ("DESCRIBE TABLES; SHOW STREAMS EXTENDED", "readQueries: CTAS_SUMS_2"),
        ("SHOW TOPICS EXTENDED", "orders  2"),
        ("SHOW FUNCTIONS; DESCRIBE FUNCTION ucase", "SCALAR"),
        ("ALTER SYSTEM 'commit.interval.ms'='70'; SHOW PROPERTIES", "70"),
        ("SET 'auto.offset.reset'='earliest'; UNSET 'auto.offset.reset'; SET 'ksql.streams.state.dir'='/'", "Not a property"),
        ("EXPLAIN CTAS_SUMS_2", "AGGREGATE SUM(N) GROUP BY ID"),
        ("EXPLAIN SELECT n FROM orders WHERE n > 1 EMIT CHANGES", "FILTER"),
        ("PAUSE ALL; SHOW QUERIES", "PAUSED"),
        ("INSERT INTO orders (id, n) VALUES (1, 5); RESUME CTAS_SUMS_2; SELECT n FROM sums WHERE n > 2 EMIT CHANGES LIMIT 1", "7"),
        ("ASSERT TOPIC orders WITH (partitions=2); ASSERT SCHEMA SUBJECT 'SUMS-value'; ASSERT NOT EXISTS SCHEMA ID 999", "holds"),
        ("ASSERT TOPIC nothing TIMEOUT 10 MILLISECONDS", "ERROR milena: Topic nothing does not exist"),
        (f"CREATE SOURCE CONNECTOR f WITH ('connector.class'='FileStreamSource', 'file'='{folder}/lines.txt', 'topic'='lines')", "Created connector F"),
        ("SHOW CONNECTORS; DESCRIBE CONNECTOR f; SHOW CONNECTOR PLUGINS", "FileStreamSource"),
        ("DROP CONNECTOR f; DROP CONNECTOR IF EXISTS f", "Dropped connector F"),
        ("DROP STREAM copy DELETE TOPIC", "ERROR milena: line 1:13: Refusing to delete"),
        ("DROP STREAM copy; DROP TABLE totals", "was dropped"),
        ("CREATE TYPE pair AS ARRAY<INT>; DROP TYPE pair", "Dropped type"),
        ("SET 'auto.offset.reset'='earliest'; CREATE STREAM big AS SELECT id, n FROM orders WHERE n > 50; UNSET 'auto.offset.reset'", "CSAS_BIG"),
        ("CREATE OR REPLACE STREAM big AS SELECT id, n FROM orders WHERE n > 60", "CSAS_BIG"),
        ("SET 'auto.offset.reset'='earliest'; INSERT INTO big SELECT id, n * 11 AS n FROM orders WHERE n = 2;"
         "SELECT n FROM big WHERE n < 50 EMIT CHANGES LIMIT 1", "N\n22\n"),
        ("TERMINATE CTAS_SUMS_2; TERMINATE ALL; DROP TABLE sums DELETE TOPIC; DROP TYPE place; ASSERT NOT EXISTS SCHEMA SUBJECT 'SUMS-value'", "holds"),
    ]:
        answer = milena("sql", "-s", server.url, statement)
        expect(f"{statement}: {answer}", shown in answer and ("ERROR" not in answer or "ERROR" in shown or "Not a" in shown), True)
        PASSED.extend([] if "ERROR" in answer else [statement])
    until("the topics of the dropped table", lambda: [name for name in topics(server) if "SUMS" in name], [])


def rest(server):
    expect("info", server.call("/info")["KsqlServerInfo"]["ksqlServiceId"], "default_")
    expect("health", server.call("/healthcheck")["isHealthy"], True)
    created = server.ksql("CREATE STREAM s (k STRING KEY, n DECIMAL(4, 2)) WITH (kafka_topic='s', value_format='JSON', partitions=1);")[0]
    expect("the status", server.call("/status/" + created["commandId"].replace("`", "%60"))["status"], "SUCCESS")
    refused = server.open("/ksql", {"ksql": "SHOW TYPES; DESCRIBE nothing;"})
    error = json.load(refused)
    expect("an error", (refused.status, error["error_code"], len(error["entities"])), (400, 40001, 1))
    expect("a broken request", server.open("/ksql", b"{").status, 400)

    push = server.open("/query-stream", {"sql": "SELECT * FROM s EMIT CHANGES;"})
    header = json.loads(push.readline())
    expect("the header", (header["columnNames"], header["columnTypes"]), (["K", "N"], ["STRING", "DECIMAL(4, 2)"]))
    acks = server.open("/inserts-stream", b'{"target":"s"}\n{"k":"a","n":1.5}\n{"k":"b","n":"x"}\n{"k":"c"}\n').read().splitlines()
    expect("the acks", [json.loads(ack)["status"] for ack in acks], ["ok", "error"])
    expect("the pushed row", push.readline(), b'["a",1.50]\n')
    expect("closing", server.open("/close-query", {"queryId": header["queryId"]}).status, 200)
    expect("the end", push.read(), b"")
    expect("an array", json.load(server.open("/query-stream", {"sql": "SELECT n FROM s;"}, "application/json"))[1:], [[1.5]])

    left = server.open("/query", {"ksql": "SELECT * FROM s EMIT CHANGES;"})
    expect("push queries", len(server.ksql("SHOW QUERIES;")[0]["queries"]), 1)
    left.close()
    until("push queries after the client has left", lambda: server.ksql("SHOW QUERIES;")[0]["queries"], [])


def queries(server, folder):
    server.ksql(
        "CREATE TABLE levels (k INT PRIMARY KEY, n INT) WITH (kafka_topic='levels', value_format='JSON', partitions=2);"
        "CREATE TABLE high AS SELECT * FROM levels WHERE n > 5;"
        "CREATE STREAM changes (k INT KEY, n INT) WITH (kafka_topic='HIGH', value_format='JSON');"
    )
    for level, rows in ((7, [[1, 7]]), (2, []), (9, [[1, 9]])):
        server.ksql(f"INSERT INTO levels VALUES (1, {level});")
        until("a pull query from the cache", lambda: server.rows("SELECT * FROM high WHERE k = 1;"), rows)
    expect("a table has deletions", server.rows("SELECT * FROM high EMIT CHANGES LIMIT 2;"), [[1, 7], [1, None]])
    expect("a stream has none", server.rows("SELECT * FROM changes EMIT CHANGES LIMIT 2;"), [[1, 7], [1, 9]])
    server.ksql("CREATE STREAM probes (id INT) WITH (kafka_topic='probes', value_format='JSON', partitions=1); INSERT INTO probes VALUES (1);")
    expect("a join with new keys", server.rows("SELECT id, n FROM probes JOIN levels ON id = k EMIT CHANGES LIMIT 1;"), [[1, 9]])
    large = "SELECT LPAD('x', 50000, 'y'), EXPLODE(GENERATE_SERIES(1, 1000)) FROM changes EMIT CHANGES"
    limits = ("--set", "milena.sql.query.max.memory.bytes=3000000", "--set", "auto.offset.reset=earliest")
    expect("the limit on memory", "more than 3000000 bytes" in milena("sql", "-s", server.url, *limits, large), True)
    with open(f"{folder}/test.sql", "w", encoding="utf-8") as file:
        start = "CREATE STREAM s (n INT) WITH (kafka_topic='s', format='JSON');\nINSERT INTO s VALUES (1);\n"
        file.write(f"--@test: a\n{start}ASSERT VALUES s VALUES (1);\n--@test: b\n--@expected.message: but got\n{start}ASSERT VALUES s VALUES (2);\n")
        file.write(f"--@test: c\n{ASSERTIONS}")
    expect("a test file", milena("sql", "--test", f"{folder}/test.sql"), "passed a\npassed b\npassed c\n")
    PASSED.append(ASSERTIONS)


def stock_client(server):
    from ksql import KSQLAPI

    client = KSQLAPI(server.url)
    client.ksql("CREATE STREAM pets (name STRING, legs INT) WITH (kafka_topic='pets', value_format='JSON', partitions=1)")
    client.ksql("INSERT INTO pets VALUES ('cat', 4)")
    expect("its list of streams", "PETS" in [it["name"] for it in client.ksql("SHOW STREAMS")[0]["streams"]], True)
    rows = client.query("SELECT * FROM pets EMIT CHANGES LIMIT 1", stream_properties={"auto.offset.reset": "earliest"})
    expect("its rows", json.loads("".join(rows))[1], {"row": {"columns": ["cat", 4]}})


def takeover(brokers, first, registry):
    """Each record counts once, although the server that had half of the tasks is killed, and the other one is replaced."""
    milena("topic", "create", "clicks", "--partitions", "4", "-b", brokers)
    first.ksql(
        "CREATE STREAM clicks (page STRING) WITH (kafka_topic='clicks', value_format='JSON');"
        "CREATE TABLE pages AS SELECT page, COUNT(*) AS n FROM clicks GROUP BY page;",
        processing_guarantee="exactly_once_v2",
    )
    lines = "".join(f'{{"page":"p{number % 3}"}}\n' for number in range(3000))
    counts = lambda server, rounds: until("the counts", lambda: server.rows("SELECT n FROM pages;"), [[1000 * rounds]] * 3)  # noqa: E731
    with Companion("sql-server", brokers, registry) as second:
        milena("produce", "clicks", "-b", brokers, lines=lines)
        counts(second, 1)
        milena("produce", "clicks", "-b", brokers, lines=lines)
        first.process.kill()
        counts(second, 2)
        second.process.send_signal(signal.SIGTERM)
        expect("a clean stop", second.process.wait(), 0)
    milena("produce", "clicks", "-b", brokers, lines=lines)
    with Companion("sql-server", brokers, registry) as third:
        counts(third, 3)
        expect("one key", third.rows("SELECT n FROM pages WHERE page = 'p1';"), [[3000]])
    expect("without a server", milena("sql", "-b", brokers, "--json", "SELECT SUM(n) AS n FROM pages"), '{"N":9000}\n')


def test_the_server(server):
    python_packages("ksql-client", "ksql-python-ng==0.29.*", "httpx<0.28")
    with broker(server) as address, tempfile.TemporaryDirectory() as scratch:
        with Companion("registry", address) as schemas, Companion("connect", address) as connect:
            urls = f"ksql.schema.registry.url={schemas.url}", f"ksql.connect.url={connect.url}"
            with Companion("sql-server", address, *urls) as sql:
                statements(sql, os.path.realpath(scratch))
                rest(sql)
                queries(sql, scratch)
                stock_client(sql)
                takeover(address, sql, urls[0])
    check_table(PASSED)
