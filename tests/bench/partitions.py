"""Measures the costs of many partitions in a cluster of three nodes, each broker and controller.

Creates topics of 1,000 partitions with three replicas. Then measures the memory and processor time of the idle processes. Then
kills one node, which leads a third of the partitions, and restarts it when all of them have another leader. The milena command line
is the client for both servers, which run with their defaults, one after the other.
"""

import collections
import json
import os
import signal
import statistics
import subprocess
import time

from harness import waiting
from harness.servers import running
from harness.usage import cpu_seconds, resident_mib
from paired import compare_servers, parser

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


def figures(server, options):
    with running(server, 3, heap="1g") as cluster:
        yield from measure(cluster, options.milena, options.topics * EACH).items()


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--topics", type=int, default=10, help=f"each has {EACH} partitions")
    compare_servers(figures, flags.parse_args())
