"""Measures how long records wait while one node of three is sick, and checks that none is lost.

The servers and two producers, librdkafka's and Java's, have their default timeouts.
"""

import argparse
import json
import time
from pathlib import Path

from harness import programs
from harness.cluster import Cluster
from harness.lab import Command, Lab, Process

from .trial import PROMPT_SECONDS, SICKNESSES, Nodes, Traffic

# Longer than the 45 s after which a leader drops a follower at the latest.
LIMIT_SECONDS = 60
# A sickness lasts at least so long, and so long after the last late record.
CALM_SECONDS = 12


def java(*arguments: str | Path) -> Command:
    return [programs.java(), "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", f"{programs.kafka_jars()}/*", *arguments]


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


def measure(kind: type[Cluster], sickness: str, is_controller: bool) -> str:
    with Lab() as lab:
        nodes = Nodes(lab, {}, kind)
        java_producer = JavaProducer(nodes.cluster)
        traffic = Traffic(nodes.cluster, {})

        with nodes.sick(nodes.choose(is_controller), sickness):
            began = time.time()
            first = len(traffic.sent)
            while True:
                time.sleep(1)
                late = [number for number in range(first, len(traffic.sent)) if traffic.wait_of(number) > PROMPT_SECONDS]
                pause = max((traffic.sent[number] + traffic.wait_of(number) - traffic.sent[late[0]] for number in late), default=0)
                java_pause, java_writes = java_producer.longest_gap(began)

                lasted = time.time() - began
                if (java_writes and lasted > pause + CALM_SECONDS) or lasted > LIMIT_SECONDS:
                    break

        traffic.check()
        java_producer.check()
        return f"librdkafka {pause:.1f} s, Java {java_pause:.1f} s, of {lasted:.0f} s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kafka", action="store_true", help="measure Apache Kafka instead")
    parser.add_argument("sicknesses", nargs="*", default=SICKNESSES, help=", ".join(SICKNESSES))
    options = parser.parse_args()

    for sickness in options.sicknesses:
        assert sickness in SICKNESSES
        for where, is_controller in (("the active controller", True), ("another node", False)):
            result = measure(Kafka if options.kafka else Cluster, sickness, is_controller)
            print(f"{sickness}, on {where}: {result}", flush=True)


if __name__ == "__main__":
    main()
