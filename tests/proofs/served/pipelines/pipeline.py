"""Copies records in transactions with librdkafka. ../test_scenarios.py describes its arguments."""

import signal
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, timeout_ms = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap, "client.id": "pipeline", "reconnect.backoff.max.ms": 1000}
producer = Producer({**settings, "transactional.id": "pipeline", "transaction.timeout.ms": timeout_ms})
consumer = Consumer({
    **settings, "group.id": "pipeline", "auto.offset.reset": "earliest", "enable.auto.commit": False,
    "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000,
})  # fmt: skip
producer.init_transactions()
consumer.subscribe(["in"])

while True:
    record = consumer.poll(1)
    if record is None:
        continue
    if error := record.error():
        raise KafkaException(error)

    # The member that has read the record, even if the consumer joins again during the transaction.
    member = consumer.consumer_group_metadata()
    partition = record.partition()
    offset = record.offset()
    assert partition is not None and offset is not None

    # After the loss of a coordinator, librdkafka may never send the offsets, and never return. The alarm ends the process.
    signal.alarm(2 * int(timeout_ms) // 1000)
    producer.begin_transaction()
    producer.produce("out", record.value())
    producer.send_offsets_to_transaction([TopicPartition("in", partition, offset + 1)], member)
    producer.commit_transaction()
    signal.alarm(0)
