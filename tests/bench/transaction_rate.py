"""Measures transactions a second and their latency on one node, compared with Apache Kafka.

Each producer (franz-go, transaction version 2) writes a record of 100 bytes to one of three partitions, commits, and begins again.
Both servers have their defaults, so Kafka acknowledges in memory and Milena on disk. Afterwards a reader must find one committed
record for each commit. Needs Java, Maven, pip and Go.
"""

import os
import subprocess

from harness.usage import cpu_seconds
from paired import clients, compare, numbers, parser
from proofs.transactions.support import PARTITIONS, until


def measure(cluster, options):
    program = clients.franz_go(os.path.join(os.path.dirname(os.path.abspath(__file__)), "transaction_load.go"))
    pid = cluster.nodes.pid(1)
    for index, producers in enumerate(options.producers):
        topic = f"load-{index}"
        cluster.create(topic)
        # the first load also warms up the JVM
        warm = options.warm if index == 0 else 2
        arguments = [cluster.bootstrap, topic, PARTITIONS, producers, warm, options.seconds]
        with subprocess.Popen([*program, *map(str, arguments)], stdout=subprocess.PIPE, text=True) as load:
            load.stdout.readline()
            before = cpu_seconds(pid)
            result = load.stdout.readline()
            used = cpu_seconds(pid) - before
        assert not load.returncode, "a transaction has failed"
        measured, commits, p50, p99 = map(float, result.split())
        until("all transactions end", lambda: cluster.is_stable(topic))  # noqa: B023
        if (found := sum(map(len, cluster.read(topic)))) != commits:
            raise AssertionError(f"{commits:.0f} commits have left {found} records")
        title = "1 producer" if producers == 1 else f"{producers} producers"
        yield f"{title}: transactions a second", measured / options.seconds
        yield f"{title}: p50, ms", p50
        yield f"{title}: p99, ms", p99
        yield f"{title}: server CPU a transaction, µs", used / measured * 1e6


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--producers", type=numbers, default=[100, 1])
    flags.add_argument("--warm", type=int, default=40, help="seconds of load before the first measurement")
    flags.add_argument("--seconds", type=int, default=10)
    compare(measure, flags.parse_args())
