#!/usr/bin/env python3
"""Changes nodes from Apache Kafka to Milena and back, one after the other, while groups have members and transactions are open.

    tests/proofs/transactions/takeover.py MILENA [NODES...]

NODES is 1 or 3; without it, both run. With three nodes, the cluster is mixed in between, and each server coordinates transactions
whose partitions the other leads. Java's client uses transaction version 2 and librdkafka version 1. Needs Java, Maven and pip.
"""

import contextlib
import sys

from proofs.transactions.copying import Copy
from proofs.transactions.support import Fault, running, servers, until

from confluent_kafka import ElectionType  # isort: skip (support installs it)


def members(cluster, group):
    described = cluster.admin.call(lambda client: client.describe_consumer_groups([group])[group].result())
    return [member.member_id for member in described.members]


def elect_preferred(cluster):
    """Returns whether each node leads its share again, and so has coordinators."""
    cluster.admin.call(lambda client: client.elect_leaders(ElectionType.PREFERRED).result())
    topics = cluster.admin.call(lambda client: client.list_topics(timeout=10)).topics.values()
    return all(partition.leader == partition.replicas[0] for topic in topics for partition in topic.partitions.values())


def change(cluster, node, copies, how):
    """Hands `node` to the other server in the middle of transactions, which then end with `how`."""
    for copy in copies:
        copy.begin()
    before = [members(cluster, copy.name) for copy in copies]
    if how == "commit":
        cluster.nodes.processes[node].process.terminate()
    else:
        cluster.kill(node)
        # Kafka refuses a journal that was not replayed; the manual allows this if only the process was killed
        cluster.nodes.processes[node].process.wait()
        for guard in cluster.nodes.lab.folder.glob(f"{node}/*/start-and-stop-milena-*"):
            guard.unlink()
    cluster.nodes.kafkas ^= {node}
    cluster.restart(node)
    until("the preferred replicas lead", lambda: elect_preferred(cluster))
    for copy, expected in zip(copies, before):
        if cluster.is_stable(copy.output):
            raise Fault(f"the transaction of {copy.name} is no longer open")
        copy.end(how)
        copy.run("commit", "abort", "commit")
        copy.check()
        if not expected or members(cluster, copy.name) != expected:
            raise Fault(f"the group {copy.name} has lost its members {expected}")
    print(f"  node {node} changed, then {how}; Apache Kafka runs {sorted(cluster.nodes.kafkas)}", flush=True)


def main():
    if len(sys.argv) < 2 or sys.argv[1].startswith("-") or not set(sys.argv[2:]) <= {"1", "3"}:
        sys.exit(__doc__)
    changes = {
        1: [(1, "commit"), (1, "commit"), (1, "abort"), (1, "abort")],
        3: [(1, "commit"), (2, "abort"), (3, "commit"), (1, "commit"), (2, "abort")],
    }
    for count in map(int, sys.argv[2:] or changes):
        with running(f"takeover-{count}", servers.mixed(sys.argv[1], count)) as cluster, contextlib.ExitStack() as stack:
            copies = [stack.enter_context(contextlib.closing(Copy(cluster, family))) for family in ("java", "librdkafka")]
            for copy in copies:
                copy.start()
                copy.run("commit", "abort")
            for node, how in changes[count]:
                change(cluster, node, copies, how)
            for copy in copies:
                print(f"  {copy.summary()}: each record was copied once", flush=True)


if __name__ == "__main__":
    main()
