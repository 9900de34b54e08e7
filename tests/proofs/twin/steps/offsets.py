"""Committed offsets. Each commit has the number of its step as its offset."""

from typing import Annotated

from ..client import Client
from .domains import (
    Flag,
    LeaderEpoch,
    Mostly,
    OneOf,
    Partitions,
    Seldom,
    VersionOf,
    step,
)
from .groups import Member, MemberEpoch, membership
from .producers import Age, Epoch, Producer, add_offsets, dialect, identity

# Around `offset.metadata.max.bytes`.
Note = Annotated[str | None, Mostly("", None, "n" * 8, "n" * 9, "é" * 5)]


@step
def commit(
    client: Client,
    version: Annotated[int, VersionOf("OffsetCommit")],
    member: Member,
    alone: Seldom,
    epoch: MemberEpoch,
    at: Partitions,
    note: Note,
    leader: LeaderEpoch,
) -> None:
    topics = client.topics(
        at, CommittedOffset=client.notebook.step, CommittedMetadata=note, CommittedLeaderEpoch=leader
    )
    client.call("OffsetCommit", version, Topics=topics, **membership(client, member, epoch, alone))
    if note:
        client.publish_groups()


@step
def txn_commit(
    client: Client,
    producer: Producer,
    age: Age,
    epoch: Epoch,
    member: Member,
    alone: Seldom,
    generation: MemberEpoch,
    at: Partitions,
    note: Note,
    unannounced: Seldom,
) -> None:
    if producer == "old" and not unannounced:
        add_offsets(client, 3, producer, "current")

    sender = identity(client, producer, epoch) | membership(client, member, generation, alone)
    topics = client.topics(at, CommittedOffset=client.notebook.step, CommittedMetadata=note)
    client.call("TxnOffsetCommit", dialect("TxnOffsetCommit", producer, age), Topics=topics, **sender)
    if note:
        client.publish_groups()


@step
def committed(
    client: Client,
    version: Annotated[int, VersionOf("OffsetFetch")],
    member: Member,
    alone: Flag,
    epoch: MemberEpoch,
    at: Annotated[str, OneOf("a0", "", "", "a0 a1", "a0 b0", "old-a0", "a0 a9")],
    stable: Flag,
) -> None:
    group = membership(client, member, epoch, alone) | {"Topics": client.topic_indexes(at) or None}
    client.call("OffsetFetch", version, Groups=[group], RequireStable=stable, **group)


@step
def delete_offsets(client: Client, at: Partitions) -> None:
    client.call("OffsetDelete", GroupId=client.group, Topics=client.topics(at))
