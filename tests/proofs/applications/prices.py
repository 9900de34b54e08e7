"""prices.py [no-idempotence]: publishes a series of prices, each once and in order, and ends."""

import json
import os
import sys
import time

from confluent_kafka import KafkaError, KafkaException, Message, Producer

producer = Producer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "enable.idempotence": sys.argv[1:] != ["no-idempotence"],
    }
)


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


for price in range(100, 140):
    producer.produce("prices", key="tea", value=json.dumps({"price": price}), on_delivery=check_delivery)
    producer.poll(0)
    time.sleep(0.05)
producer.flush()
