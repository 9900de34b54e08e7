"""Full load on throttled disks and processors sets off no automatic action.

Four clusters run side by side on one core in all: of three and of six nodes, with all automatic actions on and off.
LOAD_SECONDS shortens the run.
"""

import contextlib
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from harness.cluster import Cluster, replication
from harness.lab import Lab, Settings

from .faults import Disk, limited_processors

pytestmark = pytest.mark.section("busy-cluster")

SECONDS = int(os.environ.get("LOAD_SECONDS", "600"))
CORES_PER_NODE = 1 / 18
DISK_BYTES_PER_SECOND = 1_000_000
RECORD = bytes(100_000)
# The producer always has so many records waiting.
BACKLOG = 100

ACTIONS_ON = {"milena.healing.mode": "act", "milena.healing.absence.ms": 30_000}
ACTIONS_OFF = {"milena.healing.mode": "off", "milena.replica.sick.time.ms": -1}
SHORT_RETENTION = {
    "log.segment.bytes": 4_000_000,
    "log.retention.bytes": 8_000_000,
    "log.retention.check.interval.ms": 5_000,
    "log.segment.delete.delay.ms": 1_000,
}


@dataclass
class Outcome:
    records: int = 0
    failures: int = 0
    looks: int = 0
    leader_moves: int = 0
    isr_shrinks: int = 0
    sidelinings: int = 0


class BusyCluster:
    """Nodes 1 to 3 have the busy topic. A quiet one is on all nodes, and the last three nodes vote."""

    def __init__(self, lab: Lab, nodes: int, actions: Settings) -> None:
        self.outcome = Outcome()
        self._disks = {node: Disk(lab, f"disk{node}") for node in range(1, nodes + 1)}
        settings = {**replication(3), **SHORT_RETENTION, **actions}
        self._cluster = Cluster(lab, nodes, settings=settings, settings_of=self._settings_of)
        self._admin = AdminClient({"bootstrap.servers": self._cluster.bootstrap, "log_level": 2})

        for name, count in (("busy", 3), ("quiet", nodes)):
            replicas = [[(first + step) % count + 1 for step in range(3)] for first in range(count)]
            self._admin.create_topics([NewTopic(name, count, replica_assignment=replicas)])[name].result()

    def run(self) -> None:
        nodes = self._cluster.nodes
        with contextlib.ExitStack() as limits:
            limits.enter_context(limited_processors(list(nodes.values()), CORES_PER_NODE * len(nodes)))
            for node, disk in self._disks.items():
                limits.enter_context(disk.throttled(nodes[node], DISK_BYTES_PER_SECOND))

            end = time.monotonic() + SECONDS
            writer = threading.Thread(target=self._write, args=[end], daemon=True)
            writer.start()
            self._count_changes(end)
            writer.join()

        self.outcome.sidelinings = sum(node.output().count("this broker is sidelined") for node in nodes.values())

    def _settings_of(self, cluster: Cluster, node: int) -> Settings:
        voters = cluster.ids[-3:]
        settings = {
            "log.dirs": self._disks[node].path / "data",
            "controller.quorum.voters": ",".join(f"{voter}@{cluster.addresses[f'controller{voter}']}" for voter in voters),
            "controller.listener.names": "CONTROLLER",
        }
        if node in voters:
            return settings
        return {**settings, "process.roles": "broker", "listeners": f"PLAINTEXT://{cluster.addresses[f'client{node}']}"}

    def _write(self, end: float) -> None:
        producer = Producer({"bootstrap.servers": self._cluster.bootstrap, "enable.idempotence": True, "log_level": 2})
        sent = 0
        while time.monotonic() < end:
            while len(producer) < BACKLOG:
                producer.produce("busy", RECORD, partition=sent % 3, on_delivery=self._count_answer)
                sent += 1
            producer.poll(0.2)

    def _count_answer(self, error: object, _: object) -> None:
        if error:
            self.outcome.failures += 1
        else:
            self.outcome.records += 1

    def _count_changes(self, end: float) -> None:
        known: dict[tuple[str, int], tuple[int, set[int]]] = {}
        while time.monotonic() < end:
            try:
                topics = self._admin.list_topics(timeout=10).topics
            except KafkaException:
                continue

            self.outcome.looks += 1
            for name, topic in topics.items():
                for index, partition in topic.partitions.items():
                    isr = set(partition.isrs)
                    old_leader, old_isr = known.get((name, index), (partition.leader, isr))
                    self.outcome.leader_moves += partition.leader != old_leader
                    self.outcome.isr_shrinks += len(old_isr - isr)
                    known[name, index] = (partition.leader, isr)
            time.sleep(1)


def test_automatic_actions_leave_a_busy_cluster_alone() -> None:
    with contextlib.ExitStack() as labs, ThreadPoolExecutor(4) as threads:
        clusters = {
            (nodes, name): BusyCluster(labs.enter_context(Lab()), nodes, actions)
            for nodes in (3, 6)
            for name, actions in (("on", ACTIONS_ON), ("off", ACTIONS_OFF))
        }
        list(threads.map(BusyCluster.run, clusters.values()))
        for (nodes, name), cluster in clusters.items():
            print(f"{nodes} nodes, actions {name}: {cluster.outcome}")

        for nodes in (3, 6):
            on = clusters[nodes, "on"].outcome
            off = clusters[nodes, "off"].outcome
            assert min(on.records, off.records) > BACKLOG
            assert min(on.looks, off.looks) > 1
            assert on.sidelinings == 0
            assert on.leader_moves <= off.leader_moves
            assert on.isr_shrinks <= off.isr_shrinks
