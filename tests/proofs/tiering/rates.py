"""How fast readers catch up from MinIO and in how much memory, and what tiering costs producers.

Usage: rates.py MILENA [reads] [writes]. It needs 10 GB of free disk, and 4 GB in /dev/shm.

The readers here only count bytes and follow the offsets of batches. So they cost as little as the
plain downloads that they are compared with.
"""

import contextlib
import http.client
import json
import os
import socket
import statistics
import struct
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple

from harness.link import framed, request

from proofs.tiering.stores import (
    BUCKET,
    Minio,
    Process,
    Settings,
    TieredLab,
    cpu_seconds,
    sign,
    until,
)

MIB = 1 << 20
# Single rounds differ by a fifth on a virtual machine.
ROUNDS = 9
# A consumer's default for each partition.
FETCH_BYTES = MIB
# Far more than the cache, so that every round downloads all of it again.
TOPIC_MEGABYTES = 1000
MEMORY_MAX = 100 * MIB
WRITE_ROUNDS = 25
WRITE_PARTITIONS = 2
WRITE_SECONDS = 3
# As `remote.log.manager.task.interval.ms` of the nodes.
COPY_INTERVAL = 0.5
# Over https no upload is hashed, and here none is either.
SETTINGS: Settings = {"milena.remote.storage.option.aws_unsigned_payload": "true"}

Verdicts = list[tuple[bool, str]]


def memory(process: Process, field: str) -> int:
    lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith(f"{field}:"))


def bench(lab: TieredLab, topic: str, *options: str) -> float:
    """Writes into `topic`, and returns the bytes a second."""
    common = ["--existing", "--topic", topic, "--warm-up=0", "--read-back=after", "--check-last=1000000", "--json"]
    return float(json.loads(lab.milena("bench", *common, *options))["bytes_per_second"])


def fetch_request(topic: str, partition: int, offset: int) -> bytes:
    wanted = {"Topic": topic, "Partitions": [{"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": FETCH_BYTES}]}
    return framed(request("Fetch", 4, MaxWaitMs=500, MinBytes=1, MaxBytes=50 * MIB, Topics=[wanted]), "")


def consume(address: str, topic: str, partition: int, end: int) -> int:
    """Reads a partition up to `end`, and returns the bytes of its batches."""
    host, port = address.split(":")
    response = memoryview(bytearray(2 * FETCH_BYTES))
    error_at = 22 + len(topic)
    records_at = error_at + 26
    offset = 0
    total = 0

    with socket.create_connection((host, int(port))) as connection:
        while offset < end:
            connection.sendall(fetch_request(topic, partition, offset))
            (size,) = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))
            received = connection.recv_into(response, size, socket.MSG_WAITALL)
            (error,) = struct.unpack_from(">h", response, error_at)
            if error or received != size:
                raise AssertionError(f"a fetch of {topic}-{partition} at {offset} has error {error}")

            # The beginning of one more batch may follow the complete ones.
            position = records_at
            while position + struct.calcsize(">qi11xi") <= size:
                base, length, last_delta = struct.unpack_from(">qi11xi", response, position)
                if position + 12 + length > size:
                    break
                assert base == offset, f"{topic}-{partition} has offset {base} in the place of {offset}"
                offset += last_delta + 1
                position += 12 + length
            total += position - records_at
    return total


def download(minio: Minio, keys: list[str]) -> int:
    """Downloads whole objects one after another, and returns their bytes."""
    buffer = bytearray(FETCH_BYTES)
    total = 0
    with contextlib.closing(http.client.HTTPConnection(minio.address)) as connection:
        for key in keys:
            path = urllib.parse.quote(f"/{BUCKET}/{key}")
            connection.request("GET", path, headers=sign("GET", minio.address, path, ""))
            response = connection.getresponse()
            while count := response.readinto(buffer):
                total += count
    return total


def run_together(jobs: list[Callable[[], int]]) -> tuple[int, float]:
    """The bytes of all jobs, and their rate."""
    began = time.monotonic()
    with ThreadPoolExecutor(len(jobs)) as pool:
        total = sum(pool.map(lambda job: job(), jobs))
    return total, total / (time.monotonic() - began)


def fill(lab: TieredLab, topic: str, partitions: int) -> list[int]:
    """Creates a topic whose records are all in the store, and returns its end offsets."""
    lab.create_tiered(topic, partitions, 1, {"segment.bytes": 128 * MIB})
    while lab.bytes_on_disk(1, topic) < TOPIC_MEGABYTES * 10**6:
        bench(lab, topic, "--duration=1s", "--record-size=1000", "--batch-size=65536")

    lab.milena("topic", "alter", topic, "--set=local.retention.ms=1")
    until("the records leave the disk", lambda: lab.bytes_on_disk(1, topic) == 0, 300)
    return [end or 0 for end in lab.offsets(topic, "local_start")]


def reads(lab: TieredLab, minio: Minio, readers: int) -> Verdicts:
    topic = f"read{readers}"
    ends = fill(lab, topic, readers)
    keys = [key for key in minio.objects() if f"/{topic}-" in key and key.endswith(".log")]

    downloads: list[Callable[[], int]] = []
    consumers: list[Callable[[], int]] = []
    for partition, end in enumerate(ends):
        downloads.append(partial(download, minio, [key for key in keys if f"/{partition}/" in key]))
        consumers.append(partial(consume, lab.bootstrap, topic, partition, end))

    # A new process, whose peak of memory comes from the reads alone.
    lab.restart(1)
    until("the partitions have leaders", lambda: lab.offsets(topic, "local_start") == list(ends))
    node = lab.nodes[1]
    memory_before = memory(node, "VmRSS")

    ratios = []
    served = 0
    for _ in range(ROUNDS):
        stored, plain = run_together(downloads)
        cpu_before = cpu_seconds(node.pid)
        consumed, tiered = run_together(consumers)
        assert consumed == stored, f"the readers got {consumed} of {stored} bytes"

        cpu = (cpu_seconds(node.pid) - cpu_before) / consumed * 1e9
        print(f"plain {plain / 1e6:.0f} MB/s, tiered {tiered / 1e6:.0f} MB/s at {cpu:.2f} CPU s/GB", flush=True)
        ratios.append(tiered / plain)
        served += consumed

    ratio = statistics.median(ratios)
    growth = memory(node, "VmHWM") - memory_before
    downloaded = lab.metric(1, "milena_remote_downloaded_bytes_total") / served
    lab.milena("topic", "delete", topic)
    return [
        (ratio >= 0.5, f"{readers} at a time, readers get {ratio:.0%} of the rate of plain downloads"),
        (growth <= MEMORY_MAX, f"the node grows by {growth / MIB:.0f} MiB, from {memory_before / MIB:.0f} MiB"),
        (downloaded <= 1.1, f"it downloads {downloaded:.2f} bytes for each that it serves"),
    ]


def put_file(minio: Minio, key: str, file: Path) -> None:
    """Uploads with sendfile(2), so that nearly all the work is the store's."""
    path = f"/{BUCKET}/{key}"
    headers = sign("PUT", minio.address, path, "") | {"content-length": str(file.stat().st_size)}
    with contextlib.closing(http.client.HTTPConnection(minio.address)) as connection, file.open("rb") as content:
        connection.request("PUT", path, headers=headers)
        connection.sock.sendfile(content)
        if (status := connection.getresponse().status) != 200:
            raise AssertionError(f"PUT {path}: {status}")


@contextlib.contextmanager
def copied_from_outside(lab: TieredLab, minio: Minio, topic: str) -> Iterator[None]:
    """Gives the store the work that it would have if `topic` were tiered."""
    stop = threading.Event()
    keys: set[str] = set()

    def copy(partition: int) -> None:
        while not stop.wait(COPY_INTERVAL):
            closed = sorted(lab.folder.glob(f"*/{topic}-{partition}/*.log"))[:-1]
            for segment in closed:
                key = f"outside/{topic}-{partition}/{segment.name}"
                if key not in keys:
                    put_file(minio, key, segment)
                    keys.add(key)

    with ThreadPoolExecutor(WRITE_PARTITIONS) as pool:
        copiers = [pool.submit(copy, partition) for partition in range(WRITE_PARTITIONS)]
        try:
            yield
        finally:
            stop.set()

    for copier in copiers:
        copier.result()
    for key in keys:
        minio.request("DELETE", key)


class Written(NamedTuple):
    rate: float
    # The share of the machine that the store and this script have used.
    foreign_share: float
    # The share of the log that has reached the store.
    copied: float

    def own_rate(self) -> float:
        return self.rate / (1 - self.foreign_share)


def write(lab: TieredLab, minio: Minio, topic: str, is_tiered: bool) -> Written:
    """Runs `milena bench`. The store shares the cores, so it gets the segments in both cases."""
    settings: Settings = {"remote.storage.enable": str(is_tiered).lower(), "segment.bytes": 16 * MIB}
    lab.create_tiered(topic, WRITE_PARTITIONS, 1, settings)

    with contextlib.nullcontext() if is_tiered else copied_from_outside(lab, minio, topic):
        began = time.monotonic()
        foreign_before = cpu_seconds(minio.process.pid) + time.process_time()
        rate = bench(lab, topic, f"--duration={WRITE_SECONDS}s")
        foreign = cpu_seconds(minio.process.pid) + time.process_time() - foreign_before
        available = (time.monotonic() - began) * len(os.sched_getaffinity(0))
        stored = sum(size for key, size in minio.objects().items() if f"/{topic}-" in key)

    written = Written(rate, foreign / available, stored / lab.bytes_on_disk(1, topic))
    print(
        f"{topic}: {rate / 1e6:.0f} MB/s; others have used {written.foreign_share:.0%} of the machine, "
        f"and the store has {written.copied:.0%} of the log",
        flush=True,
    )

    lab.milena("topic", "delete", topic)
    until("its objects are deleted", lambda: not any(f"/{topic}-" in key for key in minio.objects()))
    until("its segments are deleted", lambda: not any(lab.folder.glob(f"*/{topic}-*")))
    os.sync()
    return written


def writes(lab: TieredLab, minio: Minio) -> Verdicts:
    pairs = []
    for number in range(WRITE_ROUNDS):
        names = ["plain", "tiered"] if number % 2 == 0 else ["tiered", "plain"]
        runs = {name: write(lab, minio, f"{name}{number}", name == "tiered") for name in names}
        pairs.append((runs["tiered"], runs["plain"]))

    copied = statistics.median(tiered.copied / plain.copied for tiered, plain in pairs)
    raw = statistics.median(tiered.rate / plain.rate for tiered, plain in pairs)
    ratio = statistics.median(tiered.own_rate() / plain.own_rate() for tiered, plain in pairs)
    return [
        (copied >= 0.95, f"the node has uploaded {copied:.0%} of what this script does in its place"),
        (ratio >= 0.95, f"producers keep {raw:.1%} of their rate, and {ratio:.1%} apart from the CPU time of others"),
    ]


def main() -> None:
    parts = sys.argv[2:] or ["reads", "writes"]
    verdicts: Verdicts = []
    if "reads" in parts:
        with TieredLab(sys.argv[1]) as lab:
            minio = Minio(lab)
            lab.one_node(minio.settings() | SETTINGS)
            verdicts += reads(lab, minio, 1) + reads(lab, minio, 50)

    if "writes" in parts:
        # A real store does not write to the broker's disk, which bounds the producers.
        with tempfile.TemporaryDirectory(dir="/dev/shm") as objects, TieredLab(sys.argv[1]) as lab:
            minio = Minio(lab, Path(objects))
            lab.one_node(minio.settings() | SETTINGS)
            verdicts += writes(lab, minio)

    for is_met, sentence in verdicts:
        print(f"{'ok' if is_met else 'FAILED'}: {sentence}")
    sys.exit(not all(is_met for is_met, _ in verdicts))


if __name__ == "__main__":
    main()
