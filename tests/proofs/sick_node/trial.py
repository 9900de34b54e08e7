"""Three nodes that can fall sick, and librdkafka's producer and group consumer on them."""

import contextlib
import functools
import json
import threading
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from confluent_kafka import Consumer, Producer
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port
from harness.waiting import until

from .faults import Disk, Link, Names, cut_off_uploads, killed, paused, slow_syncs

IDS = (1, 2, 3)
TOPIC = "orders"
PARTITIONS = 3
# A node lets requests of up to 4 KiB pass even when its memory for them is used up.
RECORD_BYTES = 5000
# A slow disk takes longer than this for one sync.
PROMPT_SECONDS = 0.9


class Nodes:
    """Each node has a disk of its own, and its names lead it to each broker over a link of its own."""

    def __init__(self, lab: Lab, settings: Settings, kind: type[Cluster] = Cluster) -> None:
        self.disks = {node: Disk(lab, f"disk{node}") for node in IDS}
        self.ports = {node: free_port() for node in IDS}
        self.metrics = {node: f"127.0.0.1:{free_port()}" for node in IDS}
        self.links = {(source, target): Link(lab, f"127.0.{source}.{target}", self.ports[target]) for source in IDS for target in IDS}
        self.names = {node: Names(lab, f"node{node}", {f"node{other}.test": self.links[node, other].address for other in IDS}) for node in IDS}

        settings = {"min.insync.replicas": 2, **settings}
        self.cluster = kind(lab, 3, settings=settings, settings_of=self._settings_of, wrapper_of=lambda node: self.names[node].wrapper())
        self.create(TOPIC)

    def create(self, topic: str) -> None:
        self.cluster.milena("topic", "create", topic, "--partitions", str(PARTITIONS), "--replication-factor", "3")

    def choose(self, is_controller: bool) -> int:
        """The active controller, or another node."""
        active = int(json.loads(self.cluster.milena("cluster", "status", "--json"))["leader"])
        return active if is_controller else active % 3 + 1

    @contextlib.contextmanager
    def sick(self, node: int, *faults: str) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for fault in faults:
                for part in self._parts_of(node, fault):
                    stack.enter_context(part)
            yield

    def _parts_of(self, node: int, fault: str) -> list[contextlib.AbstractContextManager[None]]:
        process = self.cluster.nodes[node]
        inward = [self.links[other, node] for other in IDS if other != node]
        outward = [self.links[node, other] for other in IDS if other != node]
        match fault:
            case "frozen":
                return [self.disks[node].frozen()]
            case "hung":
                return [slow_syncs(process, 900)]
            case "slow":
                return [slow_syncs(process, 1)]
            case "full":
                return [self.disks[node].full()]
            case "unreachable":
                return [link.silent() for link in inward]
            case "cut":
                return [link.silent() for link in inward + outward]
            case "one-link":
                return [inward[0].silent(), outward[0].silent()]
            case "refusing":
                return [link.refusing() for link in inward]
            case "no-names":
                return [names.gone() for names in self.names.values()]
            case "uploads":
                return [cut_off_uploads(self.cluster.addresses[f"client{node}"], 270)]
            case "paused":
                return [paused(process)]
            case "killed":
                return [*(link.refusing() for link in inward), killed(process)]
        raise ValueError(fault)

    def _settings_of(self, cluster: Cluster, node: int) -> Settings:
        port = self.ports[node]
        clients = f"PLAINTEXT://{cluster.addresses[f'client{node}']}"
        return {
            "log.dirs": self.disks[node].path / "data",
            "listeners": f"{clients},BROKERS://127.0.0.1:{port},CONTROLLER://{cluster.addresses[f'controller{node}']}",
            "advertised.listeners": f"{clients},BROKERS://node{node}.test:{port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "http.listeners": f"metrics://{self.metrics[node]}",
            "inter.broker.listener.name": "BROKERS",
            "controller.listener.names": "CONTROLLER",
        }


class Harm(NamedTuple):
    """The acknowledged records that a topic lacks, and those of an idempotent producer that it has twice."""

    lost: int
    repeated: int


class Traffic:
    """Writes numbered records to all partitions in turn, and reads them in a group. Their key is `name`."""

    def __init__(self, cluster: Cluster, producer_settings: dict[str, Any], topic: str = TOPIC, name: str = "writer") -> None:
        self.sent: list[float] = []
        self.acknowledged: dict[int, float] = {}
        self.consumed: set[int] = set()

        common: dict[str, Any] = {"bootstrap.servers": cluster.bootstrap, "log_level": 2}
        self._cluster = cluster
        self._topic = topic
        self._name = name
        self._is_idempotent = producer_settings.get("enable.idempotence", True)
        self._producer = Producer({**common, "enable.idempotence": True, **producer_settings})
        self._consumer = Consumer({**common, "group.id": f"readers-of-{name}", "auto.offset.reset": "earliest"})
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

    def pauses(self, since: float) -> list[tuple[float, float]]:
        """From when to when some record was waiting whose acknowledgement came late."""
        pauses: list[tuple[float, float]] = []
        for number, sent in enumerate(self.sent[:]):
            wait = self.wait_of(number)
            if sent + wait < since or wait < PROMPT_SECONDS:
                continue
            begin, end = pauses.pop() if pauses and sent <= pauses[-1][1] else (sent, sent)
            pauses.append((begin, max(end, sent + wait)))
        return pauses

    def finish(self) -> Harm:
        """Stops writing. Each record must be acknowledged, and the group must read all that the topic has."""
        self.until_prompt()
        self._is_writing = False
        until("all is acknowledged", lambda: len(self.sent) == len(self.acknowledged))
        last = range(len(self.sent) - PARTITIONS, len(self.sent))
        until("the last records are read", lambda: self.consumed.issuperset(last))

        stored = [int(record["value"]) for record in self._cluster.records(self._topic) if record["key"] == self._name]
        assert self.consumed == set(stored)
        repeated = len(stored) - len(self.consumed) if self._is_idempotent else 0
        return Harm(len(self.sent) - len(self.consumed), repeated)

    def check(self) -> None:
        """As `finish`, which must find no harm."""
        assert self.finish() == Harm(lost=0, repeated=0)

    def _run(self) -> None:
        self._consumer.subscribe([self._topic])
        while self._is_running:
            if self._is_writing:
                number = len(self.sent)
                self.sent.append(time.monotonic())
                note = functools.partial(self._note_answer, number)
                self._producer.produce(self._topic, str(number).rjust(RECORD_BYTES), self._name, partition=number % PARTITIONS, on_delivery=note)

            for message in self._consumer.consume(1000, 0.04):
                if not message.error() and message.key() == self._name.encode() and (value := message.value()):
                    self.consumed.add(int(value))
            self._producer.poll(0)
        self._consumer.close()

    def _note_answer(self, number: int, error: object, _: object) -> None:
        if not error:
            self.acknowledged[number] = time.monotonic()

    def _stop(self) -> None:
        self._is_running = False
        self._thread.join()
