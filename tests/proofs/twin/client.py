"""The clients of one history on one server: their connections, and what they have learnt."""

import secrets
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from harness.link import PATIENCE_SECONDS, Error, Link, Request, errors, request
from harness.schema import Message

from .facts import UNKNOWN_TOPIC_ID, Notebook
from .servers import LONG_MS, Server

# After these errors every client asks again.
NOT_YET = {
    Error.COORDINATOR_LOAD_IN_PROGRESS,
    Error.COORDINATOR_NOT_AVAILABLE,
    Error.NOT_COORDINATOR,
    Error.CONCURRENT_TRANSACTIONS,
}
RETRY_PAUSES = [0.001 * 2**attempt for attempt in range(11)]
GROUP_SETTINGS = 32


@dataclass
class Actor:
    """A producer, a member or a session, as its client knows it."""

    id: Any = None
    epoch: int = 0
    earlier_epoch: int = 0
    # Of a producer: its next sequence in each partition, and all its Produce requests.
    sequences: dict[str, int] = field(default_factory=dict)
    sent: list[Request] = field(default_factory=list)
    # Of a member: its partitions, the members that it leads, and the offsets that it has acquired.
    owned: list[Message] = field(default_factory=list)
    led: list[str] = field(default_factory=list)
    held: list[int] = field(default_factory=list)
    # Of a member of a streams group: the last value of each field in its replies.
    told: Message = field(default_factory=dict)

    def learn(self, id: object, epoch: int) -> None:
        if (id, epoch) != (self.id, self.epoch):
            self.earlier_epoch = self.epoch
            self.id = id
            self.epoch = epoch
            self.sequences = {}

    def claims(self, epoch: str | int) -> int:
        if isinstance(epoch, int):
            return epoch
        return {"current": self.epoch, "earlier": self.earlier_epoch, "less": self.epoch - 1, "more": self.epoch + 1}[
            epoch
        ]


class Client:
    """Its topics, groups and transactional ids are its own, so one server can play many histories.

    The server gets `grace` seconds for what it does without telling.
    """

    def __init__(self, server: Server, grace: float) -> None:
        self.server = server
        self.grace = grace
        self.prefix = f"h{secrets.token_hex(4)}-"
        self.group = self.prefix + "g"
        self.notebook = Notebook(self.prefix)

        self.is_guest = False
        self.links: dict[tuple[str, bool], Link] = {}
        self.parked: dict[str, tuple[Link, Callable[[Message], None]]] = {}
        self.actors: dict[str, Actor] = defaultdict(Actor)
        self.topic_ids: dict[str, list[UUID]] = defaultdict(list)
        self.topology = "a"
        self.clean_ups: list[Request] = []
        self.barriers = 0

    def ask(self, api: str, version: int | None = None, /, **fields: object) -> Message:
        """Sends a request with all permissions. Its reply is not compared."""
        return self._link("main", as_guest=False).exchange(request(api, version, **fields))

    def call(self, api: str, version: int | None = None, /, **fields: object) -> Message:
        """Sends a request whose reply is compared."""
        return self.send(request(api, version, **fields))

    def send(self, sent: Request, link: str = "main") -> Message:
        for pause in RETRY_PAUSES:
            reply = self.link(link).exchange(sent)
            if not errors(reply) & NOT_YET:
                break
            time.sleep(pause)
        self.notebook.note(sent.api, reply)
        return reply

    def pipeline(self, requests: list[Request]) -> list[Message]:
        """Sends all requests before it reads a reply."""
        self.link().send(*requests)
        replies = [self.link().receive() for _ in requests]
        for index, reply in enumerate(replies):
            self.notebook.note(f"{requests[index].api}[{index}]", reply)
        return replies

    def park(self, member: str, sent: Request, then: Callable[[Message], None] = lambda _: None) -> None:
        """Sends a request that may wait. The step in which its reply comes is compared, too."""
        label = f"{sent.api}[{member}]"
        if label in self.parked:
            # A client repeats a request only after it has given up its connection.
            given_up, _ = self.parked.pop(label)
            given_up.close()

        link = self.server.connect(self.is_guest)
        link.send(sent)
        self.parked[label] = link, then

    def collect(self) -> None:
        """Notes the replies to parked requests that have come."""
        if not self.parked:
            return

        # A write queues behind the parked requests in the coordinator, and behind the writes that they cause.
        newest, _ = list(self.parked.values())[-1]
        for _ in range(3):
            self.ask("DeleteGroups", GroupsNames=["none"])
            newest.is_answered(self.grace)

        for label, (link, then) in list(self.parked.items()):
            is_answered = link.is_answered(self.grace)
            self.notebook.note(f"{label}.Waits", not is_answered)
            if is_answered:
                reply = link.receive()
                link.close()
                del self.parked[label]
                self.notebook.note(label, reply)
                then(reply)

    def look(self, views: dict[str, Request]) -> None:
        """Notes the state that clients can see."""
        link = self._link("main", as_guest=False)
        link.send(*views.values())
        for name in views:
            self.notebook.note(f"state.{name}", link.receive())

    def until(self, what: str, holds: Callable[[], object]) -> None:
        """Looks more often than the harness does, since a history has dozens of short waits."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        pause = 0.002
        while not holds():
            if time.monotonic() > deadline:
                raise TimeoutError(what)
            time.sleep(pause)
            pause = min(0.1, pause * 1.5)

    def await_metadata(self) -> None:
        """Kafka shows a change before all its parts have it. They have it once a later change shows."""
        key = "consumer.session.timeout.ms"
        resource = {"ResourceType": GROUP_SETTINGS, "ResourceName": self.prefix + "barrier", "ConfigurationKeys": [key]}
        setting = {"Name": key}

        def is_shown() -> bool:
            [result] = self.ask("DescribeConfigs", Resources=[resource])["Results"]
            return any(shown["Value"] == setting["Value"] for shown in result["Configs"])

        for _ in range(1 if self.server.is_milena else 2):
            self.barriers += 1
            setting["Value"] = str(50_000 + self.barriers)
            self.ask("IncrementalAlterConfigs", Resources=[{**resource, "Configs": [setting]}])
            self.until("a setting shows", is_shown)

    def publish_groups(self) -> None:
        """Kafka describes a group that it has changed only in memory once its coordinator has written any record."""
        if not self.server.is_milena:
            self.barriers += 1
            self.ask("JoinGroup", GroupId=f"{self.prefix}barrier{self.barriers}", SessionTimeoutMs=LONG_MS)

    def names(self, words: str) -> list[str]:
        return [self.prefix + word for word in words.split()]

    def topic(self, name: str) -> Message:
        """A topic under every field name that some request has for it. "old-a" has the id of the first "a"."""
        plain = name.removeprefix("old-")
        ids = self.topic_ids[plain] or [UNKNOWN_TOPIC_ID]
        full = self.prefix + plain
        return {"Name": full, "Topic": full, "TopicName": full, "TopicId": ids[-1] if name == plain else ids[0]}

    def topic_indexes(self, partitions: str) -> list[Message]:
        """Partitions such as "a0 a1 b0", for a request that has only their indexes."""
        by_topic = defaultdict(list)
        for partition in partitions.split():
            by_topic[partition[:-1]].append(int(partition[-1]))
        return [
            self.topic(name) | {"Partitions": indexes, "PartitionIndexes": indexes}
            for name, indexes in by_topic.items()
        ]

    def topics(self, partitions: str, /, **fields: object) -> list[Message]:
        """The same, for a request that has `fields` for each partition."""
        topics = self.topic_indexes(partitions)
        for topic in topics:
            entries = [
                dict(fields, Index=index, Partition=index, PartitionIndex=index) for index in topic["Partitions"]
            ]
            topic.update(Partitions=entries, PartitionData=entries)
        return topics

    def link(self, name: str = "main") -> Link:
        return self._link(name, self.is_guest)

    def _link(self, name: str, as_guest: bool) -> Link:
        if (name, as_guest) not in self.links:
            self.links[name, as_guest] = self.server.connect(as_guest)
        return self.links[name, as_guest]

    def hang_up(self) -> None:
        for link in self.links.values():
            link.close()
        for link, _ in self.parked.values():
            link.close()
        self.links.clear()
        self.parked.clear()

    def close(self) -> None:
        for clean_up in self.clean_ups:
            self._link("main", as_guest=False).exchange(clean_up)
        self.ask("DeleteTopics", 5, TopicNames=[self.prefix + name for name in self.topic_ids], TimeoutMs=LONG_MS)
        self.hang_up()
