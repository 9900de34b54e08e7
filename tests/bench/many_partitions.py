"""Measures one node with many partitions and a limit on its open files.

    tests/run-python tests/bench/many_partitions.py target/release/milena [--case 50000:20000]

Each case creates the partitions, writes a record to each and reads them all. Then it kills the
node with SIGKILL, starts it again, and measures how soon it serves one partition and all of them.
Last come a clean stop, another start, and the deletion of all topics. Every read is compared with
what was written: a missing record, or an error that a client would not retry, fails the run. No
time does. Needs Python's standard library, and prlimit of util-linux.
"""

import argparse
import sys
import time
from collections.abc import Callable, Iterable
from typing import NamedTuple

from harness.codec import read_batches, record_batch
from harness.lab import Lab, free_port
from harness.link import Link, errors, request
from harness.schema import Message
from harness.standalone import DefaultNode
from harness.usage import cpu_seconds, resident_mib
from harness.waiting import until
from harness.web import send
from paired import print_table
from proofs.growth.messages import create_topics, delete_topics

NOT_LEADER_OR_FOLLOWER = 6
LIMIT_SECONDS = 600
TOPIC_SIZE = 1000
IDLE_SECONDS = 5
RETRY_SECONDS = 0.005

Figures = dict[str, float]


class Case(NamedTuple):
    partitions: int
    files: int


CASES = [
    Case(1_000, 20_000),
    Case(10_000, 20_000),
    Case(50_000, 20_000),
    Case(5_000, 1_024),
]


def is_served(error: int, what: str) -> bool:
    """False for the error of a partition that is not open yet."""
    assert error in (0, NOT_LEADER_OR_FOLLOWER), f"{what} failed with error {error}"
    return error == 0


class Client(Link):
    def create(self, topic: str, partitions: int) -> None:
        assert not errors(self.exchange(create_topics([topic], partitions)))

    def delete(self, topic: str) -> None:
        assert not errors(self.exchange(delete_topics([topic])))

    def produce(self, topic: str, batches: dict[int, bytes]) -> dict[int, int]:
        """The offsets that the batches got, for the partitions that are served."""
        data = {"Name": topic, "PartitionData": [{"Index": index, "Records": batch} for index, batch in batches.items()]}
        [reply] = self.exchange(request("Produce", 3, Acks=-1, TimeoutMs=LIMIT_SECONDS * 1000, TopicData=[data]))["Responses"]
        return {each["Index"]: each["BaseOffset"] for each in reply["PartitionResponses"] if is_served(each["ErrorCode"], f"writing {topic}")}

    def fetch(self, topic: str, indexes: Iterable[int]) -> dict[int, list[Message]]:
        """The contents of all batches, for the partitions that are served."""
        wanted = {"Topic": topic, "Partitions": [{"Partition": index, "PartitionMaxBytes": 1 << 20} for index in indexes]}
        [reply] = self.exchange(request("Fetch", 4, MaxWaitMs=500, MinBytes=1, MaxBytes=50 << 20, Topics=[wanted]))["Responses"]
        served = [each for each in reply["Partitions"] if is_served(each["ErrorCode"], f"reading {topic}")]
        return {each["PartitionIndex"]: contents_of(each["Records"]) for each in served}


def contents_of(batches: list[Message]) -> list[Message]:
    """Leaves out what the broker sets."""
    return [batch | {"FirstOffset": None, "LeaderEpoch": None} for batch in batches]


class Node(DefaultNode):
    """The process under test."""

    def __init__(self, lab: Lab, binary: str, files: int) -> None:
        self.metrics_port = free_port()
        flags = [f"--set=http.listeners=metrics://127.0.0.1:{self.metrics_port}"]
        super().__init__(lab, *flags, program=["prlimit", f"--nofile={files}", binary])

    def connect(self) -> Client:
        return Client(self.port, seconds=LIMIT_SECONDS)

    def stop(self) -> None:
        self.process.terminate()
        status = self.process.wait(LIMIT_SECONDS)
        if status != 0 or not (self.data / ".kafka_cleanshutdown").exists():
            raise AssertionError(f"the stop was not clean; its status is {status}")

    def resident_kib(self) -> float:
        return float(resident_mib(self.process.pid)) * 1024

    def cpu_seconds(self) -> float:
        return float(cpu_seconds(self.process.pid))

    def scrape(self) -> bytes:
        response = send(self.metrics_port, "GET", "/metrics", {})
        assert response.status == 200, response
        return response.body


class Run:
    """One case, step by step."""

    def __init__(self, node: Node, partitions: int) -> None:
        self.node = node
        self.partitions = partitions
        self.client = node.connect()
        self.figures: Figures = {}

        # What each partition of each topic must hold.
        self.written: dict[str, list[list[Message]]] = {}
        for first in range(0, partitions, TOPIC_SIZE):
            size = min(TOPIC_SIZE, partitions - first)
            self.written[f"topic-{first // TOPIC_SIZE}"] = [[] for _ in range(size)]

    def timed(self, what: str, step: Callable[[], None]) -> None:
        """Notes the time of `step` and the node's processor time, for each partition."""
        began = time.monotonic()
        used = self.node.cpu_seconds()
        step()

        each = 1e6 / self.partitions
        self.figures[f"{what}: µs a partition"] = (time.monotonic() - began) * each
        cpu = self.node.cpu_seconds() - used
        self.figures[f"{what}: µs of CPU a partition"] = cpu * each

    def write(self, topic: str, batches: dict[int, bytes]) -> None:
        left = dict(batches)

        def attempt() -> bool:
            for index, offset in self.client.produce(topic, left).items():
                log = self.written[topic][index]
                assert offset == len(log), f"{topic}-{index}: offset {offset}, not {len(log)}"
                log += contents_of(read_batches(left.pop(index)))
            return not left

        until(f"writing {topic}", attempt, LIMIT_SECONDS, RETRY_SECONDS)

    def read(self, topic: str, indexes: Iterable[int]) -> None:
        left = set(indexes)

        def attempt() -> bool:
            for index, contents in self.client.fetch(topic, sorted(left)).items():
                assert contents == self.written[topic][index], f"{topic}-{index} does not hold what was written"
                left.remove(index)
            return not left

        until(f"reading {topic}", attempt, LIMIT_SECONDS, RETRY_SECONDS)

    def read_all(self) -> None:
        for topic, logs in self.written.items():
            self.read(topic, range(len(logs)))

    def fill(self) -> None:
        batches = {
            topic: {i: record_batch(f"{topic}-{i}".encode()) for i in range(len(logs))}
            for topic, logs in self.written.items()
        }

        def create_all() -> None:
            for topic, logs in self.written.items():
                self.client.create(topic, len(logs))

        def write_all() -> None:
            for topic, of_topic in batches.items():
                self.write(topic, of_topic)

        self.client.create("first", 1)
        empty = self.node.resident_kib()
        self.timed("create", create_all)
        self.timed("write", write_all)
        self.timed("read", self.read_all)
        grown = self.node.resident_kib() - empty
        self.figures["memory: KiB a partition"] = grown / self.partitions

        used = self.node.cpu_seconds()
        time.sleep(IDLE_SECONDS)
        idle = (self.node.cpu_seconds() - used) / IDLE_SECONDS
        self.figures["idle: % of a core"] = idle * 100

    def scrape(self) -> None:
        began = time.monotonic()
        page = self.node.scrape()
        self.figures["/metrics: ms"] = (time.monotonic() - began) * 1000
        self.figures["/metrics: KiB"] = len(page) / 1024
        assert b"kafka_server_replicamanager_partitioncount" in page, "/metrics does not count the partitions"

    def restart(self, after: str) -> None:
        # Without a request, the last partition of a topic is opened late.
        topics = list(self.written)
        to_write, to_read = topics[-1], topics[0]
        last_written = len(self.written[to_write]) - 1
        last_read = len(self.written[to_read]) - 1
        batch = record_batch(after.encode())

        began = time.monotonic()
        self.node.start()
        self.client = self.node.connect()
        self.write(to_write, {last_written: batch})
        self.figures[f"{after}: s to the first produce"] = time.monotonic() - began
        self.read(to_read, [last_read])
        self.figures[f"{after}: s to the first fetch"] = time.monotonic() - began
        self.read_all()
        self.figures[f"{after}: s until all are read"] = time.monotonic() - began
        self.figures[f"{after}: MiB in all"] = self.node.resident_kib() / 1024

    def delete_all(self) -> None:
        for topic in self.written:
            self.client.delete(topic)

    def measure(self) -> Figures:
        self.fill()
        self.scrape()

        self.node.kill()
        self.restart("after kill -9")

        began = time.monotonic()
        self.node.stop()
        took = time.monotonic() - began
        self.figures["stop: µs a partition"] = took * 1e6 / self.partitions
        self.restart("after a stop")

        self.timed("delete", self.delete_all)
        return self.figures


def case_of(text: str) -> Case:
    partitions, files = text.split(":")
    return Case(int(partitions), int(files))


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("milena", metavar="BINARY")
    parser.add_argument(
        "--case",
        type=case_of,
        action="append",
        metavar="PARTITIONS:FILES",
        help="may be given several times; the default is four cases",
    )
    options = parser.parse_args()

    results = {}
    for case in options.case or CASES:
        name = f"{case.partitions:,} ({case.files:,})"
        print(f"measuring {name}", file=sys.stderr)
        with Lab() as lab:
            results[name] = Run(Node(lab, options.milena, case.files), case.partitions).measure()

    print_table(results)


if __name__ == "__main__":
    main()
