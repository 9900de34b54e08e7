#!/usr/bin/env python3
"""Runs the journeys of Queues.java, which uses Apache Kafka's share consumer.

    tests/proofs/groups/share_journeys.py SERVER [NODES]

SERVER is a milena binary, or `kafka` for the journeys that Apache Kafka can make too. With NODES (1 or 3), one share group is
continued instead while its nodes change from Apache Kafka to Milena and back; three nodes are a mixed cluster in between.
KAFKA_VERSION chooses the release of the client. Needs Java and Maven.
"""

import os
import subprocess
import sys

from proofs.groups import clients
from harness import servers

KAFKAS_JOURNEYS = ["implicit", "explicit", "recordLimit", "renew", "expiredLock", "readCommitted"]
OWN_JOURNEYS = ["orderPerKey", "deadLetters"]
SETTINGS = ["group.share.min.record.lock.duration.ms=1000", "share.coordinator.state.topic.num.partitions=3", "offsets.topic.num.partitions=3"]


def run(cluster, *journeys):
    program = clients.java(os.path.join(clients.HERE, "Queues.java"), "error")
    if subprocess.run([*program, cluster.bootstrap(), *journeys], check=False).returncode:
        sys.exit("FAILED")


def change(cluster, node):
    """Hands `node` to the other server."""
    cluster.processes[node].process.terminate()
    cluster.kafkas ^= {node}
    cluster.start(node)
    print(f"node {node} has changed; Apache Kafka runs {sorted(cluster.kafkas)}", flush=True)


def take_over(binary, nodes):
    with servers.mixed(binary, nodes) as cluster:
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


def main():
    if len(sys.argv) < 2 or sys.argv[1].startswith("-") or sys.argv[2:] not in ([], ["1"], ["3"]):
        sys.exit(__doc__)
    server = sys.argv[1]
    if sys.argv[2:]:
        take_over(server, int(sys.argv[2]))
        return

    with servers.running(server, properties=SETTINGS) as cluster:
        run(cluster, *KAFKAS_JOURNEYS, *([] if server == "kafka" else OWN_JOURNEYS))


if __name__ == "__main__":
    main()
