"""echo.py BROKERS TOPIC FOLDER: writes and reads a topic with kafka-python, until FOLDER has the file `stop`."""

import importlib
import sys
import time
from pathlib import Path

sys.modules["kafka.vendor.six.moves"] = importlib.import_module("six.moves")
kafka = importlib.import_module("kafka")

brokers, topic, folder = sys.argv[1], sys.argv[2], Path(sys.argv[3])
settings = {"bootstrap_servers": brokers, "api_version": (2, 5, 0)}
producer = kafka.KafkaProducer(acks="all", **settings)
consumer = kafka.KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", enable_auto_commit=False, **settings)

number = 0
while not (folder / "stop").exists():
    for records in consumer.poll(200).values():
        for record in records:
            print("read", record.value.decode(), flush=True)
    consumer.commit()

    if not (folder / "enough").exists():
        number += 1
        producer.send(topic, f"{folder.name}-{number}".encode()).get()
        print(f"wrote {folder.name}-{number}", flush=True)
        time.sleep(0.1)
    else:
        print("has written all", flush=True)
consumer.close()
