#!/usr/bin/env python3
"""Measures writes on Milena and on a warmed-up Apache Kafka, both with their defaults.

    tests/bench/speed.py target/release/milena [--no-fsync] [--rounds 3] [--seconds 15]
    tests/bench/speed.py new/milena --no-kafka --rows one-batch --also before old/milena

`milena bench` is the client for all servers, and checks the newest records of each run. The servers
take turns, in another order in each round, and stay idle in between. After the rounds of a row, a
run at half of a server's own rate gives its p99. Only the delays before retention and deletion
differ from the defaults, so that the disk does not fill.

The tables are printed as Markdown, also after an interrupt. Each run is saved as JSON at once. The
data is in $TMPDIR, and needs up to 20 GB. Kafka needs Java and Maven.
"""

import argparse
import contextlib
import json
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

sys.path.append(str(Path(__file__).resolve().parent.parent))

from harness.servers import PEER_KAFKA, running
from harness.usage import cpu_seconds
from harness.waiting import until

KAFKA, MILENA = "Kafka", "Milena"
# as in Kafka's start script
KAFKA_HEAP = "1g"
PROMPT_DELETION = [
    "log.initial.task.delay.ms=0",
    "log.retention.check.interval.ms=1000",
    "log.segment.delete.delay.ms=100",
]
NO_FSYNC = f"log.flush.interval.messages={2**63 - 1}"
RETENTION = f"retention.bytes={2**30}"
CHECKED_BYTES = 64_000_000
FREE_BYTES_MIN = 2 * 2**30
# The start of each run, in which connections open and queues fill, is not measured.
LEAD_IN_SECONDS = 0.5
# Milena has no compiler to warm up, but its first writes may meet work that follows a start.
MILENA_WARM_UP_SECONDS = 2.0
# Kafka's producer takes a number of records instead of a time. It writes about so many a second.
JAVA_RECORDS_PER_SECOND = 400_000
JAVA_RECORD_BYTES = 100
SAMPLE_SECONDS = 0.1
PATIENCE_SECONDS = 120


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


SINGLE = "--batch-records 1 --in-flight 1"
ROWS = {
    "three-batches": Row("three batches of 16 KiB a request", "batches", "--request-batches 3"),
    "one-batch": Row("one batch a request", "batches", ""),
    "reading": Row(
        "three batches a request, and a consumer", "batches", "--request-batches 3", has_reader=True
    ),
    "steady": Row("p99 at 20 MB/s, one batch a request", "batches", "", rate=200_000),
    "large": Row(
        "1 KiB records, 64 KiB batches",
        "batches",
        "--record-size 1024 --batch-size 65536 --request-batches 3",
    ),
    "partitions": Row(
        "1,000 partitions", "batches", "--partitions 1000 --connections 4 --request-batches 60"
    ),
    "one-record": Row(
        "one record a request, 16 connections", "records", f"{SINGLE} --connections 16"
    ),
    "one-connection": Row(
        "one record a request, one connection", "records", f"{SINGLE} --connections 1"
    ),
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
    # Whether it was named with --also.
    is_extra: bool = False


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


class Finished(NamedTuple):
    output: str
    # Times since 1970, each with the CPU seconds that the servers had used by then.
    samples: list[tuple[float, float]]

    def cpu_seconds_at(self, moment: float) -> float:
        for (before, low), (after, high) in zip(self.samples, self.samples[1:]):
            if moment <= after:
                return low + (high - low) * (moment - before) / (after - before)
        return self.samples[-1][1]


class Cluster:
    """The running nodes of a server, and the clients that measure them."""

    def __init__(self, server: Server, nodes: Any, client: str) -> None:
        self.server = server
        self.client = client
        self.directory = Path(nodes.directory)
        self.pids = [nodes.pid(node) for node in nodes.ports]
        self.bootstrap = nodes.bootstrap()
        self.topics = 0
        self.warm_kinds: set[str] = set()

    def command(self, *arguments: str) -> list[str]:
        return [self.client, *arguments, "--bootstrap", self.bootstrap]

    def until_ready(self) -> None:
        probe = f"bench -r {len(self.pids)} --warm-up 0 --duration 1s --rate 1000"
        command = self.command(*probe.split())
        until(f"{self.server.name} starts", lambda: subprocess.run(command, capture_output=True, check=False).returncode == 0)

    def watch(self, command: list[str]) -> Finished:
        """Runs a client to its end, and meanwhile notes the CPU time of the nodes."""
        samples = []
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            process = subprocess.Popen(command, stdout=output, stderr=errors)
            try:
                while True:
                    has_ended = process.poll() is not None
                    samples.append((time.time(), sum(map(cpu_seconds, self.pids))))
                    if has_ended:
                        break
                    if shutil.disk_usage(self.directory).free < FREE_BYTES_MIN:
                        sys.exit("the disk is almost full; try fewer --seconds")
                    time.sleep(SAMPLE_SECONDS)
            finally:
                process.kill()
                process.wait()

            output.seek(0)
            errors.seek(0)
            if process.returncode != 0:
                raise RuntimeError(f"{self.server.name}: {errors.read()[-2000:]}")
            return Finished(output.read(), samples)

    @contextlib.contextmanager
    def topic(self) -> Iterator[str]:
        """A name for a topic that the caller deletes. Its files must not disturb the next run."""
        self.topics += 1
        name = f"speed{self.topics}"
        yield name

        deadline = time.monotonic() + PATIENCE_SECONDS
        while self.has_files_of(name):
            if time.monotonic() > deadline:
                raise RuntimeError(f"{self.server.name} does not delete the files of {name}")
            time.sleep(SAMPLE_SECONDS)
        os.sync()

    def has_files_of(self, topic: str) -> bool:
        for _, folders, _ in os.walk(self.directory):
            if any(folder.startswith(f"{topic}-") for folder in folders):
                return True
        return False

    def bench(self, row: str, seconds: float, rate: int | None = None) -> Run:
        read_back = "live" if ROWS[row].has_reader else f"after --check-last {CHECKED_BYTES}"
        flags = (
            f"{ROWS[row].flags or ''} -r {len(self.pids)} --set {RETENTION} --threads 1 --json "
            f"--read-back {read_back} "
            f"--warm-up {LEAD_IN_SECONDS * 1000:.0f}ms --duration {seconds * 1000:.0f}ms"
        )
        if limit := rate or ROWS[row].rate:
            flags += f" --rate {limit}"
        with self.topic() as topic:
            finished = self.watch(self.command("bench", "--topic", topic, *flags.split()))

        report = json.loads(finished.output)
        begin = report["begin_time_ms"] / 1000
        cpu = finished.cpu_seconds_at(begin + report["seconds"]) - finished.cpu_seconds_at(begin)
        gigabytes = report["bytes_per_second"] * report["seconds"] / 1e9
        latency = report["latency_ms"]["acknowledgement"]
        return Run(
            row=row,
            server=self.server.name,
            is_half_rate=rate is not None,
            rate=report["records_per_second"],
            cpu_seconds_per_gb=cpu / gigabytes,
            p50_ms=latency["p50"],
            p99_ms=latency["p99"],
            report=report,
        )

    def java(self, row: str, seconds: float) -> Run:
        records = round(seconds * JAVA_RECORDS_PER_SECOND)
        flags = (
            f"--num-records {records} --record-size {JAVA_RECORD_BYTES} --throughput -1 "
            f"--bootstrap-server {self.bootstrap} --command-property acks=all"
        )
        with self.topic() as topic:
            self.watch(self.command("topic", "create", topic, "-p", "6", "--set", RETENTION))
            tool = [PEER_KAFKA, "tool", "kafka-producer-perf-test", "--topic", topic]
            finished = self.watch([*tool, *flags.split()])
            self.watch(self.command("topic", "delete", topic))

        summary = finished.output.strip().splitlines()[-1]
        pattern = rf"{records} records sent, ([\d.]+) records/sec.* (\d+) ms 50th.* (\d+) ms 99th"
        found = re.match(pattern, summary)
        if not found:
            raise RuntimeError(f"kafka-producer-perf-test has printed: {summary}")

        cpu = finished.samples[-1][1] - finished.samples[0][1]
        return Run(
            row=row,
            server=self.server.name,
            is_half_rate=False,
            rate=float(found[1]),
            cpu_seconds_per_gb=cpu / (records * JAVA_RECORD_BYTES / 1e9),
            p50_ms=float(found[2]),
            p99_ms=float(found[3]),
            report=summary,
        )

    def warm_up(self, row: str, jvm_seconds: float) -> None:
        kind = ROWS[row].kind
        if self.server.binary is None:
            # Three JVMs share the cores for compiling.
            seconds = jvm_seconds if len(self.pids) == 1 else 2 * jvm_seconds
            is_warm = kind in self.warm_kinds
        else:
            seconds = min(jvm_seconds, MILENA_WARM_UP_SECONDS)
            is_warm = bool(self.warm_kinds)

        if seconds > 0 and not is_warm:
            print(f"{row}: warming up {self.server.name}", file=sys.stderr, flush=True)
            self.bench(row, seconds)
            self.warm_kinds.add(kind)


@contextlib.contextmanager
def started(server: Server, nodes: int, client: str) -> Iterator[Cluster]:
    settings = [*PROMPT_DELETION, *server.settings]

    with running(server.binary or "kafka", nodes, settings, KAFKA_HEAP) as processes:
        cluster = Cluster(server, processes, client)
        cluster.until_ready()
        yield cluster


class Results:
    """The runs so far, which are also in a file."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.runs: list[Run] = []
        self.failed_rows: list[str] = []

    def add(self, run: Run) -> None:
        self.runs.append(run)
        self.path.write_text(json.dumps([each._asdict() for each in self.runs], indent=1))

        half = " at half rate" if run.is_half_rate else ""
        print(
            f"{run.row}: {run.server}{half}: {run.rate:,.0f} records/s, "
            f"{run.cpu_seconds_per_gb:.2f} CPU s/GB, p99 {run.p99_ms:.2f} ms",
            file=sys.stderr,
            flush=True,
        )

    def of(self, row: str, server: str, is_half_rate: bool = False) -> list[Run]:
        wanted = (row, server, is_half_rate)
        return [run for run in self.runs if (run.row, run.server, run.is_half_rate) == wanted]


def median(runs: list[Run], field: str) -> float:
    return float(statistics.median(getattr(run, field) for run in runs))


def ratio(runs: list[Run], others: list[Run], field: str) -> str:
    """The median of the ratios within each round."""
    pairs = [(getattr(run, field), getattr(other, field)) for run, other in zip(runs, others)]
    ratios = [value / other for value, other in pairs if other > 0]
    return f"{statistics.median(ratios):.2f}" if ratios else ""


def measure_row(
    row: str, clusters: list[Cluster], options: argparse.Namespace, results: Results
) -> None:
    for cluster in clusters:
        cluster.warm_up(row, options.warm_up)

    is_java = ROWS[row].flags is None
    for number in range(options.rounds):
        for cluster in clusters if number % 2 == 0 else clusters[::-1]:
            if is_java:
                # The client's own JVM gets faster during a run, so all need the same length.
                results.add(cluster.java(row, options.seconds))
            elif cluster.server.is_extra:
                results.add(cluster.bench(row, options.also_seconds or options.seconds))
            else:
                results.add(cluster.bench(row, options.seconds))

    if is_java or ROWS[row].rate or options.p99_seconds == 0:
        return
    for cluster in clusters:
        if not cluster.server.is_extra:
            half = median(results.of(row, cluster.server.name), "rate") / 2
            results.add(cluster.bench(row, options.p99_seconds, max(1, round(half))))


def measure(servers: list[Server], options: argparse.Namespace, results: Results) -> None:
    for nodes in (1, 3):
        rows = [row for row in options.rows if ROWS[row].nodes == nodes]
        if not rows:
            continue

        with contextlib.ExitStack() as stack:
            clusters = [
                stack.enter_context(started(server, nodes, options.client or options.milena))
                for server in servers
            ]
            for row in rows:
                try:
                    measure_row(row, clusters, options, results)
                except RuntimeError as error:
                    print(f"{row} has FAILED: {error}", file=sys.stderr, flush=True)
                    results.failed_rows.append(row)


def print_table(title: str, heading: list[str], lines: list[list[str]]) -> None:
    print(f"\n{title}\n")
    for cells in [heading, ["---"] + ["---:"] * (len(heading) - 1), *lines]:
        print(f"| {' | '.join(cells)} |")


def summary_cell(row: str, server: str, results: Results) -> str:
    runs = results.of(row, server)
    kafka = results.of(row, KAFKA)
    if not runs:
        return ""
    if row == LATENCY_ROW:
        return f"{median(runs, 'p50_ms') * 1000:,.0f} µs"
    if ROWS[row].rate:
        return f"{median(runs, 'p99_ms'):,.1f} ms"
    if server == KAFKA or not kafka:
        return f"{median(runs, 'rate'):,.0f}/s"
    return f"{ratio(runs, kafka, 'rate')} ({ratio(runs, kafka, 'cpu_seconds_per_gb')})"


def latency_cell(row: str, server: str, results: Results) -> str:
    runs = results.of(row, server, is_half_rate=True)
    return f"{runs[0].p99_ms:,.2f} ms at {runs[0].rate:,.0f}/s" if runs else ""


def print_tables(servers: list[Server], results: Results) -> None:
    rows = [row for row in ROWS if any(run.row == row for run in results.runs)]
    names = [server.name for server in servers]

    title = "Rates"
    if KAFKA in names:
        title += " as a multiple of Kafka's, with the brokers' CPU time per GB in brackets"
    lines = [
        [ROWS[row].title, *(summary_cell(row, name, results) for name in names)] for row in rows
    ]
    print_table(title, ["workload", *names], lines)

    timed = [server.name for server in servers if not server.is_extra]
    lines = [
        [ROWS[row].title, *(latency_cell(row, name, results) for name in timed)] for row in rows
    ]
    lines = [line for line in lines if any(line[1:])]
    if lines:
        title = "p99 of acknowledgements at half of each server's own rate"
        print_table(title, ["workload", *timed], lines)

    lines = []
    for row in rows:
        for name in names:
            if runs := results.of(row, name):
                rates = "; ".join(f"{run.rate:,.0f}" for run in runs)
                cpu = f"{median(runs, 'cpu_seconds_per_gb'):.2f}"
                ours = ratio(results.of(row, MILENA), runs, "rate") if name != MILENA else ""
                lines.append([row, name, rates, cpu, ours])
    heading = ["row", "server", "records/s", "CPU s/GB", "Milena's rate as a multiple"]
    print_table("Each round", heading, lines)


def parse_options() -> tuple[argparse.Namespace, list[Server]]:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("milena", metavar="BINARY")
    add("--rows", nargs="+", choices=ROWS, default=list(ROWS), metavar="ROW", help=", ".join(ROWS))
    add("--rounds", type=int, default=3)
    add("--seconds", type=float, default=15, help="of a run (default: 15)")
    add("--p99-seconds", type=float, default=5, help="of a run at half rate; 0: none (default: 5)")
    add("--warm-up", type=float, default=15, help="seconds for each kind of load (default: 15)")
    add("--no-kafka", action="store_true", help="leave Apache Kafka out")
    add("--no-fsync", action="store_true", help="add a column for Milena without fsync")
    add(
        "--also",
        nargs="+",
        action="append",
        default=[],
        metavar="WORD",
        help="NAME BINARY [KEY=VALUE ...]: add a column for another Milena, or other settings",
    )
    add("--also-seconds", type=float, help="of a run in those columns (default: --seconds)")
    add("--client", metavar="BINARY", help="for `milena bench` (default: the first binary)")
    add("--save", type=Path, default=Path("target/speed.json"), help="(default: target/speed.json)")
    options = parser.parse_args()

    servers = [] if options.no_kafka else [Server(KAFKA, None, [])]
    servers.append(Server(MILENA, options.milena, []))
    if options.no_fsync:
        servers.append(Server("Milena, no fsync", options.milena, [NO_FSYNC]))
    for words in options.also:
        if len(words) < 2:
            parser.error("--also needs a name and a binary")
        servers.append(Server(words[0], words[1], words[2:], is_extra=True))

    if len({server.name for server in servers}) < len(servers):
        parser.error("two columns have the same name")
    for binary in [options.client, *(server.binary for server in servers)]:
        if binary is not None and shutil.which(binary) is None:
            parser.error(f"{binary} is not a program")
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("--rounds and --seconds must be above 0")
    return options, servers


def main() -> None:
    options, servers = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    options.save.parent.mkdir(parents=True, exist_ok=True)
    results = Results(options.save)
    try:
        measure(servers, options, results)
    except KeyboardInterrupt:
        sys.exit("interrupted")
    except RuntimeError as error:
        sys.exit(str(error))
    finally:
        if results.runs:
            print_tables(servers, results)

    if results.failed_rows:
        sys.exit(f"these rows have failed: {', '.join(results.failed_rows)}")


if __name__ == "__main__":
    main()
