"""The age of the oldest record that a group has not read, in the metrics and on the command line."""

import json
import re
import socket
import struct
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port
from harness.waiting import PATIENCE_SECONDS, until
from harness.web import send

HOUR = 3600
SERIES = re.compile(r'^milena_consumergroup_lag_seconds\{consumergroup="(.*)",topic=".*",partition="(\d+)"\} (\d+)$', re.MULTILINE)

# For each group and partition, the lag in whole hours. The records are dated hours apart, so no test depends on its speed.
Lags = dict[tuple[str, int], int]


class Shop(Cluster):
    def __init__(self, lab: Lab, nodes: int = 1, settings: Settings | None = None) -> None:
        self.ports = {node: free_port() for node in range(1, nodes + 1)}
        super().__init__(lab, nodes, settings=settings, settings_of=lambda _, node: {"http.listeners": f"metrics://127.0.0.1:{self.ports[node]}"})

    def producer(self, settings: dict[str, object] | None = None) -> Producer:
        return Producer({"bootstrap.servers": self.bootstrap, "linger.ms": 50, **(settings or {})})

    def commit(self, group: str, offset: int, partition: int = 0) -> None:
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": group})
        consumer.commit(offsets=[TopicPartition("orders", partition, offset)], asynchronous=False)
        consumer.close()

    def scraped(self) -> Lags:
        text = "".join(send(port, "GET", "/metrics", {}).body.decode() for port in self.ports.values())
        return {(group, int(partition)): int(seconds) // HOUR for group, partition, seconds in SERIES.findall(text)}

    def printed(self, groups: set[str]) -> Lags:
        lags = {}
        for group in json.loads(self.milena("group", "lag", "--json", *groups)):
            for row in group["partitions"]:
                if row["lag_seconds"] is not None:
                    lags[group["group"], row["partition"]] = row["lag_seconds"] // HOUR
        return lags

    def expect(self, lags: Lags) -> None:
        until(f"the metrics show {lags}", lambda: self.scraped() == lags)
        until(f"the command shows {lags}", lambda: self.printed({group for group, _ in lags}) == lags)


def write(producer: Producer, hours_ago: list[int], partition: int = 0, keys: str = "", size: int = 1) -> None:
    for index, hours in enumerate(hours_ago):
        timestamp = int(1000 * (time.time() - hours * HOUR - 1))
        producer.produce("orders", "x" * size, keys[index : index + 1] or None, partition, timestamp=timestamp)
    assert producer.flush(PATIENCE_SECONDS) == 0


def test_each_group_has_the_age_of_its_own_next_record_whoever_leads(lab: Lab) -> None:
    shop = Shop(lab, nodes=3)
    shop.milena("topic", "create", "orders", "--partitions", "3")
    producer = shop.producer({"compression.type": "lz4"})
    for partition in range(3):
        write(producer, [9, 7, 5], partition, size=500)
        shop.commit("stopped", partition, partition)
        shop.commit("idle", 3, partition)

    idle = {("idle", partition): 0 for partition in range(3)}
    shop.expect({("stopped", 0): 9, ("stopped", 1): 7, ("stopped", 2): 5, **idle})

    shop.commit("stopped", 2, partition=0)
    write(producer, [2], partition=1)
    shop.expect({("stopped", 0): 5, ("stopped", 1): 7, ("stopped", 2): 5, **idle, ("idle", 1): 2})


def test_the_marker_of_a_transaction_is_no_unread_record(lab: Lab) -> None:
    shop = Shop(lab)
    shop.milena("topic", "create", "orders")
    producer = shop.producer({"transactional.id": "till"})
    producer.init_transactions(PATIENCE_SECONDS)

    def write_transaction(hours_ago: int) -> None:
        producer.begin_transaction()
        write(producer, [hours_ago])
        producer.commit_transaction(PATIENCE_SECONDS)

    write_transaction(6)
    shop.commit("billing", 1)
    until("the marker is written", lambda: json.loads(shop.milena("group", "lag", "--json"))[0]["lag"] == 1)
    shop.expect({("billing", 0): 0})

    write_transaction(4)
    shop.expect({("billing", 0): 4})


def test_records_that_were_compacted_or_deleted_do_not_count(lab: Lab) -> None:
    shop = Shop(lab, settings={"log.cleaner.backoff.ms": 100})
    settings = ["cleanup.policy=compact,delete", "segment.ms=60000", "min.cleanable.dirty.ratio=0"]
    shop.milena("topic", "create", "orders", *(f"--set={setting}" for setting in settings))
    producer = shop.producer()
    for hours, key in zip([9, 8, 7, 6, 5], "aabac", strict=True):
        write(producer, [hours], keys=key)
    until("the log is compacted", lambda: [record["offset"] for record in shop.records("orders")] == [2, 3, 4])

    shop.commit("billing", 0)
    shop.expect({("billing", 0): 7})

    shop.milena("topic", "delete-records", "orders", "--before", "4")
    shop.expect({("billing", 0): 5})


def test_a_record_that_is_only_in_the_object_store_has_an_age(lab: Lab) -> None:
    store = lab.folder / "store"
    store.mkdir()
    tiering = {"remote.log.storage.system.enable": "true", "milena.remote.storage.url": store.as_uri(), "remote.log.manager.task.interval.ms": 100}
    shop = Shop(lab, settings={**tiering, "log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0})
    settings = ["remote.storage.enable=true", "local.retention.ms=1", "segment.ms=60000"]
    shop.milena("topic", "create", "orders", *(f"--set={setting}" for setting in settings))
    producer = shop.producer()
    for hours in (9, 7, 5):
        write(producer, [hours])

    folder = lab.folder / "node1/orders-0"
    until("the old segments have left the disk", lambda: all(int(path.stem) >= 2 for path in folder.glob("*.log")))
    shop.commit("billing", 1)
    shop.expect({("billing", 0): 7})


def test_the_age_of_a_recent_record_in_a_busy_log_is_at_most_a_second_too_high(lab: Lab) -> None:
    shop = Shop(lab)
    shop.milena("topic", "create", "orders")
    producer = shop.producer({"batch.num.messages": 1})
    first = time.time() - 40
    for index in range(400):
        producer.produce("orders", "x" * 1000, timestamp=int(1000 * (first + index / 10)))
    assert producer.flush(PATIENCE_SECONDS) == 0

    for offset in (150, 301):
        shop.commit("billing", offset)
        written = first + offset / 10
        before = time.time()
        [group] = json.loads(shop.milena("group", "lag", "--json"))
        assert int(before - written) <= group["lag_seconds"] <= time.time() - written + 1


def test_only_a_user_who_may_describe_a_topic_learns_the_times_of_its_records(lab: Lab) -> None:
    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
    shop = Shop(lab, settings=authorizer)
    shop.milena("topic", "create", "orders")
    write(shop.producer(), [3])

    def time_of_first_record() -> int:
        header = struct.pack(">hhih", 2, 6, 1, -1) + b"\0"
        partition = struct.pack(">iiq", 0, -1, -1) + b"\0"
        offsets = b"\1\x94\x9a\x01\x08" + struct.pack(">q", 0)
        request = header + struct.pack(">ib", -1, 0) + b"\2\7orders\2" + partition + b"\0" + offsets
        with socket.create_connection(("127.0.0.1", int(shop.bootstrap.split(":")[1])), PATIENCE_SECONDS) as connection:
            connection.sendall(struct.pack(">i", len(request)) + request)
            reply = connection.makefile("rb")
            return int.from_bytes(reply.read(int.from_bytes(reply.read(4), "big"))[-8:], "big", signed=True)

    assert time_of_first_record() == shop.records("orders")[0]["timestamp"]
    shop.milena("acl", "allow", "ann", "--topic", "orders", "-o", "describe")
    until("the time is unknown", lambda: time_of_first_record() == -2)
