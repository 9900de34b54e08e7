"""The S3 sink and tiered storage against MinIO."""

import json

from harness.cluster import Cluster
from harness.lab import Lab
from harness.minio import REGION, Minio
from harness.waiting import until
from harness.worker import Worker


def test_the_sink_writes_each_record_to_one_object(minio: Minio, cluster: Cluster, worker: Worker) -> None:
    minio.create_bucket("lake")
    cluster.milena("topic", "create", "orders")
    cluster.milena("produce", "orders", stdin='{"id": 1}\n{"id": 2}\n{"id": 3}\n{"id": 4}\n')

    sink = {
        "connector.class": "io.confluent.connect.s3.S3SinkConnector",
        "topics": "orders",
        "s3.bucket.name": "lake",
        "s3.region": REGION,
        "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
        "flush.size": "2",
    }
    worker.put("archive", sink | minio.login())
    worker.until_done("writes two objects", lambda: len(minio.keys("lake")) >= 2)

    assert {key: minio.read("lake", key) for key in minio.keys("lake")} == {
        "topics/orders/partition=0/orders+0+0000000000.json": b'{"id":1}\n{"id":2}\n',
        "topics/orders/partition=0/orders+0+0000000002.json": b'{"id":3}\n{"id":4}\n',
    }


def test_records_that_left_the_disk_are_read_from_the_store(minio: Minio, lab: Lab) -> None:
    minio.create_bucket("tier")
    short_intervals = {
        "remote.log.manager.task.interval.ms": 200,
        "log.retention.check.interval.ms": 200,
        "log.initial.task.delay.ms": 0,
    }
    cluster = Cluster(lab, settings=minio.tier("tier") | short_intervals)
    cluster.milena("topic", "create", "orders", "--set=remote.storage.enable=true", "--set=local.retention.ms=1")
    cluster.milena("produce", "orders", stdin="tea\ncoffee\n")

    def local_start() -> object:
        [topic] = json.loads(cluster.milena("topic", "describe", "orders", "--json"))
        return topic["partitions"][0]["tiers"]["local_start"]

    until("both records leave the disk", lambda: local_start() == 2)
    assert [(record["offset"], record["value"]) for record in cluster.records("orders")] == [(0, "tea"), (1, "coffee")]
