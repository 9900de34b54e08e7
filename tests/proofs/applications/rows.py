"""rows.py [BUG]: stores each order at least once, as a line in a file, in batches. Without a BUG, and with `timer`, it is right."""

import os
import signal
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Message, TopicPartition

WORK_SECONDS = 0.02
BATCH_SECONDS = 0.3

bug = sys.argv[1] if len(sys.argv) > 1 else None
os.chdir(os.environ["MILENA_ROUND_DIR"])
rows = os.open("rows", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

consumer = Consumer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "group.id": "rows",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": bug in ("auto-commit", "hidden-timer", "timer"),
        "enable.auto.offset.store": bug != "timer",
    }
)
batch: list[Message] = []


def store(record: Message) -> None:
    if bug == "mark-first":
        mark = Path(f"seen-{record.partition()}-{record.offset()}")
        if mark.exists():
            return
        mark.touch()

    if bug == "drop-some" and record.offset() == 3:
        return

    time.sleep(WORK_SECONDS)
    os.write(rows, (record.value() or b"") + b"\n")
    if bug == "timer":
        with suppress(KafkaException):
            consumer.store_offsets(record)


def finish(*, stores: bool) -> None:
    for record in batch if stores else []:
        store(record)
    if batch and bug not in ("auto-commit", "timer"):
        # After a failed commit, the records come again.
        with suppress(KafkaException):
            consumer.commit(asynchronous=False)
    batch.clear()


def resume(consumer: Consumer, partitions: list[TopicPartition]) -> None:
    if bug == "resume-late":
        starts = consumer.committed(partitions)
        consumer.assign([TopicPartition(at.topic, at.partition, at.offset + (at.offset >= 0)) for at in starts])


stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())
signal.signal(signal.SIGCONT, lambda *_: Path("thawed").touch())
consumer.subscribe(["orders"], on_assign=resume, on_revoke=lambda *_: finish(stores=bug != "drop-at-revoke"))

due = 0.0
while not stop.is_set():
    if not batch:
        due = time.monotonic() + BATCH_SECONDS
    elif time.monotonic() > due:
        finish(stores=True)
    record = consumer.poll(0.05)
    if record is not None and not record.error():
        batch.append(record)

finish(stores=bug != "drop-at-sigterm")
consumer.close()
