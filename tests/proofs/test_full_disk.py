"""Tests a node on a small file system that becomes full and then has space again.

Needs root and kcat. The file system is ext4 on a loop device. The steps:

1. When the disk is full, producers get KAFKA_STORAGE_ERROR, and the process keeps running.
2. When other files have used the last bytes, too, consumers can read all acknowledged records, `topic list` works, and
   `topic create` either fails with a clear message or works, with the reserved space.
3. When a file is deleted, producers can write again within a minute, without a restart.
4. All acknowledged records are at their offsets, then and after the node was killed and restarted.
5. A node that starts on a full disk serves its records.
"""

import contextlib
import signal
import subprocess
import time

import pytest
from harness import programs
from harness.standalone import DefaultNode
from harness.waiting import until
from harness.link import Link, produce_request

from proofs.sick_node.faults import Disk

pytestmark = pytest.mark.section("full-disk")

TOPIC, PARTITIONS = "orders", 3
STORAGE_ERROR = 56
RECOVERY_SECONDS = 60
TOPICS_ON_A_FULL_DISK = 10


def run(*command, **options):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options)


class Node(DefaultNode):
    def connect(self):
        """Waits until each partition has its leader."""
        listing = ["kcat", "-L", "-b", self.address, "-t", TOPIC]
        until("the leaders", lambda: run(*listing).stdout.count(b", leader 1,") == PARTITIONS)
        return Link(self.port)

    def alive(self):
        return self.process.poll() is None

    def milena(self, *arguments):
        return run(programs.milena(), *arguments, "--bootstrap", self.address, timeout=60)


def produce(connection, partition, value):
    """Produces a record with acks=all and returns (error code, offset)."""
    [reply] = connection.exchange(produce_request(value, TOPIC, partition))["Responses"][0]["PartitionResponses"]
    return reply["ErrorCode"], reply["BaseOffset"]


def fill(path):
    """Fills the remaining space with a file, to the last block."""
    with path.open("ab", buffering=0) as file:
        for piece in (1 << 20, 4096, 1):
            with contextlib.suppress(OSError):
                while True:
                    file.write(b"x" * piece)


class Ledger:
    """The acknowledged records: partition → {offset: number of the record}."""

    def __init__(self):
        self.acknowledged = [{} for _ in range(PARTITIONS)]
        self.sent = 0

    def value(self, number):
        return f"{number:012d}".encode() + b"." * 16_000

    def send(self, connection, partition):
        self.sent += 1
        error, offset = produce(connection, partition, self.value(self.sent))
        if error == 0:
            self.acknowledged[partition][offset] = self.sent
        return error

    def total(self):
        return sum(map(len, self.acknowledged))

    def holds(self, node):
        """Whether kcat reads every acknowledged record at its offset."""
        for partition, expected in enumerate(self.acknowledged):
            read = run("kcat", "-b", node.address, "-C", "-q", "-t", TOPIC, "-p", str(partition), "-o", "beginning",
                       "-e", "-f", "%o %s\n", timeout=120)
            seen = {}
            for line in read.stdout.decode(errors="replace").splitlines():
                offset, _, value = line.partition(" ")
                if offset.isdigit():
                    seen[int(offset)] = value
            for offset, number in expected.items():
                if seen.get(offset, "").encode() != self.value(number):
                    print(f"partition {partition}, offset {offset}: record {number} was acknowledged, but "
                          f"{seen.get(offset, 'nothing')[:12]} is read; {len(seen)} records in total")
                    return False
        return True


def until_refused(connection, ledger):
    """Produces until the disk is full, and returns the error of each partition."""
    errors = {}
    while len(errors) < PARTITIONS:
        for partition in range(PARTITIONS):
            if partition not in errors:
                error = ledger.send(connection, partition)
                if error:
                    errors[partition] = error
    return errors


def test_the_node_outlasts_a_full_disk(lab):
    programs.kcat()
    disk = Disk(lab, "disk", "64M").path
    (disk / "ballast").write_bytes(b"x" * (16 << 20))
    node, ledger = Node(lab, data=disk / "data"), Ledger()
    node.milena("topic", "create", TOPIC, "--partitions", str(PARTITIONS)).check_returncode()
    connection = node.connect()

    errors = until_refused(connection, ledger)
    assert ledger.total() > 100, f"{ledger.total()} records were acknowledged before the disk was full"
    assert set(errors.values()) == {STORAGE_ERROR}, "the producers got KAFKA_STORAGE_ERROR"
    assert node.alive(), "the node is running"
    fill(disk / "others")
    assert all(ledger.send(connection, partition) == STORAGE_ERROR for partition in range(PARTITIONS)), "without free bytes, producers get KAFKA_STORAGE_ERROR"
    assert ledger.holds(node), "consumers read all acknowledged records from the full disk"
    listed = node.milena("topic", "list")
    assert listed.returncode == 0 and TOPIC.encode() in listed.stdout, "`topic list` works"
    # enough topics that the metadata log needs a new block
    for number in range(TOPICS_ON_A_FULL_DISK):
        made = node.milena("topic", "create", f"payments-{number}", "--partitions", "50")
        print(f"    `topic create` on the full disk: {made.stdout.decode().strip()}", flush=True)
        if made.returncode != 0:
            break
    assert node.alive(), "the node is running after topics were created"
    time.sleep(5)
    assert node.alive(), "the node is running although its metadata log needs space"

    (disk / "ballast").unlink()
    began = time.monotonic()
    waiting = set(range(PARTITIONS))
    while waiting and time.monotonic() < began + RECOVERY_SECONDS:
        connection = connection if node.alive() else node.connect()
        waiting = {partition for partition in waiting if ledger.send(connection, partition) != 0}
        time.sleep(0.2)
    assert not waiting, f"every partition accepts records again, {time.monotonic() - began:.1f} s after space was freed"
    made = node.milena("topic", "create", "invoices", "--partitions", "1")
    assert made.returncode == 0, "a topic can be created again"
    assert ledger.holds(node), "no acknowledged record is missing"

    node.kill(signal.SIGKILL)
    node.start()
    connection = node.connect()
    assert ledger.holds(node), "no acknowledged record is missing after the node was killed"

    # the space that is freed at the end must be more than the reserve, which the start uses up
    (disk / "ballast").write_bytes(b"x" * (4 << 20))
    until_refused(connection, ledger)
    fill(disk / "others")
    node.kill(signal.SIGKILL)
    node.start()
    connection = node.connect()
    assert node.alive() and ledger.holds(node), "a node that starts on the full disk serves its records"
    (disk / "others").unlink()
    (disk / "ballast").unlink()
    deadline = time.monotonic() + RECOVERY_SECONDS
    while any(ledger.send(connection, partition) for partition in range(PARTITIONS)) and time.monotonic() < deadline:
        time.sleep(0.2)
    assert time.monotonic() < deadline, "it accepts records again when there is space"
    assert ledger.holds(node), f"all {ledger.total()} acknowledged records are at their offsets"
    node.kill(signal.SIGTERM)
    assert node.process.returncode == 0, "it stops cleanly"
