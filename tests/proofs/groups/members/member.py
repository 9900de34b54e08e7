"""A member of a consumer group with librdkafka: member.py NAME BOOTSTRAP TOPIC GROUP. ../history.py describes what it prints."""

import os
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition

name, bootstrap, topic, group = sys.argv[1:]
stopped = []
signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))


def say(line):
    os.write(1, f"{name} {line}\n".encode())


PROTOCOLS = {
    "classic": {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000, "partition.assignment.strategy": "range"},
    "consumer": {"group.protocol": "consumer"},
}
consumer = Consumer({
    "client.id": name, "bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
    "enable.auto.commit": False, **PROTOCOLS[os.environ.get("GROUP_PROTOCOL", "classic")],
})  # fmt: skip
# without a callback, librdkafka gives partitions up while their records are still being processed
consumer.subscribe([topic], on_revoke=lambda *_: None)
while not stopped:
    next_offsets = {}
    for record in consumer.consume(100, 0.2):
        if record.error():
            print(f"{name}: {record.error()}", file=sys.stderr)
            continue
        say(f"record {record.partition()} {record.offset()} {record.value().decode()}")
        next_offsets[record.partition()] = record.offset() + 1
        time.sleep(0.005)
    if not next_offsets:
        continue
    wanted = [TopicPartition(topic, partition, offset) for partition, offset in next_offsets.items()]
    try:
        committed = consumer.commit(offsets=wanted, asynchronous=False)
    except KafkaException as error:
        # the partitions now belong to other members, which read these records again
        print(f"{name}: {error}", file=sys.stderr)
        continue
    for done in committed:
        say(f"committed {done.partition} {done.offset}" if not done.error else f"{done.error}")
consumer.close()
say("left")
