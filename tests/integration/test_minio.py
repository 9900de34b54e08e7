"""The S3 sink and tiered storage against MinIO."""

import base64
import gzip
import hashlib
import json

from harness.cluster import Cluster
from harness.lab import Lab
from harness.minio import REGION, Minio, sign
from harness.waiting import until
from harness.web import send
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


def test_a_digest_is_stored_with_small_and_large_objects(minio: Minio, cluster: Cluster, worker: Worker) -> None:
    minio.create_bucket("lake")
    small, large = b"a\n" * 6, (b"b" * 900_000 + b"\n") * 6
    cluster.milena("produce", "ledger", stdin=(small + large).decode())

    sink = {
        "connector.class": "io.confluent.connect.s3.S3SinkConnector",
        "topics": "ledger",
        "value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter",
        "s3.bucket.name": "lake",
        "s3.send.digest": "true",
        "s3.part.size": str(5 << 20),
        "format.class": "io.confluent.connect.s3.format.bytearray.ByteArrayFormat",
        "flush.size": "6",
        "file.delim": "-",
        "directory.delim": "-",
    }
    worker.put("archive", sink | minio.login())
    worker.until_done("writes two objects", lambda: len(minio.keys("lake")) >= 2)

    for key, content, first_part in zip(minio.keys("lake"), [small, large], [small, large[: 5 << 20]], strict=True):
        assert minio.read("lake", key) == content
        path = f"/lake/{key}".replace("=", "%3D")
        headers = sign("GET", minio.address, path, "attributes=") | {"x-amz-object-attributes": "Checksum,ObjectParts"}
        attributes = send(minio.port, "GET", f"{path}?attributes=", headers).body
        assert base64.b64encode(hashlib.sha256(first_part).digest()) in attributes


def test_aivens_class_follows_the_interval_and_the_converter_of_the_worker(minio: Minio, cluster: Cluster) -> None:
    minio.create_bucket("lake")
    schema = {"type": "struct", "fields": [{"field": "n", "type": "int32", "optional": True, "default": 7}]}
    cluster.milena("produce", "orders", stdin=json.dumps({"schema": schema, "payload": {"n": None}}))

    worker = Worker(cluster, {"value.converter.schemas.enable": "true", "value.converter.replace.null.with.default": "false"})
    sink = {
        "connector.class": "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",
        "topics": "orders",
        "aws.s3.bucket.name": "lake",
        "aws.s3.endpoint": f"http://{minio.address}",
        "format.output.type": "jsonl",
    }
    worker.put("archive", sink | minio.login())
    worker.until_done("writes an object", lambda: minio.keys("lake"))

    assert gzip.decompress(minio.read("lake", "orders-0-0.gz")) == b'{"value":{"n":null}}'


def test_disabling_confluents_class_also_disables_aivens(cluster: Cluster) -> None:
    _, plugins = Worker(cluster, {"milena.disabled.connectors": "S3Sink"}).call("GET", "/connector-plugins")
    assert [plugin["class"] for plugin in plugins if ".s3." in plugin["class"]] == []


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
