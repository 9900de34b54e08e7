"""invoices.py [BUG]: writes an invoice for each order, at least once and in order. Without a BUG it is right."""

import json
import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

bug = sys.argv[1] if len(sys.argv) > 1 else None
brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]

producer = Producer(
    {
        "bootstrap.servers": brokers,
        "acks": "1" if bug == "acks-1" else "all",
        "enable.idempotence": bug != "acks-1",
    }
)
consumer = Consumer(
    {
        "bootstrap.servers": brokers,
        "group.id": "invoices",
        "enable.auto.commit": False,
        "auto.offset.reset": "latest" if bug == "latest" else "earliest",
        "isolation.level": "read_committed",
    }
)


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error and bug != "ignore-errors":
        raise KafkaException(error)


consumer.subscribe(["orders"])
while True:
    records = [record for record in consumer.consume(10, timeout=0.1) if not record.error()]
    if not records:
        continue

    if bug == "commit-first":
        consumer.commit(asynchronous=False)

    for record in records:
        order = json.loads(record.value() or b"")
        invoice = json.dumps({"order": order["id"], "total": order["amount"]})
        producer.produce("invoices", key=record.key(), value=invoice, on_delivery=check_delivery)
    producer.flush()

    if bug != "commit-first":
        consumer.commit(asynchronous=False)
