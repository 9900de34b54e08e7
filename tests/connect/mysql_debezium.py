#!/usr/bin/env python3
"""Runs the MySQL source beside Debezium in Apache Kafka's worker. Arguments select parts:

events   the same changes give the same records, for every column type and several settings
speed    rows per CPU second and memory; ROWS sets the size
"""

import collections
import glob
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))

import mysql_changes as changes
from debezium import KEEP_NULLS, NO_SCHEMAS, PATIENT, differences
from harness.lab import Lab
from harness.mysql import MySql
from support import HERE, PEER, Broker, Debezium, Worker, expect, scratch, until

Records = list[dict[str, Any]]

# What Debezium and Milena have for the defaults it's and ab, the second in base64 and in hex.
ESCAPED_DEFAULTS = [("it''s", "it's"), ("YWJcMFww", "YWIAAA=="), ("61625c305c30", "61620000")]


def fetch_connector(stack: Any) -> None:
    """Puts Debezium's MySQL connector beside the one for Postgres."""
    libs = subprocess.check_output([f"{PEER}/fetch"], text=True).strip()
    plugin = os.path.join(libs, "..", "..", "debezium-3.7.1.Final", "mysql")
    if glob.glob(f"{plugin}/debezium-connector-mysql-*.jar"):
        return

    pom = os.path.join(stack.folder, "mysql-pom.xml")
    with open(os.path.join(HERE, "debezium", "pom.xml"), encoding="utf-8") as postgres, open(pom, "w") as mysql:
        mysql.write(postgres.read().replace("connector-postgres", "connector-mysql"))
    goal = ["dependency:copy-dependencies", f"-DoutputDirectory={plugin}", "-DincludeScope=runtime"]
    subprocess.run(["mvn", "-B", "-q", "-f", pom, *goal], check=True)


def source(mysql: MySql, broker: Broker, name: str, server_id: int) -> dict[str, str]:
    return {
        **mysql.source(name, server_id),
        "schema.history.internal.kafka.bootstrap.servers": broker.address,
        "schema.history.internal.kafka.topic": f"connect-history-{name}",
    }


def run_changes(stack: Any, kinds: list[type[Worker]]) -> list[dict[str, Records]]:
    """Applies all changes while each kind of worker runs every variant. Returns their records by topic."""
    mysql = MySql(stack.enter_context(Lab()), "--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--binlog-rows-query-log-events=ON")
    mysql.sql(changes.TABLES)
    brokers = [Broker(stack) for _ in kinds]
    workers = [kind(stack, broker) for kind, broker in zip(kinds, brokers, strict=True)]
    runs = [(worker, broker, name) for worker, broker in zip(workers, brokers, strict=True) for name in changes.VARIANTS]

    for number, (worker, broker, name) in enumerate(runs):
        worker.put(name, {**source(mysql, broker, name, 100 + number), **changes.VARIANTS[name], **KEEP_NULLS})
    until("all stream", lambda: all(worker.check(name) for worker, _, name in runs) and mysql.readers() == len(runs))

    until("all have their snapshots", lambda: all(broker.end_offset(f"{name}.shop.required") for _, broker, name in runs))

    def have_ends(count: int) -> bool:
        return all(worker.check(name) and broker.end_offset(f"{name}.shop.zz_end") >= count for worker, broker, name in runs)

    for number, step in enumerate(changes.STEPS, 1):
        mysql.sql(f"{changes.SESSION} {step} INSERT INTO zz_end VALUES ({number});")
        until(f"all have step {number}", lambda number=number: have_ends(number))

    time.sleep(2)
    own = ("connect-", "__consumer", "__transaction")
    return [{topic: broker.read(topic) for topic in broker.topics() if not topic.startswith(own)} for broker in brokers]


def comparable(topic: str, records: Records) -> Records:
    """Without what depends on the moment at which a connector ran."""
    if "heartbeat" in topic:
        records = records[:1]
    if topic in changes.VARIANTS:
        # In a snapshot Debezium also writes SET, USE, DROP and CREATE DATABASE.
        payloads = [(record, record["value"]["payload"]) for record in records]
        records = [record for record, it in payloads if not it["source"]["snapshot"] or "CREATE TABLE" in it["ddl"]]

    times = ("ts_ms", "ts_us", "ts_ns")
    for record in records:
        if record["headers"][-2:-1] == ["__debezium.context.runId"]:
            record["headers"][-1] = len(record["headers"][-1])

        payload = record["value"]["payload"] if record["value"] else {}
        if "status" not in payload:
            payload.update({key: type(payload[key]).__name__ for key in times if key in payload})
        if payload.get("source", {}).get("snapshot"):
            payload["source"].update({key: type(payload["source"][key]).__name__ for key in times})

        # Debezium has the order of a hash table.
        (payload.get("data_collections") or []).sort(key=lambda entry: entry["data_collection"])
    return records


def intended(path: str, theirs: Any, ours: Any) -> str | None:
    """The reason for a difference that the documentation lists."""
    column = re.search(r"/c(\d+)$", path)
    kind = changes.TYPES[int(column[1])][0] if column else ""

    if kind == "float" and (theirs, ours) == (16777200.0, 16777216.0):
        return "Debezium rounds a FLOAT to six digits in a snapshot"
    if kind == "year" and theirs in (1900, 2000) and ours == 0:
        return "Debezium has 1900 or 2000 for the YEAR 0"
    if kind == "json" and json.loads(theirs, parse_int=float) == json.loads(ours, parse_int=float):
        return "Debezium writes very large and very small numbers in JSON without an exponent"
    if path.endswith("/default") and (theirs, ours) in ESCAPED_DEFAULTS:
        return "Debezium keeps the escapes of SQL in a default"
    if path.endswith("/tableChanges") and ours == []:
        return "Milena leaves tableChanges empty"
    if path.endswith("/ddl") and ours.endswith("/* generated by server */"):
        return "Debezium rewrites DROP TABLE"
    return None


def compare(theirs: dict[str, Records], ours: dict[str, Records]) -> None:
    expect("topics of only one", sorted(set(theirs) ^ set(ours)), [])

    equal = 0
    reasons: collections.Counter[str | None] = collections.Counter()
    for topic, records in theirs.items():
        for path, their, our in differences(topic, comparable(topic, records), comparable(topic, ours[topic])):
            if their == our and type(their) is type(our):
                equal += 1
                continue

            reason = intended(path, their, our)
            reasons[reason] += 1
            if reason is None and reasons[None] <= 40:
                print(f"{path}\n  Debezium: {json.dumps(their)[:400]}\n  Milena:   {json.dumps(our)[:400]}")

    expect("unexpected differences", reasons[None], 0)
    count = sum(map(len, ours.values()))
    print(f"events: {count} records, {len(changes.TYPES)} types, {len(changes.VARIANTS)} configurations")
    print(f"  {equal} fields are equal")
    for reason, count in reasons.items():
        print(f"  {count} differ: {reason}")


def events(stack: Any) -> None:
    theirs, ours = run_changes(stack, [Debezium, Worker])
    compare(theirs, ours)


def create_orders(mysql: MySql, table: str) -> None:
    mysql.sql(f"""CREATE TABLE shop.{table} (id bigint PRIMARY KEY, customer int NOT NULL, status varchar(20),
        total decimal(12,2), placed timestamp(6), paid boolean, token char(36), note text)""")


def insert_orders(mysql: MySql, table: str, count: int) -> None:
    """In transactions of 100 rows."""
    hundred = "WITH RECURSIVE r (n) AS (SELECT ? + 1 UNION ALL SELECT n + 1 FROM r WHERE n % 100 <> 0)"
    values = "n, n % 9973, ''shipped'', n % 100000 / 100, now(6), n % 2, uuid(), concat(''note '', md5(n))"
    prepare = f"PREPARE part FROM 'INSERT INTO shop.{table} {hundred} SELECT {values} FROM r';"
    mysql.sql(prepare + "".join(f"SET @n = {first}; EXECUTE part USING @n;" for first in range(0, count, 100)))


def measure(mysql: MySql, broker: Broker, worker: Worker, table: str, count: int) -> dict[str, tuple[float, float]]:
    """The worker's two kinds of CPU seconds for a backlog in the binary log, and for a snapshot of the same rows."""
    create_orders(mysql, table)
    spent = {}
    for phase, mode in (("stream", "no_data"), ("snapshot", "initial_only")):
        name = f"{table}_{phase}"
        config = {**source(mysql, broker, name, 100), "snapshot.mode": mode, "table.include.list": f"shop.{table}"}
        config["producer.override.transaction.timeout.ms"] = "600000"

        before = worker.cpu_seconds()
        worker.put(name, config)
        if phase == "stream":
            until("the connector streams", lambda name=name: worker.check(name) and mysql.readers() > 0)
            time.sleep(3)
            worker.call("PUT", f"/connectors/{name}/stop")
            time.sleep(3)
            insert_orders(mysql, table, count)
            before = worker.cpu_seconds()
            worker.call("PUT", f"/connectors/{name}/resume")

        topic = f"{name}.shop.{table}"
        until(f"{name} has its rows", lambda topic=topic: broker.end_offset(topic) >= count)
        total, compiled = (now - then for now, then in zip(worker.cpu_seconds(), before, strict=True))
        spent[phase] = total, compiled
        print(f"{worker.name}, {phase} of {count} rows: {total:.2f} CPU s, {count / total:,.0f} rows per CPU s", flush=True)

        # Beyond the rows, there is only a marker for each transaction.
        expect(f"{name} in {worker.name} has repeated rows", broker.end_offset(topic) > count * 1.02, False)
        worker.call("DELETE", f"/connectors/{name}")
    return spent


def speed(stack: Any) -> None:
    """Each worker first warms up on a smaller table."""
    rows = int(os.environ.get("ROWS", "1000000")) // 100 * 100
    settings = {"exactly_once_source_support": "enabled", **NO_SCHEMAS, **PATIENT}
    java = [*Debezium.STOCK, "-XX:-UseDynamicNumberOfCompilerThreads"]

    seconds = []
    megabytes = []
    for kind, options in ((Debezium, {"java": java}), (Worker, {})):
        mysql = MySql(stack.enter_context(Lab()))
        mysql.sql("CREATE DATABASE shop")
        broker = Broker(stack)
        worker = kind(stack, broker, **options, **settings)

        measure(mysql, broker, worker, "warm", rows // 400 * 100)
        seconds.append(measure(mysql, broker, worker, "orders", rows))
        megabytes.append(worker.peak_megabytes())
        for process in (worker, broker, mysql):
            process.kill()

    for phase in ("snapshot", "stream"):
        total, compiled = (their / our for their, our in zip(seconds[0][phase], seconds[1][phase], strict=True))
        print(f"{phase}: {total:.1f} times the rows per CPU second; {compiled:.1f} without the JVM's compiler threads")
    print(f"peak memory: Debezium {megabytes[0]:.0f} MiB, Milena {megabytes[1]:.0f} MiB")


if __name__ == "__main__":
    for part in sys.argv[1:] or ["events", "speed"]:
        with scratch() as processes:
            fetch_connector(processes)
            {"events": events, "speed": speed}[part](processes)
