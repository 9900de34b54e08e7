"""Users of share groups and transactions do as well as on Apache Kafka. With SERVER=kafka, the tests run there."""

import contextlib
import time
from collections.abc import Iterator

import pytest
from harness import codec
from harness.lab import Settings
from harness.link import Error, Link, errors, request
from harness.schema import Message
from harness.servers import FEW_PARTITIONS, Servers
from harness.waiting import until
from proofs.twin.client import GROUP_SETTINGS, NOT_YET
from proofs.twin.steps.queues import ACK_TYPES

NOT_LEADER_OR_FOLLOWER = 6
INVALID_TXN_STATE = 48
PRODUCER_FENCED = 90
INVALID_TXN_STATE = 48

CHECK_INTERVAL = "transaction.abort.timed.out.transaction.cleanup.interval.ms"
TIMEOUT_MS = 60_000


class User:
    """A producer of the topic `jobs`, and a member of the share group `workers`."""

    def __init__(self, link: Link) -> None:
        self.link = link
        self.session_epoch = 0
        self.topic_id = self.create("jobs", {})
        for kind, key in enumerate(["workers", "shop", "workers:AAAAAAAAAAAAAAAAAAAATQ:0"]):
            self.call("FindCoordinator", 6, KeyType=kind, CoordinatorKeys=[key])

    def ask(self, api: str, version: int, /, **fields: object) -> Message:
        """Repeats the request while a coordinator or a new partition is not ready."""

        def attempt() -> Message | None:
            reply = self.link.exchange(request(api, version, **fields))
            return None if errors(reply) & {*NOT_YET, Error.UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER} else reply

        return until(f"{api} is answered", attempt)

    def call(self, api: str, version: int, /, **fields: object) -> Message:
        reply = self.ask(api, version, **fields)
        assert not errors(reply), reply
        return reply

    def create(self, name: str, settings: Settings) -> object:
        topic = {"Name": name, "NumPartitions": 1, "ReplicationFactor": 1, "Configs": configs(settings)}
        [created] = self.call("CreateTopics", 7, Topics=[topic], timeoutMs=TIMEOUT_MS)["Topics"]
        self.call("Metadata", 12, Topics=[{"Name": name}], AllowAutoTopicCreation=False)
        return created["TopicId"]

    def jobs(self, **fields: object) -> list[Message]:
        """Partition 0 with `fields`, under the names that the requests have for it."""
        return [{"Name": "jobs", "TopicName": "jobs", "TopicId": self.topic_id, "Partitions": [fields], "PartitionData": [fields]}]

    def send(self, count: int) -> None:
        records = codec.batch([int(time.time() * 1000)] * count)
        self.call("Produce", 12, Acks=-1, TimeoutMs=TIMEOUT_MS, TopicData=self.jobs(Records=records))

    def begin(self, timeout_ms: int = TIMEOUT_MS) -> Message:
        """Writes one job in a transaction. Returns the fields that name its producer."""
        granted = self.call("InitProducerId", 5, TransactionalId="shop", TransactionTimeoutMs=timeout_ms)
        producer = {"TransactionalId": "shop", "ProducerId": granted["ProducerId"], "ProducerEpoch": granted["ProducerEpoch"]}
        records = codec.batch([int(time.time() * 1000)], granted["ProducerId"], granted["ProducerEpoch"], 0, codec.TRANSACTIONAL)
        self.call("Produce", 12, TransactionalId="shop", Acks=-1, TimeoutMs=TIMEOUT_MS, TopicData=self.jobs(Records=records))
        return producer

    def until_transaction_is(self, state: str) -> None:
        until(f"the transaction is {state}", lambda: self.call("ListTransactions", 1, StateFilters=[state])["TransactionStates"])

    def open_queue(self, settings: Settings, offset: int = 0) -> None:
        if settings:
            group = {"ResourceType": GROUP_SETTINGS, "ResourceName": "workers", "Configs": configs(settings)}
            self.call("IncrementalAlterConfigs", 1, Resources=[group])
            # A broker that knows a later topic has the settings, too.
            self.create("barrier", {})
        self.call("AlterShareGroupOffsets", 0, GroupId="workers", Topics=self.jobs(StartOffset=offset))

    def in_session(self, api: str, /, **fields: object) -> Message:
        reply = self.call(api, 2, GroupId="workers", MemberId="w" * 21 + "A", ShareSessionEpoch=self.session_epoch, **fields)
        self.session_epoch += 1
        return reply

    def take(self, most: int) -> list[int]:
        """The offsets in the next fetch that gets any."""

        def fetch() -> list[int]:
            reply = self.in_session("ShareFetch", MaxWaitMs=500, MinBytes=1, MaxRecords=most, BatchSize=most, Topics=self.jobs())
            ranges = [acquired for topic in reply["Responses"] for acquired in topic["Partitions"][0]["AcquiredRecords"]]
            return [offset for acquired in ranges for offset in range(acquired["FirstOffset"], acquired["LastOffset"] + 1)]

        return until("the worker gets jobs", fetch)

    def acknowledge(self, offsets: list[int], verdict: str) -> None:
        batch = {"FirstOffset": offsets[0], "LastOffset": offsets[-1], "AcknowledgeTypes": [ACK_TYPES[verdict]]}
        self.in_session("ShareAcknowledge", Topics=self.jobs(AcknowledgementBatches=[batch]))


def configs(settings: Settings) -> list[Message]:
    return [{"Name": key, "Value": str(value)} for key, value in settings.items()]


@contextlib.contextmanager
def user_of(server: str, settings: Settings | None = None) -> Iterator[User]:
    with Servers(server, settings={**FEW_PARTITIONS, **(settings or {})}) as servers, contextlib.closing(Link(servers.ports[1])) as link:
        yield User(link)


def test_workers_go_on_after_the_dead_letter_topic_is_deleted(server: str) -> None:
    with user_of(server, {"group.share.partition.max.record.locks": 100}) as user:
        user.create("dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})
        user.open_queue({"errors.deadletterqueue.topic.name": "dlq.jobs"})
        user.call("DeleteTopics", 5, TopicNames=["dlq.jobs"], TimeoutMs=TIMEOUT_MS)
        user.create("after-deletion", {})

        user.send(1)
        user.acknowledge(user.take(1), "reject")
        for first in range(1, 300, 50):
            user.send(50)
            jobs = user.take(50)
            assert jobs == list(range(first, first + 50))
            user.acknowledge(jobs, "accept")


def test_a_late_commit_passes_until_the_next_check(server: str) -> None:
    with user_of(server, {CHECK_INTERVAL: 2**31 - 1}) as user:
        producer = user.begin(timeout_ms=1000)
        until("the timeout has passed", lambda: user.call("ListTransactions", 1, DurationFilter=1500)["TransactionStates"])
        user.call("EndTxn", 5, Committed=True, **producer)
        user.until_transaction_is("CompleteCommit")


def test_a_producer_goes_on_after_its_commit_came_too_late(server: str) -> None:
    with user_of(server, {CHECK_INTERVAL: 100}) as user:
        producer = user.begin(timeout_ms=5000)
        user.until_transaction_is("CompleteAbort")

        # Kafka Streams recovers only from PRODUCER_FENCED. Kafka 4.4.0 lacks that fix (KAFKA-20785).
        refusal = INVALID_TXN_STATE if server == "kafka" else PRODUCER_FENCED
        assert errors(user.ask("EndTxn", 5, Committed=True, **producer)) == {refusal}
        user.call("EndTxn", 5, Committed=False, **producer)
        user.call("EndTxn", 5, Committed=True, **user.begin())


@pytest.mark.parametrize(("commits", "offsets"), [(True, [0, 1, 2]), (False, [1, 2])])
def test_a_worker_gets_the_offsets_of_markers(server: str, commits: bool, offsets: list[int]) -> None:
    with user_of(server) as user:
        user.open_queue({"share.isolation.level": "read_committed"})
        user.call("EndTxn", 5, Committed=commits, **user.begin())
        user.until_transaction_is("CompleteCommit" if commits else "CompleteAbort")
        user.send(1)
        assert user.take(9) == offsets


def test_a_fetch_is_filled_from_behind_the_jobs_that_are_taken(server: str) -> None:
    with user_of(server) as user:
        user.open_queue({})
        for _ in range(6):
            user.send(1)
        assert user.take(3) == [0, 1, 2]
        user.acknowledge([0], "release")
        assert user.take(3) == [0, 3, 4]


def test_offsets_outside_of_a_transaction_are_refused_alike_in_old_versions(server: str) -> None:
    with user_of(server) as user:
        producer = user.begin()
        reply = user.ask("TxnOffsetCommit", 3, GroupId="readers", Topics=user.jobs(CommittedOffset=1), **producer)
        assert errors(reply) == {INVALID_TXN_STATE}


def test_a_start_offset_beyond_the_end_shows_in_the_lag(server: str) -> None:
    with user_of(server) as user:
        user.send(1)
        user.open_queue({}, offset=5)
        asked = {"GroupId": "workers", "Topics": [{"TopicName": "jobs", "Partitions": [0]}]}
        [group] = user.call("DescribeShareGroupOffsets", 1, Groups=[asked])["Groups"]
        assert group["Topics"][0]["Partitions"][0]["Lag"] == -4


def test_a_reply_leaves_out_a_partition_of_which_nothing_was_asked(server: str) -> None:
    with user_of(server) as user:
        user.send(1)
        user.open_queue({})
        assert user.in_session("ShareFetch", MinBytes=1, MaxBytes=0, MaxRecords=0, Topics=user.jobs())["Responses"] == []
        assert user.in_session("ShareAcknowledge", Topics=user.jobs())["Responses"] == []
