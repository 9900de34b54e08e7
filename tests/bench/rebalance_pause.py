"""Measures how long partitions are not read when a member of a consumer group (KIP-848) joins, leaves or dies, compared with Apache Kafka.

The members are librdkafka's, with two partitions each. A partition pauses from its revocation, or the kill of its owner, until another
member has it. Both servers have their defaults, with a heartbeat every 5 s, but a session timeout of 10 s. Needs Java, Maven and pip.
"""

import multiprocessing
import statistics
import time

from paired import compare, numbers, parser
from proofs.transactions.support import PATIENCE_SECONDS, Consumer

SESSION = ["group.consumer.session.timeout.ms=10000", "group.consumer.min.session.timeout.ms=10000"]
PROCESSES = multiprocessing.get_context("spawn")


def read(settings, topic, names, events, stop):
    def reporter(name, has):
        return lambda _, partitions: events.put((time.monotonic(), name, has, [one.partition for one in partitions]))

    consumers = [Consumer({**settings, "group.id": topic, "group.protocol": "consumer", "fetch.wait.max.ms": 5000}) for _ in names]
    for name, consumer in zip(names, consumers):
        consumer.subscribe([topic], on_assign=reporter(name, True), on_revoke=reporter(name, False))
    while not stop.wait(0.02):
        for consumer in consumers:
            consumer.poll(0)
    for consumer in consumers:
        consumer.close()


class Group:
    """The owner of each partition, according to the callbacks of the members."""

    def __init__(self, cluster, size):
        self.settings, self.topic, self.partitions = cluster.settings, f"pause-{size}", 2 * size
        self.events, self.owners, self.paused_at, self.processes = PROCESSES.Queue(), {}, {}, []
        cluster.create(self.topic, self.partitions)

    def start(self, names):
        """Starts a process with these members. Returns it, and the event that makes them leave."""
        stop = PROCESSES.Event()
        self.processes.append(PROCESSES.Process(target=read, args=(self.settings, self.topic, names, self.events, stop)))
        self.processes[-1].start()
        return self.processes[-1], stop

    def release(self, name, partitions, at):
        for partition in partitions:
            if self.owners.get(partition) == name:
                del self.owners[partition]
                self.paused_at[partition] = at

    def settle(self, members):
        """Waits until all partitions are balanced among so many members. Returns the seconds of each pause."""
        pauses = []
        while not self.is_balanced(members):
            at, name, has, partitions = self.events.get(timeout=PATIENCE_SECONDS)
            if has:
                self.owners.update(dict.fromkeys(partitions, name))
                pauses += [at - self.paused_at.pop(partition) for partition in partitions if partition in self.paused_at]
            else:
                self.release(name, partitions, at)
        return pauses

    def is_balanced(self, members):
        owners = list(self.owners.values())
        counts = [owners.count(name) for name in set(owners)]
        return len(owners) == self.partitions and len(counts) == members and max(counts) - min(counts) <= 1


def one_round(group, size):
    for change in ("leaves", "dies"):
        process, stop = group.start(["last"])
        yield "joins", group.settle(size)
        # right after a report, the process still holds the lock of the queue
        time.sleep(0.5)
        if change == "leaves":
            stop.set()
        else:
            process.kill()
            group.release("last", range(group.partitions), time.monotonic())
        yield change, group.settle(size - 1)
        process.join()


def measure(cluster, options):
    for size in options.members:
        group, seen = Group(cluster, size), {}
        try:
            # a process that is starting needs the event to exist
            _others = group.start(range(size - 1))
            group.settle(size - 1)
            for _ in range(options.rounds):
                for change, pauses in one_round(group, size):
                    seen.setdefault(change, []).append(pauses)
        finally:
            for process in group.processes:
                process.kill()
        for change, rounds in seen.items():
            yield f"{size} members, one {change}: longest pause, s", statistics.median(map(max, rounds))
            yield f"{size} members, one {change}: partitions that pause", statistics.median(map(len, rounds))


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--members", type=numbers, default=[3, 300])
    flags.add_argument("--rounds", type=int, default=3, help="the result is their median")
    compare(measure, flags.parse_args(), SESSION)
