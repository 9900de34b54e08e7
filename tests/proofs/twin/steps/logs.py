"""Writing, reading and deleting records."""

from typing import Annotated

from harness.codec import batch
from harness.link import Request, request

from ..client import Client
from ..facts import DAWN
from ..servers import LONG_MS
from .domains import Cast, LeaderEpoch, Mostly, OneOf, Partitions, VersionOf, step

LATEST = -1
EARLIEST = -2
ALL_BYTES = 9999

# The timestamps of a batch's records, after `DAWN`.
Times = Annotated[list[int], OneOf([0], [2000], [4000], [1000, 3000], [3000, 1000], [5000, 5000, 0])]
Isolation = Annotated[int, OneOf(0, 1)]


@step
def append(
    client: Client,
    version: Annotated[int, VersionOf("Produce")],
    at: Partitions,
    times: Times,
    acks: Annotated[int, Mostly(-1, 1, 2)],
) -> None:
    topics = client.topics(at, Records=batch([DAWN + time for time in times]))
    client.call("Produce", version, Acks=acks, TimeoutMs=LONG_MS, TopicData=topics)


@step
def fetch(
    client: Client,
    version: Annotated[int, VersionOf("Fetch")],
    at: Partitions,
    offset: Annotated[int | str, OneOf(0, 0, 1, 2, "end-1", "end", "end+1")],
    isolation: Isolation,
    leader: LeaderEpoch,
    last: LeaderEpoch,
    each: Annotated[int, Mostly(ALL_BYTES, 0, 1, 150)],
    total: Annotated[int, Mostly(ALL_BYTES, 0, 1)],
) -> None:
    start = offset_in(client, at, offset)
    topics = client.topics(
        at, FetchOffset=start, CurrentLeaderEpoch=leader, LastFetchedEpoch=last, PartitionMaxBytes=each
    )
    client.call("Fetch", version, MaxBytes=total, IsolationLevel=isolation, Topics=topics)


@step
def fetch_more(
    client: Client,
    by: Annotated[str, Cast("ids", "names")],
    version: Annotated[int | None, Mostly(None, 13, 12, 7)],
    at: Annotated[str, OneOf("", "", "a0", "a0 a1", "a1", "b0", "old-a0")],
    offset: Annotated[int | str, OneOf("end", "end", 0, "end+1")],
    forget: Annotated[str, Mostly("", "a0", "a1", "old-a0")],
    total: Annotated[int, Mostly(ALL_BYTES, 1)],
    epoch: Annotated[int | str, Mostly("current", "less", "more", 0, -1)],
    isolation: Annotated[int, Mostly(1, 0)],
) -> None:
    """Fetches in one of two sessions, which name their topics in different ways."""
    session = client.actors[f"session by {by}"]
    claimed = session.claims(epoch)
    if claimed == 0 and not at:
        at = "a0 a1"
    if by == "names" and version is None:
        version = 11

    reply = client.ask(
        "Fetch",
        version,
        MaxBytes=total,
        IsolationLevel=isolation,
        SessionId=session.id,
        SessionEpoch=claimed,
        ForgottenTopicsData=client.topic_indexes(forget),
        Topics=client.topics(at, FetchOffset=offset_in(client, at or "a0", offset), PartitionMaxBytes=ALL_BYTES),
    )

    # A topic may come in several pieces.
    partitions = []
    for topic in reply["Responses"]:
        name = client.notebook.neutral("Topic", topic.get("Topic", topic.get("TopicId")))
        partitions += [dict(data, Name=f"{name}-{data['PartitionIndex']}") for data in topic["Partitions"]]
    which = {session.id: "same", 0: "none"}.get(reply["SessionId"], "new")
    client.notebook.note("Fetch", reply | {"Responses": partitions, "SessionId": which})

    if not reply["ErrorCode"]:
        session.learn(reply["SessionId"], claimed + 1 if reply["SessionId"] else 0)


@step
def list_offsets(
    client: Client,
    version: Annotated[int, VersionOf("ListOffsets")],
    at: Partitions,
    when: Annotated[int, OneOf(LATEST, EARLIEST, -3, -3, -4, -5, -6, 0, 1000, 2500, 5000, 9000)],
    isolation: Isolation,
    leader: LeaderEpoch,
) -> None:
    topics = client.topics(at, Timestamp=when if when < 0 else DAWN + when, CurrentLeaderEpoch=leader)
    client.call("ListOffsets", version, ReplicaId=-1, IsolationLevel=isolation, Topics=topics, TimeoutMs=LONG_MS)


@step
def epoch_end(
    client: Client,
    version: Annotated[int, VersionOf("OffsetForLeaderEpoch")],
    at: Partitions,
    epoch: Annotated[int, OneOf(0, 1, -1)],
    leader: LeaderEpoch,
) -> None:
    topics = client.topics(at, LeaderEpoch=epoch, CurrentLeaderEpoch=leader)
    client.call("OffsetForLeaderEpoch", version, ReplicaId=-1, Topics=topics)


@step
def delete_records(
    client: Client,
    version: Annotated[int, VersionOf("DeleteRecords")],
    at: Partitions,
    offset: Annotated[int | str, OneOf(-1, 1, 1, 2, "end-1", "end-1", "end+1", 0, -2)],
) -> None:
    topics = client.topics(at, Offset=offset_in(client, at, offset))
    client.call("DeleteRecords", version, Topics=topics, TimeoutMs=LONG_MS)


def offset_in(client: Client, at: str, offset: int | str) -> int:
    """`offset` is a number, or "end" with a signed distance."""
    if isinstance(offset, int):
        return offset

    reply = client.ask("ListOffsets", ReplicaId=-1, Topics=client.topics(at.split()[0], Timestamp=LATEST))
    end: int = reply["Topics"][0]["Partitions"][0]["Offset"]
    return max(0, end + int(offset.removeprefix("end") or 0))


def view(client: Client) -> dict[str, Request]:
    def offsets(when: int, isolation: int) -> Request:
        topics = client.topics("a0 a1", Timestamp=when)
        return request("ListOffsets", 2, ReplicaId=-1, IsolationLevel=isolation, Topics=topics)

    return {"Start": offsets(EARLIEST, 0), "End": offsets(LATEST, 0), "Stable": offsets(LATEST, 1)}
