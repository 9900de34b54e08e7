"""Runs consumer groups of several client libraries while members are killed, and checks what they have read.

A family is java, librdkafka, kafkajs, franz-go or milena; a+b+c is a
group with a member of each. Numbered records are written to 6 partitions all the time. Three members process them and commit afterwards. One member is
killed while it processes a record, one leaves and comes back, and another one is killed. The broker that
coordinates the group is killed too, twice. With the consumer protocol (KIP-848) the families are java, librdkafka,
confluent-rust and milena. history.py has the rules. Needs Java, Maven, pip, npm and Go for the clients.
"""

import collections
import os
import signal
import subprocess
import threading
import time
import unittest

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import servers
from harness.waiting import PATIENCE_SECONDS, until

from proofs.groups import clients, history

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


class Writer(threading.Thread):
    """Writes numbered records, in turn to each partition. The number of a record is its offset."""

    def __init__(self, bootstrap, topic):
        super().__init__(daemon=True)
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
        assert not self.producer.flush(PATIENCE_SECONDS), f"not all records were written within {PATIENCE_SECONDS} s"
        self.check()
        return self.written

    def check(self):
        if self.faults:
            raise AssertionError("; ".join(self.faults[:3]))


class Group:
    """The members of a group, as processes that append to one history."""

    def __init__(self, folder, bootstrap, topic, writer):
        self.writer = writer
        self.folder, self.bootstrap, self.topic, self.name = folder, bootstrap, topic, f"{topic}-readers"
        self.history, self.last, self.started = history.History(), {}, 0
        self.live = {}  # member: (process, family)
        self.lines = open(self.path("history"), "a+b")  # noqa: SIM115
        self.lines_read, self.commits = 0, collections.Counter()

    def path(self, name):
        return os.path.join(self.folder, f"{name}.log")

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
            raise AssertionError("; ".join(self.history.faults[:3]))
        for member, (process, _) in self.live.items():
            assert process.poll() is None, f"{member} ended by itself with status {process.returncode}"

    def until(self, what, reached):
        until(what, lambda: self.follow() or reached(), pause=0.001)

    def settle(self):
        """Waits until all members read, and all partitions are read."""
        self.follow()
        processed, highest = self.history.processed.copy(), self.history.highest.copy()

        def settled():
            members = all(self.history.processed[member] > processed[member] for member in self.live)
            return members and all(self.history.highest[partition] > highest[partition] for partition in range(PARTITIONS))

        self.until("every member reads, and every partition is read", settled)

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
            raise AssertionError(f"{member} did not stop within {PATIENCE_SECONDS} s") from None
        self.follow()
        # a Java process has the status of the signal, even if it has ended as it should
        if status not in (0, 128 + signal.SIGTERM) or member not in self.history.left:
            raise AssertionError(f"{member} did not leave cleanly: status {status}")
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
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                # a client that has found a coordinator does not look for a new one
                return request(AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 2}))
            except KafkaException as error:
                if time.monotonic() > deadline:
                    raise AssertionError(str(error)) from error
                time.sleep(0.2)

    def create(self, topic, replicas):
        self.call(lambda client: client.create_topics([NewTopic(topic, PARTITIONS, replicas)])[topic].result())
        # kafkajs gives up if a broker does not know the topic yet
        time.sleep(1)

    def replicated(self, replicas):
        topics = self.call(lambda client: client.list_topics(timeout=10)).topics.values()
        return all(len(partition.isrs) == replicas for topic in topics for partition in topic.partitions.values())

    def coordinator(self, group):
        return self.call(lambda client: client.describe_consumer_groups([group])[group].result()).coordinator.id

    def committed(self, group, topic):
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
    kill_coordinator(cluster, admin, group)
    kill_coordinator(cluster, admin, group)
    written = writer.finish()
    group.until("all records are read", lambda: [group.history.next[partition] for partition in range(PARTITIONS)] == written)
    for member in list(group.live):
        group.leave(member)
    committed = admin.committed(group.name, group.topic)
    assert committed == written, f"the committed offsets are {committed}, but the partitions end at {written}"


def journey(name, server):
    families = name.split("+")
    # an installation in the middle of the journey would outlast the sessions
    for family in families:
        clients.FAMILIES[family]()

    with servers.running(server, 3, SESSIONS) as cluster:
        admin = Admin(cluster.bootstrap())
        admin.create("journey", 3)
        writer = Writer(cluster.bootstrap(), "journey")
        group = Group(cluster.directory, cluster.bootstrap(), "journey", writer)
        cluster.lab.callback(group.end)
        cluster.lab.callback(writer.ended.set)

        writer.start()
        travel(group, writer, admin, families * 3 if len(families) == 1 else families, cluster)


@pytest.mark.section("classic-groups", "groups")
@pytest.mark.parametrize("name", JOURNEYS["classic"])
def test_classic_protocol(name, server, monkeypatch):
    monkeypatch.setenv("GROUP_PROTOCOL", "classic")
    journey(name, server)


@pytest.mark.section("consumer-protocol")
@pytest.mark.parametrize("name", JOURNEYS["consumer"])
def test_consumer_protocol(name, server, monkeypatch):
    monkeypatch.setenv("GROUP_PROTOCOL", "consumer")
    journey(name, server)


@pytest.mark.section("classic-groups", "consumer-protocol", "groups")
class JudgeTest(unittest.TestCase):
    def faults(self, *lines):
        judge = history.History()
        for line in lines:
            judge.add(line)
        return judge.faults

    def test_records_in_order_from_several_members_are_right(self):
        self.assertEqual([], self.faults("a record 0 0 0", "b record 1 0 0", "a committed 0 1", "b record 0 1 1"))

    def test_a_missed_record_is_a_fault(self):
        self.assertIn("nobody has read 1", self.faults("a record 0 0 0", "a record 0 2 2")[0])

    def test_a_wrong_value_is_a_fault(self):
        self.assertIn("got the value 7", self.faults("a record 0 0 7")[0])

    def test_only_uncommitted_records_of_a_killed_member_are_read_again(self):
        read = ["a record 0 0 0", "a committed 0 1", "a record 0 1 1", "a record 0 2 2"]
        self.assertIn("a was not killed", self.faults(*read, "b record 0 1 1")[0])
        killed = [*read, "journey killed a"]
        self.assertEqual([], self.faults(*killed, "b record 0 1 1", "b record 0 2 2", "b record 0 3 3"))
        self.assertIn("again after a commit of 1", self.faults(*killed, "b record 0 0 0")[0])
        self.assertIn("nobody has read 2", self.faults(*killed, "b record 0 1 1", "b record 0 3 3")[0])

    def test_while_a_broker_is_down_uncommitted_records_may_be_read_again(self):
        read = ["a record 0 0 0", "a committed 0 1", "journey unsettled", "a record 0 1 1"]
        self.assertEqual([], self.faults(*read, "journey settled", "b record 0 1 1"))
        self.assertEqual([], self.faults(*read, "a record 0 2 2", "b record 0 1 1", "a record 0 3 3"))
        self.assertIn("nobody has read 2", self.faults(*read, "b record 0 1 1", "a record 0 3 3")[0])
        self.assertEqual([], self.faults(*read, "b record 0 1 1", "b committed 0 2", "a record 0 1 1"))
        self.assertIn("again after a commit of 1", self.faults(*read, "b record 0 0 0")[0])

    def test_commits_never_go_back(self):
        self.assertIn("committed 1", self.faults("a committed 0 2", "b committed 0 1")[0])
