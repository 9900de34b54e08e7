"""The requests of the suite, each in its simplest version."""

import time
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from .wire import Link, Request, array, blob, compact, crc32c, pack, text, varint

TRANSACTIONAL = 16


class Producer(NamedTuple):
    id: int = -1
    epoch: int = -1
    name: str | None = None  # its transactional id


NO_PRODUCER = Producer()


def produce(topic: str, producer: Producer = NO_PRODUCER, sequence: int = -1, at_ms: int | None = None) -> Request:
    """Writes one record to partition 0."""
    record = b"\0\0\0\2k\2v\0"
    at_ms = at_ms or int(time.time() * 1000)
    attributes = TRANSACTIONAL if producer.name else 0
    checked = pack("hiqqqhi", attributes, 0, at_ms, at_ms, producer.id, producer.epoch, sequence)
    checked += array([varint(2 * len(record)) + record])
    batch = pack("q", 0) + blob(pack("ibI", -1, 2, crc32c(checked)) + checked)
    body = text(producer.name) + pack("hii", -1, 30_000, 1) + text(topic) + pack("ii", 1, 0) + blob(batch)
    return Request(0, 7, body, 14 + len(topic))


def fetch(topic: str, offset: int, max_bytes: int = 100) -> Request:
    """Reads committed records of partition 0, and waits a second for some."""
    body = pack("iiiibi", -1, 1000, 1, max_bytes, 1, 1) + text(topic) + pack("iiqi", 1, 0, offset, max_bytes)
    return Request(1, 4, body, 18 + len(topic))


def end_offset(topic: str, partition: int = 0) -> Request:
    return Request(2, 1, pack("ii", -1, 1) + text(topic) + pack("iiq", 1, partition, -1), 14 + len(topic))


def commit(group: str, topic: str, partitions: int = 1) -> Request:
    offsets = array(pack("iqh", partition, 1, 0) for partition in range(partitions))
    return Request(8, 2, text(group) + pack("ihqi", -1, 0, -1, 1) + text(topic) + offsets, 14 + len(topic))


def find_coordinator(is_for_transactions: bool) -> Request:
    return Request(10, 1, text("any") + pack("b", is_for_transactions), 4)


def create_topics(names: list[str], partitions: int = 1, settings: Mapping[str, object] | None = None) -> Request:
    rest = pack("ihi", partitions, -1, 0) + array(text(k) + text(str(v)) for k, v in (settings or {}).items())
    return Request(19, 2, array(text(name) + rest for name in names) + pack("ib", 30_000, 0), 10 + len(names[0]))


def delete_topics(names: list[str]) -> Request:
    return Request(20, 1, array(map(text, names)) + pack("i", 30_000), 10 + len(names[0]))


def init_producer(name: str | None) -> Request:
    return Request(22, 1, text(name) + pack("i", 900_000), 4)


def begin_transaction(producer: Producer, topic: str) -> Request:
    body = text(producer.name) + pack("qhi", producer.id, producer.epoch, 1) + text(topic) + pack("ii", 1, 0)
    return Request(24, 1, body, 18 + len(topic))


def commit_markers(producers: list[Producer], topic: str) -> Request:
    count, rest = varint(len(producers) + 1), b"\2" + compact(topic) + b"\2" + pack("ibib", 0, 0, 0, 0)
    markers = b"".join(pack("qhb", each.id, each.epoch, 1) + rest for each in producers)
    return Request(27, 1, b"\0" + count + markers + b"\0", 16 + len(count) + len(topic))


def set_for_cluster(key: str, value: object) -> Request:
    return Request(44, 0, pack("ibhi", 1, 4, 0, 1) + text(key) + b"\0" + text(str(value)) + b"\0", 8)


API_VERSIONS = Request(18, 0, b"", 0)


def new_producers(link: Link, names: Iterable[str | None]) -> list[Producer]:
    listed = list(names)
    replies = link.call_all(map(init_producer, listed))
    return [Producer(reply.number("q"), reply.number("h"), name) for reply, name in zip(replies, listed)]


def delete_group(name: str) -> Request:
    return Request(42, 0, array([text(name)]), 10 + len(name))


def join_classic(group: str, topic: str) -> Request:
    protocols = array([text("range") + blob(pack("h", 0) + array([text(topic)]) + pack("i", -1))])
    return Request(11, 2, text(group) + pack("iih", 600_000, 60_000, 0) + text("consumer") + protocols, 4)


def sync_classic(group: str, generation: int, member: str, assigned: Iterable[str] = ()) -> Request:
    assignments = array(text(each) + blob(pack("hii", 0, 0, -1)) for each in assigned)
    return Request(14, 1, text(group) + pack("i", generation) + text(member) + assignments, 4)


def heartbeat_classic(group: str, generation: int, member: str) -> Request:
    return Request(12, 1, text(group) + pack("i", generation) + text(member), 4)


def join_consumers(group: str, member: str, topic: str) -> Request:
    ids = compact(group) + compact(member) + pack("i", 0) + b"\0\0"
    return Request(68, 1, b"\0" + ids + pack("i", 300_000) + b"\2" + compact(topic) + b"\0\0\1\0", 5)


def join_share(group: str, member: str, topic: str) -> Request:
    ids = compact(group) + compact(member) + pack("i", 0) + b"\0"
    return Request(76, 1, b"\0" + ids + b"\2" + compact(topic) + b"\0", 5)


def share_fetch(group: str, member: str, topic_id: bytes) -> Request:
    """Opens a share session with partition 0. The error code is that of the partition."""
    limits = pack("iiiiii", 0, 0, 0, 1000, 1, 1)
    topics = b"\2" + topic_id + b"\2" + pack("i", 0) + b"\1\0\0"
    return Request(78, 1, b"\0" + compact(group) + compact(member) + limits + topics + b"\1\0", 34)


def create_with_id(link: Link, topic: str) -> bytes:
    """Creates a topic of one partition, and returns its id."""
    body = b"\0\2" + compact(topic) + pack("ih", 1, -1) + b"\1\1\0" + pack("ib", 30_000, 0) + b"\0"
    error_at = 23 + len(topic)
    return link.call(Request(19, 7, body, error_at)).data[error_at - 16 : error_at]


def allow_reading(numbers: Iterable[int]) -> Request:
    """An ACL for each number, with a user and a topic of its own."""
    acls = (b"\2" + text(f"events-{n}") + b"\3" + text(f"User:app-{n}") + text("*") + b"\3\3" for n in numbers)
    return Request(30, 1, array(acls), 8)
