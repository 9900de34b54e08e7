"""Reads a topic with the library that the first argument names. See ../libraries.py."""

import asyncio
import importlib
import sys
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

SETTINGS = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}


def librdkafka(brokers: str, topic: str, count: int) -> None:
    settings = {
        "bootstrap.servers": brokers,
        "group.id": "librdkafka",
        "enable.auto.commit": "false",
        "isolation.level": "read_committed",
        "check.crcs": "true",
    }
    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        for _ in range(count):
            record = consumer.poll()
            assert record is not None
            assert record.error() is None, record.error()
            show(record.offset(), record.key(), record.value())


def kafka_python(brokers: str, topic: str, count: int) -> None:
    library = importlib.import_module("kafka")
    with closing(library.KafkaConsumer(bootstrap_servers=brokers.split(","), **SETTINGS)) as consumer:
        consumer.assign([library.TopicPartition(topic, 0)])
        for _ in range(count):
            record = next(consumer)
            show(record.offset, record.key, record.value)


def aiokafka(brokers: str, topic: str, count: int) -> None:
    library = importlib.import_module("aiokafka")

    async def read() -> None:
        async with library.AIOKafkaConsumer(topic, bootstrap_servers=brokers.split(","), **SETTINGS) as consumer:
            for _ in range(count):
                record = await consumer.getone()
                show(record.offset, record.key, record.value)

    asyncio.run(read())


def show(offset: int | None, key: bytes | None, value: bytes | None) -> None:
    print(offset, *("-" if field is None else field.hex() for field in (key, value)), flush=True)


if __name__ == "__main__":
    readers = {"librdkafka": librdkafka, "kafka-python": kafka_python, "aiokafka": aiokafka}
    readers[sys.argv[1]](sys.argv[2], sys.argv[3], int(sys.argv[4]))
