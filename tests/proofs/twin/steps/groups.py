"""Members of the classic protocol (`join` to `leave`) and of KIP-848 (`beat`, `depart`), all in one group."""

from typing import Annotated

from harness import codec
from harness.link import Error, Request, errors, request
from harness.schema import Message, layout

from ..client import Client
from ..servers import LONG_MS
from .domains import EPOCHS, MEMBERS, Cast, Mostly, OneOf, Seldom, VersionOf, step

MEMBER_ID_REQUIRED_SINCE = 4
INSTANCE_ID_SINCE = 5
EMBEDDED_VERSION = 3

Member = Annotated[str, Cast(*MEMBERS)]
MemberEpoch = Annotated[str | int, Mostly(*EPOCHS, -1, 0)]


@step
def join(
    client: Client,
    version: Annotated[int, VersionOf("JoinGroup")],
    member: Member,
    fresh: Seldom,
    wants: Annotated[str, Mostly("a", "b", "a b")],
    kind: Annotated[str, Mostly("consumer", "connect", "")],
    protocols: Annotated[str, Mostly("range", "sticky range", "sticky", "")],
    timeout: Annotated[int, Mostly(LONG_MS, 1)],
    hesitates: Seldom,
) -> None:
    """A member that `hesitates` asks for an id, and does not join with it yet."""
    actor = client.actors[member]
    subscription = _embedded("Subscription", Topics=client.names(wants))
    fields = {
        "GroupId": client.group,
        "GroupInstanceId": instance_id(member),
        "SessionTimeoutMs": timeout,
        "RebalanceTimeoutMs": LONG_MS,
        "ProtocolType": kind,
        "Protocols": [{"Name": name, "Metadata": subscription} for name in protocols.split()],
    }

    def joined(reply: Message) -> None:
        if reply["ErrorCode"] == Error.UNKNOWN_MEMBER_ID:
            actor.id = None
            client.publish_groups()
        elif reply["ErrorCode"] in (0, Error.MEMBER_ID_REQUIRED):
            actor.learn(reply["MemberId"], reply["GenerationId"])
            ids = [other["MemberId"] for other in reply["Members"]]
            actor.led = sorted(ids, key=lambda id: client.notebook.neutral("MemberId", id))

    # With KIP-848 a member's name is its id. No client keeps an id when it changes its protocol.
    if fresh or actor.id == member:
        actor.id = None

    is_static = instance_id(member) and version >= INSTANCE_ID_SINCE
    if actor.id is None and version >= MEMBER_ID_REQUIRED_SINCE and not is_static:
        joined(client.call("JoinGroup", version, **fields))
        if hesitates or actor.id is None:
            return
    client.park(member, request("JoinGroup", version, MemberId=actor.id, **fields), joined)


@step
def sync(
    client: Client,
    version: Annotated[int, VersionOf("SyncGroup")],
    member: Member,
    epoch: MemberEpoch,
    protocol: Annotated[str, Mostly("range", "sticky")],
    kind: Annotated[str, Mostly("consumer", "connect")],
    shares: Annotated[int, Mostly(9, 1, 0)],
) -> None:
    """A leader names up to `shares` members, and gives the first two a partition."""
    assignments = []
    for index, id in enumerate(client.actors[member].led[:shares]):
        partitions = client.topic_indexes(f"a{index}" if index < 2 else "")
        assignments.append({"MemberId": id, "Assignment": _embedded("Assignment", AssignedPartitions=partitions)})

    sender = membership(client, member, epoch) | {"ProtocolType": kind, "ProtocolName": protocol}
    client.park(member, request("SyncGroup", version, Assignments=assignments, **sender))


@step
def heartbeat(
    client: Client, version: Annotated[int, VersionOf("Heartbeat")], member: Member, epoch: MemberEpoch
) -> None:
    client.call("Heartbeat", version, **membership(client, member, epoch))


@step
def leave(
    client: Client,
    version: Annotated[int, VersionOf("LeaveGroup")],
    member: Member,
    also: Annotated[str, Mostly("", *MEMBERS)],
    by_instance: Seldom,
) -> None:
    leaving = [membership(client, name) for name in (member, also) if name]
    if by_instance:
        leaving = [identity | {"MemberId": ""} for identity in leaving]
    client.call("LeaveGroup", version, Members=leaving, **leaving[0])


@step
def beat(
    client: Client,
    version: Annotated[int, VersionOf("ConsumerGroupHeartbeat")],
    member: Member,
    epoch: Annotated[str | int, Mostly(*EPOCHS, 0, 0)],
    wants: Annotated[str | None, Mostly(None, "a", "b", "a b", "")],
    owns: Annotated[str | None, OneOf("assigned", "assigned", "assigned", None, "", "a0 a1")],
    assignor: Annotated[str | None, Mostly(None, "none", "range")],
    rack: Annotated[str | None, Mostly(None, "east", "west")],
    unheard: Seldom,
) -> None:
    """Joins, or sends a heartbeat. `None` leaves a field as it was."""
    actor = client.actors[member]
    claimed = actor.claims(epoch) if actor.id == member else 0
    if claimed == 0:
        actor.owned = []
        owns = ""
        wants = "a" if wants is None else wants

    owned = None
    if owns is not None:
        owned = actor.owned if owns == "assigned" else client.topic_indexes(owns)

    client.notebook.note("Reported.MemberEpoch", claimed)
    reply = client.call(
        "ConsumerGroupHeartbeat",
        version,
        GroupId=client.group,
        MemberId=member,
        MemberEpoch=claimed,
        InstanceId=instance_id(member),
        ServerAssignor=assignor,
        RackId=rack,
        RebalanceTimeoutMs=-1 if claimed else LONG_MS,
        SubscribedTopicNames=None if wants is None else client.names(wants),
        TopicPartitions=owned,
    )
    if errors(reply):
        if epoch == "current":
            actor.learn(actor.id, 0)
    elif not unheard:
        actor.learn(member, reply["MemberEpoch"])
        if reply["Assignment"]:
            actor.owned = reply["Assignment"]["TopicPartitions"]


@step
def switch_protocol(client: Client, member: Member) -> None:
    """A classic member sends an empty heartbeat of KIP-848, with its id and its generation."""
    client.call("ConsumerGroupHeartbeat", **membership(client, member))


@step
def depart(client: Client, member: Member, for_good: Seldom) -> None:
    instance = instance_id(member)
    epoch = -2 if instance and not for_good else -1
    client.call("ConsumerGroupHeartbeat", GroupId=client.group, MemberId=member, MemberEpoch=epoch, InstanceId=instance)


@step
def delete_group(client: Client, version: Annotated[int, VersionOf("DeleteGroups")]) -> None:
    client.call("DeleteGroups", version, GroupsNames=[client.group])


def membership(client: Client, member: str, epoch: str | int = "current", alone: bool = False) -> Message:
    """The fields that name a member in any request. A client that is `alone` claims no membership."""
    actor = client.actors[member]
    is_member = actor.id is not None and not alone
    claimed = actor.claims(epoch) if is_member else -1
    return {
        "GroupId": client.group,
        "MemberId": actor.id if is_member else None,
        "GroupInstanceId": instance_id(member) if is_member else None,
        "GenerationId": claimed,
        "GenerationIdOrMemberEpoch": claimed,
        "MemberEpoch": claimed,
    }


def view(client: Client) -> dict[str, Request]:
    topics = client.topic_indexes("a0 a1")
    return {
        "Classic": request("DescribeGroups", 6, Groups=[client.group], IncludeAuthorizedOperations=True),
        "Consumer": request("ConsumerGroupDescribe", 1, GroupIds=[client.group]),
        "Offsets": request("OffsetFetch", 7, GroupId=client.group, Topics=topics, RequireStable=True),
    }


def instance_id(member: str) -> str | None:
    return "static" if member.startswith("s") else None


def _embedded(name: str, **fields: object) -> bytes:
    return EMBEDDED_VERSION.to_bytes(2, "big") + codec.write(
        layout("ConsumerProtocol" + name, EMBEDDED_VERSION), fields
    )
