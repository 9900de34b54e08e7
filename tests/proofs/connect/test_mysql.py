"""The MySQL source against a real server:

logins   both login methods with and without TLS, and what validate says about wrong settings
log      compressed, large, tagged and XA transactions; changes that the log has only in part
losses   a purged log, a reset log, a restored server and another server stop the task
starts   the snapshot modes, and offsets that a user stores
kills    200,000 rows arrive once and in order while MySQL, the worker and the broker are killed
snapshot a snapshot that is cut off starts again, and loses no delete
"""

import itertools
import json
import os
import shutil
import signal
import threading
import time
from typing import Any

import pytest
from harness.mysql import PASSWORD, MySql
from harness.waiting import until

from proofs.connect.support import Broker, Worker, expect, public_configurations

pytestmark = pytest.mark.section("mysql")

GTIDS = ["--gtid-mode=ON", "--enforce-gtid-consistency=ON"]
SHOP = "CREATE DATABASE shop; CREATE TABLE shop.t (id int PRIMARY KEY, note longtext);"
WORKER = {
    "exactly_once_source_support": "enabled",
    "key_converter_schemas_enable": "false",
    "value_converter_schemas_enable": "false",
    "session_timeout_ms": 6000,
    "heartbeat_interval_ms": 1000,
}
QUICK_RETRIES = {"errors.retry.delay.max.ms": "1000"}


class Setup:
    """A server with the table shop.t, a broker and a worker."""

    def __init__(self, lab: Any, *flags: str) -> None:
        self.mysql = MySql(lab, *flags)
        self.mysql.sql(SHOP)
        self.broker = Broker(lab, "--set", "message.max.bytes=30000000")
        self.worker = Worker(self.broker, **WORKER)
        self.server_ids = itertools.count(100)

    def run(self, name: str, settings: dict[str, str] | None = None) -> dict[str, str]:
        """Starts a connector, and waits until it has stored an offset."""
        config = {**self.mysql.source(name, next(self.server_ids)), **QUICK_RETRIES, **(settings or {})}
        self.worker.put(name, config)
        until(f"{name} has an offset", lambda: self.worker.check(name) and self.offset(name))
        return config

    def offset(self, name: str) -> Any:
        status, body = self.worker.call("GET", f"/connectors/{name}/offsets")
        return body["offsets"][0]["offset"] if status == 200 and body["offsets"] else None

    def values(self, name: str, table: str = "t") -> list[Any]:
        return [record["value"] for record in self.broker.read(f"{name}.shop.{table}") if record["value"]]

    def await_row(self, name: str, row: int) -> None:
        topic = f"{name}.shop.t"
        until(f"{name} has row {row}", lambda: self.worker.check(name) and self.broker.last_key(topic) == {"id": row})

    def state(self, name: str) -> str:
        status, body = self.worker.call("GET", f"/connectors/{name}/status")
        if status != 200:
            return ""
        return str(body["tasks"][0]["state"] if body["tasks"] else body["connector"]["state"])

    def await_failure(self, name: str, words: str) -> None:
        until(f"{name} fails", lambda: self.state(name) == "FAILED")
        trace = self.worker.trace(name)
        expect(f"{words!r} in {trace!r}", words in trace, True)
        print(f"{name}: {trace}", flush=True)

    def stop(self, name: str) -> None:
        self.worker.call("PUT", f"/connectors/{name}/stop")
        until(f"{name} stops", lambda: self.state(name) == "STOPPED")

    def resume(self, name: str) -> None:
        self.worker.call("PUT", f"/connectors/{name}/resume")

    def delete(self, name: str) -> None:
        self.worker.call("DELETE", f"/connectors/{name}")

    def problems(self, config: dict[str, str]) -> str:
        path = "/connector-plugins/MySqlConnector/config/validate"
        body = until("the worker answers", lambda: self.worker.call("PUT", path, {"name": "v", **config})[1])
        return " ".join(error for key in body["configs"] for error in key["value"]["errors"])


def test_logins(lab: Any) -> None:
    setup = Setup(lab, "--mysql-native-password=ON")
    mysql = setup.mysql
    mysql.add_user("native", PASSWORD, "mysql_native_password")
    mysql.sql(f"CREATE USER weak IDENTIFIED BY '{PASSWORD}'; GRANT SELECT, REPLICATION CLIENT ON *.* TO weak")

    plain = {"database.ssl.mode": "disabled"}
    trusted = {"database.ssl.truststore": f"{mysql.data}/ca.pem"}
    cases = [
        ({}, ""),
        ({"database.ssl.mode": "required"}, ""),
        ({"database.ssl.mode": "verify_ca", **trusted}, ""),
        ({"database.ssl.mode": "verify_identity", **trusted}, "TLS to MySQL failed"),
        ({**plain, "database.allowPublicKeyRetrieval": "true"}, ""),
        (plain, "Public Key Retrieval is not allowed"),
        ({**plain, "database.user": "native"}, ""),
        ({"database.password": "wrong"}, "Access denied for user 'cdc'"),
        ({"database.user": "weak"}, "REPLICATION SLAVE"),
        ({"signal.data.collection": "shop.signals"}, "not supported"),
    ]
    for settings, words in cases:
        # This empties the cache of passwords, so that each login is a first one.
        mysql.sql("FLUSH PRIVILEGES")
        problems = setup.problems({**mysql.source("v"), **settings})
        expect(f"{settings} gives {problems!r}", words in problems and bool(words) == bool(problems), True)

    mysql.sql("SET GLOBAL binlog_row_image = 'MINIMAL'")
    problems = setup.problems(mysql.source("v"))
    expect(problems, "SET PERSIST binlog_row_image = 'FULL'" in problems, True)
    mysql.sql("SET GLOBAL binlog_row_image = 'FULL'; INSERT INTO shop.t VALUES (1, 'a')")

    # Hosted servers grant no global lock.
    mysql.sql("GRANT REPLICATION SLAVE ON *.* TO weak")
    setup.worker.put("no_lock", {**mysql.source("no_lock"), "database.user": "weak"})
    setup.await_failure("no_lock", "RELOAD or LOCK TABLES")
    setup.run("unlocked", {"database.user": "weak", "snapshot.locking.mode": "none"})
    mysql.sql("GRANT LOCK TABLES ON *.* TO weak")
    setup.run("table_locks", {"database.user": "weak"})
    setup.run("extended", {"snapshot.locking.mode": "extended"})

    mysql.sql("INSERT INTO shop.t VALUES (2, 'b')")
    for name in ("unlocked", "table_locks", "extended"):
        setup.await_row(name, 2)
        expect(name, [value["op"] for value in setup.values(name)], ["r", "c"])
    print(f"logins: {len(cases) + 1} answers of validate, and three ways to lock")


def test_log(lab: Any) -> None:
    setup = Setup(lab, *GTIDS)
    mysql = setup.mysql

    mysql.sql("""GRANT XA_RECOVER_ADMIN ON *.* TO cdc; CREATE TABLE shop.early (id int);
        XA START 'e'; INSERT INTO shop.early VALUES (1); XA END 'e'; XA PREPARE 'e'""")
    setup.worker.put("early", {**mysql.source("early"), **QUICK_RETRIES})
    until("the snapshot waits", lambda: "XA RECOVER" in setup.worker.trace("early"))
    mysql.sql("XA COMMIT 'e'")
    until("the prepared row arrives", lambda: setup.values("early", "early"))
    setup.delete("early")

    mysql.sql("REVOKE XA_RECOVER_ADMIN ON *.* FROM cdc")
    setup.run("all", {"column.truncate.to.5.chars": "shop.t.note"})

    mysql.sql("""USE shop;
        SET binlog_transaction_compression = ON;
        BEGIN; INSERT INTO t VALUES (1, REPEAT('a', 100000)); INSERT INTO t VALUES (2, 'b'); COMMIT;
        SET binlog_transaction_compression = OFF;
        INSERT INTO t VALUES (3, REPEAT('c', 20000000));
        SET gtid_next = 'AUTOMATIC:night'; INSERT INTO t VALUES (4, 'd'); SET gtid_next = 'AUTOMATIC';
        XA START 'x'; INSERT INTO t VALUES (5, 'e'); XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x';
        BEGIN; INSERT INTO t VALUES (6, 'f'); SAVEPOINT s; INSERT INTO t VALUES (99, ''); ROLLBACK TO s; COMMIT;
        CREATE TABLE copy AS SELECT id FROM t;
        CREATE TABLE `a``b` (id int PRIMARY KEY, twice int AS (id * 2), hidden int INVISIBLE, KEY ((id + 1)));
        INSERT INTO `a``b` (id, hidden) VALUES (1, 3);
        CREATE TABLE documents (body json);
        INSERT INTO documents VALUES (JSON_OBJECT('long', REPEAT('x', 70000), 'numbers', JSON_ARRAY(70000, -1)));
        CREATE USER other IDENTIFIED BY 'secret';
        SET GLOBAL binlog_checksum = NONE; INSERT INTO t VALUES (7, 'g');
        SET GLOBAL binlog_checksum = CRC32; INSERT INTO t VALUES (8, 'h');
    """)
    setup.await_row("all", 8)
    values = setup.values("all")
    expect("notes", [value["after"]["note"] for value in values], ["aaaaa", "b", "ccccc", *"defgh"])
    expect("the tag", values[3]["source"]["gtid"].split(":")[1:], ["night", "1"])
    expect("rows of CREATE TABLE AS", len(setup.values("all", "copy")), 6)
    expect("odd columns", setup.values("all", "a_b")[0]["after"], {"id": 1, "twice": 2, "hidden": 3})
    document = json.loads(setup.values("all", "documents")[0]["after"]["body"])
    expect("a large document", document, {"long": "x" * 70000, "numbers": [70000, -1]})
    expect("users among schema changes", [r for r in setup.broker.read("all") if "USER" in r["value"]["ddl"]], [])

    # The rows of an old log are read with the columns that they had then.
    setup.stop("all")
    mysql.sql("""USE shop; INSERT INTO t VALUES (9, 'i'); ALTER TABLE t ADD size int FIRST, DROP note;
        INSERT INTO t VALUES (1, 10); ALTER TABLE t RENAME COLUMN size TO weight; INSERT INTO t VALUES (2, 11)""")
    setup.resume("all")
    setup.await_row("all", 11)
    expected = [{"id": 9, "note": "i"}, {"size": 1, "id": 10}, {"weight": 2, "id": 11}]
    expect("rows around schema changes", [value["after"] for value in setup.values("all")[8:]], expected)
    setup.delete("all")

    partial = {
        "image": ("SET binlog_row_image = MINIMAL; DELETE FROM t WHERE id = 1", "binlog_row_image = 'FULL'"),
        "statement": ("SET binlog_format = STATEMENT; DELETE FROM t WHERE id = 2", "binlog_format = 'ROW'"),
        "copy": ("SET binlog_format = STATEMENT; CREATE TABLE again SELECT 1 AS id", "binlog_format = 'ROW'"),
        "json": (
            "SET binlog_row_value_options = PARTIAL_JSON; UPDATE documents SET body = JSON_SET(body, '$.numbers', 1)",
            "binlog_row_value_options = ''",
        ),
    }
    for name, (sql, words) in partial.items():
        setup.run(name, {"snapshot.mode": "no_data"})
        mysql.sql(f"USE shop; {sql}")
        setup.await_failure(name, words)


def test_losses(lab: Any) -> None:
    setup = Setup(lab)
    mysql = setup.mysql
    rows = itertools.count(1)

    def insert(count: int = 1) -> int:
        ids = list(itertools.islice(rows, count))
        mysql.sql("".join(f"INSERT INTO shop.t VALUES ({row}, '');" for row in ids))
        return ids[-1]

    def read_and_stop(name: str) -> dict[str, str]:
        config = setup.run(name)
        setup.await_row(name, insert())
        setup.stop(name)
        return config

    config = read_and_stop("purged")
    last = insert()
    until("the server has noticed that its reader is gone", lambda: mysql.readers() == 0)
    mysql.sql("FLUSH BINARY LOGS; PURGE BINARY LOGS TO 'binlog.000002'")
    setup.resume("purged")
    setup.await_failure("purged", "no longer has the binary log")
    setup.worker.put("purged", {**config, "snapshot.mode": "when_needed"})
    until("a new snapshot", lambda: setup.broker.last_key("purged.shop.t") == {"id": last})
    setup.delete("purged")

    # A connector whose tables are quiet follows the log into its next file.
    setup.run("quiet")
    mysql.sql("FLUSH BINARY LOGS")
    newest = mysql.sql("SHOW BINARY LOG STATUS").split()[0]
    until("the offset is in the new file", lambda: setup.offset("quiet")["file"] == newest)
    setup.delete("quiet")

    # After a reset or a restore, a file of the same name grows beyond the stored position.
    mysql.sql("RESET BINARY LOGS AND GTIDS")
    read_and_stop("reset")
    mysql.sql("DO SLEEP(1); RESET BINARY LOGS AND GTIDS")
    insert(20)
    setup.resume("reset")
    setup.await_failure("reset", "is not the one that was read")

    mysql.kill(signal.SIGTERM)
    shutil.copytree(mysql.data, f"{mysql.data}.backup")
    mysql.start()
    read_and_stop("restored")
    mysql.kill()
    shutil.rmtree(mysql.data)
    os.rename(f"{mysql.data}.backup", mysql.data)
    mysql.start()
    insert(20)
    setup.resume("restored")
    setup.await_failure("restored", "is not the one that was read")

    # The server makes up a new UUID if this file is missing.
    setup.run("replaced")
    setup.await_row("replaced", insert())
    mysql.kill()
    os.remove(f"{mysql.data}/auto.cnf")
    mysql.start()
    setup.await_failure("replaced", "another MySQL server")


def test_starts(lab: Any) -> None:
    setup = Setup(lab, *GTIDS)
    mysql = setup.mysql

    def operations(name: str) -> list[str]:
        return [f"{value['op']}{value['after']['id']}" for value in setup.values(name)]

    def store(name: str, offset: dict[str, Any]) -> None:
        setup.stop(name)
        body = {"offsets": [{"partition": {"server": name}, "offset": offset}]}
        expect("the offset is stored", setup.worker.call("PATCH", f"/connectors/{name}/offsets", body)[0], 200)
        setup.resume(name)

    mysql.sql("INSERT INTO shop.t VALUES (1, '')")
    file, position, *_, gtids = mysql.sql("SHOW BINARY LOG STATUS").split()
    mysql.sql("INSERT INTO shop.t VALUES (2, '')")
    for mode in ("never", "no_data", "always", "initial_only"):
        setup.run(mode, {"snapshot.mode": mode})

    mysql.sql("INSERT INTO shop.t VALUES (3, '')")
    for mode in ("never", "no_data", "always"):
        setup.await_row(mode, 3)
    expect("never", operations("never"), ["c1", "c2", "c3"])
    expect("initial_only", operations("initial_only"), ["r1", "r2"])

    setup.stop("always")
    setup.resume("always")
    until("always reads again", lambda: operations("always") == ["r1", "r2", "c3", "r1", "r2", "r3"])

    # These offsets have the form of Debezium's.
    offset = {"file": file, "pos": int(position), "gtids": gtids, "row": 1, "event": 2}
    store("no_data", offset)
    until("the stored offset counts", lambda: operations("no_data") == ["c3", "c2", "c3"])
    store("no_data", {**offset, "gtids": "11111111-1111-1111-1111-111111111111:1-5"})
    setup.await_failure("no_data", "another MySQL server")


def insert_range(first: int, last: int) -> str:
    numbers = f"WITH RECURSIVE r (n) AS (SELECT {first} UNION ALL SELECT n + 1 FROM r WHERE n < {last})"
    return f"INSERT INTO shop.t (id, note) {numbers} SELECT n, md5(n) FROM r;"


def load(mysql: MySql, total: int, allowed: list[int]) -> None:
    """Inserts rows up to `allowed[0]`, in small, large and compressed transactions. It goes on after a crash."""
    for step in itertools.count():
        reached = mysql.sql("SELECT coalesce(max(id), 0) FROM shop.t", check=False)
        if not reached or int(reached) >= allowed[0]:
            if reached and int(reached) >= total:
                return
            time.sleep(0.2)
            continue

        statements = [f"SET cte_max_recursion_depth = 100000, binlog_transaction_compression = {int(step % 3 == 2)};"]
        first = int(reached) + 1
        for size in [12_000] if step % 2 else [50] * 40:
            if first <= total:
                statements.append(insert_range(first, min(first + size - 1, total)))
            first += size
        if step % 5 == 4:
            statements.append(f"ALTER TABLE shop.t ADD extra_{step} int; FLUSH BINARY LOGS;")
        mysql.sql("".join(statements), check=False)


def test_kills(lab: Any) -> None:
    for flags, total in (([], 200_000), (GTIDS, 60_000)):
        setup = Setup(lab, *flags)
        kill_during_load(setup, total)
        for process in (setup.worker, setup.broker, setup.mysql):
            process.kill()


def kill_during_load(setup: Setup, total: int) -> None:
    broker = setup.broker
    worker = setup.worker
    topic = "bank.shop.t"
    victims: list[MySql | Broker | Worker] = [worker, setup.mysql, broker] * (total // 60_000)
    share = total // (len(victims) + 2)

    # The snapshot begins while rows are being written.
    allowed = [share]
    loader = threading.Thread(target=load, args=(setup.mysql, total, allowed), daemon=True)
    loader.start()
    setup.run("bank", {"exactly.once.support": "required"})
    until("the snapshot is stored", lambda: "snapshot" not in setup.offset("bank"))

    within_transaction = 0
    for victim in victims:
        goal = allowed[0] + share // 2
        allowed[0] += share
        until("rows arrive", lambda goal=goal: worker.check("bank") and broker.end_offset(topic) > goal, pause=0.05)
        victim.kill()
        stored = broker.read("connect-offset") if victim is not broker else []
        # Tombstones remove earlier definitions of the tables.
        offsets = [record["value"] for record in stored if record["value"]]
        within_transaction += bool(offsets) and "delivered" in offsets[-1]
        victim.start()

    allowed[0] = total
    loader.join()
    setup.await_row("bank", total)
    keys = broker.kcat("-Ce", "-t", topic, "-f", "%k\\n").stdout.splitlines()
    ids = [json.loads(key)["id"] for key in keys]
    wrong = next(((index, row) for index, row in enumerate(ids, 1) if index != row), None)
    expect("the number of events, and the first wrong one", (len(ids), wrong), (total, None))
    print(f"kills: {total} rows once and in order after {len(victims)} kills, {within_transaction} within a transaction")


def test_snapshot(lab: Any) -> None:
    setup = Setup(lab)
    total = 50_000
    topic = "cut.shop.t"
    setup.mysql.sql(f"SET cte_max_recursion_depth = {total}; {insert_range(1, total)}")

    setup.run("cut")
    setup.worker.kill_when("some rows are stored", lambda: setup.broker.end_offset(topic) > 1000)
    delivered = len(setup.values("cut"))
    expect("the worker was killed within the snapshot", 0 < delivered < total, True)

    setup.mysql.sql("DELETE FROM shop.t WHERE id = 1; INSERT INTO shop.t VALUES (0, '')")
    setup.worker.start()
    setup.await_row("cut", 0)
    until("the stream has begun", lambda: setup.broker.last(topic, "%s")["op"] == "c")

    latest = {record["key"]["id"]: record["value"] for record in setup.broker.read(topic)}
    expect("the rows that are left", sorted(row for row in latest if latest[row]), [0, *range(2, total + 1)])
    print(f"snapshot: killed after {delivered} of {total} rows; the last event of each key equals the table")


def public(lab: Any, paths: list[str]) -> None:
    """Runs each configuration with only its addresses replaced. The server gets its user and its tables."""
    mysql = MySql(lab)
    broker = Broker(lab)
    worker = Worker(broker)
    for path in paths:
        with open(path, encoding="utf-8") as file:
            document = json.load(file)
        config = document.get("config", document)
        config.update({"database.hostname": "127.0.0.1", "database.port": str(mysql.port)})
        config.update({key: broker.address for key in config if key.endswith("bootstrap.servers")})

        database = config.get("database.include.list", "shop").split(",")[0]
        table = config.get("table.include.list", f"{database}.orders").split(",")[0]
        mysql.add_user(config["database.user"], config["database.password"])
        mysql.sql(f"CREATE DATABASE {database}; CREATE TABLE {table} (id int PRIMARY KEY, placed datetime)")
        mysql.sql(f"INSERT INTO {table} VALUES (1, now())")

        name = os.path.basename(path).removesuffix(".json")
        before = set(broker.topics())
        worker.put(name, config)
        run_public(mysql, broker, worker, name, table, before)


def run_public(mysql: MySql, broker: Broker, worker: Worker, name: str, table: str, before: set[str]) -> None:
    def new_topics() -> list[str]:
        suffix = table[table.index(".") :]
        return [topic for topic in set(broker.topics()) - before if topic.endswith(suffix)]

    topic = until(f"{name} has a topic", lambda: worker.check(name) and new_topics())[0]
    mysql.sql(f"INSERT INTO {table} VALUES (2, now()); DELETE FROM {table} WHERE id = 1")
    until(f"{name} has the changes", lambda: worker.check(name) and len(broker.read(topic)) >= 4)
    print(f"{name}: {len(broker.read(topic))} records in {topic}")
    worker.call("DELETE", f"/connectors/{name}")
    mysql.sql(f"DROP DATABASE {table.split('.')[0]}")


@pytest.mark.manual
@pytest.mark.parametrize("path", public_configurations())
def test_public_configuration(lab: Any, path: str) -> None:
    public(lab, [path])
