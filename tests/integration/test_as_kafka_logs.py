"""Users of logs who could be worse off than on Apache Kafka. With SERVER=kafka, the same tests run there."""

import gzip
import itertools
import os
import signal
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
from harness import codec, programs, servers
from harness.codec import crc32c, varint
from harness.lab import Settings
from harness.link import Error, Link, errors, request
from harness.schema import Message
from harness.waiting import PATIENCE_SECONDS, until, until_equal

NOT_ENOUGH_REPLICAS = 19
TOPIC, BROKER = 2, 4
GZIP, LOG_APPEND_TIME, TRANSACTIONAL = 1, 8, 16
LATEST, EARLIEST, NEWEST = -1, -2, -3
DAY_MS = 86_400_000
COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}
QUICK = [
    "log.cleaner.backoff.ms=100",
    "log.initial.task.delay.ms=0",
    "log.retention.check.interval.ms=100",
    "producer.id.expiration.check.interval.ms=100",
]


def now() -> int:
    return int(time.time() * 1000)


def batch(*keys: str, size: int = 1, flags: int = 0, producer: int = -1, at: int | None = None) -> bytes:
    """A record for each key. All have the offset delta 0, as from some old clients."""
    records = b""
    for key in keys:
        record = bytes([0, 0, 0, 2 * len(key)]) + key.encode() + varint(2 * size) + bytes(size + 1)
        records += varint(2 * len(record)) + record

    at = now() if at is None else at
    first = -1 if producer < 0 else 0
    checked = codec.BATCH_CHECKED.pack(flags, len(keys) - 1, at, at, producer, first, first, len(keys))
    checked += gzip.compress(records) if flags & GZIP else records
    content = codec.BATCH_UNCHECKED.pack(-1, 2, crc32c(checked)) + checked
    return codec.BATCH_FRAME.pack(0, len(content)) + content


class Node:
    """A server, and requests for partition 0 of its topics."""

    def __init__(self, running: servers.Servers) -> None:
        self.running = running
        self.data = Path(running.directory) / "1"
        self.link = Link(running.ports[1], seconds=PATIENCE_SECONDS)

    def stop(self) -> None:
        self.link.close()
        self.running.processes[1].kill(signal.SIGTERM)

    def start(self, topic: str) -> None:
        self.running.start(1)
        self.running.wait(1)
        self.link = Link(self.running.ports[1], seconds=PATIENCE_SECONDS)
        until("the partition is served", lambda: self.offset(topic, LATEST) >= 0)

    def ask(self, api: str, version: int, /, **fields: object) -> Message:
        return self.link.exchange(request(api, version, **fields))

    def create(self, topic: str, settings: Mapping[str, object] = {}) -> None:
        configs = [{"Name": name, "Value": str(value)} for name, value in settings.items()]
        new = {"Name": topic, "NumPartitions": 1, "ReplicationFactor": 1, "Configs": configs}
        assert not errors(self.ask("CreateTopics", 4, Topics=[new]))
        until("the partition is served", lambda: self.offset(topic, LATEST) == 0)

    def alter(self, kind: int, name: str, settings: Settings) -> None:
        configs = [{"Name": key, "Value": str(value)} for key, value in settings.items()]
        resource = {"ResourceType": kind, "ResourceName": name, "Configs": configs}
        assert not errors(self.ask("IncrementalAlterConfigs", 0, Resources=[resource]))

    def produce(self, topic: str, records: bytes, acks: int = -1, timeout: int = 30_000) -> set[int]:
        """Returns the errors."""
        data = {"Name": topic, "PartitionData": [{"Records": records}]}
        return errors(self.ask("Produce", 7, Acks=acks, TimeoutMs=timeout, TopicData=[data]))

    def offset(self, topic: str, when: int, replica: int = -1, isolation: int = 0) -> int:
        wanted = {"Name": topic, "Partitions": [{"Timestamp": when}]}
        reply = self.ask("ListOffsets", 7, ReplicaId=replica, IsolationLevel=isolation, Topics=[wanted])
        return int(reply["Topics"][0]["Partitions"][0]["Offset"])

    def fetch(self, topic: str, offset: int, most: int = 1 << 20) -> Message:
        wanted = {"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": most}]}
        return self.ask("Fetch", 11, Topics=[wanted])

    def batches(self, topic: str, offset: int, most: int = 1 << 20) -> list[Message]:
        return list(self.fetch(topic, offset, most)["Responses"][0]["Partitions"][0]["Records"] or [])

    def offsets(self, topic: str) -> list[int]:
        """The offsets of all records, in a topic with one record in each batch."""
        found: list[Message] = []
        while more := self.batches(topic, found[-1]["FirstOffset"] + 1 if found else 0):
            found += more
        return [one["FirstOffset"] for one in found if one["Count"]]

    def producers(self, topic: str) -> set[int]:
        reply = self.ask("DescribeProducers", 0, Topics=[{"Name": topic, "PartitionIndexes": [0]}])
        return {producer["ProducerId"] for producer in reply["Topics"][0]["Partitions"][0]["ActiveProducers"]}


@pytest.fixture
def node(server: str) -> Iterator[Node]:
    with servers.running(server, properties=QUICK) as running:
        node = Node(running)
        yield node
        node.link.close()


def test_a_consumer_gets_no_empty_batch_at_the_end_of_a_cleaned_segment(node: Node) -> None:
    """kafkajs stops at such an answer, and kafka-go begins again."""
    node.create("t", {"segment.bytes": 1 << 20})
    hot = batch("hot", size=300_000)
    for records in [batch("stays"), *[hot] * 10]:
        assert not node.produce("t", records)
    node.alter(TOPIC, "t", COMPACTED)
    until_equal("the log is cleaned", lambda: node.offsets("t"), [0, 9, 10])

    for offset in range(11):
        for most in 1, 1 << 20:
            assert [one["Count"] for one in node.batches("t", offset, most)] == [1], offset


def test_a_log_that_was_once_compacted_needs_no_cleaner_checkpoint(node: Node) -> None:
    # The opening of a log reads only the end of a segment. In "early", the holes are far from there.
    topics = {"late": "aXXbXX", "early": "aXXbXXcdefgh"}
    kept = {topic: [0, 3, *range(5, len(keys) + 1)] for topic, keys in topics.items()}
    for topic, keys in topics.items():
        node.create(topic, {**COMPACTED, "segment.ms": DAY_MS})
        for key in keys:
            assert not node.produce(topic, batch(key, size=1 if topic == "late" else 5000, at=now() - 2 * DAY_MS))
        assert not node.produce(topic, batch("rolls"))
    until_equal("the logs are cleaned", lambda: {topic: node.offsets(topic) for topic in topics}, kept)
    for topic in topics:
        node.alter(TOPIC, topic, {"cleanup.policy": "delete"})

    node.stop()
    (node.data / "cleaner-offset-checkpoint").unlink(missing_ok=True)
    node.start("late")
    until_equal("all records are served", lambda: {topic: node.offsets(topic) for topic in topics}, kept)
    assert not node.produce("late", batch("new"))


def test_a_log_whose_first_segment_was_compacted_away_is_taken_over(node: Node) -> None:
    node.create("t", {"segment.bytes": 1 << 20})
    for key in "XXXXabc":
        assert not node.produce("t", batch(key, size=300_000))
    node.alter(TOPIC, "t", COMPACTED)
    until_equal("the log is cleaned", lambda: node.offsets("t"), [3, 4, 5, 6])
    node.alter(TOPIC, "t", {"cleanup.policy": "delete"})

    node.stop()
    (node.data / "cleaner-offset-checkpoint").unlink(missing_ok=True)
    if node.running.kafkas:
        node.running.kafkas.clear()
        node.running.binary = programs.milena()
    else:
        # Kafka's cleaner leaves no empty batch.
        for kind in "log", "index", "timeindex":
            (node.data / f"t-0/{0:020}.{kind}").write_bytes(b"")

    node.start("t")
    until_equal("all records are served", lambda: node.offsets("t"), [3, 4, 5, 6])


def test_a_flipped_bit_in_the_index_of_a_compacted_segment_stops_no_reader(server: str) -> None:
    """With SERVER=kafka, Apache Kafka reads the index that Milena has written."""
    with servers.Servers(programs.milena(), settings={"log.cleaner.backoff.ms": 100}) as running:
        node = Node(running)
        node.create("t", {**COMPACTED, "segment.ms": DAY_MS})
        at = now() - 2 * DAY_MS
        for records in [*(batch(key, at=at) for key in "aXXXbXXXX"), batch("rolls")]:
            assert not node.produce("t", records)
        until_equal("the log is cleaned", lambda: node.offsets("t"), [0, 4, 8, 9])
        node.stop()

        index = node.data / f"t-0/{0:020}.index"
        entries = bytearray(index.read_bytes())
        entries[entries.index(4)] ^= 2
        index.write_bytes(entries)
        if server == "kafka":
            running.kafkas.add(1)

        node.start("t")
        until_equal("all records are served", lambda: node.offsets("t"), [0, 4, 8, 9])
        assert [node.batches("t", offset)[0]["FirstOffset"] for offset in range(9)] == [0, *[4] * 4, *[8] * 4]
        node.link.close()


def test_a_committed_fetch_reads_no_partition_for_which_it_has_no_room() -> None:
    with servers.running(programs.milena()) as running:
        node = Node(running)
        for topic in "first", "damaged":
            node.create(topic)
            assert not node.produce(topic, batch("k"))
        with (node.data / f"damaged-0/{0:020}.log").open("r+b") as segment:
            segment.write(b"\x01")

        wanted = [{"Topic": topic, "Partitions": [{"PartitionMaxBytes": 1}]} for topic in ("first", "damaged")]
        assert not errors(node.ask("Fetch", 11, IsolationLevel=1, MaxBytes=1, Topics=wanted))
        assert errors(node.fetch("damaged", 0))
        node.link.close()


def test_a_producer_needs_no_timeout_where_no_other_replica_is_awaited(node: Node) -> None:
    node.create("t")
    records = batch("k", size=300_000)
    assert [node.produce("t", records, acks, timeout=0) for acks in [1, -1] * 10] == [set()] * 20


def test_the_batches_of_a_careless_encoder_are_stored(node: Node) -> None:
    node.create("t", {"compression.type": "uncompressed"})
    assert not node.produce("t", batch("a", "b", "c", flags=GZIP))
    assert not node.produce("t", batch("d", "e"))
    assert not node.produce("t", batch("f", flags=LOG_APPEND_TIME))
    assert [(one["FirstOffset"], one["Flags"]) for one in node.batches("t", 0)] == [(0, 0), (3, 0), (5, 0)]


def test_a_topic_is_unknown_to_the_request_that_creates_it(node: Node) -> None:
    def ask() -> set[int]:
        return errors(node.ask("Metadata", 4, Topics=[{"Name": "new"}], AllowAutoTopicCreation=True))

    assert ask() == {Error.UNKNOWN_TOPIC_OR_PARTITION}
    until_equal("the topic exists", ask, set())


def test_a_restart_does_not_renew_records_without_timestamps(node: Node) -> None:
    for topic in "old", "young":
        node.create(topic, {"retention.ms": DAY_MS})
        assert not node.produce(topic, batch("k", at=-1))

    node.stop()
    written = (now() - 2 * DAY_MS) / 1000
    os.utime(node.data / f"old-0/{0:020}.log", (written, written))
    node.start("young")
    until_equal("retention deletes the old record", lambda: node.offset("old", EARLIEST), 1)
    assert node.offsets("young") == [0]


def test_a_restart_does_not_renew_idle_producers(node: Node) -> None:
    node.create("t")
    assert not node.produce("t", batch("k", producer=1, at=now() - DAY_MS // 2))
    assert not node.produce("t", batch("k", producer=2, at=now() + 3_000_000))

    node.stop()
    node.start("t")
    node.alter(BROKER, "", {"producer.id.expiration.ms": 20_000})
    until("a producer expires", lambda: node.producers("t") != {1, 2})
    assert node.producers("t") == {2}


def test_a_producer_beside_a_careless_one_gets_no_fatal_error(server: str) -> None:
    """It has the same user, address and client id."""
    budget = "milena.producer.state.max.entries"
    with servers.running(server, properties=[f"{budget}=20"]) as running:
        node = Node(running)
        node.create("t")
        for producer in range(50):
            assert node.produce("t", batch("k", producer=producer)) <= {NOT_ENOUGH_REPLICAS}
        until_equal("a retry is taken", lambda: node.produce("t", batch("k", producer=50)), set())

        node.alter(BROKER, "", {budget: 1000})
        ids = itertools.count(100)
        until("the budget has grown", lambda: not any(node.produce("t", batch("k", producer=next(ids))) for _ in range(50)))
        node.link.close()


def test_a_throttled_consumer_gets_an_empty_answer(node: Node) -> None:
    node.create("t")
    assert not node.produce("t", batch("k"))
    quota = {"Entity": [{"EntityType": "client-id", "EntityName": "twin"}], "Ops": [{"Key": "request_percentage", "Value": 0.001}]}
    assert not errors(node.ask("AlterClientQuotas", 0, Entries=[quota]))

    def is_withheld() -> bool:
        reply = node.fetch("t", 0)
        return bool(reply["ThrottleTimeMs"]) and not reply["Responses"]

    until("a fetch is throttled and empty", is_withheld)


def test_a_debugging_tool_sees_beyond_an_open_transaction(server: str) -> None:
    with servers.running(server, properties=["transaction.partition.verification.enable=false"]) as running:
        node = Node(running)
        node.create("t")
        assert not node.produce("t", batch("k", at=now() - 1000))
        data = {"Name": "t", "PartitionData": [{"Records": batch("k", flags=TRANSACTIONAL, producer=1)}]}
        assert not errors(node.ask("Produce", 7, TransactionalId="x", Acks=-1, TimeoutMs=30_000, TopicData=[data]))

        for replica, expected in (-1, [1, -1]), (-2, [2, 1]):
            assert [node.offset("t", when, replica, isolation=1) for when in (LATEST, NEWEST)] == expected
        node.link.close()


def test_the_way_back_after_a_crash_needs_no_start_of_milena(server: str) -> None:
    """One command on the stopped node gives the segments all that the journal has."""
    with servers.Servers(programs.milena()) as running:
        node = Node(running)
        node.create("t")
        for _ in range(300):
            assert not node.produce("t", batch("k"))
        node.link.close()
        running.processes[1].kill()

        running.complete_segments(1)
        assert not list(node.data.glob("*/start-and-stop-milena-*"))
        if server == "kafka":
            running.kafkas.add(1)
        else:
            # Kafka does not read it.
            (node.data / ".milena-journal").unlink()

        node.start("t")
        until_equal("all records are served", lambda: node.offsets("t"), list(range(300)))
        node.link.close()
