"""Users who do worse than on Apache Kafka have a way out. docs/reference/deviations.toml names them."""

import json
import signal
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer
from harness import programs
from harness.cluster import replication
from harness.lab import Settings
from harness.link import Link, errors, request
from harness.schema import Message
from harness.servers import Servers, mixed
from harness.waiting import PATIENCE_SECONDS, until, until_equal

from .test_as_kafka_queues import User
from .test_as_kafka_replication import Brokers
from .test_as_kafka_starts import configure, refusal, started

TOPIC = 2


@pytest.mark.parametrize(("key", "value"), [("create.topic.policy.class.name", "com.example.Policy"), ("request.timeout.ms", "0")])
def test_a_node_starts_without_the_line_that_its_refusal_names(key: str, value: str) -> None:
    node = Servers(programs.milena())
    with node.lab:
        file = Path(node.file(1))
        without_line = file.read_text()
        configure(node, f"{key}={value}")
        assert key in refusal(node)

        file.write_text(without_line)
        assert started(node)["Brokers"]


@contextmanager
def first_of_two(settings: Settings) -> Iterator[Brokers]:
    cluster = Brokers(programs.milena(), nodes=2, settings={**replication(1), "min.insync.replicas": 1, **settings})
    with cluster.lab:
        started(cluster)
        yield cluster


def in_sync(cluster: Brokers, name: str) -> list[int]:
    [topic] = cluster.ask("Metadata", Topics=[{"Name": name}], AllowAutoTopicCreation=False)["Topics"]
    return sorted(node for partition in topic["Partitions"] for node in partition["IsrNodes"])


def grow_and_move(cluster: Brokers, name: str, replicas: list[int]) -> None:
    """Starts the second broker, and reassigns a topic of one partition."""
    cluster.start(2)
    cluster.until_listed(1, 2)
    topic = {"Name": name, "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]}
    assert not errors(cluster.ask("AlterPartitionReassignments", Topics=[topic]))
    until_equal("the ISR", lambda: in_sync(cluster, name), replicas)


def test_the_metadata_of_tiering_get_more_replicas_by_a_reassignment(tmp_path: Path) -> None:
    settings = {"milena.remote.storage.url": tmp_path.as_uri(), "rlmm.config.remote.log.metadata.topic.num.partitions": 1}
    with first_of_two(settings) as cluster:
        cluster.create([1], min_isr=1)
        cluster.configure(TOPIC, "t", {"remote.storage.enable": "true"})
        until_equal("the ISR", lambda: in_sync(cluster, "__remote_log_metadata"), [1])

        grow_and_move(cluster, "__remote_log_metadata", [1, 2])


def test_a_tool_gets_the_offset_of_a_queue_once_its_coordinator_is_back() -> None:
    with first_of_two({"share.coordinator.state.topic.num.partitions": 1}) as cluster, closing(Link(cluster.ports[1])) as link:
        user = User(link)
        user.send(3)
        user.open_queue({}, offset=2)
        grow_and_move(cluster, "__share_group_state", [2])

        def described() -> Any:
            asked = {"GroupId": "workers", "Topics": [{"TopicName": "jobs", "Partitions": [0]}]}
            [group] = cluster.ask("DescribeShareGroupOffsets", Groups=[asked])["Groups"]
            return group["Topics"][0]["Partitions"][0]

        cluster.processes[2].kill(signal.SIGTERM)
        assert described()["ErrorCode"]

        cluster.start(2)
        until_equal("the start offset", lambda: described()["StartOffset"], 2)


def test_a_member_keeps_its_partitions_when_its_group_comes_from_kafka(server: str) -> None:
    if server != "kafka":
        pytest.skip("this test starts Apache Kafka: set SERVER=kafka")

    with mixed(programs.milena(), nodes=1) as node:

        def assigned(epoch: int, owned: list[Message]) -> Message | None:
            member = {"GroupId": "g", "MemberId": "m", "RebalanceTimeoutMs": 60_000, "SubscribedTopicNames": ["jobs"]}
            with closing(Link(node.ports[1])) as link:
                reply = link.exchange(request("ConsumerGroupHeartbeat", MemberEpoch=epoch, TopicPartitions=owned, **member))
            is_assigned = reply["Assignment"] and reply["Assignment"]["TopicPartitions"]
            return reply if is_assigned and reply["MemberEpoch"] > epoch else None

        with closing(Link(node.ports[1])) as link:
            User(link).send(1)
        before = until("Kafka assigns the partition", lambda: assigned(0, []))

        node.processes[1].kill(signal.SIGTERM)
        node.kafkas.clear()
        started(node)

        after = until("the next epoch begins", lambda: assigned(before["MemberEpoch"], before["Assignment"]["TopicPartitions"]))
        assert after["Assignment"] == before["Assignment"]
        assert after["MemberEpoch"] == before["MemberEpoch"] + 1


def test_a_tombstone_goes_once_the_missing_replica_is_reassigned() -> None:
    with Brokers(programs.milena(), nodes=2, settings={"log.cleaner.backoff.ms": 50}) as cluster:
        cluster.create([1, 2], min_isr=1)
        cluster.configure(TOPIC, "t", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "segment.ms": 1, "delete.retention.ms": 0})
        cluster.processes[2].kill(signal.SIGTERM)
        cluster.until_in_sync(1)
        producer = Producer({"bootstrap.servers": f"127.0.0.1:{cluster.ports[1]}"})

        def values(key: str) -> list[str | None]:
            # Another record closes the segment, and gives the cleaner work.
            producer.produce("t", key="filler", value="any")
            assert producer.flush(PATIENCE_SECONDS) == 0
            lines = cluster.milena("consume", "t", "--from", "beginning", "--exit", "--json").splitlines()
            return [record["value"] for record in map(json.loads, lines) if record["key"] == key]

        def erase(key: str) -> None:
            producer.produce("t", key=key, value="secret")
            producer.produce("t", key=key, value=None)
            until("the value is gone", lambda: "secret" not in values(key))

        # With all replicas in sync, the second cleaning would remove the first tombstone.
        for key in ["ann", "bob", "cay"]:
            erase(key)
        assert values("ann") == [None]
        until("doctor says why", lambda: "compaction removes no tombstone from those of t" in " ".join(cluster.milena("doctor").split()))

        assert not cluster.reassign([1])
        until("the tombstone is gone", lambda: not values("ann"))
