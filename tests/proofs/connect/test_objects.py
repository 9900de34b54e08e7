"""The S3 sink against MinIO. fastavro and pyarrow read its objects."""

import base64
import datetime
import decimal
import gzip
import importlib
import importlib.util
import io
import json
import signal
import time
from collections import Counter
from collections.abc import Iterable
from typing import Any

import pytest
from harness import programs
from harness.lab import Lab, Process
from harness.minio import SECRET_KEY, Minio
from harness.standalone import Companion
from harness.waiting import until
from harness.web import send

from proofs.connect.minio_relay import Relay
from proofs.connect.support import Broker, Worker, expect, public_configurations

pytestmark = pytest.mark.section("s3")

Config = dict[str, str]
Row = dict[str, Any]

SINK = "io.confluent.connect.s3.S3SinkConnector"
PARTITIONERS = "io.confluent.connect.storage.partitioner."
JSON = {"format.class": "io.confluent.connect.s3.format.json.JsonFormat"}
AVRO = {"format.class": "io.confluent.connect.s3.format.avro.AvroFormat"}
PARQUET = {"format.class": "io.confluent.connect.s3.format.parquet.ParquetFormat"}
BY_KIND = {"partitioner.class": f"{PARTITIONERS}FieldPartitioner", "partition.field.name": "kind"}
# The least repeatable choice: both the directories and the ends of objects follow the wall clock.
BY_SECOND = {"partitioner.class": f"{PARTITIONERS}TimeBasedPartitioner", "partition.duration.ms": "1000", "path.format": "HH/mm/ss"}
PARTITIONS = 3


def reader(module: str) -> Any:
    """Imports `module`, after installing the readers if they are missing."""
    programs.python_packages("readers", "fastavro==1.14.0", "cramjam==2.15.1", "pyarrow==27.0.0")
    return importlib.import_module(module)


def rows_of(bucket: str, key: str) -> list[Row]:
    content = minio.read(bucket, key)
    if key.endswith(".avro"):
        return list(reader("fastavro").reader(io.BytesIO(content)))
    if key.endswith(".parquet"):
        return list(reader("pyarrow.parquet").ParquetFile(io.BytesIO(content)).read().to_pylist())
    if key.endswith(".gz"):
        content = gzip.decompress(content)
    return [json.loads(line) for line in content.splitlines()]


def rows(bucket: str) -> list[Row]:
    return [row for key in minio.keys(bucket) for row in rows_of(bucket, key)]


def expect_each_once(bucket: str, count: int) -> None:
    found = Counter(row["id"] for row in rows(bucket))
    expect(f"missing in {bucket}", [number for number in range(count) if number not in found], [])
    expect(f"doubled in {bucket}", [number for number, times in found.items() if times > 1], [])


def sink(bucket: str, topic: str, *further: Config) -> Config:
    config = {"connector.class": SINK, "topics": topic, "s3.bucket.name": bucket, "s3.region": "us-east-1", **minio.login(), **JSON}
    config.update({"flush.size": "1000", "rotate.schedule.interval.ms": "1000", "errors.retry.delay.max.ms": "1000"})
    for part in further:
        config.update(part)
    return config


def start(name: str, topic: str, *further: Config) -> None:
    """Starts a connector that writes to a new bucket of its name."""
    minio.create_bucket(name)
    worker.put(name, sink(name, topic, *further))


def stop(*names: str) -> None:
    for name in names:
        worker.call("DELETE", f"/connectors/{name}")


def struct(**fields: Row) -> Row:
    return {"type": "struct", "fields": [{"field": name, **schema} for name, schema in fields.items()]}


def produce(topic: str, values: Iterable[Any], partition: int = 0) -> None:
    lines = "".join(json.dumps(value) + "\n" for value in values)
    done = broker.kcat("-P", "-t", topic, "-p", str(partition), "-X", "enable.idempotence=true", input=lines.encode())
    expect(f"producing to {topic}", (done.returncode, done.stderr), (0, b""))


def numbered(numbers: Iterable[int]) -> list[Row]:
    schema = struct(id={"type": "int64"}, kind={"type": "string"})
    return [{"schema": schema, "payload": {"id": number, "kind": f"k{number % 4}"}} for number in numbers]


def committed(name: str) -> int:
    """The sum of the connector's offsets."""
    status, body = worker.call("GET", f"/connectors/{name}/offsets")
    return sum(entry["offset"]["kafka_offset"] for entry in body["offsets"]) if status == 200 else 0


def wait_for(name: str, count: int) -> None:
    until(f"{name} commits {count} records", lambda: worker.check(name) and committed(name) >= count, pause=0.2)


def test_validation() -> None:
    """Validation gives the store's words, and a task waits for its bucket."""

    def errors(*further: Config) -> str:
        config = {**sink("validated", "validated", *further), "name": "validated"}
        _, body = worker.call("PUT", f"/connector-plugins/{SINK}/config/validate", config)
        return " ".join(error for entry in body["configs"] for error in entry["value"]["errors"])

    minio.create_bucket("validated")
    expect("a valid configuration", errors(), "")
    for change, words in [
        ({"s3.bucket.name": "missing"}, "NoSuchBucket"),
        ({"aws.access.key.id": "stranger"}, "InvalidAccessKeyId"),
        ({"aws.secret.access.key": "wrong-secret"}, "SignatureDoesNotMatch"),
        ({"store.url": f"file://{stack.folder}"}, "store.url must be"),
    ]:
        found = errors(change)
        print(f"  {found}")
        expect(f"{words} in {found}", (words in found, SECRET_KEY in found, "wrong-secret" in found), (True, False, False))

    produce("waits", numbered(range(10)))
    worker.put("waits", sink("waits", "waits"))
    until("the task names the missing bucket", lambda: worker.check("waits") and "NoSuchBucket" in worker.trace("waits"), pause=0.2)
    minio.create_bucket("waits")
    wait_for("waits", 10)
    expect_each_once("waits", 10)
    stop("waits")


def test_types() -> None:
    """Other libraries read each type back from Avro and Parquet, with each codec."""
    logical = "org.apache.kafka.connect.data."
    point = {**struct(x={"type": "int32", "optional": True}), "name": "Point", "optional": True}
    text = {"type": "string"}
    moment = datetime.datetime(2025, 1, 1, 0, 0, 0, 5000, datetime.UTC)
    # the schema, the value in JSON, and what a reader gives
    fields: dict[str, tuple[Row, Any, Any]] = {
        "tiny": ({"type": "int8"}, -128, -128),
        "small": ({"type": "int16"}, 32767, 32767),
        "large": ({"type": "int64"}, -(2**63), -(2**63)),
        "single": ({"type": "float"}, 1.5, 1.5),
        "double": ({"type": "double"}, 0.1, 0.1),
        "flag": ({"type": "boolean"}, True, True),
        "text": (text, "Jesenská\n", "Jesenská\n"),
        "raw": ({"type": "bytes"}, "AP8=", b"\0\xff"),
        "price": ({"type": "bytes", "name": f"{logical}Decimal", "parameters": {"scale": "2"}}, base64.b64encode(b"\xff\x00").decode(), decimal.Decimal("-2.56")),
        "day": ({"type": "int32", "name": f"{logical}Date"}, 20089, moment.date()),
        "time": ({"type": "int32", "name": f"{logical}Time"}, 5, moment.time()),
        "moment": ({"type": "int64", "name": f"{logical}Timestamp"}, 1735689600005, moment),
        "points": ({"type": "array", "items": point}, [{"x": 1}, None, {"x": None}], [{"x": 1}, None, {"x": None}]),
        "lists": ({"type": "map", "keys": text, "values": {"type": "array", "items": text}}, {"a": ["b", "c"], "d": []}, {"a": ["b", "c"], "d": []}),
    }
    schema = struct(**{name: {**field[0], "optional": True} for name, field in fields.items()})
    payloads = [{name: field[1] for name, field in fields.items()}, dict.fromkeys(fields)] * 1000
    expected = [{name: field[2] for name, field in fields.items()}, dict.fromkeys(fields)] * 1000
    produce("types", [{"schema": schema, "payload": payload} for payload in payloads])

    choices = {f"avro-{codec}": {**AVRO, "avro.codec": codec} for codec in ("null", "deflate", "snappy")}
    choices |= {f"parquet-{codec}": {**PARQUET, "parquet.codec": codec} for codec in ("none", "gzip", "snappy")}
    for name, config in choices.items():
        start(name, "types", config, {"flush.size": "2000", "rotate.schedule.interval.ms": "-1"})
    for name in choices:
        wait_for(name, 2000)
        found = [{**row, "lists": row["lists"] and dict(row["lists"])} for row in rows(name)]
        expect(name, found, expected)
        print(f"  {minio.keys(name)}")
    stop(*choices)


def test_odd_records() -> None:
    """Values stay data in keys, refused records go to the dead letters, and a large object is written in parts."""
    kinds = ["../../up", "a b+c&d?e#f", "%2F", "é\t", "", "x" * 300]
    produce("odd", [{"id": number, "kind": kind} for number, kind in enumerate(kinds)])
    schemaless = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"}
    tolerant = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1"}
    start("odd", "odd", BY_KIND, schemaless, tolerant)
    wait_for("odd", len(kinds))

    directories = ["..%2F..%2Fup", "a b+c&d?e#f", "%252F", "é%09", ""]
    keys = [f"topics/odd/kind={directory}/odd+0+{number:010}.json" for number, directory in enumerate(directories)]
    expect("the keys", sorted(minio.keys("odd")), sorted(keys))
    expect("the dead letters", [record["value"]["id"] for record in broker.read("dead")], [5])

    produce("large", [{"id": number, "text": "x" * 100_000} for number in range(120)])
    start("large", "large", schemaless, {"flush.size": "120", "rotate.schedule.interval.ms": "-1", "s3.part.size": "5242880"})
    wait_for("large", 120)
    expect_each_once("large", 120)
    stop("odd", "large")


def test_late_write() -> None:
    """The write of a killed worker arrives after its successor has gone on."""
    relay = Relay(stack, minio)
    relay.delays = True
    produce("late", numbered(range(100)))
    start("late", "late", BY_SECOND, {"store.url": relay.url})
    until("a write is on its way", lambda: relay.waiting, pause=0.1)

    worker.kill()
    relay.delays = False
    produce("late", numbered(range(100, 200)))
    worker.start()
    wait_for("late", 200)

    relay.release.set()
    until("the late write arrives", lambda: len(relay.late_statuses) == len(relay.waiting), pause=0.1)
    expect("the answers to late writes", set(relay.late_statuses), {200})
    expect_each_once("late", 200)
    stop("late")


def test_kills() -> None:
    """200,000 records go to three buckets while the store, the workers and the broker are killed or frozen."""
    rounds = 10
    per_round = 20_000
    connectors = {
        "kills-json": [BY_SECOND, {"s3.compression.type": "gzip"}],
        "kills-avro": [AVRO, {"flush.size": "700"}],
        "kills-parquet": [PARQUET, BY_KIND, {"flush.size": "3000"}],
    }
    second = new_worker()
    produce("kills", numbered([0]))
    for name, further in connectors.items():
        start(name, "kills", {"tasks.max": "2"}, *further)

    victims: list[Process] = [minio, worker, broker, second]
    for number in range(rounds):
        first = max(1, number * per_round)
        for partition in range(PARTITIONS):
            produce("kills", numbered(range(first + partition, (number + 1) * per_round, PARTITIONS)), partition)
        wait_for("kills-avro", first + 1)

        if number < 2 * len(victims):
            victim = victims[number % len(victims)]
            victim.kill()
            time.sleep(1)
            victim.start()
        else:
            # It loses its partitions, and then goes on with what it was writing.
            assert second.process
            second.process.send_signal(signal.SIGSTOP)
            wait_for("kills-avro", (number + 1) * per_round)
            second.process.send_signal(signal.SIGCONT)

    for name in connectors:
        wait_for(name, rounds * per_round)
    for name in connectors:
        expect_each_once(name, rounds * per_round)
        print(f"  {name}: {rounds * per_round} records in {len(minio.keys(name))} objects")
    stop(*connectors)
    second.kill(signal.SIGTERM)


class Registry(Companion):
    def produce(self, topic: str, values: list[Row]) -> None:
        """Writes `values`, whose fields are integers, as Confluent's Avro serializer does."""
        schema = {"type": "record", "name": "Row", "fields": [{"name": name, "type": "long"} for name in values[0]]}
        request = json.dumps({"schema": json.dumps(schema)}).encode()

        def register() -> Any:
            status, body, _ = send(self.port, "POST", f"/subjects/{topic}-value/versions", {"Content-Type": "application/json"}, request)
            return status == 200 and json.loads(body)["id"]

        header = b"\0" + until("the registry takes the schema", register).to_bytes(4, "big")
        records = io.BytesIO()
        for value in values:
            records.write(header)
            reader("fastavro").schemaless_writer(records, schema, value)
            records.write(b"<end>")
        expect(f"producing to {topic}", broker.kcat("-P", "-t", topic, "-p", "0", "-D", "<end>", input=records.getvalue()).returncode, 0)


def public(path: str) -> None:
    with open(path, encoding="utf-8") as file:
        posted = json.load(file)
    name = posted.get("name", "public")
    config = {**posted.get("config", posted), **minio.login()}
    bucket = config["s3.bucket.name"]
    topic = config["topics"].split(",")[0]

    # One more than twice the flush size, if the schedule has to write the rest.
    count = 2 * int(config["flush.size"]) + ("rotate.schedule.interval.ms" in config)
    values = [{"id": number, config.get("timestamp.field", "timestamp"): 1735689600000} for number in range(count)]
    if "AvroConverter" in config.get("value.converter", ""):
        registry = Registry(stack, "registry", broker.address)
        config.update({key: f"http://127.0.0.1:{registry.port}" for key in config if key.endswith("schema.registry.url")})
        registry.produce(topic, values)
    else:
        schema = struct(**{field: {"type": "int64"} for field in values[0]})
        has_envelope = config.get("value.converter.schemas.enable") != "false"
        produce(topic, [{"schema": schema, "payload": value} if has_envelope else value for value in values])

    minio.create_bucket(bucket)
    worker.put(name, config)
    wait_for(name, count)
    expect(path, rows(bucket), values)
    print(f"  {minio.keys(bucket)}")
    stop(name)


def new_worker() -> Worker:
    return Worker(broker, session_timeout_ms=6000, heartbeat_interval_ms=1000)


minio: Minio
broker: Broker
worker: Worker
stack: Lab


@pytest.fixture(scope="module", autouse=True)
def shared_servers(shared_lab: Lab) -> None:
    global stack, minio, broker, worker
    stack = shared_lab
    minio = Minio(stack)
    broker = Broker(stack, f"--set=num.partitions={PARTITIONS}")
    worker = new_worker()
    until("the worker starts", lambda: worker.call("GET", "/connectors")[0] == 200)


@pytest.mark.manual
@pytest.mark.parametrize("path", public_configurations())
def test_public_configuration(path: str) -> None:
    public(path)
