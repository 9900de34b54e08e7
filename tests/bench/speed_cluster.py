"""Starts the servers of speed.py, and runs one client at a time against them."""

import bisect
import contextlib
import json
import math
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness.servers import PEER_KAFKA, Servers, running
from harness.usage import cpu_seconds
from harness.waiting import until
from speed_rows import ROWS, SYNCED_KAFKA, Run, Server, Usage

# as in Kafka's start script
KAFKA_HEAP = "1g"
PROMPT_DELETION = [
    "log.initial.task.delay.ms=0",
    "log.retention.check.interval.ms=1000",
    "log.segment.delete.delay.ms=100",
]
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
# Kafka is warm when this many runs in a row have not beaten the best earlier one by this factor.
LEVEL_RUNS = 3
LEVEL_FACTOR = 1.05
WARM_UP_RUN_SECONDS = 5
# Two seconds after a deletion, a virtual machine may return the freed cache to its host, which stops its disk.
SETTLE_SECONDS = 2.5
DELETED_BYTES = 2_000_000_000
DELETION_SECONDS = 15
SECTOR_BYTES = 512
SAMPLE_SECONDS = 0.1
# Freeing the long run in steps takes minutes.
PATIENCE_SECONDS = 600


def usage_so_far(pids: list[int], directory: Path) -> Usage:
    machine = {name: fields for name, *fields in map(str.split, Path("/proc/stat").read_text().splitlines())}
    idle_ticks, waiting_ticks = map(int, machine["cpu"][3:5])

    # A file system without a device of its own, such as an overlay, has no counters.
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    disk = list(map(float, counters.read_text().split())) if counters.exists() else [math.nan] * 10

    return Usage(
        server_cpu_seconds=sum(map(cpu_seconds, pids)),
        idle_cpu_seconds=(idle_ticks + waiting_ticks) / os.sysconf("SC_CLK_TCK"),
        context_switches=int(machine["ctxt"][0]),
        disk_bytes=disk[6] * SECTOR_BYTES,
        disk_busy_seconds=disk[9] / 1000,
    )


class Finished(NamedTuple):
    output: str
    # Times since 1970, each with what had been used by then.
    samples: list[tuple[float, Usage]]

    def usage_per_second(self, begin: float, end: float) -> Usage:
        times = [moment for moment, _ in self.samples]
        first_time, first = self.samples[bisect.bisect_left(times, begin)]
        last_time, last = self.samples[bisect.bisect_right(times, end) - 1]
        return Usage(*((after - before) / (last_time - first_time) for before, after in zip(first, last)))


class Meter:
    """The clients that measure the running nodes of one server."""

    def __init__(self, server: Server, nodes: Servers, client: str) -> None:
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
        """Runs a client to its end, and meanwhile notes what is used."""
        samples = []
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            process = subprocess.Popen(command, stdout=output, stderr=errors)
            try:
                while True:
                    has_ended = process.poll() is not None
                    samples.append((time.time(), usage_so_far(self.pids, self.directory)))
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
        time.sleep(SETTLE_SECONDS)

    @contextlib.contextmanager
    def deletion(self) -> Iterator[None]:
        """Fills a topic, and lets retention delete its segments just after the lead-in of the next run."""
        with self.topic() as topic:
            self.watch(self.command("topic", "create", topic, "-p", "2"))
            fill = f"bench --topic {topic} --existing --batch-size 500000 --warm-up 0 --duration 1s --read-back after --check-last 1"
            while self.stored_bytes(topic) < DELETED_BYTES:
                self.watch(self.command(*fill.split()))
            os.sync()

            expire = self.command("topic", "alter", topic, "--set", "retention.ms=1")
            timer = threading.Timer(LEAD_IN_SECONDS, self.watch, [expire])
            timer.start()
            yield
            timer.join()

            if any(self.directory.glob(f"**/{topic}-*/{0:020}.log*")) or self.holds_deleted(topic):
                raise RuntimeError(f"{self.server.name} has not removed the segments during the run; try more --seconds")
            self.watch(self.command("topic", "delete", topic))

    def stored_bytes(self, topic: str) -> int:
        return sum(segment.stat().st_size for segment in self.directory.glob(f"**/{topic}-*/*.log"))

    def has_files_of(self, topic: str) -> bool:
        for _, folders, _ in os.walk(self.directory):
            if any(folder.startswith(f"{topic}-") for folder in folders):
                return True
        return self.holds_deleted(topic)

    def holds_deleted(self, topic: str) -> bool:
        """Whether a segment has lost its name, but not yet its space."""
        for pid in self.pids:
            for descriptor in Path(f"/proc/{pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    if re.search(rf"/{topic}-.*\.log.* \(deleted\)$", os.readlink(descriptor)):
                        return True
        return False

    def bench(self, row: str, seconds: float, rate: int | None = None) -> Run:
        duration = max(seconds, DELETION_SECONDS) if ROWS[row].has_deletion else seconds
        read_back = "live" if ROWS[row].has_reader else f"after --check-last {CHECKED_BYTES}"
        flags = (
            f"{ROWS[row].flags or ''} -r {len(self.pids)} --threads 1 --json "
            f"--read-back {read_back} "
            f"--warm-up {LEAD_IN_SECONDS * 1000:.0f}ms --duration {duration * 1000:.0f}ms"
        )
        if limit := rate or ROWS[row].rate:
            flags += f" --rate {limit}"
        if not ROWS[row].outlasts_cache:
            flags += f" --set {RETENTION}"
        if self.server.name == SYNCED_KAFKA:
            flags += " --set flush.messages=1"

        background = self.deletion() if ROWS[row].has_deletion else contextlib.nullcontext()
        with self.topic() as topic, background:
            finished = self.watch(self.command("bench", "--topic", topic, *flags.split()))

        report = json.loads(finished.output)
        begin = report["begin_time_ms"] / 1000
        usage = finished.usage_per_second(begin, begin + report["seconds"])
        latency = report["latency_ms"]["acknowledgement"]
        return Run(
            row=row,
            server=self.server.name,
            is_half_rate=rate is not None,
            rate=report["records_per_second"],
            cpu_seconds_per_gb=usage.server_cpu_seconds / (report["bytes_per_second"] / 1e9),
            p50_ms=latency["p50"],
            p99_ms=latency["p99"],
            report=report,
            usage_per_second=usage,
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

        cpu = finished.samples[-1][1].server_cpu_seconds - finished.samples[0][1].server_cpu_seconds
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

    def warm_up(self, row: str, seconds_max: float) -> None:
        kind = ROWS[row].kind
        if seconds_max == 0 or kind in self.warm_kinds:
            return
        self.warm_kinds.add(kind)

        # A fixed rate would look level at once.
        load = next(name for name, other in ROWS.items() if (other.kind, other.nodes) == (kind, len(self.pids)))
        if self.server.binary is not None:
            self.bench(load, MILENA_WARM_UP_SECONDS)
            return

        rates: list[float] = []
        while not is_level(rates) and len(rates) * WARM_UP_RUN_SECONDS < seconds_max:
            rates.append(self.bench(load, WARM_UP_RUN_SECONDS).rate)

        verdict = "is level" if is_level(rates) else "is NOT LEVEL, which favours Milena,"
        print(f"{load}: Kafka {verdict} after {'; '.join(f'{rate:,.0f}' for rate in rates)} records/s", flush=True)


def is_level(rates: list[float]) -> bool:
    earlier, latest = rates[:-LEVEL_RUNS], rates[-LEVEL_RUNS:]
    return bool(earlier) and max(latest) <= LEVEL_FACTOR * max(earlier)


@contextlib.contextmanager
def started(server: Server, nodes: int, client: str) -> Iterator[Meter]:
    settings = [*PROMPT_DELETION, *server.settings]

    with running(server.binary or "kafka", nodes, settings, KAFKA_HEAP) as processes:
        cluster = Meter(server, processes, client)
        cluster.until_ready()
        yield cluster
