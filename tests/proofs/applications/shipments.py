"""shipments.py [read-uncommitted]: writes a shipment for each order, exactly once, in transactions."""

import json
import os
import sys
import time

from confluent_kafka import Consumer, Message, Producer

# Without a limit, a call may wait for ever after its coordinator has failed.
TIMEOUT_SECONDS = 30

brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
producer = Producer({"bootstrap.servers": brokers, "transactional.id": f"shipments-{os.environ['MILENA_COPY']}"})
producer.init_transactions()

consumer = Consumer(
    {
        "bootstrap.servers": brokers,
        "group.id": "shipments",
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "isolation.level": "read_uncommitted" if sys.argv[1:] == ["read-uncommitted"] else "read_committed",
    }
)

# After a rebalance, the records that were collected belong to whoever gets their partitions.
records: list[Message] = []
consumer.subscribe(["orders"], on_revoke=lambda *_: records.clear())

# Any error ends the process. The next one aborts its transaction, and goes on from the committed offsets.
while True:
    while len(records) < 10 and (record := consumer.poll(0.1)) is not None:
        if not record.error():
            records.append(record)
    if not records:
        continue

    producer.begin_transaction()
    for record in records:
        order = json.loads(record.value() or b"")
        producer.produce("shipments", key=record.key(), value=json.dumps({"order": order["id"], "packed_at": time.time()}))
    offsets = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), TIMEOUT_SECONDS)
    producer.commit_transaction(TIMEOUT_SECONDS)
    records.clear()
