"""Runs seven public connector configurations as they are, apart from hosts and ports.

$DEBEZIUM_EXAMPLES is a checkout of github.com/debezium/debezium-examples at commit 90c3e426. The tables and changes are our own.
"""

import json
import os
import re
import urllib.parse

import pytest
from harness.standalone import Companion
from harness.waiting import until

from proofs.connect.support import Broker, Postgres, Worker, expect

pytestmark = pytest.mark.section("postgres-configurations")

AVRO = "io.confluent.connect.avro.AvroConverter"


class Example:
    """One configuration with its own servers."""

    def __init__(self, stack, path):
        self.postgres, self.broker = Postgres(stack), Broker(stack)
        self.worker, self.registry = Worker(self.broker), Companion(stack, "registry", self.broker.address).url
        with open(path, encoding="utf-8") as file:
            posted = json.load(file)
        config = self.config = posted.get("config", posted)
        if "connection.url" in config:
            config["connection.url"] = re.sub("//[^/]*", f"//127.0.0.1:{self.postgres.port}", config["connection.url"])
            url = urllib.parse.urlparse(config["connection.url"].removeprefix("jdbc:"))
            login = {"user": config.get("connection.username"), "password": config.get("connection.password"), **dict(urllib.parse.parse_qsl(url.query))}
            user, password, self.database = login["user"], login["password"], url.path[1:]
        else:
            config.update({"database.hostname": "127.0.0.1", "database.port": self.postgres.port})
            user, password, self.database = (config[f"database.{key}"] for key in ("user", "password", "dbname"))
        config.update({key: self.registry for key in config if key.endswith("schema.registry.url")})
        self.postgres.sql(f"""CREATE ROLE "{user}" SUPERUSER LOGIN PASSWORD '{password}'""", check=False)
        self.postgres.sql(f"CREATE DATABASE {self.database}", check=False)
        self.name = posted.get("name", "example")

    def source(self, before, after):
        self.postgres.sql(before, self.database)
        self.worker.put(self.name, self.config)
        until("it streams", lambda: self.worker.check(self.name) and self.postgres.is_streaming(self.config.get("slot.name", "debezium")))
        self.postgres.sql(after, self.database)

    def records(self, topic, count):
        until(f"{topic} has {count} records", lambda: self.worker.check(self.name) and len(self.broker.read(topic)) >= count)
        return self.broker.read(topic)

    def operations(self, topic, count):
        return [record["value"] and record["value"]["payload"]["op"] for record in self.records(topic, count)]

    def sink(self, table, settings):
        """Feeds the sink from a source with `settings`."""
        self.postgres.sql("CREATE TABLE t (id int PRIMARY KEY, name text NOT NULL, distance numeric(6,1)); INSERT INTO t VALUES (1, 'a', 1.5), (2, 'b', NULL)")
        route = {"transforms": "r", "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter", "transforms.r.regex": ".*"}
        self.worker.put("feed", {**self.postgres.source("feed"), **route, "transforms.r.replacement": self.config["topics"], **settings})
        self.worker.put(self.name, self.config)
        until("it streams", lambda: self.worker.check("feed") and self.postgres.is_streaming("feed"))
        self.postgres.sql("UPDATE t SET name = 'c' WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (3, 'd', -0.1)")
        rows = lambda: self.postgres.sql(f"SELECT id, name, distance FROM {table} ORDER BY id", self.database, check=False)
        until("the table has the rows", lambda: self.worker.check("feed", self.name) and rows() == "1|c|1.5\n3|d|-0.1")


INVENTORY = "CREATE SCHEMA inventory; CREATE TABLE inventory.products (id int PRIMARY KEY); CREATE TABLE inventory.orders (id int PRIMARY KEY);"


def topic_creation(example):
    example.source(INVENTORY + "INSERT INTO inventory.products VALUES (1)", "INSERT INTO inventory.orders VALUES (1)")
    topics = ["dbserver1.inventory.products", "dbserver1.inventory.orders"]
    expect("operations", [example.operations(topic, 1) for topic in topics], [["r"], ["c"]])
    expect("partitions", [example.broker.topics()[topic] for topic in topics], [10, 5])


def rerouting(example):
    tables = "CREATE TABLE pollentity (id int PRIMARY KEY); CREATE TABLE secret (id int PRIMARY KEY); INSERT INTO pollentity VALUES (1)"
    example.source(tables, "INSERT INTO secret VALUES (1); DELETE FROM pollentity")
    expect("operations", example.operations("pollentity", 3), ["r", "d", None])
    expect("other topics", [topic for topic in example.broker.topics() if "secret" in topic], [])


def outbox(example):
    table = "CREATE SCHEMA inventory; CREATE TABLE inventory.outboxevent (id uuid PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text)"
    example.source(table, "INSERT INTO inventory.outboxevent VALUES (gen_random_uuid(), 'order', '7', 'Created', 'seven'); DELETE FROM inventory.outboxevent")
    [record] = example.records("order.events", 1)
    headers = dict(zip(record["headers"][::2], record["headers"][1::2]))
    expect("the event", (record["key"]["payload"], record["value"]["payload"], headers["eventType"]), ("7", "seven", "Created"))


def failover_slot(example):
    example.source(INVENTORY + "INSERT INTO inventory.orders VALUES (1)", "UPDATE inventory.orders SET id = 1")
    expect("operations", example.operations("dbserver1.inventory.orders", 2), ["r", "u"])


def unwrapping(example):
    table = "CREATE SCHEMA purchaseorder; CREATE TABLE purchaseorder.sagastate (id int PRIMARY KEY, step text); INSERT INTO purchaseorder.sagastate VALUES (1, 'a')"
    example.source(table, "UPDATE purchaseorder.sagastate SET step = 'b'")
    values = [record["value"] for record in example.records("dbserver4.purchaseorder.sagastate", 2)]
    expect("values", values, [{"id": 1, "step": "a"}, {"id": 1, "step": "b"}])


def confluent_sink(example):
    avro = {f"{part}.converter{key}": value for part in ("key", "value") for key, value in (("", AVRO), (".schema.registry.url", example.registry))}
    example.sink('"dbserver1_inventory_Hike"', avro)


EXAMPLES = {
    "topic-auto-create/connector.json": topic_creation,
    "cqrs/postgres-source.json": rerouting,
    "outbox/register-postgres.json": outbox,
    "postgres-failover-slots/inventory-source.json": failover_slot,
    "saga/register-sagastate-connector.json": unwrapping,
    "end-to-end-demo/jdbc-sink.json": confluent_sink,
    "unwrap-smt/jdbc-sink.json": lambda example: example.sink("customers", {}),
}


@pytest.mark.manual
@pytest.mark.skipif("DEBEZIUM_EXAMPLES" not in os.environ, reason="DEBEZIUM_EXAMPLES is not set")
@pytest.mark.parametrize("file", EXAMPLES)
def test_example(lab, file):
    EXAMPLES[file](Example(lab, os.path.join(os.environ["DEBEZIUM_EXAMPLES"], file)))
