"""Changes nodes from Apache Kafka to Milena and back, one after the other, while groups have members and transactions are open.

With three nodes, the cluster is mixed in between, and each server coordinates transactions
whose partitions the other leads. Java's client uses transaction version 2 and librdkafka version 1. Needs Java, Maven and pip.
"""

import contextlib

import pytest
from confluent_kafka import ElectionType
from harness import programs

from proofs.transactions.copying import Copy
from proofs.transactions.support import running, servers, until

pytestmark = pytest.mark.section("transaction-takeover")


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
        # Kafka refuses a journal that was not replayed
        cluster.nodes.processes[node].process.wait()
        if node not in cluster.nodes.kafkas:
            cluster.nodes.complete_segments(node)
    cluster.nodes.kafkas ^= {node}
    cluster.restart(node)
    until("the preferred replicas lead", lambda: elect_preferred(cluster))
    for copy, expected in zip(copies, before):
        assert not cluster.is_stable(copy.output), f"the transaction of {copy.name} is no longer open"
        copy.end(how)
        copy.run("commit", "abort", "commit")
        copy.check()
        if not expected or members(cluster, copy.name) != expected:
            raise AssertionError(f"the group {copy.name} has lost its members {expected}")
    print(f"  node {node} changed, then {how}; Apache Kafka runs {sorted(cluster.nodes.kafkas)}", flush=True)


@pytest.mark.parametrize("count", [1, 3])
def test_each_record_is_copied_once(count):
    changes = {
        1: [(1, "commit"), (1, "commit"), (1, "abort"), (1, "abort")],
        3: [(1, "commit"), (2, "abort"), (3, "commit"), (1, "commit"), (2, "abort")],
    }
    with running(servers.mixed(programs.milena(), count)) as cluster, contextlib.ExitStack() as stack:
        copies = [stack.enter_context(contextlib.closing(Copy(cluster, family))) for family in ("java", "librdkafka")]
        for copy in copies:
            copy.start()
            copy.run("commit", "abort")
        for node, how in changes[count]:
            change(cluster, node, copies, how)
