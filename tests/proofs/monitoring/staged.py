"""The queries for request times, groups, sessions and recent activity, on one node with no other client."""

import os
import socket
import time
from contextlib import closing
from pathlib import Path

from harness.lab import Lab
from harness.link import Link, Request, errors, request
from harness.waiting import PATIENCE_SECONDS, until

from proofs.monitoring.dashboards import Event, Verdicts, Watched
from proofs.monitoring.prometheus import Sample
from proofs.monitoring.witnesses import growth, repeated

SESSION_SLOTS = 3
# A reply that names all these does not fit into the buffers of a narrow connection.
LONG_NAMES = [f"{number:0240}" for number in range(3000)]
# A quantile is accurate to 5 %, and the client's clock also runs while the client waits for a CPU.
TOLERANCE = 0.15


def check(lab: Lab, verdicts: Verdicts) -> None:
    settings = {"max.incremental.fetch.session.cache.slots": SESSION_SLOTS}
    node = Watched(lab, verdicts, 1, settings)
    node.milena("topic", "create", "orders", "--partitions", "1")

    check_local_times(node)
    check_request_times(node, "Produce")
    check_request_times(node, "FetchFollower")
    check_request_times(node, "Fetch", scale=1.5)
    check_waits(node)
    check_sessions(node)
    check_groups(node)
    check_recent_activity(node)


def connect(node: Watched) -> Link:
    return node.lab.enter_context(closing(Link(node.port(1))))


def connect_narrowly(node: Watched) -> Link:
    """With small segments and a small window, the kernel buffers kilobytes of a reply, and not megabytes."""
    link = connect(node)
    link.socket.close()
    link.socket = socket.socket()
    link.socket.settimeout(PATIENCE_SECONDS)
    link.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    link.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    link.socket.connect(("127.0.0.1", node.port(1)))
    return link


def about(name: str, topics: list[str], partitions: int = 1, **fields: int) -> Request:
    """A request that the metrics count as `name`."""
    if name == "Produce":
        # One partition is repeated, which keeps the reply short: encoding that reply counts as remote time.
        data = [{"Index": 0}] * partitions
        return request("Produce", 8, Acks=1, TopicData=[{"Name": topic, "PartitionData": data} for topic in topics])

    wanted = [{"Partition": index, "PartitionMaxBytes": 1000} for index in range(partitions)]
    replica = 2 if name == "FetchFollower" else -1
    return request("Fetch", 11, ReplicaId=replica, Topics=[{"Topic": topic, "Partitions": wanted} for topic in topics], **fields)


def waiting_fetch(seconds: float) -> Request:
    return about("Fetch", ["orders"], MinBytes=1, MaxWaitMs=int(1000 * seconds))


def with_large_reply() -> Request:
    return request("ListOffsets", 5, ReplicaId=-1, Topics=[{"Name": name, "Partitions": [{}]} for name in LONG_NAMES])


def millis_until_answered(node: Watched, *requests: Request) -> float:
    link = connect(node)
    link.send(*requests)
    start = time.monotonic()
    assert link.is_answered(PATIENCE_SECONDS)
    millis = 1000 * (time.monotonic() - start)

    for _ in requests:
        link.receive()
    return millis


def millis_unread(node: Watched, seconds: float, *requests: Request) -> float:
    """Acts as a slow client, which leaves the first reply unread for `seconds`."""
    link = connect_narrowly(node)
    link.send(*requests)
    assert link.is_answered(PATIENCE_SECONDS)
    start = time.monotonic()
    time.sleep(seconds)
    millis = 1000 * (time.monotonic() - start)

    for _ in requests:
        link.receive()
    return millis


def check_request_times(node: Watched, name: str, scale: float = 1) -> None:
    """Holds one request up in each step. The times differ, so a time that is counted in the wrong step shows.

    With so few requests, the highest quantile is the longest time. `Fetch` includes the fetches of
    followers, so it needs longer times than those had.
    """
    small = about(name, ["absent"])
    steps = {
        "requestqueue": millis_until_answered(node, waiting_fetch(1 * scale), small),
        "responsequeue": millis_unread(node, 1.5 * scale, with_large_reply(), small),
        "responsesend": millis_unread(node, 2.2 * scale, about(name, LONG_NAMES)),
    }
    for step, millis in steps.items():
        node.expect(f'_{step}timems.*"{name}"', millis, TOLERANCE)


def check_local_times(node: Watched) -> None:
    """A request for many partitions that do not exist is much work, and waits for nothing."""
    millis = {name: millis_until_answered(node, about(name, ["absent"], 50_000)) for name in ("Produce", "FetchFollower", "Fetch")}
    millis["Fetch"] = max(millis["Fetch"], millis["FetchFollower"])
    node.expect("_localtimems", lambda: [Sample({"request": name}, value) for name, value in millis.items()], TOLERANCE)


def check_waits(node: Watched) -> None:
    metadata = request("Metadata", Topics=[])
    waited = millis_until_answered(node, waiting_fetch(2), metadata)
    unread = millis_unread(node, 3, with_large_reply(), metadata)
    node.expect('_remotetimems.*"Fetch"', waited, TOLERANCE)
    node.expect('_requestqueuetimems.*"Metadata"', waited, TOLERANCE)
    node.expect('_totaltimems.*"Metadata"', unread, TOLERANCE)

    with closing(connect_narrowly(node)) as link:
        link.send(with_large_reply(), metadata, metadata)
        node.expect("responsequeuesize", 2)
    node.expect("responsequeuesize", 0)


def check_sessions(node: Watched) -> None:
    """Consumers fill the cache, and then each of two followers evicts one."""
    link = connect(node)
    for name in ["Fetch"] * SESSION_SLOTS + ["FetchFollower"] * 2:
        assert link.exchange(about(name, ["orders"], SessionEpoch=0))["SessionId"]
    node.expect("numincrementalfetchsessions", SESSION_SLOTS)
    node.expect("sessionevictions", 2)


def check_groups(node: Watched) -> None:
    counts = {"Empty": 1, "PreparingRebalance": 2, "CompletingRebalance": 3, "Stable": 4}
    for state, count in counts.items():
        for number in range(count):
            make_group(node, f"{state}-{number}", state)

    for state, count in counts.items():
        node.expect(f"numgroups{state.lower()}", count)
    node.expect(r"numgroups\b", sum(counts.values()))


def make_group(node: Watched, group: str, state: str) -> None:
    link = connect(node)
    until("a coordinator", lambda: not errors(link.exchange(request("FindCoordinator", 2, Key=group))))

    timeouts = {"SessionTimeoutMs": 1_800_000, "RebalanceTimeoutMs": 1_800_000}
    join = request("JoinGroup", 3, GroupId=group, ProtocolType="test", Protocols=[{"Name": "any"}], **timeouts)
    joined = until("a member", lambda: None if errors(reply := link.exchange(join)) else reply)
    member = {"GroupId": group, "MemberId": joined["MemberId"], "GenerationId": joined["GenerationId"]}

    if state == "PreparingRebalance":
        link.send(join)
    elif state == "Stable":
        assert not errors(link.exchange(request("SyncGroup", 2, **member)))
    elif state == "Empty":
        assert not errors(link.exchange(request("LeaveGroup", 2, **member)))


def worker_seconds(pid: int) -> float:
    """How long a worker has run or waited for a CPU, on average. Later threads of that name do blocking calls."""
    threads = sorted(Path(f"/proc/{pid}/task").iterdir(), key=lambda thread: int(thread.name))
    named = (thread for thread in threads if (thread / "comm").read_text() == "milena-data\n")
    workers = [next(named) for _ in os.sched_getaffinity(pid)]

    nanos = 0
    for worker in workers:
        running, runnable, _ = (worker / "schedstat").read_text().split()
        nanos += int(running) + int(runnable)
    return nanos / 1e9 / len(workers)


def check_recent_activity(node: Watched) -> None:
    """These gauges cover the last 30 to 60 seconds, so they reach the rates of a steady client within a minute."""
    labels = {"instance": "1", "listener": "PLAINTEXT"}
    opened: list[Event] = []
    closed: list[Event] = []
    work = about("Fetch", ["absent"], 5000)

    def step() -> None:
        """Only one of its two connections ends."""
        connect(node)
        with closing(Link(node.port(1))) as link:
            link.send(work)
            assert link.is_answered(PATIENCE_SECONDS)
        opened.append(Event(time.time(), labels, 2))
        closed.append(Event(time.time(), labels))

    with repeated(step, 0.5), growth(node, worker_seconds) as busy:
        node.until_watched_for(60)
        node.expect("connection_creation_rate", lambda: node.rates(opened), 0.05)
        node.expect("connection_close_rate", lambda: node.rates(closed), 0.05)
        node.expect("networkprocessoravgidle|_requesthandleravgidle", lambda: node.rates(busy), TOLERANCE)
