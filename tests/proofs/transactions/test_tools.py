"""Runs kafka-transactions and kafka-verifiable-producer on two servers, and prints where their answers differ."""

import time

import pytest

from proofs.groups import test_tools as tools
from proofs.transactions.support import PATIENCE_SECONDS, Producer

pytestmark = pytest.mark.section("transaction-tools")

MASKS = [
    # the milliseconds since a transaction began follow its start time
    (r"(Ongoing|Complete\w+) (\d+) TIME \d+", r"\1 \2 TIME DURATION"),
    (r'"avg_throughput":[\d.]+', "THROUGHPUT"),
]


def begin(operator, name, partition):
    producer = Producer({"bootstrap.servers": operator.address, "transactional.id": name, "transaction.timeout.ms": 600_000, "log_level": 0})
    producer.init_transactions(PATIENCE_SECONDS)
    if partition is not None:
        producer.begin_transaction()
        producer.produce("ledger", name, partition=partition)
        producer.flush(PATIENCE_SECONDS)
    return producer


def transactions(operator):
    def run(*each):
        # a transaction completes shortly after its end is acknowledged
        time.sleep(3)
        for arguments in each:
            operator.run("transactions", arguments)

    tools.create(operator.address, ledger=3)
    producers = [f"describe-producers --topic ledger --partition {partition}" for partition in range(3)]
    run("list", producers[0], "describe --transactional-id unknown")
    partitions = {"empty": None, "committed": 0, "aborted": 0, "open": 1, "forced": 2}
    begun = {name: begin(operator, name, partition) for name, partition in partitions.items()}
    begun["committed"].commit_transaction(PATIENCE_SECONDS)
    begun["aborted"].abort_transaction(PATIENCE_SECONDS)
    descriptions = [f"describe --transactional-id {name}" for name in partitions]
    run(
        "list", "list --duration-filter 1", "list --duration-filter 3600000", "list --transactional-id-pattern .*ted",
        "list --transactional-id-pattern (", *descriptions, *producers, f"{producers[1]} --broker-id 1",
        "find-hanging --broker-id 1", "find-hanging --topic ledger --max-transaction-timeout 0",
        "abort --topic ledger --partition 1 --start-offset 7", "abort --topic ledger --partition 1 --start-offset 0",
        "forceTerminateTransaction --transactionalId forced",
    )  # fmt: skip
    run("list", *descriptions, *producers)


def verifiable_producer(operator):
    tools.create(operator.address, verified=1)
    for more in ("--acks -1", "--acks 1 --value-prefix 7 --repeating-keys 2", "--acks 0"):
        operator.read("verifiable-producer", f"--topic verified --max-messages 5 {more}")


def test_the_answers_are_those_of_kafka(server):
    tools.compare(server, (transactions, verifiable_producer), MASKS)
