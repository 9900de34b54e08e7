"""Members of a streams group (KIP-1071): their topology, its internal topics, and their tasks."""

import time
from typing import Annotated

from harness.link import Request, errors, request
from harness.schema import Message

from ..client import GROUP_SETTINGS, Actor, Client
from ..servers import LONG_MS
from .domains import EPOCHS, Mostly, OneOf, Seldom, VersionOf, step
from .groups import Member, instance_id
from .topics import TOPIC_SETTINGS, alter, begin, learn_topic

MISSING_INTERNAL_TOPICS = 3
ROLES = ("ActiveTasks", "StandbyTasks", "WarmupTasks")

# "|" separates subtopologies. "a" reads a source topic, "+c" has a changelog, ">b" writes to a repartition topic and
# "<b" reads it. A digit sets the number of partitions, and "join" says that all inputs need the same number.
TOPOLOGIES = [
    "a",
    "a +c",
    "a +c",
    "a +b",
    "a b +c",
    "a b join",
    "a >b | <b +c",
    "a >c | <c1",
    "<c | a >c",
    "a >c | b <c join",
    "a >b >c | <b3 <c join",
]
INVALID_TOPOLOGIES = ["a +c2", "a | <c", "<b >c | <c >b", "!", "+c"]


@step
def begin_streams(
    client: Client, topology: Annotated[str, OneOf(*TOPOLOGIES)], standbys: Annotated[int, OneOf(0, 1)]
) -> None:
    """Creates the topic "a", and chooses the topology with which members join."""
    begin(client, setting="")
    client.topology = topology
    set_standbys(client, standbys)


@step
def set_standbys(client: Client, count: Annotated[int, OneOf(1, 0, 2, 9)]) -> None:
    alter(client, GROUP_SETTINGS, "g", "set", [f"streams.num.standby.replicas={count}"])


@step
def streams_beat(
    client: Client,
    version: Annotated[int, VersionOf("StreamsGroupHeartbeat")],
    member: Member,
    epoch: Annotated[str | int, Mostly(*EPOCHS, 0, 0)],
    topology: Annotated[str | None, Mostly(None, *TOPOLOGIES, *INVALID_TOPOLOGIES)],
    topology_epoch: Annotated[int, Mostly(1, 0, 2)],
    owns: Annotated[str | list[int] | None, Mostly("assigned", None, None, None, [], [0, 1], [9])],
    news: Annotated[str, Mostly("", "process", "endpoint", "endpoint", "rack", "tag", "offsets", "shutdown")],
    unheard: Seldom,
) -> None:
    """Joins, or sends a heartbeat. A list in `owns` has active tasks of the first subtopology."""
    actor = client.actors[member]
    claimed = actor.claims(epoch) if actor.id == member else 0
    fields = _sender(client, member, claimed)
    if claimed == 0:
        owns = []
        fields["Topology"] = _topology(client, topology or client.topology, topology_epoch)
        fields |= {"RebalanceTimeoutMs": LONG_MS, "ProcessId": member, "ClientTags": []}

    fields |= _owned_tasks(actor, owns) | _news(member, news)
    fields["EndpointInformationEpoch"] = actor.told.get("EndpointInformationEpoch", -1) if claimed else -1
    # Some listed deviations depend on what the member reports.
    client.notebook.note("Reported", {name: fields.get(name) for name in ("MemberEpoch", *ROLES)})
    reply = client.call("StreamsGroupHeartbeat", version, **fields)
    if errors(reply):
        if epoch == "current":
            actor.learn(actor.id, 0)
        return

    if claimed == 0:
        actor.told = {}
    if not unheard:
        actor.learn(member, reply["MemberEpoch"])
        actor.told |= {name: value for name, value in reply.items() if value is not None}
        client.notebook.note("state.Told", {role: actor.told.get(role, []) for role in ROLES})
        client.notebook.note("state.Told.Endpoints", actor.told.get("PartitionsByUserEndpoint", []), "Entries")
    if any(status["StatusCode"] == MISSING_INTERNAL_TOPICS for status in reply["Status"] or []):
        _learn_internal_topics(client)


@step
def streams_depart(client: Client, member: Member, for_good: Seldom, shutdown: Seldom) -> None:
    epoch = -2 if instance_id(member) and not for_good else -1
    client.call("StreamsGroupHeartbeat", ShutdownApplication=shutdown, **_sender(client, member, epoch))


def view(client: Client) -> dict[str, Request]:
    return {"Streams": request("StreamsGroupDescribe", GroupIds=[client.group], IncludeAuthorizedOperations=True)}


def _sender(client: Client, member: str, epoch: int) -> Message:
    return {"GroupId": client.group, "MemberId": member, "MemberEpoch": epoch, "InstanceId": instance_id(member)}


def _owned_tasks(actor: Actor, owns: str | list[int] | None) -> Message:
    if owns is None:
        return {}
    if owns == "assigned":
        return {role: actor.told.get(role, []) for role in ROLES}

    active = [{"SubtopologyId": "0", "Partitions": owns}] if owns else []
    return {"ActiveTasks": active, "StandbyTasks": [], "WarmupTasks": []}


def _news(member: str, news: str) -> Message:
    task = {"SubtopologyId": "0", "Partition": 1}
    fields: dict[str, Message] = {
        "": {},
        "process": {"ProcessId": "shared"},
        "endpoint": {"UserEndpoint": {"Host": member, "Port": 1}},
        "rack": {"RackId": "rack"},
        "tag": {"ClientTags": [{"Key": "zone", "Value": member}]},
        "offsets": {"TaskOffsets": [{**task, "Offset": 5}], "TaskEndOffsets": [{**task, "Offset": 7}]},
        "shutdown": {"ShutdownApplication": True},
    }
    return fields[news]


def _topology(client: Client, text: str, epoch: int) -> Message:
    parts = enumerate(text.split("|"))
    return {"Epoch": epoch, "Subtopologies": [_subtopology(client, str(id), part.split()) for id, part in parts]}


def _subtopology(client: Client, id: str, words: list[str]) -> Message:
    def internal(sign: str, policy: str) -> list[Message]:
        configs = [{"Key": "cleanup.policy", "Value": policy}]
        return [
            {"Name": client.prefix + word[1], "Partitions": int(word[2:] or 0), "TopicConfigs": configs}
            for word in words
            if word[0] == sign
        ]

    inputs: Message = {
        "SourceTopics": [client.prefix + word for word in words if len(word) == 1],
        "RepartitionSourceTopics": internal("<", "delete"),
    }
    all_inputs = {kind: range(len(topics)) for kind, topics in inputs.items()}
    return inputs | {
        "SubtopologyId": id,
        "StateChangelogTopics": internal("+", "compact"),
        "RepartitionSinkTopics": [client.prefix + word[1] for word in words if word[0] == ">"],
        "CopartitionGroups": [all_inputs] if "join" in words else [],
    }


def _learn_internal_topics(client: Client) -> None:
    """The server creates them after its reply."""
    time.sleep(10 * client.grace)
    for name in "bc":
        learn_topic(client, name)

    policy = {"ResourceType": TOPIC_SETTINGS, "ConfigurationKeys": ["cleanup.policy"]}
    client.call("DescribeConfigs", Resources=[{**policy, "ResourceName": name} for name in client.names("b c")])
