#!/usr/bin/env python3
"""Measures writes on Milena and on a warmed-up Apache Kafka, both with their defaults.

    tests/bench/speed.py target/release/milena [--no-fsync] [--rounds 3] [--seconds 15]
    tests/bench/speed.py new/milena --no-kafka --rows one-batch --also before old/milena

`milena bench` is the client for all servers, and checks the newest records of each run. The servers
take turns, in another order in each round, and stay idle in between. A plain loop of the same writes
and syncs ends each round. After the rounds of a row, a run at half of a server's own rate gives its p99.
Only the delays before retention and deletion differ from the defaults, so that the disk does not fill.

The tables are printed as Markdown, also after an interrupt. Each run is saved as JSON at once. The
data is in $TMPDIR, and needs 20 GB; the row `long` needs three times the size of the memory.
Kafka needs Java and Maven.
"""

import argparse
import contextlib
import copy
import os
import shutil
import signal
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent))

import disk_loop
from speed_cluster import SETTLE_SECONDS, Meter, started
from speed_rows import KAFKA, MILENA, ROWS, SYNCED_KAFKA, Run, Server
from speed_tables import Results, median, print_tables

NO_FSYNC = f"log.flush.interval.messages={2**63 - 1}"
MEMORY_BYTES = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
# A long run is slower than the short one that its time is planned from.
LONG_RUN_MARGIN = 1.5


def plain_loop(run: Run, seconds: float) -> float:
    """The records a second of a plain loop with the pattern of `run`, or its p99 if the rate is fixed."""
    load = run.report["workload"]
    batch_bytes = load["batch_records"] * load["record_size"]
    if load["rate"]:
        return disk_loop.steady_p99_ms(batch_bytes, load["rate"] / load["batch_records"], seconds)

    replicas = load["replicas"]
    in_flight = load["connections"] * load["in_flight"] * load["request_batches"]
    written = disk_loop.bytes_per_second(batch_bytes, in_flight * replicas, load["partitions"] * replicas, seconds)
    return float(written / load["record_size"] / replicas)


def measure_row(
    row: str, clusters: list[Meter], options: argparse.Namespace, results: Results
) -> None:
    for cluster in clusters:
        cluster.warm_up(row, options.warm_up)

    if ROWS[row].outlasts_cache:
        for cluster in clusters:
            if not cluster.server.is_extra:
                # No server outruns the disk for long, and a slower one needs more time.
                rate = min(cluster.bench(row, options.seconds).report["bytes_per_second"], results.stream_bytes_per_second)
                run = cluster.bench(row, LONG_RUN_MARGIN * MEMORY_BYTES / rate)

                share = run.report["bytes_per_second"] * run.report["seconds"] / MEMORY_BYTES
                print(f"{row}: {run.server} has written {share:.2f} times the size of the memory", flush=True)
                if share < 1:
                    raise RuntimeError(f"the run of {run.server} has not outlasted the page cache")
                results.add(run)
        return

    is_java = ROWS[row].flags is None
    for number in range(1 if ROWS[row].has_deletion else options.rounds):
        for cluster in clusters if number % 2 == 0 else clusters[::-1]:
            if is_java and cluster.server.name == SYNCED_KAFKA:
                continue
            if is_java:
                # The client's own JVM gets faster during a run, so all need the same length.
                results.add(cluster.java(row, options.seconds))
            elif cluster.server.is_extra:
                results.add(cluster.bench(row, options.also_seconds or options.seconds))
            else:
                results.add(cluster.bench(row, options.seconds))

        if not is_java and not ROWS[row].has_deletion:
            results.plain_loops.setdefault(row, []).append(plain_loop(results.runs[-1], options.seconds))
            time.sleep(SETTLE_SECONDS)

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
            clusters: list[Meter] = []
            for server in servers:
                if server.name == SYNCED_KAFKA:
                    cluster = copy.copy(clusters[0])
                    cluster.server = server
                else:
                    cluster = stack.enter_context(started(server, nodes, options.client or options.milena))
                clusters.append(cluster)

            for row in rows:
                try:
                    measure_row(row, clusters, options, results)
                except RuntimeError as error:
                    print(f"{row} has FAILED: {error}", file=sys.stderr, flush=True)
                    results.failed_rows.append(row)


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
    add("--warm-up", type=float, default=180, help="Kafka's most seconds for a kind of load (default: 180)")
    add("--no-kafka", action="store_true", help="leave Apache Kafka out")
    add("--no-fsync", action="store_true", help="add columns for Milena without fsync, and for Kafka with it")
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
    if options.no_fsync and not options.no_kafka:
        servers.append(Server(SYNCED_KAFKA, None, [], is_extra=True))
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
    if options.rounds < 1 or any(seconds < 1 for seconds in [options.seconds, options.also_seconds or 1, options.p99_seconds or 1]):
        parser.error("it takes at least one round, and a second for each run")
    return options, servers


def main() -> None:
    options, servers = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    options.save.parent.mkdir(parents=True, exist_ok=True)
    results = Results(options.save, disk_loop.stream_bytes_per_second())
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
