"""The requests of the suite, each in its simplest version."""

import time
from collections.abc import Iterable, Mapping
from typing import NamedTuple
from uuid import UUID

from harness import codec
from harness.link import Request, request

from .wire import Link

API_VERSIONS = request("ApiVersions", 0)
# In version 0 of the consumers' protocol: the topic `t`, and no partitions.
SUBSCRIPTION = bytes.fromhex("0000 00000001 000174 ffffffff")
ASSIGNMENT = bytes.fromhex("0000 00000000 ffffffff")


class Producer(NamedTuple):
    id: int = -1
    epoch: int = -1
    name: str | None = None  # its transactional id


NO_PRODUCER = Producer()


def produce(topic: str, producer: Producer = NO_PRODUCER, sequence: int = -1, at_ms: int | None = None) -> Request:
    """Writes one record to partition 0."""
    flags = codec.TRANSACTIONAL if producer.name else 0
    batch = codec.batch([at_ms or int(time.time() * 1000)], producer.id, producer.epoch, sequence, flags)
    data = {"Name": topic, "PartitionData": [{"Records": batch}]}
    return request("Produce", 7, TransactionalId=producer.name, Acks=-1, TimeoutMs=30_000, TopicData=[data])


def has_record(link: Link, topic: str, offset: int) -> bool:
    """Reads committed records of partition 0, and waits a second for some."""
    wanted = {"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 100}]}
    reply = link.insist(request("Fetch", 4, MaxWaitMs=1000, MinBytes=1, MaxBytes=100, IsolationLevel=1, Topics=[wanted]))
    return bool(reply["Responses"][0]["Partitions"][0]["Records"])


def end_offset(topic: str, partition: int = 0) -> Request:
    return request("ListOffsets", 1, ReplicaId=-1, Topics=[{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Timestamp": -1}]}])


def commit(group: str, topic: str, partitions: int = 1) -> Request:
    offsets = [{"PartitionIndex": index, "CommittedOffset": 1} for index in range(partitions)]
    return request("OffsetCommit", 2, GroupId=group, Topics=[{"Name": topic, "Partitions": offsets}])


def find_coordinator(is_for_transactions: bool) -> Request:
    return request("FindCoordinator", 1, Key="any", KeyType=is_for_transactions)


def create_topics(names: list[str], partitions: int = 1, settings: Mapping[str, object] | None = None, version: int = 2) -> Request:
    configs = [{"Name": key, "Value": str(value)} for key, value in (settings or {}).items()]
    topics = [{"Name": name, "NumPartitions": partitions, "ReplicationFactor": -1, "Configs": configs} for name in names]
    return request("CreateTopics", version, Topics=topics)


def delete_topics(names: list[str]) -> Request:
    return request("DeleteTopics", 1, TopicNames=names, TimeoutMs=30_000)


def init_producer(name: str | None) -> Request:
    return request("InitProducerId", 1, TransactionalId=name, TransactionTimeoutMs=900_000)


def begin_transaction(producer: Producer, topic: str) -> Request:
    ids = {"V3AndBelowTransactionalId": producer.name, "V3AndBelowProducerId": producer.id, "V3AndBelowProducerEpoch": producer.epoch}
    return request("AddPartitionsToTxn", 1, **ids, V3AndBelowTopics=[{"Name": topic, "Partitions": [0]}])


def commit_markers(producers: list[Producer], topic: str) -> Request:
    marker = {"TransactionResult": True, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}
    return request("WriteTxnMarkers", 1, Markers=[{"ProducerId": each.id, "ProducerEpoch": each.epoch, **marker} for each in producers])


def new_producers(link: Link, names: Iterable[str | None]) -> list[Producer]:
    listed = list(names)
    replies = link.call_all(map(init_producer, listed))
    return [Producer(reply["ProducerId"], reply["ProducerEpoch"], name) for reply, name in zip(replies, listed)]


def join_classic(group: str) -> Request:
    timeouts = {"SessionTimeoutMs": 600_000, "RebalanceTimeoutMs": 60_000}
    return request("JoinGroup", 2, GroupId=group, **timeouts, ProtocolType="consumer", Protocols=[{"Name": "range", "Metadata": SUBSCRIPTION}])


def sync_classic(group: str, generation: int, member: str, assigned: Iterable[str] = ()) -> Request:
    assignments = [{"MemberId": each, "Assignment": ASSIGNMENT} for each in assigned]
    return request("SyncGroup", 1, GroupId=group, GenerationId=generation, MemberId=member, Assignments=assignments)


def join_consumers(group: str, member: str, topic: str) -> Request:
    ids = {"GroupId": group, "MemberId": member}
    return request("ConsumerGroupHeartbeat", 1, **ids, RebalanceTimeoutMs=300_000, SubscribedTopicNames=[topic], TopicPartitions=[])


def join_share(group: str, member: str, topic: str) -> Request:
    return request("ShareGroupHeartbeat", 1, GroupId=group, MemberId=member, SubscribedTopicNames=[topic])


def share_fetch(group: str, member: str, topic_id: UUID) -> Request:
    """Opens a share session with partition 0."""
    topic = {"TopicId": topic_id, "Partitions": [{}]}
    return request("ShareFetch", 1, GroupId=group, MemberId=member, MaxBytes=1000, MaxRecords=1, BatchSize=1, Topics=[topic])


def allow_reading(numbers: Iterable[int]) -> Request:
    """An ACL for each number, with a user and a topic of its own."""
    acl = {"ResourceType": 2, "ResourcePatternType": 3, "Host": "*", "Operation": 3, "PermissionType": 3}
    return request("CreateAcls", 1, Creations=[{"ResourceName": f"events-{n}", "Principal": f"User:app-{n}", **acl} for n in numbers])
