"""The queries for rates, connections and logs, on three nodes under a steady load."""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager

from confluent_kafka import Consumer, Producer
from harness.lab import Lab, Settings, free_port
from harness.link import Error, Link, errors, request
from harness.usage import cpu_seconds
from harness.waiting import until

from proofs.monitoring.dashboards import RATE_SECONDS, Event, Verdicts, Watched
from proofs.monitoring.prometheus import Sample
from proofs.monitoring.witnesses import (
    Batch,
    Tap,
    Traffic,
    batches,
    disk_bytes,
    growth,
    partitions,
    repeated,
)

TOPICS = {"orders": 4, "refunds": 1}
# Each reads all of `orders`. Nobody reads `refunds`.
GROUPS = ("billing", "shipping")
TOLERANCE = 0.05


class Tapped(Watched):
    """Clients and nodes reach every listener through a tap."""

    def __init__(self, lab: Lab, verdicts: Verdicts) -> None:
        self.traffic = Traffic()
        super().__init__(lab, verdicts, 3, {})

    def settings_of(self, node: int) -> Settings:
        bound = []
        advertised = []
        for kind, listener in (("client", "PLAINTEXT"), ("controller", "CONTROLLER")):
            port = self.port(node, kind)
            target = free_port()
            tap = Tap(port, target, {"instance": str(node), "listener": listener}, self.traffic)
            self.lab.callback(tap.close)
            bound.append(f"{listener}://127.0.0.1:{target}")
            advertised.append(f"{listener}://127.0.0.1:{port}")
        return {**super().settings_of(node), "listeners": ",".join(bound), "advertised.listeners": ",".join(advertised)}


def check(lab: Lab, verdicts: Verdicts) -> None:
    cluster = Tapped(lab, verdicts)
    for topic, count in TOPICS.items():
        cluster.milena("topic", "create", topic, "--partitions", str(count))

    with (
        load(cluster) as refusals,
        growth(cluster, lambda pid: 100 * cpu_seconds(pid)) as cpu_percent,
        growth(cluster, lambda pid: disk_bytes(pid, "write")) as written,
    ):
        cluster.until_watched_for(RATE_SECONDS + 4)
        cluster.expect("requestmetrics_requestspersec", lambda: cluster.rates(cluster.traffic.requests), TOLERANCE)
        # The quorum's fetches are a small part of all requests, so this sum must be closer.
        cluster.expect("requestmetrics_requestspersec(?!.*request=)", lambda: cluster.rates(cluster.traffic.requests), 0.005)
        cluster.expect("errorspersec", lambda: cluster.rates(refusals), TOLERANCE)
        cluster.expect("disk_write_bytes", lambda: cluster.rates(written), TOLERANCE)
        # This query takes only the last two scrapes, and the kernel counts in steps of 10 ms.
        cluster.expect("process_cpu", lambda: cluster.rates(cpu_percent, first_scrape=-2), 0.15)
        check_topic_rates(cluster)

        open_now = cluster.traffic.connections
        cluster.expect("_connection_count|_connections", lambda: [Sample(labels, 1) for labels in list(open_now.values())])

    check_partitions(cluster)
    check_logs(cluster)


@contextmanager
def load(cluster: Watched) -> Iterator[list[Event]]:
    """Writes, reads, and asks for a topic that does not exist. Yields the errors that it gets."""
    refusals: list[Event] = []
    common = {"bootstrap.servers": cluster.bootstrap}
    producer = Producer({**common, "enable.idempotence": "true"})

    with ExitStack() as stack:
        link = stack.enter_context(closing(Link(cluster.port(2))))
        consumers = [Consumer({**common, "group.id": group, "auto.commit.interval.ms": "500"}) for group in GROUPS]
        for consumer in consumers:
            stack.callback(consumer.close)
            consumer.subscribe(["orders"])

        def step() -> None:
            for topic, count in TOPICS.items():
                for partition in range(count):
                    for _ in range(2 + partition):
                        producer.produce(topic, b"x" * 100, partition=partition)
            for consumer in consumers:
                consumer.consume(1000, 0)

            reply = link.exchange(request("Metadata", Topics=[{"Name": "absent"}], AllowAutoTopicCreation=False))
            [code] = errors(reply)
            refusals.append(Event(time.time(), {"instance": "2", "request": "Metadata", "error": Error(code).name}))

        with repeated(step, 0.4):
            until("the groups read", lambda: all(consumer.assignment() for consumer in consumers))
            yield refusals
    assert producer.flush(60) == 0


def check_topic_rates(cluster: Tapped) -> None:
    leaders = {key: partition["LeaderId"] for key, partition in partitions(cluster).items()}

    def appended(amount: Callable[[Batch], int]) -> list[Sample]:
        events = []
        for (topic, index), leader in leaders.items():
            labels = {"instance": str(leader), "topic": topic}
            events += [Event(batch.time, labels, amount(batch)) for batch in batches(cluster, leader, topic, index)]
        return cluster.rates(events)

    def consumed() -> list[Sample]:
        return [rate for rate in appended(lambda batch: len(GROUPS) * batch.size) if rate.labels["topic"] == "orders"]

    def fetched() -> Iterator[Sample]:
        """A fetch counts for each partition that its client reads from that leader."""
        for rate in cluster.rates(cluster.traffic.requests):
            for (topic, _), leader in leaders.items():
                readers = ["FetchFollower", "FetchConsumer"] if topic == "orders" else ["FetchFollower"]
                is_to_leader = rate.labels["instance"] == str(leader) and rate.labels["listener"] == "PLAINTEXT"
                if is_to_leader and rate.labels["request"] in readers:
                    yield Sample({"topic": topic}, rate.value)

    cluster.expect("messagesinpersec", lambda: appended(lambda batch: batch.records), TOLERANCE)
    cluster.expect("bytesinpersec", lambda: appended(lambda batch: batch.size), TOLERANCE)
    cluster.expect("totalproducerequests", lambda: appended(lambda _: 1), TOLERANCE)
    cluster.expect("bytesoutpersec", consumed, TOLERANCE)
    cluster.expect("totalfetchrequests", fetched, TOLERANCE)


def check_partitions(cluster: Watched) -> None:
    described = partitions(cluster)
    cluster.expect("globaltopiccount", len({topic for topic, _ in described}))
    cluster.expect("globalpartitioncount", len(described))
    cluster.expect("manager_partitioncount", sum(len(partition["ReplicaNodes"]) for partition in described.values()))
    cluster.expect(r"^\w+_leadercount", lambda: [Sample({"instance": str(each["LeaderId"])}, 1) for each in described.values()])

    with closing(Link(cluster.port(1))) as link:
        asked = request("DescribeQuorum", Topics=[{"TopicName": "__cluster_metadata", "Partitions": [{}]}])
        active = link.exchange(asked)["Topics"][0]["Partitions"][0]["LeaderId"]
    cluster.expect("activecontrollercount", lambda: [Sample({"instance": str(active)}, 1)])


def check_logs(cluster: Watched) -> None:
    described = partitions(cluster)
    deleted = 17
    with closing(Link(cluster.port(described["orders", 0]["LeaderId"]))) as link:
        topics = [{"Name": "orders", "Partitions": [{"Offset": deleted}]}]
        assert not errors(link.exchange(request("DeleteRecords", Topics=topics, TimeoutMs=15_000)))

    def stored(amount: Callable[[Batch], int]) -> Iterator[Sample]:
        for node in cluster.ids:
            for topic, index in described:
                labels = {"instance": str(node), "topic": topic, "partition": str(index)}
                yield Sample(labels, sum(map(amount, batches(cluster, node, topic, index))))

    starts = [Sample({"instance": str(node), "topic": "orders", "partition": "0"}, deleted) for node in cluster.ids]
    cluster.expect("^kafka_log_log_logstartoffset", lambda: starts)
    cluster.expect("^kafka_log_log_logendoffset", lambda: stored(lambda batch: batch.records))
    cluster.expect("kafka_log_log_size", lambda: stored(lambda batch: batch.size))

    # As with Kafka, this panel counts a record once for each replica.
    readable = [Sample({"topic": topic}, len(cluster.ids) * len(cluster.records(topic))) for topic in TOPICS]
    cluster.expect("logendoffset.*logstartoffset", lambda: readable)
