"""A secured cluster of three is erased, and restored from a bucket with Object Lock. Clients keep their settings."""

import json
import time

import pytest
from confluent_kafka import Consumer, Producer
from harness import programs
from harness.lab import Lab, run
from harness.minio import Minio
from harness.secured import SecuredCluster
from harness.waiting import PATIENCE_SECONDS, until

from .store import BUCKET, config_for
from .test_disaster import erase, start_with

pytestmark = pytest.mark.section("backup-locked")


def write(cluster: SecuredCluster, topic: str, values: list[str]) -> None:
    producer = Producer({**cluster.login("ann"), "transactional.id": "till", "log_level": 0})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    for value in values:
        producer.produce(topic, value, key=value)
    producer.commit_transaction(PATIENCE_SECONDS)


def read(cluster: SecuredCluster, count: int) -> list[str]:
    consumer = Consumer({**cluster.login("ann"), "group.id": "readers", "auto.offset.reset": "earliest", "log_level": 0})
    consumer.subscribe(["orders"])
    messages = consumer.consume(count, PATIENCE_SECONDS)
    consumer.close()
    return sorted((message.value() or b"").decode() for message in messages)


def test_clients_go_on_with_their_logins() -> None:
    with Lab() as lab:
        minio = Minio(lab)
        config = config_for(lab, minio, {"interval": "1s", "retention": "5s"}, is_locked=True)
        cluster = SecuredCluster(lab, nodes=3, settings={"milena.backup.config": config, "milena.backup.logins.enable": "true"})
        cluster.milena("cluster", "alter", "--set=log.retention.ms=987654321")
        for topic in ("orders", "wages"):
            cluster.milena("topic", "create", topic, "--partitions=3")
        cluster.milena("acl", "allow", "ann", "--topic=orders", "--group=readers", "--transactional-id=till", "-o", "all")

        write(cluster, "orders", list("abc"))
        assert read(cluster, 3) == list("abc")
        write(cluster, "orders", list("def"))
        written_ms = time.time() * 1000

        listing = [programs.milena(), "backup", "list", "--json", f"--config={config}"]
        until("there is a checkpoint", lambda: run(listing, check=False))
        until("earlier checkpoints expire", lambda: json.loads(run(listing))["checkpoints_ms"][0] > written_ms)
        assert b"COMPLIANCE" in minio.call("GET", f"/{BUCKET}/cluster/identity", "retention=")
        erase(cluster)

        start_with(cluster, "milena.backup.config=")
        print(run([programs.milena(), "backup", "rehearse", "--offline", f"--config={config}"]))
        print(cluster.milena("backup", "restore", f"--config={config}"))

        write(cluster, "orders", list("ghi"))
        assert read(cluster, 6) == list("defghi")
        assert "987654321" in cluster.milena("cluster", "settings")
        assert set(Producer({**cluster.login("ann")}).list_topics(timeout=PATIENCE_SECONDS).topics) == {"orders"}
