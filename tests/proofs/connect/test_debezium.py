"""Runs the Postgres source beside Debezium in Apache Kafka's worker:

  takeover   Milena continues a connector that Debezium ran, in the middle of a transaction, and hands it back
  speed      rows per second, CPU time and memory; ROWS sets the size
  record     writes Debezium's schemas and values for the unit tests of the types (when this file runs as a program)
"""

import json
import os
import subprocess
import time

import pytest
from harness.lab import Lab
from harness.programs import milena
from harness.waiting import until

from proofs.connect import changes
from proofs.connect.support import HERE, Broker, Debezium, Postgres, Worker, expect

pytestmark = pytest.mark.section("debezium")

KEEP_NULLS = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.replace.null.with.default": "false"}
NO_SCHEMAS = {"key_converter_schemas_enable": "false", "value_converter_schemas_enable": "false"}


def record(lab):
    postgres, broker = Postgres(lab), Broker(lab)
    postgres.sql(changes.TABLES)
    worker = Debezium(broker)
    for name, variant in changes.VARIANTS.items():
        worker.put(name, {**postgres.source(name), **variant, **KEEP_NULLS, "snapshot.mode": "initial_only"})
        until(f"{name} has its snapshot", lambda: worker.check(name) and broker.end_offset(f"{name}.public.types") >= changes.ROWS)
    write_cases(postgres, {f"{name}.public.types": broker.read(f"{name}.public.types") for name in changes.VARIANTS})


def write_cases(postgres, topics):
    """One line for each type: its rows of the catalog, the text of its values, and what Debezium made of them."""
    lines = []
    for number, (kind, *values) in enumerate(changes.TYPES):
        case = json.loads(postgres.sql(f"""SET TimeZone = UTC;
            SELECT json_build_object('modifier', atttypmod, 'texts', ARRAY(SELECT format('%s', c{number}) FROM types ORDER BY id LIMIT {len(values)}),
              'types', ARRAY(SELECT json_build_array(t.oid::int, typname, typbasetype::int, typtypmod, CASE WHEN typcategory = 'A' THEN typelem::int END)
                FROM pg_type t, (SELECT typbasetype, typelem FROM pg_type WHERE oid = atttypid) own(base, item)
                WHERE t.oid IN (atttypid, base, item) ORDER BY t.oid <> atttypid))
            FROM pg_attribute WHERE attrelid = 'types'::regclass AND attname = 'c{number}'"""))
        results = {}
        for name in ("plain", "strings", "doubles", "micros", "nanos"):
            rows = [r["value"] for r in topics[f"{name}.public.types"] if r["value"] and r["value"]["payload"]["op"] == "r"][: len(values)]
            schema = next((f for f in rows[0]["schema"]["fields"][0]["fields"] if f["field"] == f"c{number}"), None)
            result = schema and [schema.get("name"), schema.get("parameters"), [row["payload"]["after"][f"c{number}"] for row in rows]]
            results.update({name: result} if name == "plain" or result != results["plain"] else {})
        lines.append({"type": kind, **case, **results})
    with open(os.path.join(HERE, "..", "..", "..", "src", "connect", "connect-postgres", "src", "source", "types", "recorded.jsonl"), "w", encoding="utf-8") as file:
        file.writelines(json.dumps(line, ensure_ascii=False, separators=(",", ":")) + "\n" for line in lines)


def test_takeover(lab):
    """Each worker is killed in the middle of one large transaction, whose rows share positions in the log."""
    postgres, broker, rows = Postgres(lab), Broker(lab), 100_000
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)")
    settings = {"exactly_once_source_support": "enabled", **NO_SCHEMAS}
    first = Debezium(broker, **settings)
    first.put("shop", {**postgres.source("shop"), "max.batch.size": "50", "max.queue.size": "100", "poll.interval.ms": "10"})
    until("Debezium streams", lambda: first.check("shop") and postgres.is_streaming("shop"))
    postgres.sql("INSERT INTO t VALUES (1); COPY t FROM stdin;\n" + "".join(f"{n}\n" for n in range(2, rows)) + "\\.\n")
    reached = 0
    for make, following in ((lambda: first, "Milena"), (lambda: Worker(broker, **settings), "Milena"), (lambda: Worker(broker, **settings), "Debezium")):
        worker = make()
        worker.kill_when(f"{worker.name} writes", lambda: broker.end_offset("shop.public.t") > reached + 3000)
        reached, delivered = broker.end_offset("shop.public.t"), len(broker.read("shop.public.t"))
        expect("it was killed within the transaction", delivered < rows, True)
        print(f"takeover: {worker.name} was killed after {delivered} of {rows} rows; {following} continues")
    # Kafka's worker ends if the group still has a member of Milena
    describe = [milena(), "group", "describe", "connect", "-b", broker.address]
    until("the session of the killed worker ends", lambda: "Empty" in subprocess.check_output(describe, text=True))
    last = Debezium(broker, **settings)
    postgres.sql(f"INSERT INTO t VALUES ({rows})")
    until("the last row arrives", lambda: last.check("shop") and broker.last_key("shop.public.t") == {"id": rows}, pause=1)
    found = [(r["value"]["op"], r["key"]["id"]) for r in broker.read("shop.public.t")]
    wrong = next(((index, pair) for index, pair in enumerate(found) if pair != ("c" if index else "r", index)), None)
    expect("number of events, and the first wrong one", (len(found), wrong), (rows + 1, None))
    print(f"takeover: {len(found)} rows, each once and in order, with one snapshot")


ORDERS = """
CREATE TABLE {table} (id bigint PRIMARY KEY, customer int NOT NULL, status varchar(20), total numeric(12,2), placed timestamptz, paid boolean, token uuid, note text);
CREATE PUBLICATION {table} FOR TABLE {table};
{slots}
DO $$ BEGIN FOR part IN 0..{rows} / 100 - 1 LOOP
  INSERT INTO {table} SELECT n, n % 9973, 'shipped', n % 100000 / 100.0, clock_timestamp(), n % 2 = 0, md5(n::text)::uuid, 'note ' || md5(n::text)
    FROM generate_series(part * 100 + 1, part * 100 + 100) n;
  COMMIT;
END LOOP; END $$;
"""


# A loaded machine must not end sessions or transactions, since the repeated work would be counted.
PATIENT = {"session_timeout_ms": 600_000, "rebalance_timeout_ms": 900_000, "request_timeout_ms": 900_000, "offset_flush_timeout_ms": 600_000}
STALL_SECONDS = 1800


def copy_table(postgres, broker, worker, table, count, phase):
    """Runs a connector until the topic has the last row. Returns the seconds on the clock, and the worker's two kinds of CPU seconds."""
    name, mode = f"{table}_{phase}", {"snapshot": "initial_only", "stream": "no_data"}[phase]
    topic, config = f"{name}.public.{table}", {"slot.name": f"{table}_{worker.name.lower()}", "publication.name": table, "snapshot.mode": mode}
    config.update({"table.include.list": f"public.{table}", "producer.override.transaction.timeout.ms": "600000"})
    # a snapshot has the order of the pages, not of the keys
    is_last = lambda value: value and (value["source"]["snapshot"].startswith("last") if value["op"] == "r" else value["after"]["id"] == count)
    cpu, start = worker.cpu_seconds(), time.monotonic()
    worker.put(name, {**postgres.source(name), **config})
    end, moved = 0, start
    while end < count or not is_last(broker.last(topic, "%s")):
        time.sleep(0.2)
        before, end = end, broker.end_offset(topic)
        moved = moved if end == before else time.monotonic()
        # requests cost the worker CPU time, so it is asked only if it seems stuck
        if time.monotonic() - moved > 20:
            worker.check(name)
            expect(f"{name} in {worker.name} is stuck", worker.process.poll() is not None or time.monotonic() - moved > STALL_SECONDS, False)
            time.sleep(2)
    spent = time.monotonic() - start, *(now - before for now, before in zip(worker.cpu_seconds(), cpu))
    # beyond the rows, there is only a marker for each transaction
    expect(f"{name} in {worker.name} has repeated rows", broker.end_offset(topic) > count * 1.02, False)
    worker.call("DELETE", f"/connectors/{name}")
    return spent


def test_speed(lab):
    """The stream is a backlog of transactions of 100 rows. Each worker first warms up, unmeasured, on a smaller table."""
    postgres, rows = Postgres(lab, "wal_sender_timeout=0"), int(os.environ.get("ROWS", "1000000")) // 100 * 100
    tables, figures = {"warm": rows // 400 * 100, "orders": rows}, {}
    for table, count in tables.items():
        slots = "".join(f"SELECT pg_create_logical_replication_slot('{table}_{name}', 'pgoutput');" for name in ("debezium", "milena"))
        postgres.sql(ORDERS.format(table=table, slots=slots, rows=count))
    for kind, options in ((Debezium, {"java": [*Debezium.STOCK, "-XX:-UseDynamicNumberOfCompilerThreads"]}), (Worker, {})):
        broker = Broker(lab)
        worker = kind(broker, **options, exactly_once_source_support=os.environ.get("EXACTLY_ONCE", "enabled"), **NO_SCHEMAS, **PATIENT)
        for table, count in tables.items():
            for phase in ("snapshot", "stream"):
                seconds, cpu, _ = figures[worker.name, phase] = copy_table(postgres, broker, worker, table, count, phase)
                what = "warm-up" if table == "warm" else phase
                print(f"{worker.name}, {what} of {count} rows: {count / seconds:,.0f} rows/s, {cpu:.2f} CPU s, {count / cpu:,.0f} rows per CPU s", flush=True)
        figures[worker.name] = worker.peak_megabytes()
        worker.kill()
        broker.kill()
    for phase in ("snapshot", "stream"):
        _, total, compiled = (theirs / ours for theirs, ours in zip(figures["Debezium", phase], figures["Milena", phase]))
        print(f"{phase}: {total:.1f} times the rows per CPU second; {compiled:.1f} without the JVM's compiler threads")
    print(f"peak memory: Debezium {figures['Debezium']:.0f} MiB, Milena {figures['Milena']:.0f} MiB")


if __name__ == "__main__":
    with Lab() as processes:
        record(processes)
