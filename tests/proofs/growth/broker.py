"""What piles up in a broker."""

from collections.abc import Iterator
from contextlib import closing

from harness.cluster import Cluster
from harness.lab import Lab, Settings
from harness.link import request
from harness.waiting import until

from .dimension import Dimension, connect
from .messages import (
    API_VERSIONS,
    allow_reading,
    begin_transaction,
    commit,
    commit_markers,
    create_topics,
    delete_topics,
    end_offset,
    has_record,
    init_producer,
    join_classic,
    join_consumers,
    join_share,
    new_producers,
    produce,
    share_fetch,
    sync_classic,
)


class ProducerIds(Dimension):
    """A new producer for each record."""

    small = 10_000

    def settings(self) -> Settings:
        return {"producer.id.expiration.check.interval.ms": 2000}

    def build(self) -> None:
        self.link.call_all(produce("t", each, 0) for each in new_producers(self.link, [None] * self.size))

    def remove(self) -> bool:
        self.cluster.milena("cluster", "alter", "--set", "producer.id.expiration.ms=1")
        return True


class FinishedTransactions(Dimension):
    """Small transactions in one partition. This client sends the markers, so no coordinator's log counts."""

    small = 3000

    def settings(self) -> Settings:
        return {"transaction.partition.verification.enable": "false"}

    def build(self) -> None:
        producers = [each._replace(name="app") for each in new_producers(self.link, [None] * 100)]
        for sequence in range(self.size // len(producers)):
            self.link.call_all(produce("t", each, sequence) for each in producers)
            self.link.exchange(commit_markers(producers, "t"))


class OpenTransactions(Dimension):
    """Producers vanish within a transaction."""

    small = 500

    def build(self) -> None:
        producers = new_producers(self.link, (f"app-{n}" for n in range(self.size)))
        self.link.call_all(begin_transaction(each, "t") for each in producers)
        self.link.call_all(produce("t", each, 0) for each in producers)


class TransactionalIds(Dimension):
    """A new id for each checkpoint of a job."""

    small = 10_000

    def build(self) -> None:
        new_producers(self.link, (f"sink-of-a-job-{n}" for n in range(self.size)))

    def step(self, number: int) -> None:
        self.link.exchange(init_producer(f"step-{number}"))


class AbandonedGroups(Dimension):
    """Each group commits once."""

    small = 10_000

    def names(self) -> Iterator[str]:
        return (f"console-consumer-{n}" for n in range(self.size))

    def build(self) -> None:
        self.link.call_all(commit(name, "t") for name in self.names())

    def step(self, number: int) -> None:
        self.link.exchange(commit("live", "t"))

    def remove(self) -> bool:
        self.link.call_all(request("DeleteGroups", 0, GroupsNames=[name]) for name in self.names())
        return True


class OffsetRecords(Dimension):
    """One group's commits, not compacted yet."""

    small = 200_000

    def prepare(self) -> None:
        self.link.exchange(create_topics(["wide"], 100))

    def build(self) -> None:
        self.link.call_all([commit("busy", "wide", 100)] * (self.size // 100))

    def step(self, number: int) -> None:
        self.link.exchange(commit("busy", "t"))


class ClassicMembers(Dimension):
    """One group forms. The step is a heartbeat."""

    small = 300

    def settings(self) -> Settings:
        return {"group.initial.rebalance.delay.ms": 2000}

    def build(self) -> None:
        join = join_classic("g")
        self.links = [connect(self.cluster) for _ in range(self.size)]
        for link in self.links:
            link.send(join)

        replies = [link.receive() for link in self.links]
        members = [reply["MemberId"] for reply in replies]
        generation = replies[-1]["GenerationId"]
        leader = replies[-1]["Leader"]

        self.link.exchange(sync_classic("g", generation, leader, members))
        self.link.call_all(sync_classic("g", generation, member) for member in members)
        self.heartbeat = request("Heartbeat", 1, GroupId="g", GenerationId=generation, MemberId=leader)

    def step(self, number: int) -> None:
        self.link.exchange(self.heartbeat)


class ConsumerMembers(Dimension):
    """A group of KIP-848 with a partition for each member. The step is one more member."""

    small = 700
    join = staticmethod(join_consumers)

    def prepare(self) -> None:
        self.link.exchange(create_topics(["wide"], self.size))
        self.link.insist(end_offset("wide", self.size - 1))

    def build(self) -> None:
        self.link.call_all(self.join("g", f"member-{n}", "wide") for n in range(self.size))

    def step(self, number: int) -> None:
        self.link.exchange(self.join("g", f"step-{number}", "wide"))


class Connections(Dimension):
    """All clients connect at once, and stay. The step is one more."""

    small = 500

    def build(self) -> None:
        self.links = [connect(self.cluster) for _ in range(self.size)]
        for link in self.links:
            link.send(API_VERSIONS)
        for link in self.links:
            link.receive()

    def step(self, number: int) -> None:
        with closing(connect(self.cluster)) as link:
            link.exchange(API_VERSIONS)


class Topics(Dimension):
    """Topics with two settings, 500 partitions in a request. The step creates one more."""

    small = 1000
    partitions = 1

    def requests(self) -> list[list[str]]:
        names = [f"team.events.{n:06}" for n in range(0, self.size, self.partitions)]
        count = 500 // self.partitions
        return [names[first : first + count] for first in range(0, len(names), count)]

    def build(self) -> None:
        for names in self.requests():
            self.link.exchange(create_topics(names, self.partitions, {"retention.ms": 10**9, "segment.ms": 10**8}))

    def step(self, number: int) -> None:
        self.link.exchange(create_topics([f"step-{number}"]))

    def until_served(self) -> None:
        for names in self.requests():
            self.link.insist(end_offset(names[-1], self.partitions - 1))

    def remove(self) -> bool:
        for names in self.requests():
            self.link.exchange(delete_topics(names))
        return True


class Partitions(Topics):
    """The same with 100 partitions in a topic."""

    small = 2000
    partitions = 100


class DeletedTopics(Dimension):
    """Topics are created, written and deleted."""

    small = 200

    def build(self) -> None:
        for first in range(0, self.size, 20):
            names = [f"job-{n:06}" for n in range(first, first + 20)]
            self.link.exchange(create_topics(names))
            self.link.call_all(map(produce, names))
            self.link.exchange(delete_topics(names))

    def step(self, number: int) -> None:
        self.link.exchange(create_topics([f"step-{number}"]))


class Segments(Dimension):
    """Old records are loaded, so far apart that each begins a segment. The step reads the newest."""

    small = 1000

    def settings(self) -> Settings:
        return {"log.roll.ms": 60_000, "log.retention.ms": -1}

    def build(self) -> None:
        self.link.call_all(produce("t", at_ms=10**12 + n * 61_000) for n in range(self.size))
        segments = list((self.lab.folder / "node1/t-0").glob("*.log"))
        assert len(segments) >= self.size, "the records did not begin segments"

    def step(self, number: int) -> None:
        assert has_record(self.link, "t", self.size - 1)

    def remove(self) -> bool:
        self.link.exchange(delete_topics(["t"]))
        return True


class Acls(Dimension):
    """A user and a topic for each. The step adds one."""

    small = 3000

    def settings(self) -> Settings:
        return {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found": "true",
        }

    def build(self) -> None:
        for first in range(0, self.size, 1000):
            self.link.exchange(allow_reading(range(first, min(first + 1000, self.size))))

    def step(self, number: int) -> None:
        self.link.exchange(allow_reading([self.size + number]))


class TieredSegments(Dimension):
    """Segments move to an object store. The step reads an old one."""

    small = 300

    def settings(self) -> Settings:
        return {
            "log.roll.ms": 60_000,
            "log.retention.ms": -1,
            "milena.remote.storage.url": (self.lab.folder / "store").as_uri(),
            "remote.log.manager.task.interval.ms": 1000,
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
        }

    def prepare(self) -> None:
        self.link.exchange(create_topics(["tiered"], 1, {"remote.storage.enable": "true", "local.retention.bytes": 1}))

    def build(self) -> None:
        self.link.call_all(produce("tiered", at_ms=10**12 + n * 61_000) for n in range(self.size))
        folder = self.lab.folder / "node1/tiered-0"
        until("the closed segments have left the disk", lambda: len(list(folder.glob("*.log"))) <= 1)
        assert not (folder / f"{0:020}.log").exists(), "the records did not begin segments"

    def step(self, number: int) -> None:
        until("a remote record is read", lambda: has_record(self.link, "tiered", number % self.size))

    def until_served(self) -> None:
        self.step(0)


class ShareGroups(Dimension):
    """Each group has a member and a session. The step is one more group, beside a change of the metadata."""

    small = 500

    def settings(self) -> Settings:
        return {"group.share.max.share.sessions": 100_000}

    def prepare(self) -> None:
        self.topic_id = self.link.exchange(create_topics(["jobs"], version=7))["Topics"][0]["TopicId"]
        self.add(["first"])

    def add(self, groups: list[str]) -> None:
        self.link.call_all(join_share(group, "worker", "jobs") for group in groups)
        for group in groups:
            self.link.insist(share_fetch(group, "worker", self.topic_id))

    def build(self) -> None:
        self.add([f"queue-{n}" for n in range(self.size)])

    def step(self, number: int) -> None:
        self.add([f"step-{number}"])
        self.link.exchange(create_topics([f"step-{number}"]))

    def until_served(self) -> None:
        self.build()


class ShareMembers(ConsumerMembers):
    """A share group, which has at most 1,000 members, with a partition for each."""

    small = 95
    join = staticmethod(join_share)

    def settings(self) -> Settings:
        return {"group.share.max.size": 1000}


class Mirrors(Dimension):
    """A mirror copies topics of ten partitions. The step is one more record in one of them."""

    small = 300

    def prepare(self) -> None:
        self.source = Cluster(self.lab.enter_context(Lab()), cluster_id="c291cmNlLW9mLW1pcnJvcg")
        self.source_link = connect(self.source)
        self.topics = [f"orders-{n:06}" for n in range(0, self.size, 10)]
        self.source_link.exchange(create_topics(self.topics, 10))

    def copy_records(self, topics: list[str]) -> None:
        offsets = [self.source_link.insist(produce(topic))["Responses"][0]["PartitionResponses"][0]["BaseOffset"] for topic in topics]
        for topic, offset in zip(topics, offsets):
            self.until_copied(topic, offset)

    def until_copied(self, topic: str, offset: int) -> None:
        until("a record is copied", lambda: has_record(self.link, topic, offset))

    def build(self) -> None:
        self.cluster.milena("mirror", "create", "old", "--topics", "orders-.*", "--from", self.source.bootstrap)
        self.copy_records(self.topics)

    def step(self, number: int) -> None:
        self.copy_records(self.topics[:1])

    def until_served(self) -> None:
        self.copy_records(self.topics)
