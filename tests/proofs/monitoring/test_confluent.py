"""Prometheus watches three nodes with Confluent's public dashboards and alerts.

JMX_MONITORING_STACKS names a clone of github.com/confluentinc/jmx-monitoring-stacks.
"""

import json
import math
import os
import re
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port
from harness.waiting import until, until_equal

from proofs.monitoring.prometheus import Prometheus, expressions

DASHBOARDS = ("kafka-cluster-kraft", "kafka-topics-kraft")
# The metrics of the JVM, and of the tiering and the stray partitions of Confluent's own broker.
FOREIGN = re.compile("jvm_|kafka_tier_|_tiersize|_straypartitions")
# What a node does not have, or does not measure. The manual lists them.
ABSENT = re.compile("requestqueuesize|minfetchrate|acceptorblocked|numgroupsdead|messageconversions|controlplane")
GROUPS = "kafka_coordinator_group_groupmetadatamanager_numgroups"


def assets() -> Path:
    return Path(os.environ["JMX_MONITORING_STACKS"]) / "jmxexporter-prometheus-grafana/assets"


class Watched(Cluster):
    def __init__(self, lab: Lab) -> None:
        self.targets = {node: f"127.0.0.1:{free_port()}" for node in (1, 2, 3)}
        super().__init__(lab, nodes=3, settings_of=lambda _, node: self.settings_of(node))

        # Two descriptions have a typing error, for which Prometheus refuses the whole file.
        published = (assets() / "prometheus/prometheus-alerts/broker-alerts.yml").read_text()
        rules = lab.folder / "broker-alerts.yml"
        rules.write_text(published.replace("$label.", "$labels."))

        self.prometheus = Prometheus(lab, self.job(), [rules])
        self.until_value("up", 3)

    def settings_of(self, node: int) -> Settings:
        return {
            "http.listeners": f"metrics://{self.targets[node]}",
            "milena.metrics.confluent.names": "true",
            "unclean.leader.election.interval.ms": 1000,
        }

    def job(self) -> dict[str, Any]:
        """The dashboards look for most metrics of a controller in a job of their own."""
        of_controllers = "kafka_controller_.*_(active|global|preferred|unclean).*"
        return {
            "job_name": "kafka-broker",
            "static_configs": [{"targets": list(self.targets.values()), "labels": {"env": "dev"}}],
            "metric_relabel_configs": [
                {"source_labels": ["__name__"], "regex": of_controllers, "target_label": "job", "replacement": "kafka-controller"}
            ],
        }

    def until_value(self, query: str, expected: float) -> None:
        until_equal(query, lambda: self.prometheus.value(query), expected)

    def has_data(self, expression: str) -> bool:
        """Fills in the variables as Grafana does."""
        instances = [sample.labels["instance"] for sample in self.prometheus.query("kafka_server_kafkaserver_brokerstate")]
        variables = {"env": "dev", "instance": "|".join(instances), "topic": "orders", "percentile": "0.99"}
        query = expression.replace('instance="$instance"', f'instance="{self.targets[1]}"')
        query = re.sub(r"\$(\w+)", lambda variable: variables[variable[1]], query)
        return any(math.isfinite(sample.value) for sample in self.prometheus.query(query))

    def until_firing(self, *names: str) -> None:
        """Waits until exactly these alerts fire."""
        until_equal("the alerts", self.firing, set(names))

    def firing(self) -> set[str]:
        return {alert["alertname"].split()[0] for alert in self.prometheus.firing()}


@pytest.fixture
def cluster() -> Iterator[Watched]:
    with Lab() as lab:
        yield Watched(lab)


@contextmanager
def load(cluster: Cluster) -> Iterator[None]:
    """A producer, and a group with one member. The producer also asks for a topic that does not exist."""
    stopped = threading.Event()

    def work() -> None:
        common = {"bootstrap.servers": cluster.bootstrap, "allow.auto.create.topics": "false"}
        producer = Producer({**common, "enable.idempotence": "true"})
        with closing(Consumer({**common, "group.id": "billing", "auto.commit.interval.ms": "500"})) as consumer:
            consumer.subscribe(["orders"])
            while not stopped.wait(0.1):
                for partition in range(3):
                    producer.produce("orders", b"x" * 100, partition=partition)
                producer.list_topics("absent", timeout=60)
                consumer.consume(100, 0)
        producer.flush(60)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


def test_the_queries_show_true_values(cluster: Watched) -> None:
    folder = assets() / "grafana/provisioning/dashboards"
    queries = {name: list(expressions(json.loads((folder / f"{name}.json").read_text()))) for name in DASHBOARDS}
    # Without its threshold, the query of an alert has data in a healthy cluster too.
    queries["broker-alerts"] = [re.sub(r" [!=<>]+ [\d.]+$", "", rule["query"]) for rule in cluster.prometheus.rules()]

    applicable = [query for of_file in queries.values() for query in of_file if not FOREIGN.search(query)]
    absent = [query for query in applicable if ABSENT.search(query)]
    assert len(absent) <= 0.2 * len(applicable)

    cluster.milena("topic", "create", "orders", "--partitions", "3")
    with load(cluster):
        until_equal("the queries without data", lambda: [query for query in applicable if not cluster.has_data(query)], absent)
        for name, of_file in queries.items():
            foreign = sum(bool(FOREIGN.search(query)) for query in of_file)
            print(f"{name}: {sum(map(cluster.has_data, of_file))} of {len(of_file)} queries have data; {foreign} do not apply")

        cluster.until_value(f"{GROUPS}stable", 1)
        cluster.until_value(f"{GROUPS}empty", 0)
        for name in ("Produce", "FetchConsumer", "FetchFollower"):
            cluster.until_value(f'count(sum by (instance) (kafka_network_requestmetrics_requestspersec{{request="{name}"}}) > 0)', 3)
        for event in ("creation", "close"):
            query = f"kafka_server_socketservermetrics_connection_{event}_rate"
            until(query, lambda query=query: cluster.milena("topic", "list") and cluster.prometheus.value(query))

    records = len(cluster.records("orders"))
    cluster.until_value('kafka_server_brokertopicmetrics_messagesinpersec{topic="orders"}', records)
    cluster.until_value('kafka_log_log_logendoffset{topic="orders"}', 3 * records)

    stored = sum(file.stat().st_size for file in cluster.lab.folder.glob("node1/orders-*/*.log"))
    cluster.until_value('kafka_server_brokertopicmetrics_bytesinpersec{topic="orders"}', stored)
    cluster.until_value(f"{GROUPS}stable", 0)
    cluster.until_value(f"{GROUPS}empty", 1)
    cluster.until_firing()


def test_each_alert_fires_for_its_cause(cluster: Watched) -> None:
    cluster.milena("topic", "create", "orders", "--partitions", "1", "--set=min.insync.replicas=1")
    cluster.milena("topic", "reassign", "orders", "--to", "2,3", "--wait")
    cluster.milena("produce", "orders", stdin="on both replicas\n")
    cluster.until_firing()

    cluster.nodes[3].kill()
    cluster.until_firing("UnderReplicatedPartitions")
    cluster.milena("produce", "orders", stdin="only on node 2\n")
    cluster.milena("topic", "alter", "orders", "--set=min.insync.replicas=2")
    cluster.until_firing("UnderReplicatedPartitions", "UnderMinIsrPartitionCount")

    cluster.nodes[2].kill()
    cluster.until_firing("ActiveControllerCount")

    cluster.nodes[3].start()
    cluster.until_firing("OfflinePartitionCount")

    cluster.milena("topic", "alter", "orders", "--set=unclean.leader.election.enable=true")
    until("the alert for the unclean election", lambda: "UncleanLeaderElectionsPerSec" in cluster.firing())

    # As with Kafka, this alert compares a total with 0, so it lasts until that controller restarts.
    cluster.nodes[2].start()
    cluster.until_firing("UncleanLeaderElectionsPerSec")
