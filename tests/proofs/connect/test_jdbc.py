"""The JDBC source with Postgres and MySQL, and the JDBC sinks with MySQL."""

import base64
import json
import re
import signal
import subprocess
import urllib.parse
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from harness.lab import Lab
from harness.mysql import MySql
from harness.standalone import Companion
from harness.waiting import until

from proofs.connect.support import (
    Broker,
    Postgres,
    Worker,
    expect,
    public_configurations,
)

pytestmark = pytest.mark.section("jdbc")

Config = dict[str, str]
Row = dict[str, Any]

SOURCE = "io.confluent.connect.jdbc.JdbcSourceConnector"
SINK = "io.confluent.connect.jdbc.JdbcSinkConnector"
QUICK = {"errors.retry.delay.max.ms": "500"}
ROWS = 200_000


def login(server: Any) -> Config:
    if server is postgres:
        return {"connection.url": f"jdbc:postgresql://127.0.0.1:{server.port}/postgres", "connection.user": "postgres"}
    return {"connection.url": f"jdbc:mysql://127.0.0.1:{server.port}/test", "connection.user": "app", "connection.password": "hunter"}


def sql(server: Any, text: str, check: bool = True) -> str:
    return str(server.sql(text if server is postgres else f"USE test; {text}", check=check))


def dotted(keys: Config) -> Config:
    return {key.replace("_", "."): value for key, value in keys.items()}


def source(server: Any, mode: str, prefix: str, **keys: str) -> Config:
    own = {"connector.class": SOURCE, "mode": mode, "topic.prefix": prefix, "poll.interval.ms": "200"}
    return {**own, **login(server), **QUICK, **dotted(keys)}


def sink(topic: str, **keys: str) -> Config:
    own = {"connector.class": SINK, "topics": topic, "insert.mode": "upsert", "pk.mode": "record_value", "pk.fields": "id"}
    return {**own, **login(mysql), **QUICK, **dotted(keys)}


def stop(*names: str) -> None:
    for name in names:
        worker.call("DELETE", f"/connectors/{name}")


def rows_of(name: str, topic: str, count: int) -> list[Row]:
    """Waits until the topic has at least `count` records."""
    until(f"{topic} has {count} records", lambda: worker.check(name) and len(broker.read(topic)) >= count)
    return [record["value"]["payload"] for record in broker.read(topic)]


def wait_for(name: str, query: str, expected: str) -> None:
    until(f"{query} gives {expected!r}", lambda: worker.check(name) and sql(mysql, query, check=False) == expected)


def with_schema(row: Row) -> str:
    kinds = {int: "int64", str: "string"}
    fields = [{"field": name, "type": kinds[type(value)], "optional": name != "id"} for name, value in row.items()]
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": row})


def produce(topic: str, rows: list[Row]) -> None:
    """A row with nothing but its id becomes a tombstone."""
    lines = [with_schema({"id": row["id"]}) + "\t" + (with_schema(row) if len(row) > 1 else "") for row in rows]
    expect("kcat", broker.kcat("-PZ", "-K", "\t", "-t", topic, input="\n".join(lines).encode()).returncode, 0)


def problems(config: Config) -> str:
    path = f"/connector-plugins/{config['connector.class']}/config/validate"
    status, answer = worker.call("PUT", path, {**config, "name": "tried"})
    expect(f"the status with {answer}"[:300], status, 200)
    return " ".join(error for entry in answer["configs"] for error in entry["value"]["errors"])


def test_validation() -> None:
    postgres.sql("CREATE ROLE reader LOGIN PASSWORD 'right'")
    wrong = {"connection_user": "reader", "connection_password": "wrong"}
    sql(mysql, "CREATE USER reader IDENTIFIED BY 'another'")
    for server in (postgres, mysql):
        sql(server, "CREATE TABLE loose (id int)")
        expect("a valid source", problems(source(server, "bulk", "v", table_whitelist="loose")), "")

    for config, words in [
        (source(postgres, "bulk", "v", **wrong), "password authentication failed"),
        (source(mysql, "bulk", "v", **wrong), "Access denied"),
        # For an unknown user, MySQL asks for a login method at random.
        *[(source(mysql, "bulk", "v", connection_user=f"unknown{number}"), "Access denied") for number in range(8)],
        (source(postgres, "bulk", "v", table_whitelist="absent"), 'relation "absent" does not exist'),
        (source(mysql, "bulk", "v", table_whitelist="absent"), "Table 'test.absent' doesn't exist"),
        (source(postgres, "bulk", "v", query="SELEC 1"), "syntax error"),
        (source(mysql, "incrementing", "v", table_whitelist="loose", incrementing_column_name="id"), "allows null"),
        (sink("absent", **wrong), "Access denied"),
        (sink("absent"), "Table 'test.absent' doesn't exist"),
    ]:
        found = problems(config)
        expect(f"{words!r} in {found!r}", words in found, True)


def test_modes() -> None:
    """Updates, a query with its own condition, a table that appears later, and a time zone."""
    for server, prefix, serial, instant in [(postgres, "pm-", "serial", "timestamp"), (mysql, "mm-", "int AUTO_INCREMENT", "datetime(6)")]:
        table = f"(id {serial} PRIMARY KEY, n int, at {instant} NOT NULL)"
        sql(server, f"CREATE TABLE m1 {table}; INSERT INTO m1 (n, at) VALUES (1, '2020-01-01'), (2, '2020-01-01'), (3, '2020-03-29 02:30')")
        timed = {"timestamp_column_name": "at", "batch_max_rows": "1"}
        tables = {"table_include_list": r".*\.m\d", "table_poll_interval_ms": "200", "tasks_max": "2"}
        worker.put(prefix + "both", source(server, "timestamp+incrementing", prefix, db_timezone="Europe/Paris", **tables, **timed))
        worker.put(prefix + "query", source(server, "timestamp", prefix + "q", query="SELECT * FROM m1 WHERE n > 1; ", **timed))
        aiven = {"connector_class": "io.aiven.connect.jdbc.JdbcSourceConnector", "incrementing_initial": "1"}
        worker.put(prefix + "aiven", source(server, "incrementing", prefix + "a-", table_whitelist="m1", **aiven))
        expect("midnight in Paris", rows_of(prefix + "both", prefix + "m1", 3)[0]["at"], 1577833200000)
        rows_of(prefix + "query", prefix + "q", 2)

        # The stored time is one that Paris skips. The update is a microsecond later.
        worker.call("POST", f"/connectors/{prefix}both/restart?includeTasks=true")
        sql(server, f"UPDATE m1 SET n = 4, at = '2020-03-29 02:30:00.000001' WHERE id = 1; CREATE TABLE m2 {table}")
        sql(server, "INSERT INTO m2 (n, at) VALUES (5, '2020-01-01'), (6, '2999-01-01')")
        for name, topic, numbers in [("both", "m1", [1, 2, 3, 4]), ("both", "m2", [5]), ("query", "q", [2, 3, 4]), ("aiven", "a-m1", [2, 3])]:
            expect(prefix + topic, [row["n"] for row in rows_of(prefix + name, prefix + topic, len(numbers))], numbers)

        stop(prefix + "both", prefix + "query", prefix + "aiven")


def test_start_at_present() -> None:
    """The server is five hours behind UTC. A row that is written while the connector is stopped still counts as new."""
    sql(mysql, """SET GLOBAL time_zone = '-05:00'; CREATE TABLE late (n int, at datetime NOT NULL DEFAULT CURRENT_TIMESTAMP);
        INSERT INTO late VALUES (1, '2020-01-01')""")
    keys = {"table_whitelist": "late", "timestamp_column_name": "at", "timestamp_initial": "-1", "db_timezone": "-05:00"}
    worker.put("late", source(mysql, "timestamp", "s-", **keys))
    until("the start is stored", lambda: worker.check("late") and worker.call("GET", "/connectors/late/offsets")[1].get("offsets"))
    worker.call("PUT", "/connectors/late/stop")
    until("the task stops", lambda: not worker.call("GET", "/connectors/late/status")[1]["tasks"])

    written = sql(mysql, "INSERT INTO late (n) VALUES (2); DO SLEEP(2); SELECT UNIX_TIMESTAMP(at) FROM late WHERE n = 2")
    worker.call("PUT", "/connectors/late/resume")
    expect("the rows", rows_of("late", "s-late", 1), [{"n": 2, "at": int(written) * 1000}])
    stop("late")
    sql(mysql, "SET GLOBAL time_zone = '+00:00'")


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def test_types() -> None:
    """Each case has a type, a literal, and the value in JSON. The rows of MySQL then go back into tables."""
    common: list[tuple[str, str, Any]] = [
        ("smallint", "-3", -3), ("bigint", "9007199254740993", 9007199254740993), ("double precision", "0.1", 0.1),
        ("decimal(5,2)", "-1.2", encoded(b"\x88")), ("varchar(9)", "'Zoë''s 🙂'", "Zoë's 🙂"), ("text", "NULL", None),
        ("date", "'1969-12-31'", -1), ("time(3)", "'00:00:01.5'", 1500), ("json", "'[1]'", "[1]"),
    ]  # fmt: skip
    of_postgres: list[tuple[str, str, Any]] = [
        ("boolean", "true", True), ("real", "1.5", 1.5), ("bytea", r"'\x00ff'", encoded(b"\0\xff")), ("mood", "'ok'", "ok"),
        ("timestamptz", "'1970-01-01 01:00:01+01'", 1000), ("timestamp", "'infinity'", 9223372036825200000),
        ("numeric", "0", encoded(b"\0")), ("numeric(3,-2)", "1200", encoded(b"\x0c")), ("bit(1)", "'1'", True),
        ("uuid", f"'{'0' * 32}'", "00000000-0000-0000-0000-000000000000"), ("int[]", "'{1}'", "left out"),
    ]  # fmt: skip
    of_mysql: list[tuple[str, str, Any]] = [
        ("boolean", "true", 1), ("float", "1.5", 1.5), ("blob", "X'00ff'", encoded(b"\0\xff")), ("enum('ok')", "'ok'", "ok"),
        ("datetime(3)", "'1970-01-01 00:00:01.25'", 1250), ("timestamp", "'1970-01-02'", 86400000), ("bit(1)", "1", 1),
        ("int unsigned", "4294967295", 4294967295), ("year", "1971", 365), ("char(1) COLLATE utf8mb4_bin", "'é'", "é"),
    ]  # fmt: skip

    postgres.sql("CREATE TYPE mood AS ENUM ('ok')")
    for server, prefix, cases in [(postgres, "pt_", common + of_postgres), (mysql, "mt_", common + of_mysql)]:
        columns = ", ".join(f"c{index} {case[0]}" for index, case in enumerate(cases))
        sql(server, f"CREATE TABLE kinds (id int PRIMARY KEY, {columns}); INSERT INTO kinds VALUES (1, {', '.join(case[1] for case in cases)})")
        worker.put(prefix, source(server, "bulk", prefix, table_whitelist="kinds"))
        row = rows_of(prefix, prefix + "kinds", 2)[0]
        stop(prefix)
        for index, (kind, _, value) in enumerate(cases):
            expect(f"{prefix}{kind}", row.get(f"c{index}", "left out"), value)

    sql(mysql, "CREATE TABLE same LIKE kinds")
    worker.put("same", sink("mt_kinds", table_name_format="same"))
    worker.put("created", sink("mt_kinds", auto_create="true"))
    names = [f"c{index}" for index in range(len(common + of_mysql))]
    equal = [f"kinds.{name} <=> copy.{name}" for name in names]
    wait_for("same", f"SELECT count(*) FROM kinds JOIN same copy ON {' AND '.join(equal)}", "1")
    # In a new table, JSON is text and a year is a date.
    plain = [test for test, case in zip(equal, common + of_mysql, strict=True) if case[0] not in ("json", "year")]
    wait_for("created", f"SELECT count(*) FROM kinds JOIN mt_kinds copy ON {' AND '.join(plain)}", "1")
    stop("same", "created")


def test_sink_modes() -> None:
    odd = "'); DROP TABLE t; -- \\"
    produce("keyed", [{"id": "a", "n": 1}, {"id": "A", "n": 2}, {"id": odd, "n": 3}, {"id": "a", "n": 4, "x`?": odd}, {"id": odd}])
    worker.put("keyed", sink("keyed", pk_mode="record_key", delete_enabled="true", auto_create="true", auto_evolve="true"))
    wait_for("keyed", "SELECT id, n, HEX(`x``?`) FROM keyed ORDER BY n", f"A\t2\tNULL\na\t4\t{odd.encode().hex().upper()}")

    sql(mysql, "CREATE TABLE strict (id int PRIMARY KEY, n tinyint CHECK (n > 0), s varchar(2) CHARACTER SET latin1)")
    refused: list[Row] = [{"id": 2, "n": -1}, {"id": 3, "n": 999}, {"id": 4, "s": "long"}, {"id": 5, "s": "🙂"}, {"id": 6, "n": "x"}, {"id": 1, "n": 9}]
    produce("strict", [{"id": 1, "n": 1}, *refused, {"id": 7, "n": 7}])
    letters = {"errors_tolerance": "all", "errors_deadletterqueue_topic_name": "letters", "errors_deadletterqueue_topic_replication_factor": "1"}
    worker.put("strict", sink("strict", connector_class="io.aiven.connect.jdbc.JdbcSinkConnector", insert_mode="multi", **letters))
    wait_for("strict", "SELECT id, n FROM strict", "1\t1\n7\t7")
    expect("the dead letters", rows_of("strict", "letters", len(refused)), refused)
    stop("strict")

    produce("changes", [{"id": 7, "n": 8}, {"id": 9, "n": 9}])
    worker.put("changes", sink("changes", insert_mode="update", table_name_format="test.strict"))
    wait_for("changes", "SELECT id, n FROM strict", "1\t1\n7\t8")
    stop("keyed", "changes")


def test_server_defaults() -> None:
    """A key of 0 is not replaced by a new number, and the server's limits on results and time cut nothing."""
    sql(mysql, "CREATE TABLE zero (id int AUTO_INCREMENT PRIMARY KEY, n int)")
    produce("zero", [{"id": 0, "n": 1}, {"id": 0, "n": 2}, {"id": 5, "n": 3}])
    worker.put("zero", sink("zero"))
    wait_for("zero", "SELECT id, n FROM zero", "0\t2\n5\t3")

    sql(mysql, "SET GLOBAL sql_select_limit = 1")
    worker.put("limited", source(mysql, "bulk", "l-", table_whitelist="zero"))
    expect("the first poll", [row["id"] for row in rows_of("limited", "l-zero", 2)[:2]], [0, 5])
    sql(mysql, "SET GLOBAL sql_select_limit = DEFAULT")

    sql(mysql, "SET GLOBAL max_execution_time = 200")
    worker.put("slow", source(mysql, "bulk", "slow", query="SELECT id, SLEEP(0.3) AS slept FROM zero"))
    expect("the slow poll", [row["slept"] for row in rows_of("slow", "slow", 2)[:2]], [0, 0])
    sql(mysql, "SET GLOBAL max_execution_time = DEFAULT")
    stop("zero", "limited", "slow")


def test_frozen_sink() -> None:
    """A task is frozen inside its transaction. The next owner ends that session, and its rows stay."""
    sql(mysql, "CREATE TABLE frozen (id int PRIMARY KEY, n int)")
    produce("frozen", [{"id": 1, "n": 1}])
    with subprocess.Popen(mysql.client(), stdin=subprocess.PIPE, text=True) as blocker:
        print("BEGIN; INSERT INTO test.frozen VALUES (1, 0); DO SLEEP(0);", file=blocker.stdin, flush=True)
        until("the row is locked", lambda: sql(mysql, "SELECT 1 FROM performance_schema.data_locks WHERE object_name = 'frozen'"))
        worker.put("frozen", sink("frozen"))
        waiting = "SELECT id FROM performance_schema.processlist WHERE info LIKE 'INSERT INTO `frozen`%'"
        session = until("the task waits for the row", lambda: sql(mysql, waiting))
        assert worker.process
        worker.process.send_signal(signal.SIGSTOP)

    produce("frozen", [{"id": 1, "n": 2}])
    other = Worker(broker, **SETTINGS)
    until("the next owner writes", lambda: sql(mysql, "SELECT n FROM frozen") == "2")
    expect("the former session", sql(mysql, f"SELECT id FROM performance_schema.processlist WHERE id = {session}"), "")

    worker.process.send_signal(signal.SIGCONT)
    other.kill(signal.SIGTERM)
    produce("frozen", [{"id": 2, "n": 3}])
    wait_for("frozen", "SELECT n FROM frozen", "2\n3")
    stop("frozen")


def kill_during(what: str, count: Callable[[], int], server: Any) -> None:
    """Kills the server, the worker and the broker, each after further rows."""
    for victim in (server, worker, broker):
        goal = count() + 20_000
        until(f"{what} goes on", partial(lambda least: worker.check(what) and count() >= least, min(goal, ROWS)), pause=0.05)
        reached = count()
        victim.kill()
        victim.start()
        print(f"{what}: killed {type(victim).__name__} at {reached} rows", flush=True)


def test_kills() -> None:
    """Rows go from Postgres to MySQL, and from there to a second topic. Up to 1,500 share a timestamp."""
    postgres.sql(f"""CREATE TABLE big (id int PRIMARY KEY, at timestamptz NOT NULL, note text); CREATE INDEX ON big (at);
        INSERT INTO big SELECT n, to_timestamp(n * 7 % {ROWS} / 1500), md5(n::text) FROM generate_series(1, {ROWS}) n""")
    sql(mysql, "CREATE TABLE big (id int PRIMARY KEY, at datetime NOT NULL, note text, INDEX (at))")
    once = {"table_whitelist": "big", "timestamp_column_name": "at", "exactly_once_support": "required"}

    def expect_each_once(name: str, topic: str) -> None:
        def ids() -> list[int]:
            values = broker.kcat("-Ce", "-t", topic).stdout
            return sorted(map(int, re.findall(rb'"payload":\{"id":(\d+)', values)))

        until(f"{topic} is complete", lambda: worker.check(name) and broker.end_offset(topic) >= ROWS and len(ids()) >= ROWS, pause=3)
        expect(f"{topic} has each row once", ids() == list(range(1, ROWS + 1)), True)
        stop(name)

    worker.put("from-postgres", source(postgres, "timestamp", "p-", **once))
    kill_during("from-postgres", lambda: broker.end_offset("p-big"), postgres)
    expect_each_once("from-postgres", "p-big")

    worker.put("to-mysql", sink("p-big", table_name_format="big"))
    kill_during("to-mysql", lambda: int(sql(mysql, "SELECT count(*) FROM big")), mysql)
    wait_for("to-mysql", "SELECT count(*) FROM big WHERE note = MD5(id)", str(ROWS))
    stop("to-mysql")

    worker.put("from-mysql", source(mysql, "timestamp+incrementing", "m-", incrementing_column_name="id", **once))
    kill_during("from-mysql", lambda: broker.end_offset("m-big"), mysql)
    expect_each_once("from-mysql", "m-big")


def public_configuration(path: Path) -> None:
    posted = json.loads(path.read_text("utf-8"))
    config = posted.get("config", posted)
    server = postgres if "postgresql" in config["connection.url"] else mysql
    config["connection.url"] = re.sub("//[^/]*", f"//127.0.0.1:{server.port}", config["connection.url"], count=1)
    for key in config:
        if key.endswith("schema.registry.url"):
            config[key] = Companion(stack, "registry", broker.address).url

    url = urllib.parse.urlparse(config["connection.url"].strip().removeprefix("jdbc:"))
    parameters = dict(urllib.parse.parse_qsl(url.query))
    user = config.get("connection.user") or config.get("connection.username") or parameters["user"]
    password = config.get("connection.password") or parameters["password"]
    database = url.path[1:] or config["table.name.format"].split(".")[0]

    if server is postgres:
        postgres.sql(f"CREATE ROLE \"{user}\" LOGIN SUPERUSER PASSWORD '{password}'", check=False)
        postgres.sql(f"CREATE DATABASE {database}", check=False)
    else:
        account = f"'{user}'@localhost"
        mysql.sql(f"CREATE DATABASE {database}; CREATE USER IF NOT EXISTS {account}; GRANT ALL ON *.* TO {account}")
        mysql.sql(f"ALTER USER {account} IDENTIFIED WITH mysql_native_password BY '{password}'")

    if "Source" in config["connector.class"]:
        public_source(path.stem, config, server, database)
    else:
        public_sink(path.stem, config, database)
    stop(path.stem)


def public_source(name: str, config: Config, server: Any, database: str) -> None:
    table = config["table.whitelist"]
    number = config.get("incrementing.column.name", "id")
    time = config.get("timestamp.column.name", "at")
    statements = f"""CREATE TABLE "{table}" ("{number}" int NOT NULL, "{time}" timestamp NOT NULL, category text, price decimal(9,2));
        INSERT INTO "{table}" VALUES (1, '2020-01-01', 'a', 1.5), (2, '2020-01-01', 'b', 2.5)"""
    if server is postgres:
        postgres.sql(statements, database)
    else:
        mysql.sql(f"USE {database}; " + statements.replace('"', "`"))

    expect("the problems", problems(config), "")
    worker.put(name, config)
    topic = until("a topic", lambda: worker.check(name) and (worker.call("GET", f"/connectors/{name}/topics")[1] or {}).get(name, {}).get("topics"))[0]
    until("both rows", lambda: len(broker.kcat("-Ce", "-t", topic, "-f", "x").stdout) >= 2)


def public_sink(name: str, config: Config, database: str) -> None:
    topic = config.get("topics") or config["topics.regex"].replace(".*", "t")
    routed = "t" if "transforms" in config else topic
    table = (config.get("collection.name.format") or config["table.name.format"]).replace("${topic}", routed)
    if config.get("auto.create") != "true" and config.get("schema.evolution") != "basic":
        mysql.sql(f"USE {database}; CREATE TABLE {table} (id int PRIMARY KEY, n int)")

    deletes = str(config.get("delete.enabled")).lower() == "true"
    produce(topic, [{"id": 1, "n": 1}, {"id": 1, "n": 2}, *([{"id": 2, "n": 3}, {"id": 2}] if deletes else [])])
    expect("the problems", problems(config), "")
    worker.put(name, config)
    wait_for(name, f"USE {database}; SELECT id, n FROM {table}", "1\t2")


class Database(MySql):
    """The checks use an account of their own, since a public configuration may give root a password."""

    user = "root"

    def client(self) -> list[str]:
        return [*super().client(), f"--user={self.user}"]


SETTINGS = {"exactly_once_source_support": "enabled", "session_timeout_ms": 6000, "heartbeat_interval_ms": 1000, "consumer_session_timeout_ms": 6000}


postgres: Postgres
mysql: Database
broker: Broker
worker: Worker
stack: Lab


@pytest.fixture(scope="module", autouse=True)
def shared_servers(shared_lab: Lab) -> None:
    global stack, postgres, mysql, broker, worker
    stack = shared_lab
    postgres = Postgres(stack)
    mysql = Database(stack, "--skip-log-bin", "--mysql-native-password=ON", "--default-time-zone=+00:00")
    mysql.sql("""CREATE DATABASE test CHARACTER SET utf8mb4; CREATE USER app IDENTIFIED BY 'hunter'; GRANT ALL ON test.* TO app;
        CREATE USER checks; GRANT ALL ON *.* TO checks WITH GRANT OPTION""")
    mysql.user = "checks"
    broker = Broker(stack)
    worker = Worker(broker, **SETTINGS)
    until("the worker starts", lambda: worker.call("GET", "/connectors")[0] == 200)


@pytest.mark.manual
@pytest.mark.parametrize("path", public_configurations())
def test_public_configuration(path: str) -> None:
    public_configuration(Path(path))
