"""Share groups: sessions, deliveries, acknowledgements and start offsets."""

import itertools
import time
from typing import Annotated

from harness.link import Request, request
from harness.schema import Message

from ..client import GROUP_SETTINGS, Client
from .domains import Flag, Mostly, OneOf, Partitions, Seldom, VersionOf, step
from .logs import offset_in
from .topics import alter, begin

ACK_TYPES = {"gap": 0, "accept": 1, "release": 2, "reject": 3, "renew": 4, "unknown": 9}
ACKS = ("accept", "release", "release", "reject", "gap", "renew", "accept release", "release reject accept")
CLOSE = -1

Worker = Annotated[str, OneOf("w", "x")]
Range = Annotated[str, Mostly("held", "first", "first", "last", "beyond", "zero", "both", "reversed", "overlapping")]
# These two are never drawn. Written histories give other values.
QueuePartition = Annotated[str, OneOf("a0")]
Overrides = Annotated[Message, OneOf({})]


@step
def begin_queue(
    client: Client,
    isolation: Annotated[str, OneOf("read_uncommitted", "read_committed")],
    limit: Annotated[int, OneOf(5, 2, 3)],
    lock_ms: Annotated[int, OneOf(60_000)],
) -> None:
    """Creates the topic, and an empty share group that starts at offset 0."""
    # A share fetch of Kafka ends with a segment, so queues get no small ones.
    begin(client, setting="")
    settings = [
        "share.auto.offset.reset=earliest",
        f"share.isolation.level={isolation}",
        f"share.delivery.count.limit={limit}",
        f"share.record.lock.duration.ms={lock_ms}",
    ]
    alter(client, GROUP_SETTINGS, "g", "set", settings)
    move_queue(client, "a0 a1", offset=0)


@step
def take(
    client: Client,
    version: Annotated[int, VersionOf("ShareFetch")],
    worker: Worker,
    epoch: Annotated[str | int, Mostly("current", "less", "more", 0)],
    most: Annotated[int, OneOf(9, 1, 2, 3)],
    size: Annotated[int, Mostly(9, 1, 2)],
    exact: Flag,
    # Kafka fetches while it stores the acknowledgements, so a release beside a fetch has two right answers.
    acks: Annotated[str | None, Mostly(None, "accept", "reject")],
    which: Range,
    at: QueuePartition,
    overrides: Overrides,
) -> None:
    fields = {
        "MaxWaitMs": int(20_000 * client.grace),
        "MinBytes": 1,
        "MaxRecords": most,
        "BatchSize": size,
        "ShareAcquireMode": int(exact),
        "Topics": client.topics(at, AcknowledgementBatches=_batches(client, worker, which, acks)),
    }
    reply = _in_session(client, "ShareFetch", version, worker, epoch, fields | overrides)

    # Servers may split the same records into different ranges.
    deliveries = []
    for topic in reply["Responses"]:
        for partition in topic["Partitions"]:
            for acquired in partition["AcquiredRecords"]:
                offsets = range(acquired["FirstOffset"], acquired["LastOffset"] + 1)
                client.actors[worker].held += offsets
                deliveries += [f"{offset}x{acquired['DeliveryCount']}" for offset in offsets]
    client.notebook.note("ShareFetch.Deliveries", " ".join(deliveries))


@step
def acknowledge(
    client: Client,
    version: Annotated[int, VersionOf("ShareAcknowledge")],
    worker: Worker,
    epoch: Annotated[str | int, Mostly("current", "less", "more", CLOSE, CLOSE)],
    acks: Annotated[str | None, OneOf(*ACKS, *ACKS, "unknown", "")],
    which: Range,
    one_too_many: Seldom,
    at: QueuePartition,
    overrides: Overrides,
) -> None:
    batches = _batches(client, worker, which, acks)
    if batches and one_too_many:
        batches[0]["AcknowledgeTypes"].append(ACK_TYPES["accept"])

    fields = {"IsRenewAck": acks == "renew", "Topics": client.topics(at, AcknowledgementBatches=batches)}
    _in_session(client, "ShareAcknowledge", version, worker, epoch, fields | overrides)


@step
def share_beat(
    client: Client,
    worker: Worker,
    epoch: Annotated[str | int, OneOf("current", "current", -1, -1, 0, 99)],
    wants: Annotated[str, Mostly("a", "b", "")],
) -> None:
    """Epochs and assignments follow in the background, so only the error is compared."""
    actor = client.actors[f"member {worker}"]
    sender = _sender(client, worker) | {"MemberEpoch": actor.claims(epoch)}
    reply = client.ask("ShareGroupHeartbeat", SubscribedTopicNames=client.names(wants), **sender)
    client.notebook.note("ShareGroupHeartbeat.ErrorCode", reply["ErrorCode"])

    actor.epoch = 0 if reply["ErrorCode"] else max(0, reply["MemberEpoch"])
    time.sleep(20 * client.grace)


@step
def move_queue(client: Client, at: Partitions, offset: Annotated[int | str, OneOf(0, 1, "end")]) -> None:
    topics = client.topics(at, StartOffset=offset_in(client, at, offset))
    client.call("AlterShareGroupOffsets", GroupId=client.group, Topics=topics)


@step
def forget_queue(client: Client, at: Partitions) -> None:
    client.call("DeleteShareGroupOffsets", GroupId=client.group, Topics=client.topics(at))


@step
def pause(client: Client, ms: Annotated[int, OneOf(2000)]) -> None:
    """Never drawn. In a written history it lets a lock expire, or shows whether a difference lasts."""
    time.sleep(ms / 1000)


def view(client: Client) -> dict[str, Request]:
    group = {"GroupId": client.group, "Topics": client.topic_indexes("a0")}
    return {"Queue": request("DescribeShareGroupOffsets", 1, Groups=[group])}


def _sender(client: Client, worker: str) -> Message:
    # The member id has the form of a UUID.
    return {"GroupId": client.group, "MemberId": worker * 21 + "A"}


def _in_session(client: Client, api: str, version: int, worker: str, epoch: str | int, fields: Message) -> Message:
    actor = client.actors[worker]
    claimed = actor.claims(epoch)
    sent = request(api, version, ShareSessionEpoch=claimed, **(_sender(client, worker) | fields))
    reply = client.send(sent, link=worker)
    if reply["ErrorCode"]:
        return reply

    actor.epoch = claimed + 1
    if claimed == CLOSE:
        # The server releases the records after its reply.
        actor.held = []
        time.sleep(10 * client.grace)
    return reply


def _batches(client: Client, worker: str, which: str, acks: str | None) -> list[Message]:
    """Acknowledges around the first run of offsets that the worker holds. Several types take turns."""
    actor = client.actors[worker]
    if acks is None or (not actor.held and which != "zero"):
        return []

    low = high = actor.held[0] if actor.held else 0
    while high + 1 in actor.held:
        high += 1
    ranges = {
        "held": [(low, high)],
        "first": [(low, low)],
        "last": [(high, high)],
        "beyond": [(low, high + 1)],
        "zero": [(0, 0)],
        "both": [(low, low), (high + 1, high + 1)],
        "reversed": [(high + 1, low)],
        "overlapping": [(low, high + 1), (low, high)],
    }[which]

    if acks in ACKS and acks != "renew" and which in ("held", "first", "last"):
        [(first, last)] = ranges
        actor.held = [offset for offset in actor.held if not first <= offset <= last]

    types = [ACK_TYPES[name] for name in acks.split()]
    batches = []
    for first, last in ranges:
        count = max(1, last - first + 1) if len(types) > 1 else 1
        each = list(itertools.islice(itertools.cycle(types), count))
        batches.append({"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": each})
    return batches
