"""Measures the rows per CPU second and the memory of the MySQL source beside Debezium. ROWS sets the size."""

import os
import time
from typing import Any

import pytest
from harness.mysql import MySql
from harness.waiting import until

from proofs.connect.support import Broker, Debezium, Worker, expect
from proofs.connect.test_debezium import NO_SCHEMAS, PATIENT

pytestmark = pytest.mark.section("mysql-debezium")


def source(mysql: MySql, broker: Broker, name: str, server_id: int) -> dict[str, str]:
    return {
        **mysql.source(name, server_id),
        "schema.history.internal.kafka.bootstrap.servers": broker.address,
        "schema.history.internal.kafka.topic": f"connect-history-{name}",
    }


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


@pytest.mark.measure
def test_speed(lab: Any) -> None:
    """Each worker first warms up on a smaller table."""
    rows = int(os.environ.get("ROWS", "1000000")) // 100 * 100
    settings = {"exactly_once_source_support": "enabled", **NO_SCHEMAS, **PATIENT}
    java = [*Debezium.STOCK, "-XX:-UseDynamicNumberOfCompilerThreads"]

    seconds = []
    megabytes = []
    for kind, options in ((Debezium, {"java": java}), (Worker, {})):
        mysql = MySql(lab)
        mysql.sql("CREATE DATABASE shop")
        broker = Broker(lab)
        worker = kind(broker, **options, **settings)

        measure(mysql, broker, worker, "warm", rows // 400 * 100)
        seconds.append(measure(mysql, broker, worker, "orders", rows))
        megabytes.append(worker.peak_megabytes())
        for process in (worker, broker, mysql):
            process.kill()

    for phase in ("snapshot", "stream"):
        total, compiled = (their / our for their, our in zip(seconds[0][phase], seconds[1][phase], strict=True))
        print(f"{phase}: {total:.1f} times the rows per CPU second; {compiled:.1f} without the JVM's compiler threads")
    print(f"peak memory: Debezium {megabytes[0]:.0f} MiB, Milena {megabytes[1]:.0f} MiB")
