"""Several requests on one connection, all sent before the first reply. Kafka handles them one after the other."""

from typing import Annotated

from harness.link import Request, errors, request

from ..client import Client
from . import groups, logs
from .domains import OneOf, step
from .producers import (
    Producer,
    add_offsets,
    add_partitions,
    after_end,
    dialect,
    identity,
    produce_request,
)

OffsetRequest = Annotated[str, OneOf("commit", "commit", "fetch", "fetch", "delete", "delete_group")]


@step
def burst(
    client: Client,
    producer: Producer,
    order: Annotated[list[int], OneOf([0], [0, 1, 2], [0, 1, 2, 3, 4, 0], [0, 0, 1], [1, 0, 1], [0, 2, 1, 2], [])],
    then: Annotated[str, OneOf("", "read", "offsets", "commit", "abort", "offsets commit", "offsets abort")],
) -> None:
    """Sends the producer's next batches in `order`, and `then` further requests."""
    actor = client.actors[producer]
    sender = identity(client, producer)
    if producer == "plain" and then != "read":
        then = ""
    if producer == "old":
        add_partitions(client, 3, producer, "a0", "current")
        add_offsets(client, 3, producer, "current")

    sequences = [(actor.sequences.get("a0", 0) + place) % 2**31 for place in order]
    batches = [produce_request(client, dialect("Produce", producer), sender, "a0", [0], first) for first in sequences]
    offsets = groups.membership(client, "m") | {"Topics": client.topics("a0", CommittedOffset=client.notebook.step)}
    further = {
        "read": logs.view(client)["End"],
        "offsets": request("TxnOffsetCommit", dialect("TxnOffsetCommit", producer), **offsets, **sender),
        "commit": request("EndTxn", dialect("EndTxn", producer), Committed=True, **sender),
        "abort": request("EndTxn", dialect("EndTxn", producer), Committed=False, **sender),
    }
    replies = client.pipeline(batches + [further[name] for name in then.split()])

    actor.sent += batches
    if appended := [first for first, reply in zip(sequences, replies, strict=False) if not errors(reply)]:
        actor.sequences["a0"] = max(appended) + 1
    if then.endswith(("commit", "abort")):
        after_end(client, producer, replies[-1])


@step
def offset_burst(client: Client, first: OffsetRequest, second: OffsetRequest, third: OffsetRequest) -> None:
    def named(name: str, place: int) -> Request:
        topics = client.topics("a0", CommittedOffset=10 * client.notebook.step + place)
        return {
            "commit": request("OffsetCommit", GroupId=client.group, Topics=topics),
            "fetch": groups.view(client)["Offsets"],
            "delete": request("OffsetDelete", GroupId=client.group, Topics=topics),
            "delete_group": request("DeleteGroups", GroupsNames=[client.group]),
        }[name]

    client.pipeline([named(name, place) for place, name in enumerate([first, second, third])])
