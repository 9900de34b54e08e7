"""Copies the same backlog from Apache Kafka into Milena, with a mirror and with MirrorMaker 2.

The figures cover the time from the first copied record to the last, and all processes but the source.
RECORDS sets the number of records, which have 1,000 bytes.
"""

import json
import os
import time

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.java import LOGGING, Java
from harness.lab import Lab, Process, run
from harness.usage import cpu_seconds, peak_mib
from harness.waiting import until

from proofs.aged.aged_cluster import CACHE, NEWEST, jars

from .source import Kafka

pytestmark = [pytest.mark.section("mirror-cost"), pytest.mark.measure]

RECORDS = int(os.environ.get("RECORDS", "3000000"))


def start_mirror(kafka: Kafka, target: Cluster) -> list[Process]:
    target.start("create", "mirror", "create", "old", "--from", kafka.bootstrap, "--topics", "load")
    return []


def start_mirror_maker(kafka: Kafka, target: Cluster) -> list[Process]:
    folder = CACHE / NEWEST / "libs-mirror"
    for name in ("connect-mirror", "connect-mirror-client"):
        if not (folder / f"{name}-{NEWEST}.jar").exists():
            run(["mvn", "-B", "-q", "dependency:copy", f"-Dartifact=org.apache.kafka:{name}:{NEWEST}", f"-DoutputDirectory={folder}"])

    own_topics = ("checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage")
    settings = {
        "clusters": "old,new",
        "old.bootstrap.servers": kafka.bootstrap,
        "new.bootstrap.servers": target.bootstrap,
        "old->new.enabled": "true",
        "old->new.topics": "load",
        "tasks.max": os.cpu_count(),
        "plugin.discovery": "service_load",
        "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
        "replication.factor": 1,
        **{f"{topic}.replication.factor": 1 for topic in own_topics},
    }
    command = [programs.java(), "-Xmx2g", LOGGING, "-cp", f"{jars(NEWEST)}:{folder}/*", "org.apache.kafka.connect.mirror.MirrorMaker"]
    return [Process(target.lab, "mirror-maker", [*command, target.lab.properties("mirror-maker", settings), "--clusters", "new"])]


def records_in(cluster: Cluster | Kafka) -> int:
    listed = run([programs.milena(), "topic", "offsets", "load", "--json", "-b", cluster.bootstrap], check=False)
    return sum(partition["end"] or 0 for partition in json.loads(listed or "[]"))


def measure(target: Cluster, processes: list[Process]) -> str:
    megabytes = (RECORDS - until("the copying begins", lambda: records_in(target))) / 1000
    assert megabytes > 0, "too few RECORDS to measure"
    began = time.monotonic()
    pids = [process.process.pid for process in processes]
    cpu_before = sum(map(cpu_seconds, pids))

    until("the copying ends", lambda: records_in(target) >= RECORDS, seconds=3600)
    rate = megabytes / (time.monotonic() - began)
    cpu = (sum(map(cpu_seconds, pids)) - cpu_before) / megabytes * 1000
    return f"{rate:.0f} MB/s, {cpu:.1f} CPU seconds per GB, {sum(map(peak_mib, pids)):.0f} MiB"


@pytest.mark.parametrize("partitions", [100, 1000], ids=["hundred", "thousand"])
def test_cost(partitions: int) -> None:
    with Lab() as lab:
        kafka = Kafka(lab, NEWEST)
        run([programs.milena(), "topic", "create", "load", "--partitions", str(partitions), "-b", kafka.bootstrap])
        load = ["--topic=load", f"--num-records={RECORDS}", "--record-size=1000", "--throughput=-1"]
        # While Kafka creates many partitions, it can refuse an idempotent producer's first batches for good.
        load.append("--command-property=enable.idempotence=false")
        Java().run("org.apache.kafka.tools.ProducerPerformance", *load, f"--bootstrap-server={kafka.bootstrap}")
        assert records_in(kafka) == RECORDS

        for name, start in (("mirror", start_mirror), ("MirrorMaker 2", start_mirror_maker)):
            with Lab() as own:
                target = Cluster(own)
                processes = [target.nodes[1], *start(kafka, target)]
                print(f"{partitions} partitions, {name}: {measure(target, processes)}")
