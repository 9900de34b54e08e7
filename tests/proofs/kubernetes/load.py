"""A producer on librdkafka that keeps writing while a release changes."""

import threading
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from confluent_kafka import Producer

from .release import Release

PARTITIONS = 3
PAUSE_SECONDS = 0.1
# A record that waits longer fails the test: the cluster has stopped.
DELIVERY_SECONDS = 30


def login(user: str, password: str, mechanism: str = "SCRAM-SHA-512") -> dict[str, str]:
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password}


@contextmanager
def under_load(release: Release, topic: str = "load", port: int = 9092, settings: Mapping[str, str] | None = None) -> Iterator[None]:
    """Afterwards, each record must be there exactly once."""
    release.milena("topic", "create", topic, f"--partitions={PARTITIONS}")
    producer = Producer(
        {
            "bootstrap.servers": ",".join(f"milena-{number}.{release.domain}:{port}" for number in range(3)),
            "enable.idempotence": True,
            "message.timeout.ms": DELIVERY_SECONDS * 1000,
            "reconnect.backoff.max.ms": 500,
            "socket.connection.setup.timeout.ms": 3000,
            "log_level": 0,
            **(settings or {}),
        }
    )
    stopping = threading.Event()
    errors: list[object] = []

    def write() -> float:
        longest = 0.0
        while not stopping.wait(PAUSE_SECONDS) and not any(errors):
            began = time.monotonic()
            number = len(errors)
            producer.produce(topic, str(number), partition=number % PARTITIONS, on_delivery=lambda error, _: errors.append(error))
            producer.flush()
            longest = max(longest, time.monotonic() - began)
        return longest

    with ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        try:
            yield
        finally:
            stopping.set()

    print(f"{release.namespace}: {len(errors)} records, of which the slowest took {writing.result():.1f} s")
    assert set(errors) == {None}, errors[-1:]
    assert sorted(map(int, release.read(topic))) == list(range(len(errors)))
