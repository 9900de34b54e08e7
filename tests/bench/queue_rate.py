"""Measures the jobs a second, the latency and the CPU time of a share group on one node, compared with Apache Kafka.

Workers (Java's KafkaShareConsumer, record_limit) share one partition with jobs of 100 bytes. Each polls, accepts what it got, and
waits for the broker's confirmation. Two loads work off a backlog. In the third, jobs arrive at a fixed rate; its latency runs from when
a job is due to be sent until that confirmation, and its CPU time includes the produce requests. Both servers have their defaults, so
Kafka acknowledges in memory and Milena on disk. Each job must be accepted once. Needs Java, Maven and pip.
"""

import os
import subprocess

from harness.usage import cpu_seconds
from paired import clients, compare, parser

# title, workers, jobs a poll, jobs in a round, jobs a second (0: a backlog)
LOADS = [
    ("16 workers, 1 job a poll", 16, 1, 30_000, 0),
    ("4 workers, 500 jobs a poll", 4, 500, 2_000_000, 0),
    ("4 workers, 500 jobs a second", 4, 500, 5_000, 500),
]


def measure(cluster, options):
    # The clients share the cores with the server, so they get the full compiler.
    program = clients.java(os.path.join(os.path.dirname(os.path.abspath(__file__)), "QueueLoad.java"), "error")
    program = [word.replace("-Xmx128m", "-Xmx512m") for word in program if "TieredStopAtLevel" not in word]
    pid = cluster.nodes.pid(1)

    for index, (title, workers, jobs_a_poll, jobs, rate) in enumerate(LOADS):
        topic = f"load-{index}"
        cluster.create(topic, 1)
        jobs = max(int(jobs * options.scale), 1)
        arguments = [cluster.bootstrap, topic, workers, jobs_a_poll, jobs, rate, options.warm]
        with subprocess.Popen([*program, *map(str, arguments)], stdout=subprocess.PIPE, text=True) as load:
            load.stdout.readline()
            before = cpu_seconds(pid)
            result = load.stdout.readline()
            used = cpu_seconds(pid) - before
        assert not load.returncode, f"{title}: the load has failed"

        seconds, p50, p99 = map(float, result.split())
        if rate:
            yield f"{title}: p50, ms", p50
            yield f"{title}: p99, ms", p99
        else:
            yield f"{title}: jobs a second", jobs / seconds
        yield f"{title}: server CPU a job, µs", used / jobs * 1e6


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--warm", type=int, default=20, help="seconds of each load before its measurement")
    flags.add_argument("--scale", type=float, default=1, help="multiplies the number of jobs in a round")
    compare(measure, flags.parse_args())
