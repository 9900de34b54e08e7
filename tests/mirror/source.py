"""One broker of Apache Kafka, as the source of a mirror."""

from aged_cluster import NEWEST, java
from harness.lab import Lab, Process, free_port, run


class Kafka(Process):
    """Releases before 4.0 get a ZooKeeper."""

    def __init__(self, lab: Lab, release: str) -> None:
        self.bootstrap = f"127.0.0.1:{free_port()}"
        port = free_port()
        command = java(release, str(lab.folder / "kafka.log"))
        settings: dict[str, object] = {
            "broker.id": 1,
            "log.dirs": lab.folder / "kafka",
            "listeners": f"PLAINTEXT://{self.bootstrap}",
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.backoff.ms": 1000,
            "offsets.topic.num.partitions": 1,
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.num.partitions": 1,
            "transaction.state.log.replication.factor": 1,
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
            run([*command, "kafka.tools.StorageTool", "format", "-t", "c291cmNlLW9mLW1pcnJvcg", "-c", lab.properties("kafka", settings)])
        else:
            own = {"dataDir": lab.folder / "zookeeper", "clientPort": port, "clientPortAddress": "127.0.0.1", "admin.enableServer": "false"}
            main = [*java(release, str(lab.folder / "zookeeper.log")), "org.apache.zookeeper.server.ZooKeeperServerMain"]
            self.zookeeper = Process(lab, "zookeeper", [*main, lab.properties("zookeeper", own)])
            settings |= {"zookeeper.connect": f"127.0.0.1:{port}", "zookeeper.connection.timeout.ms": 120_000}

        super().__init__(lab, "kafka", [*command, "kafka.Kafka", lab.properties("kafka", settings)])

    def is_ready(self) -> bool:
        return any(text in self.output() for text in ("Kafka Server started", "[KafkaServer id=1] started"))

    def crash(self) -> None:
        self.kill()
        if self.zookeeper:
            # Until then, the broker's id is taken.
            self.zookeeper.until_printed("Expiring session")
        self.start()
