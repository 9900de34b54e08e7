#!/usr/bin/env python3
"""Moves an aged cluster from Kafka to Milena and back: move.py MILENA [FOLDER]

FOLDER is a result of age.py. Without it, a new cluster is aged first.
"""

import difflib
import os
import sys
import tempfile
from pathlib import Path

from proofs.aged.age import age
from proofs.aged.aged_cluster import (
    BROKER,
    KRAFT_BROKER,
    KRAFT_CONTROLLER,
    MILENA,
    NEWEST,
    SECOND_BROKER,
    TOPICS,
    Cluster,
    Settings,
)
from harness.waiting import until

SECOND = KRAFT_BROKER | {"broker.id": "2", "node.id": "2", "log.dirs": "second", "listeners": f"PLAINTEXT://{SECOND_BROKER}"}
READY = {MILENA: "listening on", NEWEST: "Kafka Server started"}


def start(cluster: Cluster, release: str, broker: Settings) -> None:
    cluster.start("controller", release, KRAFT_CONTROLLER)
    cluster.start("broker", release, broker)
    cluster.wait_for("broker", READY[release])


def assert_equal(what: str, expected: str, found: str) -> None:
    difference = difflib.unified_diff(expected.splitlines(), found.splitlines(), lineterm="")
    assert found == expected, "\n".join([what, *difference])


def check_records(cluster: Cluster, aged: Path) -> None:
    for topic in TOPICS:
        assert_equal(topic, (aged / f"dump/{topic}.txt").read_text(), cluster.records(topic))


def reassign(cluster: Cluster, broker: str) -> None:
    for topic in [*TOPICS, "__consumer_offsets", "__transaction_state"]:
        cluster.run(os.environ["MILENA"], "topic", "reassign", topic, "--to", broker, "--wait", "-b", BROKER)


def replicate_both_ways(cluster: Cluster, aged: Path) -> None:
    """A broker of Milena takes all partitions from Kafka's, and gives them back."""
    start(cluster, NEWEST, KRAFT_BROKER)
    config = cluster.properties("second", SECOND)
    cluster.run(os.environ["MILENA"], "format", "--config", config, f"--cluster-id={cluster.cluster_id()}")
    cluster.start("second", MILENA, SECOND)
    cluster.wait_for("second", READY[MILENA])

    for broker in ["2", "1"]:
        reassign(cluster, broker)
        check_records(cluster, aged)
    cluster.stop("second", "broker", "controller")


def take_over_and_go_back(cluster: Cluster, aged: Path) -> None:
    """Milena runs in the place of both nodes and compacts the old formats. Then Kafka runs again."""
    start(cluster, MILENA, KRAFT_BROKER)
    check_records(cluster, aged)
    assert_equal("the state", (aged / "state.txt").read_text(), cluster.clients("show"))
    cluster.clients("milena")
    uncompacted = cluster.records("compacted")
    cluster.stop("broker", "controller")

    start(cluster, MILENA, KRAFT_BROKER | {"log.cleaner.enable": "true", "log.cleaner.backoff.ms": "200"})
    until("compaction", lambda: "shared-0 0.10" not in cluster.records("compacted"))
    records = {topic: cluster.records(topic) for topic in TOPICS}
    assert set(records["compacted"].splitlines()) < set(uncompacted.splitlines())
    state = cluster.clients("show")
    cluster.stop("broker", "controller")

    start(cluster, NEWEST, KRAFT_BROKER)
    for topic in TOPICS:
        assert_equal(topic, records[topic], cluster.records(topic))
    assert_equal("the state", state, cluster.clients("show"))


def move(aged: Path) -> None:
    for check in [replicate_both_ways, take_over_and_go_back]:
        with Cluster() as cluster:
            cluster.run("tar", "--zstd", "-xf", str(aged / "cluster.tar.zst"))
            check(cluster, aged)
            print(f"ok: {check.__doc__}", flush=True)


if __name__ == "__main__":
    os.environ["MILENA"] = str(Path(sys.argv[1]).resolve())
    if len(sys.argv) > 2:
        move(Path(sys.argv[2]).resolve())
    else:
        with tempfile.TemporaryDirectory() as result:
            age(Path(result))
            move(Path(result))
