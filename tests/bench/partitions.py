"""Measures the costs of many partitions in a cluster of three nodes, each broker and controller.

    tests/run-python tests/bench/partitions.py target/release/milena [--kafka] [--partitions 10000] [--heap 1g] [--json]

Creates topics of 1,000 partitions with three replicas. Then measures the memory and processor time of the idle processes. Then
kills one node, which leads a third of the partitions, and restarts it when all of them have another leader. The milena command line
is the client for both servers, which run with their defaults, one after the other. Needs only Python's standard library.
"""

import argparse
import collections
import json
import os
import signal
import statistics
import subprocess
import sys
import time

from harness import waiting
from harness.servers import running
from harness.usage import cpu_seconds, resident_mib

EACH = 1000
IDLE_SECONDS = 20
LIMIT_SECONDS = 600
KILLED = 2


class Client:
    """The milena command line as a client of one node."""

    def __init__(self, binary, port):
        self.binary, self.at = binary, ["-b", f"127.0.0.1:{port}"]

    def create(self, name, partitions):
        command = [self.binary, "topic", "create", name, "-p", str(partitions), "-r", "3", *self.at]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return done.returncode == 0 or "already exists" in done.stderr

    def led(self, topics):
        """How many partitions each node leads, and how many have all replicas in sync."""
        command = [self.binary, "topic", "describe", *topics, "--json", *self.at]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        leaders, whole = collections.Counter(), 0
        for topic in json.loads(done.stdout or "[]"):
            for partition in topic["partitions"]:
                leaders[partition["leader"]] += 1
                whole += len(partition["isr"]) == 3
        return leaders, whole


def until(what, look):
    """The seconds until `look` returns true."""
    began = time.monotonic()
    waiting.until(what, look, LIMIT_SECONDS, 0.02)
    return time.monotonic() - began


def measure(cluster, binary, partitions):
    client = Client(binary, cluster.ports[1])
    until("a topic on all three nodes", lambda: client.create("first", 1))
    time.sleep(5)
    nodes = sorted(cluster.ports)
    before = {node: 1024 * resident_mib(cluster.pid(node)) for node in nodes}
    topics = [f"topic-{number}" for number in range(partitions // EACH)]

    def all_are(held):
        return lambda: held(*client.led(topics))

    began = time.monotonic()
    for topic in topics:
        until(topic, lambda topic=topic: client.create(topic, EACH))
    until("all replicas are in sync", all_are(lambda _, whole: whole == partitions))
    created = time.monotonic() - began
    time.sleep(5)
    used = {node: cpu_seconds(cluster.pid(node)) for node in nodes}
    time.sleep(IDLE_SECONDS)
    idle = [(cpu_seconds(cluster.pid(node)) - used[node]) * 100 / IDLE_SECONDS for node in nodes]
    held = [(1024 * resident_mib(cluster.pid(node)) - before[node]) / partitions for node in nodes]
    led = client.led(topics)[0][KILLED]
    os.kill(cluster.pid(KILLED), signal.SIGKILL)
    moved = until(
        "new leaders",
        all_are(lambda leaders, _: leaders[KILLED] + leaders[-1] == 0 and sum(leaders.values()) == partitions),
    )
    cluster.start(KILLED)
    if cluster.kafkas:
        cluster.wait(KILLED)
    back = until("the node is in sync again", all_are(lambda _, whole: whole == partitions))
    return {
        "partitions": partitions,
        "seconds to create them, until all are in sync": round(created, 1),
        "KiB a replica": round(statistics.mean(held), 1),
        "% of a core a node, idle": round(statistics.mean(idle), 1),
        "partitions led by the killed node": led,
        "seconds until they have new leaders": round(moved, 2),
        "seconds from its restart until all its replicas are in sync": round(back, 1),
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("milena", metavar="BINARY", help="the milena binary, which is also the client for both servers")
    parser.add_argument("--kafka", action="store_true", help="measure Apache Kafka too")
    parser.add_argument("--partitions", type=int, default=10_000, help=f"a multiple of {EACH}")
    parser.add_argument("--heap", default="1g", help="heap of each Kafka node")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    if options.partitions < EACH or options.partitions % EACH:
        parser.error(f"--partitions must be a multiple of {EACH}")
    binary = os.path.abspath(options.milena)
    results = {}
    for server in [binary, "kafka"] if options.kafka else [binary]:
        with running(server, 3, heap=options.heap) as cluster:
            results[cluster.name] = measure(cluster, binary, options.partitions)
            print(f"{cluster.name}: {results[cluster.name]}", file=sys.stderr)
    if options.json:
        print(json.dumps(results, indent=1))
        return
    print("| three nodes | " + " | ".join(results) + " |\n| --- |" + " ---: |" * len(results))
    for what in next(iter(results.values())):
        print(f"| {what} | " + " | ".join(f"{result[what]:,}" for result in results.values()) + " |")


if __name__ == "__main__":
    main()
