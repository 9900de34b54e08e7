"""All disks of three nodes are erased under load. After a restore from MinIO, everything goes on.

Java's clients write transactions, read in a group, and count with Kafka Streams. A connector reads
numbers from a file, a query turns them into Avro, and a second query reads that.
"""

import json
import shutil
import time
from collections import Counter

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Process, run
from harness.minio import Minio
from harness.waiting import until

from proofs.mirror.applications import KEYS, Tally

from .store import config_for

pytestmark = pytest.mark.section("backup-disaster")

QUERIES = """
SET 'processing.guarantee' = 'exactly_once_v2';
SET 'auto.offset.reset' = 'earliest';
CREATE STREAM lines (n INT) WITH (KAFKA_TOPIC='lines', VALUE_FORMAT='DELIMITED');
CREATE STREAM numbers WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='AVRO') AS SELECT n FROM lines;
CREATE STREAM doubled WITH (KAFKA_TOPIC='doubled', VALUE_FORMAT='DELIMITED') AS SELECT 2 * n AS twice FROM numbers;
"""
FEED = "n=0; while echo $((n += 1)); do sleep 0.05; done"


def start_pipeline(cluster: Cluster, feed: Process) -> None:
    source = {
        "name": "lines",
        "connector.class": "FileStreamSourceConnector",
        "file": feed.log,
        "topic": "lines",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    }
    cluster.milena("connector", "create", str(cluster.lab.properties("source", source)))
    cluster.milena("sql", "--server", cluster.url("sql"), QUERIES)


def erase(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        node.kill()
    for name in ["sql", *(node.name for node in cluster.nodes.values())]:
        shutil.rmtree(cluster.lab.folder / name, ignore_errors=name == "sql")


def start_with(cluster: Cluster, *settings: str) -> None:
    for node in cluster.nodes.values():
        file = cluster.lab.folder / f"{node.name}.properties"
        if not (cluster.lab.folder / node.name).exists():
            run([programs.milena(), "format", "--config", file, "--cluster-id", cluster.cluster_id])
        node.kill()
        node.command = [programs.milena(), "serve", "--config", file, *(f"--set={setting}" for setting in settings)]
        node.start()
    for node in cluster.nodes.values():
        node.until_printed("milena: listening on")


def values(cluster: Cluster, topic: str) -> list[str]:
    return [record["value"] for record in cluster.records(topic)]


def test_everything_goes_on() -> None:
    with Lab() as lab:
        config = config_for(lab, Minio(lab))
        cluster = Cluster(lab, nodes=3, services=("registry", "connect", "sql"), settings={"milena.backup.config": config})
        for topic in ("orders", "counts", "lines"):
            cluster.milena("topic", "create", topic, "--partitions=3")
        cluster.milena("topic", "create", "latest", "--set=cleanup.policy=compact", "--set=segment.ms=2000")

        feed = Process(lab, "feed", ["sh", "-c", FEED])
        start_pipeline(cluster, feed)
        before = Tally(lab, "before", cluster.bootstrap)
        before.until("counts", lambda: cluster.records("counts") and cluster.records("doubled"))

        listing = [programs.milena(), "backup", "list", "--json", f"--config={config}"]
        busy_ms = time.time() * 1000
        until("checkpoints follow", lambda: sum(ms > busy_ms for ms in json.loads(run(listing))["checkpoints_ms"]) >= 3)
        before.goes_on()
        original = cluster.records("orders")
        lost_at = time.time()
        erase(cluster)
        before.kill()
        feed.kill()

        # The nodes still name the backup. It refuses them, or the last checkpoint would be empty.
        start_with(cluster, "http.listeners=")
        cluster.nodes[1].until_printed("the backup of an earlier cluster")
        print(run([programs.milena(), "backup", "verify", f"--config={config}"]))
        print(cluster.milena("backup", "restore", f"--config={config}"))

        restored = cluster.records("orders")
        print(f"the last {lost_at - max(record['timestamp'] for record in restored) / 1000:.1f} s are missing; the aim is 10 s")
        for partition in range(3):
            old, new = ([record for record in side if record["partition"] == partition] for side in (original, restored))
            assert new[: len(old)] == old[: len(new)]
        sizes = Counter(record["value"].rpartition("-")[0] for record in restored)
        assert set(sizes.values()) == {len(KEYS)}

        start_with(cluster, "milena.backup.config=")
        after = Tally(lab, "after", cluster.bootstrap)
        after.goes_on()
        (after.folder / "enough").touch()
        after.until_printed("has written all")
        rounds = [*sizes, *after.printed("wrote")]
        written = {f"{label}-{key}" for label in rounds for key in KEYS}

        after.until("reads all", lambda: written <= set(before.printed("read") + after.printed("read")))
        assert "before-0-0" not in after.printed("read"), "the group has started from the beginning"
        after.until("counts all", lambda: len(cluster.records("counts")) >= len(written))
        after.stop()
        counts = sorted((record["key"], int(record["value"])) for record in cluster.records("counts"))
        assert counts == [(f"k{key}", count + 1) for key in KEYS for count in range(len(rounds))]

        expected = [2 * int(line) for line in feed.output().split()]
        until("the queries catch up", lambda: set(map(int, values(cluster, "doubled"))) >= set(expected))
        assert sorted(map(int, values(cluster, "doubled"))) == expected
        decoded = cluster.milena("consume", "numbers", "--from=beginning", "--exit", "--decode", "--registry", cluster.url("registry"))
        assert {"N": 1} in map(json.loads, decoded.splitlines())
