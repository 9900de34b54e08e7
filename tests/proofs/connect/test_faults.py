"""Postgres -> topics -> Postgres under load, while two workers, the broker and Postgres are killed.

In the end the tables must be equal, and the topic of an insert-only table must have each row once and in order.
"""

import collections
import os
import random
import threading
import time

import pytest
from harness.waiting import until

from proofs.connect.support import JSON, Broker, Postgres, Worker, expect

pytestmark = pytest.mark.section("postgres-faults")

TABLES = """
CREATE TABLE accounts (id int PRIMARY KEY, owner text NOT NULL, balance numeric(12,2), seen timestamptz, tags text[], story text);
CREATE TABLE ledger (id bigserial PRIMARY KEY, amount int);
INSERT INTO accounts SELECT n, 'owner ' || n, n, now(), '{new}', CASE WHEN n % 10 = 0 THEN (SELECT string_agg(md5((n + k)::text), '')
  FROM generate_series(1, 100) k) END FROM generate_series(1, 2000) n;
CREATE DATABASE copy;
"""
RETRY = {"errors.retry.delay.max.ms": "2000"}
NEW_COLUMNS = [("int DEFAULT 7", "{n}"), ("text", "'it''s {n}'"), ("timestamp", "now()"), ("jsonb", "to_jsonb({n})"), ("boolean NOT NULL DEFAULT true", "false")]


def load(postgres, chance, ended):
    """About 100 small transactions a second, and now and then a large one or a schema change. Statements fail while Postgres is down."""
    added, step = {}, 0
    while not ended.wait(0.3):
        step += 1
        statements = []
        for _ in range(30):
            key, other = chance.randrange(1, 4000), chance.randrange(1, 4000)
            extra = "".join(f", {name} = {value.format(n=other)}" for name, value in added.items() if chance.random() < 0.5)
            statements.append(chance.choice([
                f"INSERT INTO accounts (id, owner, balance) VALUES ({key}, 'Zoë \"{other}\"', {other} / 7.0) ON CONFLICT DO NOTHING",
                f"UPDATE accounts SET balance = balance - {other}, seen = now(), tags = ARRAY['a,b', NULL]{extra} WHERE id = {key}",
                f"BEGIN; UPDATE accounts SET seen = NULL WHERE id = {key}; INSERT INTO ledger (amount) VALUES ({other}); COMMIT",
                f"DELETE FROM accounts WHERE id = {key} AND {other} < 2000",
                f"UPDATE accounts SET id = {other} WHERE id = {key} AND story IS NULL AND NOT EXISTS (SELECT FROM accounts WHERE id = {other})",
                f"BEGIN; DELETE FROM accounts WHERE id = {key}; INSERT INTO ledger (amount) VALUES (0); ROLLBACK",
            ]))  # fmt: skip
        if step % 60 == 0:
            statements.append("COPY ledger (amount) FROM stdin;\n" + "1\n" * 1500 + "\\.\nSELECT")
        postgres.sql(";\n".join(statements), check=False)
        if step % 50 == 0:
            name, (kind, value) = f"extra_{step}", chance.choice(NEW_COLUMNS)
            if postgres.sql(f"ALTER TABLE accounts ADD {name} {kind}; SELECT 1", check=False):
                added[name] = value
            if len(added) > 4:
                dropped = next(iter(added))
                del added[dropped]
                postgres.sql(f"ALTER TABLE accounts DROP {dropped}", check=False)


def rows(postgres, table, database):
    """With the columns that the source has now. The sink keeps dropped ones."""
    columns = postgres.sql(f"SELECT string_agg(attname || '::text', ', ') FROM pg_attribute WHERE attrelid = '{table}'::regclass AND attnum > 0 AND NOT attisdropped")
    return postgres.sql(f"SELECT {columns} FROM {table} ORDER BY {table}.id", database, check=False).splitlines()


def test_the_tables_stay_equal(lab):
    seconds = int(os.environ.get("DURATION", "600"))
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    print(f"seed {seed}", flush=True)
    chance, postgres, broker = random.Random(seed), Postgres(lab), Broker(lab, "--set", "num.partitions=2")
    postgres.sql(TABLES)
    settings = {"exactly_once_source_support": "enabled", "session_timeout_ms": 6000, "heartbeat_interval_ms": 1000, "consumer_session_timeout_ms": 6000}
    workers = [Worker(broker, **settings) for _ in range(2)]
    converter = {"value.converter": JSON, "value.converter.replace.null.with.default": "false"}
    topics = {"topic.creation.default.partitions": "2", "topic.creation.default.replication.factor": "1", "topic.creation.groups": "one"}
    topics.update({"topic.creation.one.include": ".*ledger", "topic.creation.one.partitions": "1"})
    workers[0].put("source", {**postgres.source("bank"), **converter, **topics, "exactly.once.support": "required", "max.batch.size": "100", **RETRY})
    sink = {**postgres.sink("copy", "bank.public.accounts,bank.public.ledger"), **converter}
    workers[1].put("sink", {**sink, "collection.name.format": "${source.table}", "tasks.max": "2", **RETRY})
    until("the source streams", lambda: postgres.is_streaming("bank"))
    ended, kills = threading.Event(), collections.Counter()
    loader = threading.Thread(target=load, args=(postgres, random.Random(seed + 1), ended), daemon=True)
    loader.start()
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(chance.uniform(5, 20))
        workers[0].check("source", "sink")
        victims = chance.choice([workers[:1], workers[1:], workers[:1], workers[1:], workers, [broker], [broker], [postgres]])
        for victim in victims:
            expect(f"the exit code in {victim.log}", victim.process.poll(), None)
            victim.kill()
            kills[type(victim).__name__] += 1
        time.sleep(chance.uniform(0, 3))
        for victim in victims:
            victim.start()
    ended.set()
    loader.join()
    # the sink learns of a column from a row
    postgres.sql("UPDATE accounts SET owner = 'last' WHERE id = (SELECT min(id) FROM accounts); INSERT INTO ledger (amount) VALUES (0)")
    for table in ("accounts", "ledger"):
        until(f"{table} is equal", lambda: workers[0].check("source", "sink") and rows(postgres, table, "copy") == rows(postgres, table, "postgres"), pause=2)
    keys = [line.rsplit(b":", 1)[1].rstrip(b"}").decode() for line in broker.kcat("-Ce", "-t", "bank.public.ledger", "-f", "%k\\n").stdout.splitlines()]
    expect("the ledger has each row once and in order", keys == postgres.sql("SELECT id FROM ledger ORDER BY id").split(), True)
    print(f"equal: {len(rows(postgres, 'accounts', 'copy'))} accounts after {postgres.sql('SELECT max(attnum) - 6 FROM pg_attribute WHERE attrelid = $$accounts$$::regclass')} added columns")
    print(f"each once: {len(keys)} ledger rows; killed in {seconds} s: {dict(kills)}")
