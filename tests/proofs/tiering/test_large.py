"""5 GB through a tiered topic on three nodes and MinIO, while leaders and the store are killed.

GIGABYTES sets the size. It needs kcat, Java, and three times that much free disk.
"""

import hashlib
import os
import random
import subprocess
import time
from collections.abc import Callable, Sequence

from harness import programs

from proofs.tiering.stores import (
    BUCKET,
    KAFKA,
    Minio,
    Settings,
    TieredLab,
    check,
    until,
)

TOPIC = "large"
PARTITIONS = 2
RECORD_BYTES = 10_000
SEGMENT_BYTES = 16 << 20
# for both partitions together
LOCAL_BYTES = 200_000_000
# A log keeps a segment until it has its limit without it.
DISK_BYTES_MAX = LOCAL_BYTES + PARTITIONS * SEGMENT_BYTES
CLUSTER: Settings = {"broker.heartbeat.interval.ms": 500, "broker.session.timeout.ms": 4000}


def produce(lab: TieredLab, count: int, faults: dict[int, Callable[[], None]]) -> list[str]:
    """Writes `count` records to each partition, and runs each fault at its percentage.

    Returns a digest for each partition, of the lines that `read` expects.
    """
    options = ["-E", "-X", "enable.idempotence=true", "-X", "queue.buffering.max.kbytes=16384"]
    producers = [lab.kcat(f"producer{p}", "-P", "-t", TOPIC, "-p", str(p), *options) for p in range(PARTITIONS)]
    digests = [hashlib.sha1() for _ in producers]
    noise = random.Random(1).randbytes(1 << 20).hex().encode()

    for offset in range(count):
        if fault := faults.pop(offset * 100 // count, None):
            fault()
        for partition, producer in enumerate(producers):
            start = (offset * 7919 + partition) % (len(noise) - RECORD_BYTES)
            line = b"%012d%s\n" % (offset, noise[start : start + RECORD_BYTES - 12])
            digests[partition].update(b"Offset:%d\t%s" % (offset, line))
            assert producer.stdin
            producer.stdin.write(line)

    for producer in producers:
        producer.communicate(timeout=300)
        check(producer.returncode == 0, "kcat has delivered every record")
    return [digest.hexdigest() for digest in digests]


def read(command: Sequence[str]) -> str:
    """The digest of what a consumer prints: each record with its offset."""
    with subprocess.Popen(command, stdout=subprocess.PIPE) as consumer:
        assert consumer.stdout
        digest = hashlib.sha1()
        while chunk := consumer.stdout.read(1 << 20):
            digest.update(chunk)
    return digest.hexdigest()


def read_with_kcat(lab: TieredLab, partition: int) -> str:
    options = ["-o", "beginning", "-e", "-q", "-f", "Offset:%o\t%s\n", "-X", "check.crcs=true"]
    return read(["kcat", "-b", lab.bootstrap, "-C", "-t", TOPIC, "-p", str(partition), *options])


def read_with_java(lab: TieredLab, partition: int, count: int) -> str:
    where = ["--bootstrap-server", lab.bootstrap, "--topic", TOPIC, "--partition", str(partition)]
    which = ["--offset", "earliest", "--max-messages", str(count), "--timeout-ms", "60000"]
    return read([KAFKA, "tool", "kafka-console-consumer", *where, *which, "--formatter-property", "print.offset=true"])


def is_in_sync(lab: TieredLab) -> bool:
    return [len(partition["isr"]) for partition in lab.partitions(TOPIC)] == [3] * PARTITIONS


def faults(lab: TieredLab, minio: Minio) -> dict[int, Callable[[], None]]:
    killed: list[int] = []

    def kill_leader(partition: int) -> None:
        until("all replicas are in sync", lambda: is_in_sync(lab))
        killed.append(lab.partitions(TOPIC)[partition]["leader"])
        lab.kill(killed[-1])
        print(f"killed node {killed[-1]}, the leader of partition {partition}", flush=True)

    def start_again() -> None:
        lab.start(killed[-1])
        lab.until_serving(killed[-1])

    def start_store() -> None:
        sizes = [lab.bytes_on_disk(node, TOPIC) for node in (1, 2, 3)]
        print(f"writes went on without the store; the nodes hold {[size // 10**6 for size in sizes]} MB", flush=True)
        minio.start()

    return {
        15: lambda: kill_leader(0),
        30: start_again,
        40: minio.kill,
        55: start_store,
        70: lambda: kill_leader(1),
        80: start_again,
    }


def add_replica(lab: TieredLab, minio: Minio) -> None:
    voters = ",".join(f"{node}@{lab.address(f'controller{node}')}" for node in (1, 2, 3))
    own: Settings = {
        "process.roles": "broker",
        "listeners": f"PLAINTEXT://{lab.address('client4')}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": voters,
    }
    lab.format(4, own | CLUSTER | minio.settings())
    lab.start(4)
    lab.until_serving(4)

    began = time.monotonic()
    lab.milena("topic", "reassign", TOPIC, "--to", "2,3,4", "--wait")
    seconds = time.monotonic() - began
    copied = lab.metric(4, r"kafka_server_brokertopicmetrics_replicationbytesin\w*")
    check(all(4 in partition["isr"] for partition in lab.partitions(TOPIC)), f"node 4 is in sync after {seconds:.1f} s")
    check(0 < copied < 1.05 * DISK_BYTES_MAX, f"it has copied only the local part: {copied / 1e6:.0f} MB")


def fill(lab: TieredLab, minio: Minio, count: int) -> list[str]:
    lab.cluster(dict.fromkeys((1, 2, 3), "broker,controller"), CLUSTER | minio.settings())
    lab.bootstrap = ",".join(lab.address(f"client{node}") for node in (1, 2, 3))
    settings: Settings = {
        "segment.bytes": SEGMENT_BYTES,
        "local.retention.bytes": LOCAL_BYTES // PARTITIONS,
        "min.insync.replicas": 2,
    }
    lab.create_tiered(TOPIC, PARTITIONS, 3, settings)

    began = time.monotonic()
    digests = produce(lab, count, faults(lab, minio))
    print(f"wrote {count * PARTITIONS * RECORD_BYTES / 1e9:.1f} GB in {time.monotonic() - began:.0f} s", flush=True)

    def largest() -> int:
        return max(lab.bytes_on_disk(node, TOPIC) for node in (1, 2, 3))

    until("every disk is back at its limit", lambda: is_in_sync(lab) and largest() <= DISK_BYTES_MAX, seconds=600)
    print(f"ok: no node holds more than {largest() / 1e6:.0f} MB", lab.milena("topic", "describe", TOPIC), sep="\n")

    for partition, digest in enumerate(digests):
        check(read_with_kcat(lab, partition) == digest, f"kcat reads all {count} records of partition {partition}")

    add_replica(lab, minio)

    # A restore has only what is in the store, so the active segments must get there too.
    lab.milena("topic", "alter", TOPIC, "--set", "local.retention.ms=1000")
    until("all is tiered", lambda: lab.offsets(TOPIC, "last_tiered") == [count - 1] * PARTITIONS)
    for node in lab.nodes:
        lab.kill(node)
    return digests


def restore(lab: TieredLab, minio: Minio, count: int, digests: list[str]) -> None:
    lab.cluster(dict.fromkeys((1, 2, 3), "broker,controller"), CLUSTER | minio.settings())
    before = minio.objects()

    began = time.monotonic()
    source = ["--from", f"s3://{BUCKET}/cluster", *lab.store_config()]
    print(lab.milena("topic", "restore", TOPIC, "--replication-factor", "3", *source), end="")
    print(f"the restore took {time.monotonic() - began:.1f} s", flush=True)

    until("the followers have started from the store", lambda: is_in_sync(lab))
    for partition, digest in enumerate(digests):
        check(read_with_java(lab, partition, count) == digest, f"Java reads restored partition {partition}, equal")

    lab.milena("topic", "delete", TOPIC)
    time.sleep(5)
    check(minio.objects() == before, f"the source's {len(before)} objects outlive the restored topic")


def test_every_record_is_read_and_restored() -> None:
    binary = programs.milena()
    gigabytes = float(os.environ.get("GIGABYTES", "5"))
    count = int(gigabytes * 1e9) // RECORD_BYTES // PARTITIONS

    with TieredLab(binary) as first, TieredLab(binary) as second:
        minio = Minio(first)
        digests = fill(first, minio, count)
        restore(second, minio, count, digests)
