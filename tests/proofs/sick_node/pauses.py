"""Measures how long records wait during incidents of one node of three, and how many are lost.

One topic has only a writer with acks=all, and another also has one with acks=1. A group reads the
records of each. The servers and the clients, librdkafka's and Java's, have their default timeouts.
"""

import argparse
import json
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness import programs
from harness.cluster import Cluster
from harness.lab import Command, Lab, Process
from harness.waiting import until

from .trial import Nodes, Traffic

# Longer than the 45 s after which a leader drops a follower at the latest.
LIMIT_SECONDS = 60
# An incident lasts at least so long, and so long after the last late record.
CALM_SECONDS = 12
PAUSE_MAX_SECONDS = 10
MIXED_TOPIC = "clicks"
SICKNESSES = ("frozen", "hung", "slow", "full", "unreachable")


class Incident(NamedTuple):
    faults: tuple[str, ...]
    is_controller: bool = False
    # Without it, the incident lasts until all writers are calm.
    seconds: int | None = None
    # A leader dies, or is silent for longer than its session.
    replaces_leader: bool = False


class Result(NamedTuple):
    """The longest pauses in seconds, the lost records with acks=1, and the repeated ones with acks=all."""

    alone: float
    beside: float
    acks_1: float
    java: float
    lost: int
    repeated: int
    lasted: float


INCIDENTS = {
    **{f"{sickness}-controller": Incident((sickness,), is_controller=True) for sickness in SICKNESSES},
    **{sickness: Incident((sickness,)) for sickness in SICKNESSES},
    "hung-without-names": Incident(("hung", "no-names")),
    "cut": Incident(("cut",), seconds=30),
    "one-link": Incident(("one-link",)),
    "refusing": Incident(("refusing",), seconds=20),
    "paused-controller": Incident(("paused",), is_controller=True, seconds=10),
    "paused": Incident(("paused",), seconds=20, replaces_leader=True),
    "killed-controller": Incident(("killed",), is_controller=True, replaces_leader=True),
    "killed": Incident(("killed",), replaces_leader=True),
    "killed-without-names": Incident(("no-names", "killed"), seconds=40, replaces_leader=True),
    "uploads": Incident(("uploads",), seconds=20),
}


def java(*arguments: str | Path) -> Command:
    return [programs.java(), "-Xmx768m", "-XX:TieredStopAtLevel=1", "-cp", f"{programs.kafka_jars()}/*", *arguments]


class Kafka(Cluster):
    READY = "Kafka Server started"

    def _serve_command(self, file: Path) -> Command:
        return java("-Dlog4j2.level=INFO", "kafka.Kafka", file)

    def _format_command(self, file: Path) -> Command:
        return java("kafka.tools.StorageTool", "format", "--config", file, "--cluster-id", self.cluster_id)


class JavaProducer:
    """Kafka's VerifiableProducer, on a topic of its own."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.milena("topic", "create", "java", "--partitions", "3", "--replication-factor", "3")

        # The tool turns retries off, unlike the library.
        settings = cluster.lab.properties("java", {"retries": 2**31 - 1})
        flags = ["--topic=java", "--throughput=20", "--repeating-keys=12", f"--command-config={settings}"]
        command = java("org.apache.kafka.tools.VerifiableProducer", "--bootstrap-server", cluster.bootstrap, *flags)
        self.process = Process(cluster.lab, "java", command)
        self.process.until("writes", lambda: len(self.answers()) > 40)

    def answers(self) -> list[dict[str, int]]:
        lines = self.process.output().split("\n")[:-1]
        return [json.loads(line) for line in lines if "producer_send_success" in line]

    def longest_gap(self, since: float) -> tuple[float, bool]:
        """The longest time in which a partition acknowledged nothing, and whether all write now."""
        last = dict.fromkeys(range(3), since)
        longest = 0.0
        for answer in self.answers():
            at = max(answer["timestamp"] / 1000, since)
            longest = max(longest, at - last[answer["partition"]])
            last[answer["partition"]] = at

        silence = time.time() - min(last.values())
        return max(longest, silence), silence < 2

    def check(self) -> None:
        self.process.kill()
        stored = [int(record["value"]) for record in self.cluster.records("java")]
        assert len(stored) == len(set(stored))
        assert {int(answer["value"]) for answer in self.answers()} <= set(stored)


def measure(kind: type[Cluster], incident: Incident) -> Result:
    with Lab() as lab:
        nodes = Nodes(lab, {}, kind)
        cluster = nodes.cluster
        nodes.create(MIXED_TOPIC)
        java_producer = JavaProducer(cluster)
        writers = [
            Traffic(cluster, {}),
            Traffic(cluster, {}, MIXED_TOPIC, "all"),
            Traffic(cluster, {"enable.idempotence": False, "acks": 1}, MIXED_TOPIC, "one"),
        ]

        node = nodes.choose(incident.is_controller)
        began = time.monotonic()
        began_on_wall = time.time()

        def is_over() -> bool:
            now = time.monotonic()
            if incident.seconds:
                return now > began + incident.seconds
            last_pause = max((end for writer in writers for _, end in writer.pauses(began)), default=began)
            _, java_writes = java_producer.longest_gap(began_on_wall)
            return (java_writes and now > last_pause + CALM_SECONDS) or now > began + LIMIT_SECONDS

        with nodes.sick(node, *incident.faults):
            until("the incident is over", is_over, pause=0.1 if incident.seconds else 1)
            ended = time.monotonic()
            java_pause, _ = java_producer.longest_gap(began_on_wall)
            longest_waits = [max(writer.wait_of(number) for number, sent in enumerate(writer.sent[:]) if sent > began) for writer in writers]

        # Kafka ends when its only disk is full.
        if cluster.nodes[node].process.poll() is not None:
            cluster.nodes[node].start()

        alone, beside, acks_1 = [writer.finish() for writer in writers]
        assert alone.lost == beside.lost == 0
        java_producer.check()

        pauses = []
        for writer, longest_wait in zip(writers, longest_waits):
            lengths = [end - max(begin, began) for begin, end in writer.pauses(began) if begin < ended]
            pauses.append(max(lengths, default=longest_wait))
        return Result(pauses[0], pauses[1], pauses[2], java_pause, acks_1.lost, alone.repeated + beside.repeated, ended - began)


def shortcomings(incident: Incident, result: Result) -> Iterator[str]:
    """What Milena promises, and has not done."""
    if result.lost and not incident.replaces_leader:
        yield "records are lost, although no leader had to be replaced unasked"
    if result.repeated:
        yield "records of an idempotent producer are stored twice"
    if incident.faults[0] in SICKNESSES and result.alone > PAUSE_MAX_SECONDS:
        yield "writers with acks=all pause for too long"
    if incident.faults[0] in ("frozen", "hung") and max(result.beside, result.acks_1) > PAUSE_MAX_SECONDS:
        yield "a hanging disk pauses writers for too long beside one with acks=1"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kafka", action="store_true", help="measure Apache Kafka instead")
    parser.add_argument("incidents", nargs="*", default=INCIDENTS, help=", ".join(INCIDENTS))
    options = parser.parse_args()

    problems = []
    for name in options.incidents:
        result = measure(Kafka if options.kafka else Cluster, INCIDENTS[name])
        print(
            f"{name}, for {result.lasted:.0f} s: acks=all pauses for {result.alone:.1f} s alone (Java {result.java:.1f} s) and for "
            f"{result.beside:.1f} s beside acks=1, which pauses for {result.acks_1:.1f} s and loses {result.lost} records; "
            f"{result.repeated} records with acks=all are repeated",
            flush=True,
        )
        if not options.kafka:
            problems += [f"{name}: {problem}" for problem in shortcomings(INCIDENTS[name], result)]
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
