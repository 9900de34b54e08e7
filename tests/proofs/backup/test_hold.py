"""How long a cut takes beside 200,000 group offsets, and how long commits take meanwhile."""

import re
import signal
import time

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from harness.cluster import Cluster
from harness.lab import Lab
from harness.waiting import PATIENCE_SECONDS

pytestmark = [pytest.mark.section("backup-hold"), pytest.mark.measure]

GROUPS = 4_000
PARTITIONS = 50
GROUPS_AT_ONCE = 100
SECONDS = 15


def commit_offsets(cluster: Cluster) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    offsets = [TopicPartition("orders", partition, 0) for partition in range(PARTITIONS)]
    left = [f"g{number}" for number in range(GROUPS)]
    while left:
        calls = [admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, offsets)]) for group in left[:GROUPS_AT_ONCE]]
        results = [answer.result() for call in calls for answer in call.values()]
        # A coordinator that is still loading refuses each partition.
        left = left[GROUPS_AT_ONCE:] + [result.group_id for result in results if any(at.error for at in result.topic_partitions)]


def commit_times_ms(producer: Producer) -> list[float]:
    times = []
    end = time.monotonic() + SECONDS
    while time.monotonic() < end:
        producer.begin_transaction()
        producer.produce("orders", "x", partition=0)
        producer.flush()
        began = time.monotonic()
        producer.commit_transaction()
        times.append((time.monotonic() - began) * 1000)
    return times


def summary(times_ms: list[float]) -> str:
    return f"{len(times_ms)} times, median {sorted(times_ms)[len(times_ms) // 2]:.1f} ms, at most {max(times_ms):.1f} ms"


def test_hold() -> None:
    with Lab() as lab:
        cluster = Cluster(lab, nodes=3, settings={"offsets.topic.num.partitions": 50})
        cluster.milena("topic", "create", "orders", f"--partitions={PARTITIONS}")
        cluster.milena("cluster", "loggers", "1", "--set=milena_broker=DEBUG")
        commit_offsets(cluster)
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "till"})
        producer.init_transactions(PATIENCE_SECONDS)
        print("\ncommits alone:", summary(commit_times_ms(producer)))

        backup = cluster.start("backup", "backup", "run", "--interval=1s", "--to", str(lab.folder / "backup"))
        backup.until_printed("not saved")
        assert f"groups: {GROUPS}" in backup.output()
        print("commits beside a backup:", summary(commit_times_ms(producer)))
        backup.kill(signal.SIGTERM)
        print("holds:", summary([int(us) / 1000 for us in re.findall(r"held for (\d+) us", cluster.nodes[1].output())]))
