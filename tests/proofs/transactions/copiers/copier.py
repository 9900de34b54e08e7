"""Copies records in transactions with librdkafka. ../copying.py describes its arguments and commands."""

import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition


def serve(bootstrap, name, timeout):
    settings = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 1000}
    producer = Producer({**settings, "transactional.id": name, "transaction.timeout.ms": timeout})
    consumer = Consumer({**settings, "group.id": name, "group.instance.id": name, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, "session.timeout.ms": 240000})  # fmt: skip
    source = TopicPartition(f"{name}-in", 0)
    producer.init_transactions()
    consumer.subscribe([source.topic])
    print("ok", flush=True)
    for command, *tag in map(str.split, sys.stdin):
        if command == "copy":
            numbers = [int(consumer.poll().value()) for _ in range(6)]
            producer.begin_transaction()
            for number in numbers:
                producer.produce(f"{name}-out", f"{number} {tag[0]}", partition=number % 3)
            producer.send_offsets_to_transaction(consumer.position([source]), consumer.consumer_group_metadata())
            producer.flush()
        elif command == "commit":
            producer.commit_transaction()
        else:
            producer.abort_transaction()
            consumer.seek(TopicPartition(source.topic, 0, max(committed(consumer, source), 0)))
        print("ok", flush=True)


def committed(consumer, partition):
    """librdkafka leaves it to the application to ask again when the coordinator moves."""
    while True:
        try:
            found = consumer.committed([partition], 10)[0]
            if not found.error:
                return found.offset
        except KafkaException as error:
            print(error, file=sys.stderr)


try:
    serve(*sys.argv[1:])
except KafkaException as failure:
    print(failure, flush=True)
