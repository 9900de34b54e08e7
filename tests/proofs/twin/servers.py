"""One node of either server, with equal settings under which no timer fires during a history."""

import contextlib
from abc import ABC, abstractmethod
from pathlib import Path

from harness import programs
from harness.cluster import Cluster
from harness.lab import Command, Lab, Settings, free_port
from harness.link import Link, Request, errors, request

KAFKA_VERSION = "4.4.0"
# Clients without a login may do anything. The guest has only what ACLs allow.
GUEST = "guest"
# A timeout that no history reaches.
LONG_MS = 600_000

SECURITY_SETTINGS = {
    "controller.listener.names": "CONTROLLER",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": (
        f'org.apache.kafka.common.security.plain.PlainLoginModule required user_{GUEST}="{GUEST}";'
    ),
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
}
SETTINGS = {
    "auto.create.topics.enable": "false",
    "log.index.size.max.bytes": 4096,
    "log.segment.delete.delay.ms": 1000,
    "offsets.topic.num.partitions": 1,
    "offsets.retention.check.interval.ms": 86_400_000,
    "transaction.state.log.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "offset.metadata.max.bytes": 8,
    "group.min.session.timeout.ms": 6000,
    "group.consumer.assignors": "range,uniform",
    "group.consumer.assignment.interval.ms": 0,
    "group.share.assignment.interval.ms": 0,
    "group.streams.assignment.interval.ms": 0,
    "group.streams.initial.rebalance.delay.ms": 0,
    "group.share.min.record.lock.duration.ms": 1000,
    "max.incremental.fetch.session.cache.slots": 100_000,
}

# With one thread for each stage, an answer shows that Kafka has dealt with earlier requests.
KAFKA_SETTINGS = {
    "num.network.threads": 1,
    "num.io.threads": 1,
    "group.coordinator.threads": 1,
    "group.coordinator.append.linger.ms": 0,
    "share.coordinator.append.linger.ms": 0,
    "controller.quorum.append.linger.ms": 0,
    "group.consumer.assignor.offload.enable": "false",
    "group.share.assignor.offload.enable": "false",
    "group.streams.assignor.offload.enable": "false",
    "log.cleaner.dedupe.buffer.size": 4_000_000,
    "log.cleaner.backoff.ms": 86_400_000,
    # It must outlast a busy machine, but a killed Kafka waits this long for its own old session.
    "broker.session.timeout.ms": 30_000,
}


class Server(ABC):
    """What a history is played on."""

    is_milena = True
    # Whether several histories can run at a time.
    is_shared = True

    @abstractmethod
    def connect(self, as_guest: bool = False) -> Link: ...

    @abstractmethod
    def crash(self) -> None: ...

    def gather(self) -> None:
        """Lets the node to which clients connect lead all partitions. A single node always does."""

    def move_on(self, group: str) -> bool:
        """Lets another node take over, if there is one and `group` allows it. Then clients must connect again."""
        return False

    def _finds_coordinators(self) -> bool:
        """Whether groups, transactions and share state have coordinators."""
        keys = enumerate(["g", "x", "g:AAAAAAAAAAAAAAAAAAAATQ:0"])
        return self._answers(*(request("FindCoordinator", KeyType=kind, CoordinatorKeys=[key]) for kind, key in keys))

    def _coordinates(self) -> bool:
        return self._finds_coordinators() and self._answers(
            request("InitProducerId", TransactionalId="x", TransactionTimeoutMs=LONG_MS),
            request("DescribeGroups", 5, Groups=["g"]),
        )

    def _answers(self, *probes: Request) -> bool:
        try:
            with contextlib.closing(self.connect()) as link:
                return not any(errors(link.exchange(probe)) for probe in probes)
        except OSError:
            return False


class Node(Cluster, Server):
    """Milena."""

    def __init__(self, lab: Lab, settings: Settings | None = None) -> None:
        self.guest_port = free_port()
        settings = {**SECURITY_SETTINGS, **SETTINGS, **(settings or {})}
        super().__init__(lab, settings=settings, settings_of=lambda *_: self._listeners())
        self.port = int(self.bootstrap.rpartition(":")[2])
        self.nodes[1].until("coordinates", self._coordinates)

    def connect(self, as_guest: bool = False) -> Link:
        if not as_guest:
            return Link(self.port)

        link = Link(self.guest_port)
        link.log_in(GUEST)
        return link

    def crash(self) -> None:
        self.nodes[1].kill()
        self.nodes[1].start()
        self.nodes[1].until("coordinates", self._coordinates)

    def _listeners(self) -> Settings:
        return {
            "listeners": f"PLAINTEXT://{self.bootstrap},CONTROLLER://{self.addresses['controller1']},"
            f"SASL_PLAINTEXT://127.0.0.1:{self.guest_port}"
        }


class Kafka(Node):
    is_milena = False
    # It logs only errors.
    READY = ""

    def __init__(self, lab: Lab) -> None:
        jars = programs.kafka_jars(KAFKA_VERSION)
        self.java = [programs.java(), "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}/*"]
        super().__init__(lab, KAFKA_SETTINGS)

    def _serve_command(self, file: Path) -> Command:
        return [*self.java, "kafka.Kafka", file]

    def _format_command(self, file: Path) -> Command:
        return [*self.java, "kafka.tools.StorageTool", "format", "--config", file, "--cluster-id", self.cluster_id]
