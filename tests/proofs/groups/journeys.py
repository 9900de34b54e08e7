#!/usr/bin/env python3
"""Runs consumer groups of several client libraries while members are killed, and checks what they have read.

    tests/proofs/groups/journeys.py SERVER [FAMILY...] [--nodes 3] [--protocol consumer]

SERVER is a milena binary, `kafka`, or the address of a running server. A family is java, librdkafka, kafkajs, franz-go or milena; a+b+c is a
group with a member of each. Without any, all of them run, and a mixed group. Numbered records are written to 6 partitions all the time. Three members process them and commit afterwards. One member is
killed while it processes a record, one leaves and comes back, and another one is killed. With --nodes 3, the broker that
coordinates the group is killed too, twice. With the consumer protocol (KIP-848) the families are java, librdkafka,
confluent-rust and milena. history.py has the rules. Needs Java, Maven, pip, npm and Go for the clients.
"""

import argparse
import collections
import os
import signal
import subprocess
import sys
import threading
import time
import unittest

from proofs.groups import clients
from proofs.groups import history
from harness import servers
from harness.waiting import PATIENCE_SECONDS, until

PARTITIONS = 6
# kafkajs's member commits each record, and must keep up on a busy machine
RECORDS_A_SECOND = 30
MIXED = "java+librdkafka+milena"
JOURNEYS = {
    "classic": ["java", "librdkafka", "kafkajs", "franz-go", "milena", MIXED],
    "consumer": ["java", "librdkafka", "confluent-rust", "milena", MIXED],
}
# the times that classic members choose themselves
SESSIONS = [f"group.consumer.{limit}{setting}" for limit in ("", "min.") for setting in ("session.timeout.ms=6000", "heartbeat.interval.ms=1000")]


class Fault(AssertionError):
    """The journey has failed."""


class Writer(threading.Thread):
    """Writes numbered records, in turn to each partition. The number of a record is its offset."""

    def __init__(self, bootstrap, topic):
        super().__init__(daemon=True)
        from confluent_kafka import Producer

        settings = {"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 2}
        self.producer = Producer(settings)
        self.topic, self.written, self.faults = topic, [0] * PARTITIONS, []
        self.ended = threading.Event()

    def run(self):
        turn = 0
        while not self.ended.wait(1 / RECORDS_A_SECOND):
            partition = turn % PARTITIONS
            self.producer.produce(self.topic, str(self.written[partition]), partition=partition, on_delivery=self.delivered)
            self.written[partition] += 1
            self.producer.poll(0)
            turn += 1

    def delivered(self, error, record):
        # the offset is unknown if the broker has acknowledged the record before, and the reply was lost
        if error or record.offset() is not None and str(record.offset()) != record.value().decode():
            self.faults.append(f"record {record.value()} was written at offset {record.offset()}: {error}")

    def finish(self):
        """The number of records in each partition."""
        self.ended.set()
        self.join()
        if self.producer.flush(PATIENCE_SECONDS):
            raise Fault(f"not all records were written within {PATIENCE_SECONDS} s")
        self.check()
        return self.written

    def check(self):
        if self.faults:
            raise Fault("; ".join(self.faults[:3]))


class Group:
    """The members of a group, as processes that append to one history."""

    def __init__(self, folder, bootstrap, topic, writer):
        self.writer = writer
        self.folder, self.bootstrap, self.topic, self.name = folder, bootstrap, topic, f"{topic}-readers"
        self.history, self.last, self.started = history.History(), {}, 0
        self.live = {}  # member: (process, family)
        self.lines = open(self.path("history"), "a+b")  # noqa: SIM115
        self.lines_read, self.commits = 0, collections.Counter()
        self.waits = []  # seconds until all was well after each change

    def path(self, name):
        return os.path.join(self.folder, f"{self.topic}.{name}")

    def start(self, family):
        self.started += 1
        member = f"{family}-{self.started}"
        command, settings = clients.FAMILIES[family]()
        with open(self.path("errors"), "ab") as errors:
            process = subprocess.Popen(
                [*command, member, self.bootstrap, self.topic, self.name],
                env={**os.environ, **settings}, stdin=subprocess.DEVNULL, stdout=self.lines, stderr=errors,
            )  # fmt: skip
        self.live[member] = process, family
        return member

    def note(self, line):
        os.write(self.lines.fileno(), f"journey {line}\n".encode())

    def follow(self):
        """Judges the new lines, and checks that the writer and all members work."""
        self.writer.check()
        new = os.pread(self.lines.fileno(), 1 << 24, self.lines_read)
        new = new[: new.rfind(b"\n") + 1]
        self.lines_read += len(new)
        for line in new.decode().splitlines():
            self.history.add(line)
            who, what, *_ = line.split(" ")
            self.last[who] = what
            self.commits[who] += what == "committed"
        if self.history.faults:
            raise Fault("; ".join(self.history.faults[:3]))
        for member, (process, _) in self.live.items():
            if process.poll() is not None:
                raise Fault(f"{member} ended by itself with status {process.returncode}")

    def until(self, what, reached):
        until(what, lambda: self.follow() or reached(), pause=0.001)

    def settle(self):
        """Waits until all members read, and all partitions are read."""
        began = time.monotonic()
        self.follow()
        processed, highest = self.history.processed.copy(), self.history.highest.copy()

        def settled():
            members = all(self.history.processed[member] > processed[member] for member in self.live)
            return members and all(self.history.highest[partition] > highest[partition] for partition in range(PARTITIONS))

        self.until("every member reads, and every partition is read", settled)
        self.waits.append(f"{time.monotonic() - began:.0f}")

    def kill(self, member):
        """Kills a member between the processing and the commit of a record. Returns its family."""
        self.until(f"{member} processes a record", lambda: self.last.get(member) == "record")
        process, family = self.live.pop(member)
        self.note(f"killed {member}")
        process.kill()
        process.wait()
        return family

    def leave(self, member):
        process, family = self.live.pop(member)
        process.send_signal(signal.SIGTERM)
        try:
            status = process.wait(PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            raise Fault(f"{member} did not stop within {PATIENCE_SECONDS} s") from None
        self.follow()
        # a Java process has the status of the signal, even if it has ended as it should
        if status not in (0, 128 + signal.SIGTERM) or member not in self.history.left:
            raise Fault(f"{member} did not leave cleanly: status {status}")
        return family

    def end(self):
        for process, _ in self.live.values():
            process.kill()
            process.wait()
        self.lines.close()


class Admin:
    """Administration calls, repeated while brokers start or coordinators move."""

    def __init__(self, bootstrap):
        self.bootstrap = bootstrap

    def call(self, request):
        from confluent_kafka import KafkaException
        from confluent_kafka.admin import AdminClient

        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                # a client that has found a coordinator does not look for a new one
                return request(AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 2}))
            except KafkaException as error:
                if time.monotonic() > deadline:
                    raise Fault(str(error)) from error
                time.sleep(0.2)

    def create(self, topic, replicas):
        from confluent_kafka.admin import NewTopic

        self.call(lambda client: client.create_topics([NewTopic(topic, PARTITIONS, replicas)])[topic].result())
        # kafkajs gives up if a broker does not know the topic yet
        time.sleep(1)

    def replicated(self, replicas):
        topics = self.call(lambda client: client.list_topics(timeout=10)).topics.values()
        return all(len(partition.isrs) == replicas for topic in topics for partition in topic.partitions.values())

    def coordinator(self, group):
        return self.call(lambda client: client.describe_consumer_groups([group])[group].result()).coordinator.id

    def committed(self, group, topic):
        from confluent_kafka import Consumer, TopicPartition

        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": group, "log_level": 2})
        partitions = [TopicPartition(topic, partition) for partition in range(PARTITIONS)]
        found = self.call(lambda _: consumer.committed(partitions, 10))
        consumer.close()
        return [partition.offset for partition in found]


def kill_coordinator(cluster, admin, group):
    node = admin.coordinator(group.name)
    group.note("unsettled")
    os.kill(cluster.pid(node), signal.SIGKILL)
    group.settle()
    cluster.start(node)
    group.until("all replicas are in sync", lambda: admin.replicated(len(cluster.ports)))
    group.settle()
    # a member whose session has ended meanwhile still processes the records that it has
    before = group.commits.copy()
    group.until("every member commits", lambda: all(group.commits[member] > before[member] for member in group.live))
    group.note("settled")


def travel(group, writer, admin, families, cluster):
    first, second, third = [group.start(family) for family in families]
    group.settle()
    group.start(group.kill(first))
    group.settle()
    family = group.leave(second)
    group.settle()
    group.start(family)
    group.settle()
    family = group.kill(third)
    group.settle()
    group.start(family)
    group.settle()
    if cluster and len(cluster.ports) > 1:
        kill_coordinator(cluster, admin, group)
        kill_coordinator(cluster, admin, group)
    written = writer.finish()
    group.until("all records are read", lambda: [group.history.next[partition] for partition in range(PARTITIONS)] == written)
    for member in list(group.live):
        group.leave(member)
    committed = admin.committed(group.name, group.topic)
    if committed != written:
        raise Fault(f"the committed offsets are {committed}, but the partitions end at {written}")


def journey(name, bootstrap, folder, cluster):
    """Runs one group, and returns whether all went well."""
    families = name.split("+")
    families = families * 3 if len(families) == 1 else families
    topic = f"journey-{name.replace('+', '-')}-{int(time.time())}"
    admin = Admin(bootstrap)
    admin.create(topic, len(cluster.ports) if cluster else 1)
    began = time.monotonic()
    writer = Writer(bootstrap, topic)
    group = Group(folder, bootstrap, topic, writer)
    writer.start()
    try:
        travel(group, writer, admin, families, cluster)
        seen = group.history
        print(
            f"  {name}: {sum(seen.highest.values())} records, {seen.repeated} read again, "
            f"{len(seen.killed)} members killed, {time.monotonic() - began:.0f} s ({'+'.join(group.waits)})",
            flush=True,
        )
        return True
    except AssertionError as fault:
        print(f"  {name}: FAILED: {fault}\n    the members' lines and errors: {group.path('*')}", flush=True)
        return False
    finally:
        writer.ended.set()
        group.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("server")
    parser.add_argument("family", nargs="*")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--protocol", choices=JOURNEYS, default="classic")
    options = parser.parse_intermixed_args()
    options.family = options.family or JOURNEYS[options.protocol]
    os.environ["GROUP_PROTOCOL"] = options.protocol
    judged = unittest.TextTestRunner(stream=open(os.devnull, "w")).run(unittest.defaultTestLoader.loadTestsFromModule(history))  # noqa: SIM115
    if not judged.wasSuccessful():
        sys.exit("the judge fails its own tests: python3 -m unittest history")
    sys.path.insert(0, clients.librdkafka())
    for family in {family for name in options.family for family in name.split("+")}:
        clients.FAMILIES[family]()
    folder = os.path.join(clients.TARGET, "journeys")
    os.makedirs(folder, exist_ok=True)
    if ":" in options.server:
        passed = [journey(name, options.server, folder, None) for name in options.family]
    else:
        with servers.running(options.server, options.nodes, SESSIONS) as cluster:
            print(f"{cluster.name}, nodes: {len(cluster.ports)}", flush=True)
            passed = [journey(name, cluster.bootstrap(), folder, cluster) for name in options.family]
    print(f"{sum(passed)} passed, {len(passed) - sum(passed)} failed")
    sys.exit(not all(passed))


if __name__ == "__main__":
    main()
