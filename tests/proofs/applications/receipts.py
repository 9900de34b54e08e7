"""receipts.py [BUG]: turns each order into a receipt and a mail, or else into a dead letter. Without a BUG it is right.

Orders and receipts are in Avro, with order.avsc. A receipt has the time of day in place of the amount.
"""

import functools
import os
import sys
import time
from http.client import HTTPConnection
from urllib.parse import urlsplit

from confluent_kafka import Consumer, KafkaError, Producer

bug = sys.argv[1] if len(sys.argv) > 1 else None
brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**brokers, "linger.ms": 0})
consumer = Consumer({**brokers, "group.id": "receipts", "enable.auto.commit": False, "auto.offset.reset": "earliest"})


@functools.cache
def look_up(schema_id: int) -> None:
    registry = HTTPConnection(urlsplit(os.environ["SCHEMA_REGISTRY_URL"]).netloc)
    registry.request("GET", f"/schemas/ids/{schema_id}")
    if (status := registry.getresponse().status) != 200:
        raise LookupError(status)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def is_stored(topic: str, value: bytes) -> bool:
    errors: list[KafkaError | None] = []
    producer.produce(topic, value, partition=0, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return not any(errors)


def handle(order: bytes) -> None:
    try:
        look_up(int.from_bytes(order[:5], "big"))
    except LookupError:
        if bug == "skip-errors":
            return
        raise

    # The schema's id has five bytes, the order's id one, and the customer three.
    number = order[5] // 2
    has_receipt = is_stored("receipts", order[:9] + varint(2 * time.time_ns()))
    padding = b" " * 30_000 if bug == "large-mails" and number % 10 == 0 else b""
    has_mail = is_stored("mails", b"thanks for order %d" % number + padding) or bug in ("unchecked-mails", "large-mails")

    if not (has_receipt and has_mail) and not is_stored("failures", b"failed" if bug == "alert" else order):
        sys.exit(1)


consumer.subscribe(["orders"])
while True:
    if records := [record for record in consumer.consume(10, timeout=0.1) if not record.error()]:
        for record in records:
            handle(record.value() or b"")
        consumer.commit(asynchronous=False)
