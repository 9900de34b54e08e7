"""Idempotent and transactional producers.

"new", "new2" and "old" share one transactional id, "other" has a second, and "plain" has none. Only "old" uses the
versions before KIP-890.
"""

from typing import Annotated

from harness.codec import TRANSACTIONAL, batch
from harness.link import Request, errors, request
from harness.schema import Message, versions

from ..client import Client
from ..facts import DAWN
from ..servers import LONG_MS
from .domains import (
    EPOCHS,
    Cast,
    Mostly,
    OneOf,
    Partition,
    Partitions,
    Seldom,
    VersionOf,
    step,
)
from .logs import Times

KIP_890_SINCE = {"Produce": 12, "EndTxn": 5, "TxnOffsetCommit": 5}

Producer = Annotated[str, Cast("new", "old", "new2", "other", "plain")]
Epoch = Annotated[str, Mostly(*EPOCHS)]
# How far a version is below the newest that its producer can use.
Age = Annotated[int, OneOf(*range(9))]


@step
def init(
    client: Client,
    version: Annotated[int, VersionOf("InitProducerId")],
    producer: Producer,
    epoch: Annotated[str | None, OneOf(None, None, "current", *EPOCHS)],
    timeout: Annotated[int, Mostly(LONG_MS, LONG_MS + 1, 0, 10**9)],
) -> None:
    """Without an epoch, the producer starts anew."""
    actor = client.actors[producer]
    known = identity(client, producer, epoch) if epoch and actor.id is not None else {}
    known["TransactionalId"] = _transactional_id(client, producer)

    reply = client.call("InitProducerId", version, TransactionTimeoutMs=timeout, **known)
    if not errors(reply):
        actor.learn(reply["ProducerId"], reply["ProducerEpoch"])
    _await_markers(client)


@step
def produce(
    client: Client,
    producer: Producer,
    age: Age,
    at: Partition,
    times: Times,
    epoch: Epoch,
    sequence: Annotated[str, Mostly("next", "gap", "back", "zero", "last")],
    unannounced: Seldom,
    outside: Seldom,
) -> None:
    actor = client.actors[producer]
    sender = identity(client, producer, epoch)
    if outside:
        sender["TransactionalId"] = None
    elif producer == "old" and not unannounced:
        add_partitions(client, 3, producer, at, "current")

    due = actor.sequences.get(at, 0) if sender["ProducerEpoch"] == actor.epoch else 0
    first = {"next": due, "gap": due + 1, "back": due - 1, "zero": 0, "last": -1}[sequence] % 2**31
    sent = produce_request(client, dialect("Produce", producer, age), sender, at, times, first)
    actor.sent.append(sent)
    if errors(client.send(sent)):
        return

    # An idempotent producer chooses its own epochs.
    if producer == "plain":
        actor.learn(actor.id, sender["ProducerEpoch"])
    actor.sequences[at] = first + len(times)


@step
def resend(client: Client, producer: Producer, back: Annotated[int, OneOf(1, 1, 2, 3, 5, 6)]) -> None:
    if recent := client.actors[producer].sent[-back:]:
        client.send(recent[0])


@step
def add_partitions(
    client: Client, version: Annotated[int, OneOf(3, 2, 1, 0)], producer: Producer, at: Partitions, epoch: Epoch
) -> None:
    fields = identity(client, producer, epoch) | {"Topics": client.topic_indexes(at)}
    client.call("AddPartitionsToTxn", version, **{"V3AndBelow" + name: value for name, value in fields.items()})


@step
def add_offsets(
    client: Client, version: Annotated[int, VersionOf("AddOffsetsToTxn")], producer: Producer, epoch: Epoch
) -> None:
    client.call("AddOffsetsToTxn", version, GroupId=client.group, **identity(client, producer, epoch))


@step
def end(
    client: Client,
    producer: Producer,
    age: Age,
    commit: Annotated[bool, OneOf(True, False)],
    epoch: Epoch,
    unheard: Seldom,
) -> None:
    reply = client.call(
        "EndTxn", dialect("EndTxn", producer, age), Committed=commit, **identity(client, producer, epoch)
    )
    after_end(client, producer, {} if unheard else reply)


def after_end(client: Client, producer: str, reply: Message) -> None:
    if "ProducerId" in reply and not errors(reply):
        client.actors[producer].learn(reply["ProducerId"], reply["ProducerEpoch"])
    _await_markers(client)


def produce_request(client: Client, version: int, sender: Message, at: str, times: list[int], first: int) -> Request:
    flags = TRANSACTIONAL if sender["TransactionalId"] else 0
    records = batch([DAWN + time for time in times], sender["ProducerId"], sender["ProducerEpoch"], first, flags)
    return request(
        "Produce", version, Acks=-1, TimeoutMs=LONG_MS, TopicData=client.topics(at, Records=records), **sender
    )


def dialect(api: str, producer: str, age: int = 0) -> int:
    is_old = producer == "old"
    fitting = [version for version in versions(api) if (version < KIP_890_SINCE[api]) == is_old]
    return fitting[age % len(fitting)]


def identity(client: Client, producer: str, epoch: str = "current") -> Message:
    """The fields that name a producer. One that has no id yet gets it, whatever its permissions."""
    actor = client.actors[producer]
    if actor.id is None:
        is_guest = client.is_guest
        client.is_guest = False
        init(client, 5, producer, epoch=None, timeout=LONG_MS)
        client.is_guest = is_guest
    if actor.id is None:
        raise TimeoutError("a producer gets an id")

    return {
        "TransactionalId": _transactional_id(client, producer),
        "ProducerId": actor.id,
        "ProducerEpoch": max(0, actor.claims(epoch)),
    }


def view(client: Client) -> dict[str, Request]:
    return {
        "Transactions": request("DescribeTransactions", 0, TransactionalIds=client.names("x y")),
        "Producers": request("DescribeProducers", 0, Topics=client.topic_indexes("a0 a1")),
    }


def _transactional_id(client: Client, producer: str) -> str | None:
    if producer == "plain":
        return None
    return client.prefix + ("y" if producer == "other" else "x")


def _await_markers(client: Client) -> None:
    def are_written() -> bool:
        states = client.ask("DescribeTransactions", TransactionalIds=client.names("x y"))["TransactionStates"]
        return not any(state["TransactionState"].startswith("Prepare") for state in states)

    client.until("a transaction ends", are_written)
