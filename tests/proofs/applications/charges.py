"""charges.py [BUG]: charges each order exactly once, as a line in a file. Without a BUG it is right."""

import json
import os
import sys
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

bug = sys.argv[1] if len(sys.argv) > 1 else None
charges = Path(os.environ["MILENA_ROUND_DIR"], "charges")
charges.touch()

consumer = Consumer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "group.id": "charges",
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest" if bug == "skip-gaps" else "error",
    }
)


def begin_at_zero(consumer: Consumer, partitions: list[TopicPartition]) -> None:
    """Without a reset, a new group must say where it begins."""
    starts = consumer.committed(partitions)
    consumer.assign([TopicPartition(at.topic, at.partition, max(at.offset, 0)) for at in starts])


def charge(line: str) -> None:
    if bug == "no-key" or line not in charges.read_text().splitlines():
        with charges.open("a") as file:
            file.write(f"{line}\n")


consumer.subscribe(["orders"], on_assign=begin_at_zero)
while True:
    records = consumer.consume(10, timeout=0.1)
    for record in records:
        error: KafkaError | None = record.error()
        if error:
            raise KafkaException(error)

        order = json.loads(record.value() or b"")
        charge(f"order {order['id']} pays {order['amount']}")

    if records:
        consumer.commit(asynchronous=False)
