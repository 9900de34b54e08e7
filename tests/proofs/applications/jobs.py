"""jobs.py [accept-first]: stores each order at least once, as a member of a share group."""

import os
import sys
import time
from pathlib import Path

from confluent_kafka import ShareConsumer

rows = os.open(Path(os.environ["MILENA_ROUND_DIR"], "rows"), os.O_WRONLY | os.O_CREAT | os.O_APPEND)
consumer = ShareConsumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "jobs"})
consumer.subscribe(["orders"])

while True:
    # Each poll accepts the records of the poll before it.
    records = [record for record in consumer.poll(0.1) if not record.error()]
    if records and sys.argv[1:] == ["accept-first"]:
        consumer.commit_sync()

    for record in records:
        time.sleep(0.01)
        os.write(rows, (record.value() or b"") + b"\n")
