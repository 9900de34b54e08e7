"""Three nodes that can fall sick, and librdkafka's producer and group consumer on them."""

import contextlib
import functools
import json
import threading
import time
from typing import Any

from confluent_kafka import Consumer, Producer
from harness.cluster import Cluster
from harness.lab import Lab, Settings
from harness.waiting import until

from .faults import Disk, Link, slow_syncs

SICKNESSES = ("frozen", "hung", "slow", "full", "unreachable")
TOPIC = "orders"
PARTITIONS = 3
# A slow disk takes longer than this for one sync.
PROMPT_SECONDS = 0.9


class Nodes:
    """Each node has a disk of its own, and other brokers reach it over a link of its own."""

    def __init__(self, lab: Lab, settings: Settings, kind: type[Cluster] = Cluster) -> None:
        self.disks = {node: Disk(lab, f"disk{node}") for node in (1, 2, 3)}
        self.links = {node: Link(lab) for node in (1, 2, 3)}
        self.cluster = kind(lab, 3, settings={"min.insync.replicas": 2, **settings}, settings_of=self._settings_of)
        self.cluster.milena("topic", "create", TOPIC, "--partitions", str(PARTITIONS), "--replication-factor", "3")

    def choose(self, is_controller: bool) -> int:
        """The active controller, or another node."""
        active = int(json.loads(self.cluster.milena("cluster", "status", "--json"))["leader"])
        return active if is_controller else active % 3 + 1

    def sick(self, node: int, sickness: str) -> contextlib.AbstractContextManager[None]:
        match sickness:
            case "frozen":
                return self.disks[node].frozen()
            case "hung":
                return slow_syncs(self.cluster.nodes[node], 900)
            case "slow":
                return slow_syncs(self.cluster.nodes[node], 1)
            case "full":
                return self.disks[node].full()
            case _:
                return self.links[node].silent()

    def _settings_of(self, cluster: Cluster, node: int) -> Settings:
        link = self.links[node]
        clients = f"PLAINTEXT://{cluster.addresses[f'client{node}']}"
        return {
            "log.dirs": self.disks[node].path / "data",
            "listeners": f"{clients},BROKERS://127.0.0.1:{link.inner},CONTROLLER://{cluster.addresses[f'controller{node}']}",
            "advertised.listeners": f"{clients},BROKERS://127.0.0.1:{link.outer}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS",
            "controller.listener.names": "CONTROLLER",
        }


class Traffic:
    """Writes numbered records to all partitions in turn, and reads them in a group."""

    def __init__(self, cluster: Cluster, producer_settings: dict[str, Any]) -> None:
        self.sent: list[float] = []
        self.acknowledged: dict[int, float] = {}
        self.consumed: set[int] = set()

        common: dict[str, Any] = {"bootstrap.servers": cluster.bootstrap, "log_level": 2}
        self._cluster = cluster
        self._is_idempotent = producer_settings.get("enable.idempotence", True)
        self._producer = Producer({**common, "enable.idempotence": True, **producer_settings})
        self._consumer = Consumer({**common, "group.id": "readers", "auto.offset.reset": "earliest"})
        self._is_writing = True
        self._is_running = True

        self._thread = threading.Thread(target=self._run)
        self._thread.start()
        cluster.lab.callback(self._stop)
        self.until_prompt()

    def until_prompt(self) -> None:
        """Waits until new records of all partitions were promptly acknowledged, and were read."""
        first = len(self.sent)
        in_a_row = 10 * PARTITIONS

        def is_prompt(number: int) -> bool:
            return number in self.consumed and self.wait_of(number) < PROMPT_SECONDS

        def has_run() -> bool:
            return bytes([True] * in_a_row) in bytes(map(is_prompt, range(first, len(self.sent))))

        until("records flow", has_run)

    def wait_of(self, number: int) -> float:
        """How long a record has waited for its acknowledgement."""
        return self.acknowledged.get(number, time.monotonic()) - self.sent[number]

    def check(self) -> None:
        """Stops writing. Each record must be acknowledged, read by the group, and stored: once, if the producer is idempotent."""
        self._is_writing = False
        until("all is acknowledged and read", lambda: len(self.sent) == len(self.acknowledged) == len(self.consumed))

        stored = sorted(int(record["value"]) for record in self._cluster.records(TOPIC))
        assert (stored if self._is_idempotent else sorted(set(stored))) == list(range(len(self.sent)))

    def _run(self) -> None:
        self._consumer.subscribe([TOPIC])
        while self._is_running:
            if self._is_writing:
                number = len(self.sent)
                self.sent.append(time.monotonic())
                note = functools.partial(self._note_answer, number)
                self._producer.produce(TOPIC, str(number).rjust(2000), partition=number % PARTITIONS, on_delivery=note)

            for message in self._consumer.consume(1000, 0.04):
                if not message.error() and (value := message.value()):
                    self.consumed.add(int(value))
            self._producer.poll(0)
        self._consumer.close()

    def _note_answer(self, number: int, error: object, _: object) -> None:
        if not error:
            self.acknowledged[number] = time.monotonic()

    def _stop(self) -> None:
        self._is_running = False
        self._thread.join()
