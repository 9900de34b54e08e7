"""A producer that gives five batches the same sequence number, as kafkajs can. Any broker drops four."""

import os

from harness.waiting import until
from twin import codec
from twin.link import Link, Request, errors, request
from twin.schema import Message

from proofs.growth.wire import crc32c

LINKS = [Link(int(address.rsplit(":", 1)[1])) for address in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")]


def ask(sent: Request) -> Message:
    def accepted() -> Message | None:
        replies = (link.exchange(sent) for link in LINKS)
        return next((reply for reply in replies if not errors(reply)), None)

    return until(f"a broker accepts {sent.api}", accepted)


def batch(producer: int, value: bytes) -> bytes:
    record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + bytes(1)
    checked = codec.BATCH_CHECKED.pack(0, 0, -1, -1, producer, 0, 0, 1) + bytes([2 * len(record)]) + record
    content = codec.BATCH_UNCHECKED.pack(-1, 2, crc32c(checked)) + checked
    return codec.BATCH_FRAME.pack(0, len(content)) + content


producer = ask(request("InitProducerId", 0, TransactionalId=None))["ProducerId"]
for number in range(5):
    topic = {"Name": "items", "PartitionData": [{"Records": batch(producer, b"item %d" % number)}]}
    ask(request("Produce", 3, Acks=-1, TimeoutMs=10_000, TopicData=[topic]))
