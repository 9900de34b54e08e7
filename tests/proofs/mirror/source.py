"""Brokers of Apache Kafka, as the source of a mirror."""

import re

from harness.cluster import replication
from harness.lab import Lab, Process, free_port, run

from proofs.aged.aged_cluster import NEWEST, java


class Broker(Process):
    def __init__(self, lab: Lab, name: str, release: str, settings: dict[str, object]) -> None:
        command = java(release, str(lab.folder / f"{name}.log"))
        properties = lab.properties(name, settings | {"log.dirs": lab.folder / name})
        if release == NEWEST:
            run([*command, "kafka.tools.StorageTool", "format", "-t", "c291cmNlLW9mLW1pcnJvcg", "-c", properties])
        super().__init__(lab, name, [*command, "kafka.Kafka", properties])

    def is_ready(self) -> bool:
        return re.search(r"Kafka Server started|\[KafkaServer id=\d] started", self.output()) is not None


class Kafka(Broker):
    """The first broker, with `others` for further replicas. Releases before 4.0 get a ZooKeeper."""

    def __init__(self, lab: Lab, release: str, replicas: int = 1) -> None:
        self.bootstrap = f"127.0.0.1:{free_port()}"
        port = free_port()
        settings: dict[str, object] = {
            **replication(replicas),
            "broker.id": 1,
            "listeners": f"PLAINTEXT://{self.bootstrap}",
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.backoff.ms": 1000,
            "offsets.topic.num.partitions": 1,
            "share.coordinator.state.topic.min.isr": 1,
            "share.coordinator.state.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1,
            "transaction.state.log.min.isr": 1,
        }

        self.zookeeper: Process | None = None
        if release == NEWEST:
            settings |= {
                "process.roles": "broker,controller",
                "listeners": f"PLAINTEXT://{self.bootstrap},CONTROLLER://127.0.0.1:{port}",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": f"1@127.0.0.1:{port}",
            }
        else:
            own = {"dataDir": lab.folder / "zookeeper", "clientPort": port, "clientPortAddress": "127.0.0.1", "admin.enableServer": "false"}
            main = [*java(release, str(lab.folder / "zookeeper.log")), "org.apache.zookeeper.server.ZooKeeperServerMain"]
            self.zookeeper = Process(lab, "zookeeper", [*main, lab.properties("zookeeper", own)])
            settings |= {"zookeeper.connect": f"127.0.0.1:{port}", "zookeeper.connection.timeout.ms": 120_000}

        super().__init__(lab, "kafka", release, settings)

        self.others: list[Broker] = []
        for number in range(2, replicas + 1):
            other = settings | {"broker.id": number, "listeners": f"PLAINTEXT://127.0.0.1:{free_port()}"}
            if release == NEWEST:
                other["process.roles"] = "broker"
            self.others.append(Broker(lab, f"kafka{number}", release, other))

    def expired_sessions(self) -> int:
        return self.zookeeper.output().count("Expiring session") if self.zookeeper else 0

    def crash(self) -> None:
        before = self.expired_sessions()
        self.kill()
        if self.zookeeper:
            # Until then, the broker's id is taken.
            self.zookeeper.until("ends the session", lambda: self.expired_sessions() > before)
        self.start()
