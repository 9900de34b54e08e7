"""Topics and settings."""

from typing import Annotated

from harness.link import Error, errors
from harness.schema import NO_ID, Message

from ..client import GROUP_SETTINGS, Client
from ..servers import LONG_MS
from .domains import Flag, Mostly, OneOf, Seldom, VersionOf, step

TOPIC_SETTINGS = 2
OF_TOPICS = [
    "retention.ms=-1",
    "retention.ms=-2",
    "retention.ms= 99999999",
    "retention.ms=",
    "retention.ms",
    "segment.ms=1000",
    "cleanup.policy=compact",
    "cleanup.policy=delete",
    "cleanup.policy=compact,delete",
    "cleanup.policy=",
    "cleanup.policy=delete,delete",
    "max.message.bytes=75",
    "min.insync.replicas=2",
    "compression.type=gzip",
    "message.timestamp.type=LogAppendTime",
    "message.timestamp.before.max.ms=5",
    "min.compaction.lag.ms=9",
    "max.compaction.lag.ms=5",
    "leader.replication.throttled.replicas=0:1",
    "leader.replication.throttled.replicas=*",
    "no.such.key=1",
    "preallocate=FALSE",
    "index.interval.bytes=1",
]
OF_LOGS = ["", "", "segment.ms=1000", "segment.ms=1000", "index.interval.bytes=1", "max.message.bytes=80"]
OF_GROUPS = [
    "share.auto.offset.reset=earliest",
    "share.auto.offset.reset=by_duration:PT1H",
    "share.auto.offset.reset=none",
    "consumer.session.timeout.ms=50000",
    "consumer.session.timeout.ms=10",
    "share.delivery.count.limit=2",
    "share.delivery.count.limit",
    "share.isolation.level=READ_COMMITTED",
    "no.such.key=1",
]
CHANGES = {"set": 0, "delete": 1, "append": 2, "subtract": 3, "replace": 0}

Topic = Annotated[str, Mostly("a", "b")]
Change = Annotated[str, OneOf("set", "set", *CHANGES)]
Replicas = list[list[int]] | None


@step
def begin(client: Client, setting: Annotated[str, OneOf(*OF_LOGS)]) -> None:
    """Creates the topic "a" with two partitions."""
    topic = client.topic("a") | {"NumPartitions": 2, "ReplicationFactor": 1, "Configs": _configs([setting])}
    client.ask("CreateTopics", Topics=[topic])
    learn_topic(client, "a")


@step
def create(
    client: Client,
    version: Annotated[int, VersionOf("CreateTopics")],
    topic: Annotated[str, OneOf("a", "b")],
    size: Annotated[int, Mostly(2, 1, -1, 0)],
    copies: Annotated[int, Mostly(1, -1, 0, 2)],
    setting: Annotated[str, Mostly("", *OF_TOPICS)],
    placed: Annotated[Replicas, Mostly(None, [[1]], [[1], [2]], [[1, 1]], [[]])],
    dry: Seldom,
    twice: Seldom,
) -> None:
    wish = client.topic(topic) | {"NumPartitions": size, "ReplicationFactor": copies, "Configs": _configs([setting])}
    if placed:
        replicas = [{"PartitionIndex": index, "BrokerIds": brokers} for index, brokers in enumerate(placed)]
        wish |= {"NumPartitions": -1, "ReplicationFactor": -copies, "Assignments": replicas}
    client.call("CreateTopics", version, Topics=[wish, wish] if twice else [wish], validateOnly=dry)
    learn_topic(client, topic)


@step
def delete(
    client: Client,
    version: Annotated[int, VersionOf("DeleteTopics")],
    topic: Annotated[str, OneOf("a", "b", "old-a")],
    by: Annotated[str, Mostly("name", "id", "id", "name id", "name name", "both")],
) -> None:
    both = client.topic(topic)
    forms = {"name": {"Name": both["Name"]}, "id": {"TopicId": both["TopicId"]}, "both": both}
    named = [forms[form] for form in by.split()]
    client.call("DeleteTopics", version, Topics=named, TopicNames=[both["Name"]] * len(named), TimeoutMs=LONG_MS)
    learn_topic(client, topic.removeprefix("old-"))


@step
def recreate(client: Client) -> None:
    client.ask("DeleteTopics", 5, TopicNames=client.names("a"), TimeoutMs=LONG_MS)
    client.await_metadata()
    begin(client, setting="")


@step
def grow(
    client: Client,
    version: Annotated[int, VersionOf("CreatePartitions")],
    topic: Topic,
    size: Annotated[int, Mostly(3, 4, 2, 0)],
    placed: Annotated[Replicas, Mostly(None, [[1]], [[2]], [])],
    dry: Seldom,
) -> None:
    assignments = None if placed is None else [{"BrokerIds": brokers} for brokers in placed]
    wish = client.topic(topic) | {"Count": size, "Assignments": assignments}
    client.call("CreatePartitions", version, Topics=[wish], TimeoutMs=LONG_MS, ValidateOnly=dry)
    learn_topic(client, topic)


@step
def configure(
    client: Client,
    topic: Topic,
    change: Change,
    setting: Annotated[str, OneOf(*OF_TOPICS)],
    also: Annotated[str, Mostly("", *OF_TOPICS)],
    dry: Seldom,
) -> None:
    alter(client, TOPIC_SETTINGS, topic, change, [setting, also], dry)


@step
def configure_group(client: Client, change: Change, setting: Annotated[str, OneOf(*OF_GROUPS)]) -> None:
    alter(client, GROUP_SETTINGS, "g", change, [setting])


@step
def metadata(
    client: Client,
    version: Annotated[int, VersionOf("Metadata")],
    names: Annotated[str, OneOf("a", "a b", "a a", "old-a", "!")],
    by_id: Flag,
) -> None:
    blank: Message = {"Name": None} if by_id and version >= 12 else {"TopicId": NO_ID}
    topics = [client.topic(name) | blank for name in names.split()]
    client.call("Metadata", version, Topics=topics, IncludeTopicAuthorizedOperations=True)


@step
def page(
    client: Client,
    limit: Annotated[int, OneOf(9, 1, 2, 3)],
    cursor: Annotated[str, OneOf("", "a0", "a1", "a2", "b0", "b9")],
) -> None:
    start = client.topic(cursor[0]) | {"PartitionIndex": int(cursor[1])} if cursor else None
    topics = [client.topic("b"), client.topic("a")]
    client.call("DescribeTopicPartitions", Topics=topics, ResponsePartitionLimit=limit, Cursor=start)


@step
def crash(client: Client) -> None:
    """Only Milena is killed: what it loads must answer as the Kafka that went on."""
    if client.server.is_milena:
        crash_both(client)


@step
def crash_both(client: Client) -> None:
    """Never drawn, because Kafka takes long to start. It shows what Kafka has only in memory."""
    client.hang_up()
    client.server.crash()
    _await_logs(client, "a0 a1 a2 a3 b0 b1")


def alter(client: Client, kind: int, name: str, change: str, settings: list[str], dry: bool = False) -> None:
    drawn = OF_TOPICS if kind == TOPIC_SETTINGS else OF_GROUPS
    resource = {
        "ResourceType": kind,
        "ResourceName": client.prefix + name,
        "Configs": _configs(settings, change),
        "ConfigurationKeys": sorted({setting.partition("=")[0] for setting in drawn}),
    }
    api = "AlterConfigs" if change == "replace" else "IncrementalAlterConfigs"
    client.call(api, Resources=[resource], ValidateOnly=dry)
    client.await_metadata()
    client.call("DescribeConfigs", Resources=[resource], IncludeSynonyms=True)


def _configs(settings: list[str], change: str = "set") -> list[Message]:
    """A setting without "=" has the value null."""
    configs = []
    for setting in filter(None, settings):
        key, equals, value = setting.partition("=")
        configs.append({"Name": key, "Value": value if equals else None, "ConfigOperation": CHANGES[change]})
    return configs


def learn_topic(client: Client, name: str) -> None:
    client.await_metadata()
    client.server.gather()

    reply = client.ask("Metadata", Topics=[{"Name": client.prefix + name}])
    client.notebook.note("state.Metadata", reply)
    [topic] = reply["Topics"]
    if not topic["ErrorCode"]:
        client.topic_ids[name].append(topic["TopicId"])
        _await_logs(client, " ".join(f"{name}{index}" for index in range(len(topic["Partitions"]))))


def _await_logs(client: Client, partitions: str) -> None:
    def are_served() -> bool:
        reply = client.ask("ListOffsets", ReplicaId=-1, Topics=client.topics(partitions, Timestamp=-1))
        return errors(reply) <= {Error.UNKNOWN_TOPIC_OR_PARTITION}

    client.until("logs are served", are_served)
