"""The workloads of speed.py, and what it notes of a run."""

from typing import Any, NamedTuple

KAFKA, MILENA = "Kafka", "Milena"
# Its topics have flush.messages=1. It shares the JVMs of KAFKA, which are warm already.
SYNCED_KAFKA = "Kafka, fsync"


class Row(NamedTuple):
    title: str
    # The JVM is warmed up once for the rows of each kind.
    kind: str
    # For `milena bench`; None: Kafka's own producer.
    flags: str | None
    nodes: int = 1
    # Whether a consumer reads all records while they are written.
    has_reader: bool = False
    # Records a second, the same for all servers; None: as many as each takes.
    rate: int | None = None
    # One run, during which retention deletes the segments of another topic.
    has_deletion: bool = False
    # One run without retention, which writes more than the size of the memory.
    outlasts_cache: bool = False


SINGLE = "--batch-records 1 --in-flight 1"
LARGE = "--record-size 1024 --batch-size 65536 --request-batches 3"
ROWS = {
    "three-batches": Row("three batches of 16 KiB a request", "batches", "--request-batches 3"),
    "one-batch": Row("one batch a request", "batches", ""),
    "reading": Row(
        "three batches a request, and a consumer", "batches", "--request-batches 3", has_reader=True
    ),
    "steady": Row("p99 at 20 MB/s, one batch a request", "batches", "", rate=200_000),
    "large": Row("1 KiB records, 64 KiB batches", "batches", LARGE),
    "partitions": Row(
        "1,000 partitions", "partitions", "--partitions 1000 --connections 4 --request-batches 60"
    ),
    "one-record": Row(
        "one record a request, 16 connections", "records", f"{SINGLE} --connections 16"
    ),
    "one-connection": Row(
        "one record a request, one connection", "records", f"{SINGLE} --connections 1"
    ),
    "light": Row("p99 at 2,000 single records a second", "records", "--batch-records 1", rate=2000),
    "deleting": Row(
        "the same, while retention deletes 2 GB", "records", "--batch-records 1", rate=2000, has_deletion=True
    ),
    "long": Row("1 KiB records, for longer than the page cache lasts", "batches", LARGE, outlasts_cache=True),
    "java": Row("Kafka's own perf producer", "batches", None),
    "replicated-batches": Row(
        "three nodes and replicas, three batches a request",
        "batches",
        "--partitions 18 --request-batches 3",
        nodes=3,
    ),
    "replicated-records": Row(
        "three nodes and replicas, one record a request",
        "records",
        f"{SINGLE} --connections 5",
        nodes=3,
    ),
}
# The table gives this row as the time of a request.
LATENCY_ROW = "one-connection"


class Server(NamedTuple):
    name: str
    # None: Apache Kafka.
    binary: str | None
    settings: list[str]
    # Whether it is left out of the long run and the runs at half rate.
    is_extra: bool = False


class Usage(NamedTuple):
    """Counters. All but the first are of the whole machine, and so include the client."""

    server_cpu_seconds: float
    idle_cpu_seconds: float
    context_switches: float
    disk_bytes: float
    disk_busy_seconds: float


class Run(NamedTuple):
    row: str
    server: str
    is_half_rate: bool
    rate: float
    cpu_seconds_per_gb: float
    p50_ms: float
    p99_ms: float
    # All that the client has printed.
    report: Any
    usage_per_second: Usage | None = None
