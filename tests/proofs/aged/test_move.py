"""Moves an aged cluster from Kafka to Milena and back."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import programs
from harness.lab import Lab
from harness.waiting import until

from proofs.aged.age import age
from proofs.aged.aged_cluster import (
    BROKER,
    KRAFT_BROKER,
    KRAFT_CONTROLLER,
    MILENA,
    NEWEST,
    SECOND_BROKER,
    TOPICS,
    AgedLab,
    Settings,
)

pytestmark = pytest.mark.section("kafka-aged")

SECOND = KRAFT_BROKER | {"broker.id": "2", "node.id": "2", "log.dirs": "second", "listeners": f"PLAINTEXT://{SECOND_BROKER}"}
READY = {MILENA: "listening on", NEWEST: "Kafka Server started"}


def start(cluster: AgedLab, release: str, broker: Settings) -> None:
    cluster.start("controller", release, KRAFT_CONTROLLER)
    cluster.start("broker", release, broker)
    cluster.wait_for("broker", READY[release])


def check_records(cluster: AgedLab, aged: Path) -> None:
    for topic in TOPICS:
        assert cluster.records(topic) == (aged / f"dump/{topic}.txt").read_text(), topic


def reassign(cluster: AgedLab, broker: str) -> None:
    for topic in [*TOPICS, "__consumer_offsets", "__transaction_state"]:
        cluster.run(programs.milena(), "topic", "reassign", topic, "--to", broker, "--wait", "-b", BROKER)


def test_replicate_both_ways(cluster: AgedLab, aged: Path) -> None:
    """A broker of Milena takes all partitions from Kafka's, and gives them back."""
    start(cluster, NEWEST, KRAFT_BROKER)
    config = cluster.properties("second", SECOND)
    cluster.run(programs.milena(), "format", "--config", config, f"--cluster-id={cluster.cluster_id()}")
    cluster.start("second", MILENA, SECOND)
    cluster.wait_for("second", READY[MILENA])

    for broker in ["2", "1"]:
        reassign(cluster, broker)
        check_records(cluster, aged)
    cluster.stop("second", "broker", "controller")


def test_take_over_and_go_back(cluster: AgedLab, aged: Path) -> None:
    """Milena runs in the place of both nodes and compacts the old formats. Then Kafka runs again."""
    start(cluster, MILENA, KRAFT_BROKER)
    check_records(cluster, aged)
    assert cluster.clients("show") == (aged / "state.txt").read_text(), "the state"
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
        assert cluster.records(topic) == records[topic], topic
    assert cluster.clients("show") == state, "the state"


@pytest.fixture(scope="module")
def aged(shared_lab: Lab) -> Path:
    age(shared_lab.folder)
    return shared_lab.folder


@pytest.fixture
def cluster(aged: Path) -> Iterator[AgedLab]:
    with AgedLab() as cluster:
        cluster.run("tar", "--zstd", "-xf", str(aged / "cluster.tar.zst"))
        yield cluster
