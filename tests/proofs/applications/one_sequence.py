"""A producer that gives five batches the same sequence number, as kafkajs can. Any broker drops four."""

import os

from harness import codec
from harness.link import Link, Request, errors, request
from harness.schema import Message
from harness.waiting import until

LINKS = [Link(int(address.rsplit(":", 1)[1])) for address in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")]


def ask(sent: Request) -> Message:
    def accepted() -> Message | None:
        replies = (link.exchange(sent) for link in LINKS)
        return next((reply for reply in replies if not errors(reply)), None)

    return until(f"a broker accepts {sent.api}", accepted)


producer = ask(request("InitProducerId", 0, TransactionalId=None))["ProducerId"]
for number in range(5):
    topic = {"Name": "items", "PartitionData": [{"Records": codec.batch([-1], producer, 0, 0, value=b"item %d" % number)}]}
    ask(request("Produce", 3, Acks=-1, TimeoutMs=10_000, TopicData=[topic]))
