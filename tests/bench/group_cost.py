"""Measures consumer groups on one node, compared with Apache Kafka.

- The seconds from the kill of one of three librdkafka members until the others have all partitions. Their session timeout is 6 s and
  their heartbeat interval 0.1 s, so the rest is the work of the coordinator.
- Offset commits a second, of 100 clients and of 1. Kafka acknowledges them in memory and Milena on disk.
- Processor time and memory with 2,500 groups of 3 members, each with its own connection and a heartbeat every 3 s.

Both servers have their defaults, but no initial rebalance delay. group_load.rs is the load. Needs Java, Maven and pip.
"""

import multiprocessing
import resource
import subprocess
import time

from harness.usage import cpu_seconds, resident_mib
from paired import clients, compare, parser
from proofs.transactions.support import PARTITIONS, PATIENCE_SECONDS, Consumer

TOPIC = "load"


def member(settings, number, assignments):
    consumer = Consumer({**settings, "group.id": "crash", "session.timeout.ms": 6000, "heartbeat.interval.ms": 100})
    consumer.subscribe([TOPIC], on_assign=lambda _, partitions: assignments.put((number, len(partitions))))
    while True:
        consumer.poll(1)


def crash(cluster):
    context = multiprocessing.get_context("spawn")
    assignments = context.Queue()
    members = [context.Process(target=member, args=(cluster.settings, number, assignments)) for number in range(3)]

    def await_stable(count):
        owned = {}
        while len(owned) != count or sum(owned.values()) != PARTITIONS:
            owned.update([assignments.get(timeout=PATIENCE_SECONDS)])

    for process in members:
        process.start()
    try:
        await_stable(3)
        time.sleep(0.5)
        members[0].kill()
        began = time.monotonic()
        await_stable(2)
        return time.monotonic() - began
    finally:
        for process in members:
            process.kill()


def measure(cluster, options):
    def load(what, *numbers):
        return [*clients.rust("bench", "group_load"), what, cluster.bootstrap, TOPIC, *map(str, numbers)]

    cluster.create(TOPIC)
    pid = cluster.nodes.pid(1)
    yield "seconds from a member's crash to a stable group", crash(cluster)
    clients.run(*load("commits", 100, options.warm))
    for title, count in (("100 clients", 100), ("1 client", 1)):
        yield f"commits a second, {title}", int(clients.run(*load("commits", count, options.seconds))) / options.seconds
    title, before = f"{options.groups:,} groups", cpu_seconds(pid)
    with subprocess.Popen(load("members", options.groups, 3), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as members:
        yield f"{title}: seconds to join", float(members.stdout.readline())
        yield f"{title}: CPU seconds to join", cpu_seconds(pid) - before
        time.sleep(options.warm)
        before, began = cpu_seconds(pid), time.monotonic()
        # whole rounds of heartbeats
        time.sleep(3 * options.seconds)
        yield f"{title}: CPU, % of a core", 100 * (cpu_seconds(pid) - before) / (time.monotonic() - began)
        yield f"{title}: memory, MiB", resident_mib(pid)
        heartbeats, failed = map(int, members.communicate()[0].split())
    if failed or not heartbeats:
        raise AssertionError(f"{failed} of {heartbeats} heartbeats have failed")


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--groups", type=int, default=2500, help="more need a limit above 20,000 open files")
    flags.add_argument("--warm", type=int, default=12, help="seconds of each load before its measurement")
    flags.add_argument("--seconds", type=int, default=4)
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    compare(measure, flags.parse_args())
