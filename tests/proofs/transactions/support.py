"""What the tests of transactions share: the clients of ../groups, and ways to write and read."""

import contextlib
import os
import signal

HERE = os.path.dirname(os.path.abspath(__file__))

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import servers  # noqa: F401
from harness.waiting import PATIENCE_SECONDS, until

from proofs.groups import clients  # noqa: F401
from proofs.groups.test_journeys import Admin

PARTITIONS = 3


def expect_equal(what, got, expected):
    """Compares two long lists, and names their first difference."""
    if got != expected:
        at = next((at for at, (a, b) in enumerate(zip(got, expected)) if a != b), min(len(got), len(expected)))
        raise AssertionError(f"{what}: {len(got)} records, expected {len(expected)}; from number {at}: {got[at : at + 3]}, expected {expected[at : at + 3]}")


class Operator:
    """Running servers, as a client and an operator see them."""

    def __init__(self, nodes):
        self.nodes, self.folder, self.bootstrap, self.kills = nodes, nodes.directory, nodes.bootstrap(), 0
        self.admin = Admin(self.bootstrap)
        self.settings = {"bootstrap.servers": self.bootstrap, "log_level": 2, "reconnect.backoff.max.ms": 1000}

    def path(self, name):
        return os.path.join(self.folder, name)

    def create(self, topic, partitions=PARTITIONS):
        new = NewTopic(topic, partitions, len(self.nodes.ports))
        self.admin.call(lambda client: topic in client.list_topics(timeout=10).topics or client.create_topics([new])[topic].result())

    def producer(self):
        # the partitioner of Java's client, which Kafka Streams expects
        return Producer({**self.settings, "enable.idempotence": True, "partitioner": "murmur2_random"})

    def read(self, topic, isolation="read_committed"):
        """The values in each partition, up to the last stable offset if only committed records are read."""
        consumer = Consumer({**self.settings, "group.id": "judge", "enable.auto.commit": False, "enable.partition.eof": True,
                             "isolation.level": isolation, "fetch.wait.max.ms": 50})  # fmt: skip
        values, unfinished = [[] for _ in range(PARTITIONS)], set(range(PARTITIONS))
        with contextlib.closing(consumer):
            consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unfinished])
            while unfinished:
                record = consumer.poll(PATIENCE_SECONDS)
                assert record is not None, f"{topic} cannot be read to its end"
                if not record.error():
                    values[record.partition()].append(record.value().decode())
                elif record.error().code() == KafkaError._PARTITION_EOF:
                    unfinished.discard(record.partition())
                else:
                    raise AssertionError(f"{topic}: {record.error()}")
        return values

    def ends(self, topic, isolation):
        with contextlib.closing(Consumer({**self.settings, "group.id": "judge", "isolation.level": isolation})) as consumer:
            partitions = [TopicPartition(topic, partition) for partition in range(PARTITIONS)]
            return self.admin.call(lambda _: [consumer.get_watermark_offsets(partition, 10)[1] for partition in partitions])

    def is_stable(self, topic):
        """Whether no transaction is open in `topic`."""
        return self.ends(topic, "read_committed") == self.ends(topic, "read_uncommitted")

    def kill(self, *nodes):
        self.check_running(nodes)
        for node in nodes:
            os.kill(self.nodes.pid(node), signal.SIGKILL)
        self.kills += len(nodes)

    def restart(self, *nodes):
        for node in nodes:
            self.nodes.start(node)
        self.settle()

    def settle(self):
        """Waits until every node answers, and has all replicas in sync."""
        for port in self.nodes.ports.values():
            admin = Admin(f"127.0.0.1:{port}")
            until("all replicas are in sync", lambda: admin.replicated(len(self.nodes.ports)))  # noqa: B023

    def check_running(self, nodes):
        for node in nodes:
            if (status := self.nodes.processes[node].process.poll()) is not None:
                raise AssertionError(f"node {node} ended by itself with status {status}")


@contextlib.contextmanager
def running(nodes):
    """Starts servers, none of which may end by itself."""
    with nodes:
        cluster = Operator(nodes)
        yield cluster
        cluster.check_running(nodes.ports)
