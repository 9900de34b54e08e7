"""Five nodes in three racks heal themselves under librdkafka's producer and group consumer. Needs root."""

import contextlib
import json
import os
import shutil
import signal
import time
from collections.abc import Iterator
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from harness.cluster import Cluster, replication
from harness.lab import Lab, Settings
from harness.waiting import until

from proofs.sick_node.faults import Disk
from proofs.sick_node.trial import PARTITIONS, TOPIC, Traffic

RACKS = {1: "a", 2: "b", 3: "c", 4: "a", 5: "b"}
NEW = 6
VOTERS = (1, 2, 3)
BULK_PARTITIONS = 12
BULK_RECORDS = 120
BULK_RECORD_BYTES = 500_000
SETTINGS = {
    **replication(3),
    "min.insync.replicas": 2,
    "log.segment.delete.delay.ms": 10_000,
    "milena.log.journal.bytes": 4 << 20,
    "milena.healing.mode": "act",
    "milena.healing.absence.ms": 20_000,
    "milena.healing.bytes.per.second": 5_000_000,
}


class Nodes:
    """The cluster, as librdkafka and the file systems show it."""

    def __init__(self, lab: Lab) -> None:
        self.racks = dict(RACKS)
        self.disks = {node: Disk(lab, f"disk{node}") for node in [*RACKS, NEW]}
        self.cluster = Cluster(lab, len(RACKS), settings_of=self.settings_of)
        self.admin = AdminClient({"bootstrap.servers": self.cluster.bootstrap, "log_level": 2})

    def settings_of(self, cluster: Cluster, node: int) -> Settings:
        voters = ",".join(f"{voter}@{cluster.addresses[f'controller{voter}']}" for voter in VOTERS)
        settings = {
            **SETTINGS,
            "controller.quorum.voters": voters,
            "broker.rack": self.racks[node],
            "log.dirs": self.disks[node].path / "data",
        }
        if node in VOTERS:
            return settings
        return {**settings, "process.roles": "broker", "listeners": f"PLAINTEXT://{cluster.addresses[f'client{node}']}"}

    def partitions(self) -> list[Any]:
        topics = self.admin.list_topics().topics
        return [partition for name in sorted(topics) for _, partition in sorted(topics[name].partitions.items())]

    def replicas(self) -> list[list[int]]:
        return [partition.replicas for partition in self.partitions()]

    def count_on(self, node: int) -> int:
        return sum(node in replicas for replicas in self.replicas())

    def are_whole(self) -> bool:
        return all(len(partition.replicas) == len(partition.isrs) == 3 for partition in self.partitions())

    def are_spread(self) -> bool:
        return all(len({self.racks[node] for node in replicas}) == 3 for replicas in self.replicas())

    def percent_full(self, node: int) -> float:
        usage = shutil.disk_usage(self.disks[node].path)
        return 100 - 100 * usage.free / usage.total

    def has_throttle(self, running: list[int]) -> bool:
        shown = [self.cluster.milena("cluster", "settings")]
        shown += [self.cluster.milena("cluster", "settings", "--broker", str(node)) for node in running]
        shown += [self.cluster.milena("topic", "settings", topic) for topic in self.admin.list_topics().topics]
        return "throttle" in "".join(shown)


@contextlib.contextmanager
def step(name: str) -> Iterator[None]:
    start = time.monotonic()
    yield
    print(f"{name}: {time.monotonic() - start:.0f} s")


def write_bulk(cluster: Cluster) -> None:
    cluster.milena("topic", "create", "bulk", "--partitions", str(BULK_PARTITIONS))
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for number in range(BULK_RECORDS):
        producer.produce("bulk", bytes(BULK_RECORD_BYTES), str(number), partition=number % BULK_PARTITIONS)
    producer.flush()


def test_five_nodes_heal_without_a_command() -> None:
    with Lab() as lab:
        damage_and_watch(lab)


def damage_and_watch(lab: Lab) -> None:
    nodes = Nodes(lab)
    cluster = nodes.cluster
    write_bulk(cluster)
    cluster.milena("topic", "create", TOPIC, "--partitions", str(PARTITIONS))
    traffic = Traffic(cluster, {})

    with step("a rolling restart"):
        before = nodes.replicas()
        for process in cluster.nodes.values():
            process.kill(signal.SIGTERM)
            process.start()
            process.until_printed(Cluster.READY)
            until("all are in sync", nodes.are_whole)
        assert nodes.replicas() == before
        assert not any("healing moves" in process.log.read_text() for process in cluster.nodes.values())

    lost = json.loads(cluster.milena("cluster", "status", "--json"))["leader"]
    running = [node for node in RACKS if node != lost]
    with step(f"the active controller, node {lost}, is destroyed with {nodes.count_on(lost)} replicas"):
        cluster.nodes[lost].kill()
        shutil.rmtree(nodes.disks[lost].path / "data")
        until("moves are throttled", lambda: nodes.has_throttle(running))
        until("it is replaced", lambda: nodes.count_on(lost) == 0 and nodes.are_whole())

    full = max(running, key=nodes.count_on)
    filler = nodes.disks[full].path / "filler"
    with step(f"the disk of node {full} is filled to 83 %"):
        usage = shutil.disk_usage(filler.parent)
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, usage.free - usage.total * 17 // 100)
        until("it is relieved", lambda: nodes.percent_full(full) < 72 and nodes.are_whole())
        assert nodes.percent_full(full) > 65

    with step("a new broker joins, and the filler goes"):
        filler.unlink()
        nodes.racks[NEW] = RACKS[lost]
        cluster.add_node(NEW, nodes.settings_of)
        running.append(NEW)
        until("it has its share", lambda: nodes.count_on(NEW) >= 6 and nodes.are_whole() and nodes.are_spread())
        until("no throttle remains", lambda: not nodes.has_throttle(running))

    assert json.loads(cluster.milena("topic", "moves", "--json")) == []
    assert json.loads(cluster.milena("cluster", "heal", "--json"))["problems"] == []
    assert f"because broker {lost} stayed away" in cluster.milena("explain", "broker", str(lost))
    assert f"because a disk of broker {full}" in cluster.milena("explain", "broker", str(full))

    traffic.check()
    bulk = cluster.milena("consume", "bulk", "--from", "beginning", "--exit", "--format", "%k %S\\n")
    assert sorted(bulk.splitlines()) == sorted(f"{number} {BULK_RECORD_BYTES}" for number in range(BULK_RECORDS))
    print(f"{len(traffic.sent)} records; replicas by node: { {node: nodes.count_on(node) for node in running} }")
