"""Applications on librdkafka that keep running while the nodes restart."""

import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer
from harness.cluster import Cluster
from harness.waiting import PATIENCE_SECONDS, until

PARTITIONS = 3
PAUSE_SECONDS = 0.1


def client_settings(cluster: Cluster) -> dict[str, Any]:
    return {"bootstrap.servers": cluster.bootstrap, "log_level": 2, "reconnect.backoff.max.ms": 500}


class Application:
    """Repeats `step` in a thread. `done` has the numbers of the records that it has finished."""

    def __init__(self, cluster: Cluster) -> None:
        self.done: list[int] = []
        self._stopping = threading.Event()
        self._outcome = cluster.lab.enter_context(ThreadPoolExecutor()).submit(self._run)
        cluster.lab.callback(self._stopping.set)

    def step(self) -> None:
        raise NotImplementedError

    def until_done(self, count: int) -> None:
        def has_enough() -> bool:
            if self._outcome.done():
                self._outcome.result()
            return len(self.done) >= count

        until(f"{type(self).__name__} finishes {count} records", has_enough)

    def stop(self) -> None:
        self._stopping.set()
        self._outcome.result(PATIENCE_SECONDS)

    def _run(self) -> None:
        while not self._stopping.wait(PAUSE_SECONDS):
            self.step()


class Writer(Application):
    """Writes numbered records to all partitions, with idempotence."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self._topic = topic
        self._producer = Producer({**client_settings(cluster), "enable.idempotence": True})
        super().__init__(cluster)

    def step(self) -> None:
        numbers = range(len(self.done), len(self.done) + PARTITIONS)
        errors: list[object] = []
        for partition, number in enumerate(numbers):
            self._producer.produce(self._topic, str(number), partition=partition, on_delivery=lambda error, _: errors.append(error))

        self._producer.flush(PATIENCE_SECONDS)
        assert errors == [None] * PARTITIONS, errors
        self.done += numbers


class Copier(Application):
    """Reads in a group, and commits the copies and its offsets in one transaction. It aborts each first attempt."""

    GROUP = "copiers"

    def __init__(self, cluster: Cluster, source: str, sink: str) -> None:
        self._sink = sink
        self._producer = Producer({**client_settings(cluster), "transactional.id": "copier"})
        self._producer.init_transactions(PATIENCE_SECONDS)

        group = {"group.id": self.GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        self._consumer = Consumer({**client_settings(cluster), **group})
        self._consumer.subscribe([source])
        cluster.lab.callback(self._consumer.close)
        super().__init__(cluster)

    def step(self) -> None:
        numbers = []
        for message in self._consumer.consume(1000, PAUSE_SECONDS):
            if error := message.error():
                raise KafkaException(error)
            numbers.append(int(message.value() or b""))
        if not numbers:
            return

        self._begin_copy(numbers)
        self._producer.abort_transaction()

        # The group and the transaction outlast a move of their coordinators, so every error fails the test.
        self._begin_copy(numbers)
        self._producer.commit_transaction()
        self.done += numbers

    def committed_offsets(self) -> list[int]:
        partitions = self._consumer.committed(self._consumer.assignment(), PATIENCE_SECONDS)
        return [partition.offset for partition in partitions]

    def _begin_copy(self, numbers: list[int]) -> None:
        self._producer.begin_transaction()
        for number in numbers:
            self._producer.produce(self._sink, str(number), partition=number % PARTITIONS)

        positions = self._consumer.position(self._consumer.assignment())
        self._producer.send_offsets_to_transaction(positions, self._consumer.consumer_group_metadata())
        self._producer.flush(PATIENCE_SECONDS)
