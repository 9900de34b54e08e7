"""Streams groups and transactions for tools to look at, made with single requests on a cluster of one node."""

import time
from contextlib import closing

from . import codec
from .cluster import Cluster
from .link import Link, errors, request
from .schema import Message
from .waiting import until

LONG_MS = 600_000
SETTINGS = {
    # Members stay without heartbeats.
    "group.streams.session.timeout.ms": LONG_MS,
    "group.streams.max.session.timeout.ms": LONG_MS,
    "group.streams.initial.rebalance.delay.ms": 0,
    "share.coordinator.state.topic.num.partitions": 1,
    # Otherwise no transaction could hang.
    "transaction.partition.verification.enable": "false",
}


def call(cluster: Cluster, api: str, version: int, **fields: object) -> Message:
    """Repeats the request until it succeeds, since a coordinator may still be loading."""

    def attempt() -> Message | None:
        reply = link.exchange(request(api, version, **fields))
        return None if errors(reply) else reply

    with closing(Link(int(cluster.addresses["client1"].rpartition(":")[2]))) as link:
        return until(f"the success of {api}", attempt)


def join_streams_group(cluster: Cluster, group: str, source: str) -> None:
    """The member reads `source` and repartitions it. Of its two changelogs, one has a name that Kafka Streams would not choose."""
    repartition = f"{group}-by-key-repartition"
    changelogs = [{"Name": f"{group}-counts-changelog"}, {"Name": f"{group}-history"}]
    subtopologies = [
        {"SubtopologyId": "0", "SourceTopics": [source], "RepartitionSinkTopics": [repartition]},
        {"SubtopologyId": "1", "RepartitionSourceTopics": [{"Name": repartition}], "StateChangelogTopics": changelogs},
    ]
    member: Message = {"GroupId": group, "MemberId": "member", "RebalanceTimeoutMs": LONG_MS, "ProcessId": "process"}
    member |= {"Topology": {"Epoch": 0, "Subtopologies": subtopologies}, "ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": []}

    call(cluster, "FindCoordinator", 3, Key=group)
    until("the member's tasks", lambda: call(cluster, "StreamsGroupHeartbeat", 0, MemberEpoch=0, **member)["ActiveTasks"])


def leave_streams_group(cluster: Cluster, group: str) -> None:
    call(cluster, "StreamsGroupHeartbeat", 0, GroupId=group, MemberId="member", MemberEpoch=-1)


def begin_transaction(cluster: Cluster, name: str, topic: str) -> None:
    """Leaves a transaction open in partition 0."""
    call(cluster, "FindCoordinator", 3, Key=name, KeyType=1)
    producer = call(cluster, "InitProducerId", 2, TransactionalId=name, TransactionTimeoutMs=LONG_MS)["ProducerId"]
    topics = [{"Name": topic, "Partitions": [0]}]
    call(cluster, "AddPartitionsToTxn", 3, V3AndBelowTransactionalId=name, V3AndBelowProducerId=producer, V3AndBelowTopics=topics)
    write_in_transaction(cluster, producer, topic)


def write_in_transaction(cluster: Cluster, producer: int, topic: str) -> None:
    """Writes to partition 0. The transaction hangs if no coordinator knows `producer`."""
    batch = codec.batch([int(time.time() * 1000)], producer, 0, 0, codec.TRANSACTIONAL)
    data = [{"Name": topic, "PartitionData": [{"Index": 0, "Records": batch}]}]
    call(cluster, "Produce", 9, TransactionalId="any", Acks=-1, TimeoutMs=LONG_MS, TopicData=data)
