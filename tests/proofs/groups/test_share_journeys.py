"""Runs the journeys of Queues.java, which uses Apache Kafka's share consumer.

KAFKA_VERSION chooses the release of the client. Needs Java and Maven.
"""

import os
import subprocess

import pytest
from harness import programs, servers

from proofs.groups import clients

KAFKAS_JOURNEYS = ["implicit", "explicit", "recordLimit", "renew", "expiredLock", "readCommitted"]
OWN_JOURNEYS = ["orderPerKey", "deadLetters"]
SETTINGS = ["group.share.min.record.lock.duration.ms=1000", "share.coordinator.state.topic.num.partitions=3", "offsets.topic.num.partitions=3"]


def run(cluster, *journeys):
    program = clients.java(os.path.join(clients.HERE, "Queues.java"), "error")
    subprocess.run([*program, cluster.bootstrap(), *journeys], check=True)


def change(cluster, node):
    """Hands `node` to the other server."""
    cluster.processes[node].process.terminate()
    cluster.kafkas ^= {node}
    cluster.start(node)
    print(f"node {node} has changed; Apache Kafka runs {sorted(cluster.kafkas)}", flush=True)


@pytest.mark.section("share-takeover", "share-mixed", "share-groups")
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_group_goes_on_while_its_nodes_change_servers(nodes):
    with servers.mixed(programs.milena(), nodes) as cluster:
        run(cluster, "handOver")
        change(cluster, 1)
        run(cluster, "takeOver")
        if nodes == 1:
            change(cluster, 1)
        else:
            # the leaders and coordinators of the new topics are spread over both servers
            run(cluster, "implicit", "explicit", "recordLimit")
            change(cluster, 2)
        run(cluster, "takeBack")


@pytest.mark.section("share-consumer", "share-groups")
def test_deliveries(server):
    with servers.running(server, properties=SETTINGS) as cluster:
        run(cluster, *KAFKAS_JOURNEYS, *([] if server == "kafka" else OWN_JOURNEYS))
