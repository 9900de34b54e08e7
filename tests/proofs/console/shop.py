"""A small shop on a cluster, with something for every page: traffic, groups, a transaction, schemas and connectors."""

import json
import math
import random
import threading
import time
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from harness.cluster import Cluster

FIRST_ORDERS = 3000
CONNECTOR_PASSWORD = "not-for-any-page"

CITIES = ["Prague"] * 6 + ["Vienna"] * 4 + ["Berlin"] * 3 + ["Merano"] * 2 + ["Gmünd"]
ITEMS = ["ink", "paper", "envelopes", "stamps", "sealing wax", "fountain pen"]
QUIET = {"log_level": 0}


class Shop:
    """The group `shipping` keeps up with the topic `orders`. The group `billing` has stopped, and falls behind."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.random = random.Random(1)
        self.orders = 0
        self.stopped = threading.Event()
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, **QUIET})

        cluster.milena("topic", "create", "orders", "--partitions", "6", "--set", "retention.ms=259200000")
        cluster.milena("topic", "create", "page-views", "--partitions", "3")
        cluster.milena("topic", "create", "payments", "--partitions", "3")
        cluster.milena("topic", "create", "customers", "--set", "cleanup.policy=compact")
        for _ in range(FIRST_ORDERS):
            self.order()
        self.producer.flush()

        self.add_schemas()
        self.add_connectors()
        self.add_stopped_group("billing", "orders", partitions=6)
        self.payer = self.open_transaction("checkout-1", "payments")

        self.in_background(self.trade)
        self.in_background(self.consume, "shipping", "warehouse-east", self.stopped)
        self.in_background(self.consume, "shipping", "warehouse-west", self.stopped)

    def in_background(self, work: Any, *arguments: Any) -> None:
        thread = threading.Thread(target=work, args=arguments)
        thread.start()
        self.cluster.lab.callback(thread.join)
        self.cluster.lab.callback(self.stopped.set)

    def order(self) -> None:
        self.orders += 1
        value = {
            "id": self.orders,
            "item": self.random.choice(ITEMS),
            "amount": round(self.random.uniform(2, 90), 2),
            "city": self.random.choice(CITIES),
            "status": self.random.choice(["paid", "paid", "open", "shipped"]),
        }
        headers: dict[str, str | bytes | None] = {"source": "web", "trace": f"{self.random.getrandbits(48):012x}"}
        self.producer.produce("orders", json.dumps(value, ensure_ascii=False), f"order-{self.orders:06}", headers=headers)

    def trade(self) -> None:
        began = time.monotonic()
        while not self.stopped.wait(0.5):
            wave = math.sin((time.monotonic() - began) / 14)
            for _ in range(round(14 + 6 * wave + self.random.uniform(-4, 4))):
                self.order()
            for _ in range(self.random.randrange(20, 50)):
                self.producer.produce("page-views", f"/items/{self.random.choice(ITEMS)}")
            self.producer.poll(0)

    def consume(self, group: str, client: str, stopped: threading.Event) -> None:
        settings = {"group.id": group, "client.id": client, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000}
        consumer = Consumer({"bootstrap.servers": self.cluster.bootstrap, **settings, **QUIET})
        consumer.subscribe(["orders"])
        while not stopped.is_set():
            consumer.consume(1000, 0.5)
        consumer.close()

    def add_stopped_group(self, group: str, topic: str, partitions: int) -> None:
        consumer = Consumer({"bootstrap.servers": self.cluster.bootstrap, "group.id": group, **QUIET})
        offsets = [TopicPartition(topic, partition, 70 * partition) for partition in range(partitions)]
        consumer.commit(offsets=offsets, asynchronous=False)
        consumer.close()

    def open_transaction(self, name: str, topic: str) -> Any:
        settings = {"transactional.id": name, "transaction.timeout.ms": 900_000}
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap, **settings, **QUIET})
        producer.init_transactions()
        producer.begin_transaction()
        producer.produce(topic, '{"order": 1, "amount": 12.5}', partition=0)
        producer.flush()
        return producer

    def add_schemas(self) -> None:
        fields: list[Any] = [{"name": "name", "type": "string"}, {"name": "visits", "type": "int"}]
        self.register("customers-value", fields)
        fields[1]["type"] = "long"
        fields.append({"name": "city", "type": "string", "default": "unknown"})
        self.register("customers-value", fields)

        customer = 'felice:{"name": "Felice", "visits": 17, "city": "Berlin"}\n'
        self.cluster.milena("produce", "customers", "-k", ":", "--registry", self.cluster.url("registry"), stdin=customer)

    def register(self, subject: str, fields: list[Any]) -> None:
        schema = json.dumps({"type": "record", "name": "Customer", "fields": fields})
        self.cluster.milena("schema", "register", subject, "-", "--type", "avro", stdin=schema)

    def add_connectors(self) -> None:
        self.add_file_sink("orders-archive", "orders", "org.apache.kafka.connect.storage.StringConverter")

        # This one fails, because page views are not JSON.
        self.add_file_sink("views-archive", "page-views", "org.apache.kafka.connect.json.JsonConverter")

    def add_file_sink(self, name: str, topic: str, converter: str) -> None:
        config = {
            "connector.class": "FileStreamSinkConnector",
            "topics": topic,
            "file": str(self.cluster.lab.folder / f"{topic}.txt"),
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": converter,
            "archive.password": CONNECTOR_PASSWORD,
        }
        self.cluster.milena("connector", "create", "-", stdin=json.dumps({"name": name, "config": config}))
