"""One node on MinIO: what Kafka's tools and classes see, and what happens when the store fails.

It needs kcat and Java.
"""

import json
import re
import subprocess

import pytest
from harness import programs

from proofs.tiering.stores import (
    BUCKET,
    KAFKA,
    SECRET_KEY,
    Minio,
    Settings,
    TieredLab,
    check,
    until,
)

pytestmark = pytest.mark.section("tiering-tools")

TOPIC = "orders"
RECORDS = 5000
STORE_ERRORS = "milena_remote_store_errors_total"
FORMATTER = (
    "org.apache.kafka.server.log.remote.metadata.storage.serialization"
    ".RemoteLogMetadataSerde$RemoteLogMetadataFormatter"
)


def aiven_settings(minio: Minio) -> Settings:
    """The same store, as the properties file of Kafka with Aiven's plug-in names it."""
    own = {key.removeprefix("milena.remote.storage.option."): value for key, value in minio.settings().items()}
    return {
        "remote.log.storage.system.enable": "true",
        "remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager",
        "rsm.config.chunk.size": 4194304,
        "rsm.config.key.prefix": "cluster/",
        "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.s3.S3Storage",
        "rsm.config.storage.s3.bucket.name": BUCKET,
        "rsm.config.storage.s3.region": "us-east-1",
        "rsm.config.storage.s3.path.style.access.enabled": "true",
        "rsm.config.storage.s3.endpoint.url": own["aws_endpoint"],
        "rsm.config.storage.aws.access.key.id": own["aws_access_key_id"],
        "rsm.config.storage.aws.secret.access.key": own["aws_secret_access_key"],
    }


def tool(lab: TieredLab, name: str, *arguments: str) -> str:
    command = [KAFKA, "tool", name, "--bootstrap-server", lab.bootstrap, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=180)
    return done.stdout + done.stderr


def produce(lab: TieredLab, start: int) -> None:
    lines = "".join(f"{number:01000}\n" for number in range(start, start + RECORDS))
    command = ["kcat", "-b", lab.bootstrap, "-P", "-t", TOPIC, "-X", "batch.size=100000"]
    subprocess.run(command, input=lines, text=True, check=True, timeout=60)


def node_log(lab: TieredLab) -> str:
    return (lab.folder / "node1.log").read_text()


def kafkas_tools(lab: TieredLab, minio: Minio) -> None:
    settings = ["remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1500000"]
    tool(lab, "kafka-topics", "--create", "--topic", TOPIC, *[f"--config={setting}" for setting in settings])
    produce(lab, 0)
    until("old segments leave the disk", lambda: lab.bytes_on_disk(1, TOPIC) < 1_500_000 + (1 << 20))
    active = int(max((lab.folder / "data1" / f"{TOPIC}-0").glob("*.log")).stem)
    until("all closed segments are tiered", lambda: lab.offsets(TOPIC, "last_tiered") == [active - 1])
    local = int(min((lab.folder / "data1" / f"{TOPIC}-0").glob("*.log")).stem)

    expected = {"earliest": 0, "earliest-local": local, "latest-tiered": active - 1, "earliest-pending-upload": active}
    for time, offset in expected.items():
        answer = tool(lab, "kafka-get-offsets", "--topic", TOPIC, "--time", time)
        check(answer.split() == [f"{TOPIC}:0:{offset}"], f"kafka-get-offsets --time {time}: {answer.strip()}")

    logs = [key for key in minio.objects() if key.endswith(".log")]
    options = ["--from-beginning", "--max-messages", str(2 * len(logs)), "--timeout-ms", "30000"]
    decoded = tool(lab, "kafka-console-consumer", "--topic", "__remote_log_metadata", "--formatter", FORMATTER, *options)
    started = re.findall(r"id=([\w-]{22})\}, startOffset=(\d+),.*state=COPY_SEGMENT_STARTED", decoded)
    names = [f"{int(start):020}-{segment}.log" for segment, start in started]
    check(names == [key.split("/")[-1] for key in logs], f"Kafka's RemoteLogMetadataSerde names all {len(logs)} segments")
    check(decoded.count("COPY_SEGMENT_FINISHED") == len(logs), "and says that each is finished")

    described = tool(lab, "kafka-configs", "--describe", "--all", "--entity-type", "brokers", "--entity-name", "1")
    check("remote.log.storage.system.enable=true" in described, "kafka-configs describes the broker")
    check(SECRET_KEY not in described + node_log(lab), "the secret key is neither there nor in the log")


def store_is_away(lab: TieredLab, minio: Minio) -> None:
    minio.kill()
    # A restart empties the cache, and shows that a node starts without its store.
    lab.restart(1)
    produce(lab, RECORDS)
    until("the failures are counted", lambda: lab.metric(1, STORE_ERRORS) > 0)

    options = ["-o", "beginning", "-c", str(2 * RECORDS), "-q", "-X", "auto.offset.reset=error"]
    consumer = lab.kcat("consumer", "-C", "-t", TOPIC, *options)
    until("a remote read fails", lambda: lab.metric(1, r"\w*remotefetcherrors\w*") > 0)
    check(consumer.poll() is None, "without the store, writes go on and a reader of old records keeps trying")
    check(lab.bytes_on_disk(1, TOPIC) > RECORDS * 1000, "the new segments stay on the disk")

    minio.start()
    consumer.wait(90)
    numbers = [int(line) for line in (lab.folder / "consumer.log").read_text().split()]
    check(numbers == list(range(2 * RECORDS)), "with the store back, that reader gets every record")
    until("the disk is emptied again", lambda: lab.bytes_on_disk(1, TOPIC) < 1_500_000 + (1 << 20))


def orphans(lab: TieredLab, minio: Minio) -> None:
    first = min(key for key in minio.objects() if key.endswith(".log"))
    lab.milena("topic", "delete-records", TOPIC, "--before", str(RECORDS))
    until("the first segment is deleted", lambda: first not in minio.objects())

    # as an upload that arrives after its segment was deleted
    minio.request("PUT", first, body=b"late")
    command = ["topic", "orphans", "--min-age", "1ms", "--json", *lab.store_config()]
    until("it is listed", lambda: [f"cluster/{one['key']}" for one in json.loads(lab.milena(*command))] == [first])
    check(first in minio.objects(), "milena topic orphans lists a late upload, and leaves it")
    lab.milena(*command, "--delete")
    check(first not in minio.objects(), "with --delete it is removed")


def wrong_settings(lab: TieredLab) -> None:
    for setting, words in [
        ("rsm.config.storage.aws.secret.access.key=wrong-secret", "SignatureDoesNotMatch"),
        ("rsm.config.storage.aws.access.key.id=nobody", "InvalidAccessKeyId"),
        ("rsm.config.storage.s3.bucket.name=missing", "NoSuchBucket"),
    ]:
        lab.restart(1, setting)
        until("the failure is counted", lambda: lab.metric(1, STORE_ERRORS) > 0)
        log = node_log(lab)
        line = next((line for line in log.splitlines() if words in line), "")
        check(line, f"the log has the store's words at the start: {line}")
        check(SECRET_KEY not in log and "wrong-secret" not in log, "and no secret")


def test_tools_and_failures() -> None:
    with TieredLab(programs.milena()) as lab:
        minio = Minio(lab)
        lab.one_node(aiven_settings(minio))
        kafkas_tools(lab, minio)
        store_is_away(lab, minio)
        orphans(lab, minio)
        wrong_settings(lab)
