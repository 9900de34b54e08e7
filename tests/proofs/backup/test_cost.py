"""The rate and memory of a backup and a restore, beside plain uploads and downloads of as many bytes.

MEGABYTES sets the size, and CHECKPOINTS the lower number of checkpoints. The rates are those of whole
commands; a restore includes the creation of its partitions. Node, MinIO and command share the machine.
"""

import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from confluent_kafka import Producer
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, run
from harness.minio import Minio

from .store import BUCKET, config_for

pytestmark = [pytest.mark.section("backup-cost"), pytest.mark.measure]

MEGABYTES = int(os.environ.get("MEGABYTES", "1000"))
CHECKPOINTS = int(os.environ.get("CHECKPOINTS", "50"))
RECORD_BYTES = 10_000
# About as a backup's packs and uploads.
OBJECT_MEGABYTES = 5
REQUESTS_AT_ONCE = 4


def plain_rate(request: Callable[[str], object]) -> float:
    paths = [f"/{BUCKET}/plain/{number}" for number in range(MEGABYTES // OBJECT_MEGABYTES)]
    began = time.monotonic()
    with ThreadPoolExecutor(REQUESTS_AT_ONCE) as pool:
        list(pool.map(request, paths))
    return MEGABYTES / (time.monotonic() - began)


def peak_mib(pid: int) -> int:
    """0 once the process has ended."""
    with contextlib.suppress(OSError, IndexError):
        return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10
    return 0


def measure(plain: float, *arguments: str) -> str:
    began = time.monotonic()
    peak = 0
    with subprocess.Popen([programs.milena(), "backup", *arguments], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            peak = max(peak, peak_mib(process.pid))
            time.sleep(0.02)
    assert process.returncode == 0
    rate = MEGABYTES / (time.monotonic() - began)
    return f"{arguments[0]}: {rate:.0f} MB/s, {rate / plain:.2f} of the plain {plain:.0f} MB/s, in {peak} MiB"


def write(producer: Producer, partitions: int, records: int) -> None:
    value = os.urandom(RECORD_BYTES)
    for number in range(records):
        producer.produce("load", value, partition=number * partitions // records)
        if number % 5_000 == 0:
            producer.flush()
    producer.flush()


@pytest.mark.parametrize(("partitions", "checkpoints"), [(100, CHECKPOINTS), (1000, CHECKPOINTS), (100, 10 * CHECKPOINTS)])
def test_cost(partitions: int, checkpoints: int) -> None:
    with Lab() as lab:
        minio = Minio(lab)
        # Over https no upload is hashed, and here none is either.
        config = f"--config={config_for(lab, minio, {'option.aws_unsigned_payload': 'true'})}"
        body = os.urandom(OBJECT_MEGABYTES * 1_000_000)
        upload = plain_rate(lambda path: minio.call("PUT", path, body=body))
        download = plain_rate(lambda path: len(minio.call("GET", path)))
        plain_rate(lambda path: minio.call("DELETE", path))

        with Lab() as own:
            source = Cluster(own)
            source.milena("topic", "create", "load", f"--partitions={partitions}")
            producer = Producer({"bootstrap.servers": source.bootstrap, "log_level": 0})

            # A history of checkpoints, most of them with a small pack.
            running = source.start("backup", "backup", "run", config, "--interval=1ms")
            while sum("/checkpoints/" in key for key in minio.keys(BUCKET)) < checkpoints:
                assert running.process.poll() is None
                for _ in range(50):
                    write(producer, partitions, 1)
                    time.sleep(0.01)
            figures = [f"continuous: {peak_mib(running.process.pid)} MiB"]
            running.kill(signal.SIGTERM)

            write(producer, partitions, MEGABYTES * 1_000_000 // RECORD_BYTES)
            figures.append(measure(upload, "run", "--once", config, "-b", source.bootstrap))

        listed = json.loads(run([programs.milena(), "backup", "list", "--json", config]))
        assert listed["bytes"] >= MEGABYTES * 1_000_000
        figures.append(measure(download, "verify", config))
        figures.append(measure(download, "restore", config, "-b", Cluster(lab).bootstrap))
        print(f"\n{partitions} partitions, {len(listed['checkpoints_ms'])} checkpoints", *figures, sep="\n  ")
