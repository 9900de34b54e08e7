"""The Python half of docs/simulate/tutorial.md: a payment is charged twice, and then it is not."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from confluent_kafka import Producer
from milena_kafka import Cluster
from payments import Bank, bill


@contextmanager
def billing(cluster: Cluster, with_keys: bool) -> Iterator[Bank]:
    """Runs the application in a thread."""
    bank = Bank()
    stop = threading.Event()
    thread = threading.Thread(target=bill, args=(cluster.bootstrap, bank, with_keys, stop))
    thread.start()
    try:
        yield bank
    finally:
        stop.set()
        thread.join()


def until(is_true: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not is_true():
        assert time.monotonic() < deadline, "the application makes no progress"
        time.sleep(0.02)


def pay(cluster: Cluster, payment: str) -> None:
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "client.id": "shop"})
    producer.produce("payments", payment.encode())
    assert producer.flush(60) == 0


def charges_after_a_rebalance(cluster: Cluster, with_keys: bool) -> list[str]:
    with billing(cluster, with_keys) as bank:
        # The first payment is charged, and its commit is slow.
        cluster.call("POST", "/rules", effect="delay", api="OffsetCommit", by="1m")
        pay(cluster, "p1")
        until(lambda: cluster.call("GET", "/rules")["rules"][0]["hits"])

        # The group rebalances before the commit arrives.
        cluster.call("POST", "/scenarios/rebalance-storm", rounds=1)
        cluster.call("DELETE", "/rules")
        until(lambda: cluster.call("GET", "/report")["redelivered"])

        pay(cluster, "p2")
        until(lambda: "p2" in bank.charges)
        return bank.charges


def test_without_keys_a_payment_is_charged_twice(cluster: Cluster) -> None:
    assert charges_after_a_rebalance(cluster, with_keys=False) == ["p1", "p1", "p2"]

    report = cluster.call("GET", "/report")
    assert report["redelivered"] == [{"group": "billing", "partition": "payments-0", "first": 0, "last": 0, "records": 1}]
    assert report["duplicates"] == report["skipped"] == report["incomplete"] == []


def test_with_keys_each_payment_is_charged_once(cluster: Cluster) -> None:
    assert charges_after_a_rebalance(cluster, with_keys=True) == ["p1", "p2"]
