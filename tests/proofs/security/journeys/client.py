"""The librdkafka client of ../journeys.py, which describes the commands."""

import json
import sys
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition


def login(settings):
    errors = []
    producer = Producer({**settings, "error_cb": errors.append, "log_level": 0})
    while True:
        try:
            return producer.list_topics(timeout=1).cluster_id
        except Exception:
            producer.poll(0)
            final = [error for error in errors if error.code() in (KafkaError._AUTHENTICATION, KafkaError._SSL)]
            if final:
                raise RuntimeError(final[0].str()) from None


def produce(producer, topic, values):
    errors = []
    for value in values:
        producer.produce(topic, str(value), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if any(errors):
        raise RuntimeError(next(filter(None, errors)).str())


def journey(settings, name, count):
    produce(Producer(settings), f"{name}-in", range(int(count)))
    consumer = Consumer({**settings, "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([f"{name}-in"])
    values = []
    while len(values) < int(count):
        for message in consumer.consume(100, 0.2):
            if message.error():
                raise RuntimeError(message.error().str())
            values.append(message.value().decode())
    producer = Producer({**settings, "transactional.id": name})
    producer.init_transactions()
    producer.begin_transaction()
    produce(producer, f"{name}-out", ["aborted"])
    producer.abort_transaction()
    producer.begin_transaction()
    produce(producer, f"{name}-out", values)
    producer.send_offsets_to_transaction([TopicPartition(f"{name}-in", 0, int(count))], consumer.consumer_group_metadata())
    producer.commit_transaction()
    consumer.close()
    return ""


def load(settings, name, seconds):
    producer, sent = Producer({**settings, "enable.idempotence": True}), 0
    end = time.monotonic() + int(seconds)
    while time.monotonic() < end:
        produce(producer, f"{name}-in", range(sent, sent + 100))
        sent += 100
        time.sleep(0.02)
    return sent


for line in sys.stdin:
    verb, path, *words = line.rstrip("\n").split("\t")
    try:
        with open(path, encoding="utf-8") as file:
            print("ok", {"login": login, "journey": journey, "load": load}[verb](json.load(file), *words), flush=True)
    except Exception as error:
        print("error", str(error).replace("\n", " "), flush=True)
