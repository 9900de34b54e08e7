"""The processes of one cluster, in any release of Kafka or in Milena, and what clients see of it."""

import os
import signal
import subprocess
from pathlib import Path

from harness import programs
from harness.lab import Lab, Process, run

HERE = Path(__file__).resolve().parent
PEER = HERE.parents[1] / "harness/peer-kafka"
CACHE = Path(os.environ.get("PEER_KAFKA_CACHE", Path.home() / ".cache/peer-kafka"))

OLDEST = "2.8.2"
BRIDGE = "3.9.1"
NEWEST = "4.3.1"
MILENA = "milena"

ZOOKEEPER_PORT = 24810
CONTROLLER = "127.0.0.1:24811"
BROKER = "127.0.0.1:24812"
SECOND_BROKER = "127.0.0.1:24813"

TOPICS = ["compacted", "mixed", "payments", "trimmed", "v0", "v1"]

Settings = dict[str, str]

ANY_BROKER: Settings = {
    "broker.id": "1",
    "log.dirs": "broker",
    "listeners": f"PLAINTEXT://{BROKER}",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "super.users": "User:ANONYMOUS",
    "log.retention.ms": "-1",
    "log.index.size.max.bytes": "4096",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.retention.minutes": "50000000",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    # The cleaner of Kafka 4 would rewrite the old formats, which are what this cluster is for.
    "log.cleaner.enable": "false",
}
QUORUM: Settings = {"controller.quorum.voters": f"100@{CONTROLLER}", "controller.listener.names": "CONTROLLER"}
KRAFT: Settings = QUORUM | {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
KRAFT_BROKER = ANY_BROKER | KRAFT | {"process.roles": "broker", "node.id": "1"}
KRAFT_CONTROLLER = KRAFT | {
    "process.roles": "controller",
    "node.id": "100",
    "log.dirs": "controller",
    "listeners": f"CONTROLLER://{CONTROLLER}",
    "metadata.max.idle.interval.ms": "0",
}


def jars(release: str) -> str:
    """The class path of a release. Missing jars are downloaded."""
    if release == NEWEST:
        return f"{programs.kafka_jars(release)}/*"

    folder = CACHE / release / "libs-zookeeper"
    if not (folder / ".whole").exists():
        options = [f"-Dkafka.version={release}", f"-DoutputDirectory={folder}", "-DincludeScope=runtime"]
        subprocess.check_call(["mvn", "-B", "-q", "-f", str(HERE / "pom.xml"), "dependency:copy-dependencies", *options])
        (folder / ".whole").touch()
    return f"{folder}/*"


def java(release: str, log: str) -> list[str]:
    logging = f"-Dlog4j.configuration=file:{HERE}/log4j.properties"
    if release == NEWEST:
        logging = f"-Dlog4j2.configurationFile={PEER}/log4j2.properties"
    small = ["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
    return ["java", *small, logging, f"-Dpeer.log={log}", "-cp", f"{jars(release)}:."]


class AgedLab(Lab):
    """Each process has a name, and NAME.properties and NAME.log in the folder."""

    def __init__(self) -> None:
        super().__init__()
        self.processes: dict[str, Process] = {}
        self.run("javac", "-cp", jars(BRIDGE), "-d", ".", str(HERE / "Clients.java"))

    def run(self, *command: str | Path) -> str:
        return run(command, cwd=self.folder)

    def start(self, name: str, release: str, settings: Settings, main: str = "kafka.Kafka") -> None:
        if release == MILENA:
            command = [programs.milena(), "serve", "--set=http.listeners=", "--config"]
        else:
            command = [*java(release, f"{name}.log"), main]
        self.processes[name] = Process(self, name, [*command, self.properties(name, settings)], cwd=self.folder)

    def wait_for(self, name: str, text: str) -> None:
        self.processes[name].until_printed(text)

    def stop(self, *names: str) -> None:
        for name in names:
            self.processes[name].kill(signal.SIGTERM)

    def cluster_id(self) -> str:
        return (self.folder / "broker/meta.properties").read_text().split("cluster.id=")[1].split()[0]

    def clients(self, step: str) -> str:
        print(f"clients: {step}", flush=True)
        return self.run(*java(BRIDGE, "clients.log"), "Clients", step, BROKER)

    def records(self, topic: str) -> str:
        """Partition, offset, key, value and headers of each committed record."""
        return self.run("kcat", "-b", BROKER, "-C", "-t", topic, "-o", "beginning", "-e", "-q", "-f", "%p %o %k %s %h\n")
