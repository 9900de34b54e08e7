"""Milena takes over directories in which Apache Kafka has compacted, reassigned, changed policies and crashed.

Two nodes of Kafka start once. Node 1 has recent recovery points, and loses the checkpoint of its cleaner. Node 2 keeps
that checkpoint, and has old recovery points. Each past exists on both nodes.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

import pytest
from harness import programs
from harness.lab import Settings, run
from harness.servers import Servers

from .model import Kind, assert_same
from .topic import SETTINGS, Topic
from .writes import Batch, Marker, transactions, unique_keys, updates

pytestmark = pytest.mark.section("kafka-pasts")

OTHER = {1: 2, 2: 1}
VISIBLE = {"read_committed": [Kind.COMMITTED], "read_uncommitted": [Kind.COMMITTED, Kind.ABORTED]}


def compacted(topic: Topic, servers: Servers, node: int) -> None:
    topic.create([node])
    topic.write(updates() + unique_keys("first"))
    topic.compact(servers.lab.folder / str(node))


def compacted_and_moved(topic: Topic, servers: Servers, node: int) -> None:
    compacted(topic, servers, OTHER[node])
    topic.assign(node)


def once_compacted(topic: Topic, servers: Servers, node: int) -> None:
    compacted(topic, servers, node)
    topic.alter("cleanup.policy=delete")
    topic.write(unique_keys("second"))


def copied_after_the_change(topic: Topic, servers: Servers, node: int) -> None:
    """The new replica has gaps, although no cleaner has ever seen it."""
    once_compacted(topic, servers, OTHER[node])
    topic.assign(node)


def compacted_again(topic: Topic, servers: Servers, node: int) -> None:
    once_compacted(topic, servers, node)
    topic.write(transactions() + unique_keys("third"))
    topic.compact(servers.lab.folder / str(node))


def starts_in_a_gap(topic: Topic, servers: Servers, node: int) -> None:
    start = 255
    once_compacted(topic, servers, node)
    topic.delete_before(start)
    # Kafka itself forgets the start in a crash before this.
    topic.until_in_checkpoint(servers.lab.folder / f"{node}/log-start-offset-checkpoint", start)


def replicated_with_open_transaction(topic: Topic, servers: Servers, node: int) -> None:
    once_compacted(topic, servers, OTHER[node])
    topic.assign(node, OTHER[node])
    topic.write([*transactions(), Batch(["open"], "shop", is_aborted=True)])


Past = Callable[[Topic, Servers, int], None]
PASTS: list[Past] = [
    compacted,
    compacted_and_moved,
    once_compacted,
    copied_after_the_change,
    compacted_again,
    starts_in_a_gap,
    replicated_with_open_transaction,
]


class Inherited(NamedTuple):
    topic: Topic
    served_by_kafka: list[str]


def settings_of(node: int) -> Settings:
    return {
        **SETTINGS,
        "min.insync.replicas": 1,
        "log.flush.start.offset.checkpoint.interval.ms": 500,
        "log.flush.offset.checkpoint.interval.ms": 500 if node == 1 else 3_600_000,
    }


@pytest.fixture(scope="module")
def servers() -> Iterator[Servers]:
    with Servers("kafka", settings=settings_of, nodes=2) as started:
        yield started
        print(started.lab.logs())


@pytest.fixture(scope="module")
def inherited(servers: Servers) -> dict[tuple[Past, int], Inherited]:
    topics = {}
    for past in PASTS:
        for node in OTHER:
            topic = Topic(servers.bootstrap(), f"{past.__name__}-on-{node}")
            past(topic, servers, node)
            topics[past, node] = Inherited(topic, checked_records(topic))

    for process in servers.processes.values():
        process.kill()
    (servers.lab.folder / "1/cleaner-offset-checkpoint").unlink()

    servers.kafkas.clear()
    servers.binary = programs.milena()
    for node in OTHER:
        servers.start(node)
    for node in OTHER:
        servers.wait(node)
    return topics


@pytest.mark.parametrize("node", OTHER)
@pytest.mark.parametrize("past", PASTS)
def test_a_partition_is_whole_and_goes_on(inherited: dict[tuple[Past, int], Inherited], past: Past, node: int) -> None:
    topic, served_by_kafka = inherited[past, node]
    topic.elect(node)
    assert_same("the replica that led under Kafka", checked_records(topic), served_by_kafka)

    if past is replicated_with_open_transaction:
        # The next producer with the same id aborts that transaction.
        topic.model.append(Marker("shop", is_abort=True))
    topic.write([Batch(["after"], "shop"), Marker("shop", is_abort=False)])
    with_new_record = checked_records(topic)

    topic.assign(OTHER[node], node)
    assert_same("the other replica", checked_records(topic), with_new_record)


def checked_records(topic: Topic) -> list[str]:
    """The records at both isolation levels, with their timestamps. All but the timestamps is compared with the model."""
    kcat = [programs.kcat(), "-C", "-b", topic.bootstrap, "-t", topic.name, "-p", "0", "-o", "beginning", "-e", "-q", "-Z"]
    options = ["-f", "%T %o %k %s\n", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=20"]

    served = []
    for level, kinds in VISIBLE.items():
        lines = run([*kcat, *options, "-X", f"isolation.level={level}"]).splitlines()
        expected = [b"%d %b %b" % (offset, key or b"NULL", value or b"NULL") for offset, key, value in topic.model.records(*kinds)]
        assert_same(f"{topic.name}, {level}", [line.split(" ", 1)[1].encode() for line in lines], expected)
        served += lines
    return served
