#!/usr/bin/env python3
"""Copies records in transactions of stock clients on three nodes, with aborts, timeouts, fenced producers and killed brokers.

    tests/proofs/transactions/faults.py SERVER [FAMILY...]

SERVER is a milena binary or `kafka`. A family is java, librdkafka or franz-go; without any, all run. copying.py has the rules.
Needs Java, Maven, pip and Go for the clients.
"""

import contextlib
import re
import sys

from proofs.transactions.copying import FAMILIES, Copy
from proofs.transactions.support import Fault, running, servers

SHORT_TIMEOUT_MS = 10_000


def expect_fenced(copy, index):
    copy.send("commit", index)
    answer = copy.answer(index)
    if not re.search("fenced|epoch", answer, re.IGNORECASE):
        raise Fault(f"{copy.name}: the commit of an aborted transaction was answered with: {answer}")


def aborts(copy):
    copy.start()
    copy.run("abort", "commit", "commit", "abort", "abort", "commit")
    copy.check()
    copy.begin()
    if copy.cluster.is_stable(copy.output):
        raise Fault("the last stable offset has passed an open transaction")
    copy.check_output()
    copy.end("commit")


def fencing(copy):
    copy.begin()
    copy.start(SHORT_TIMEOUT_MS)
    expect_fenced(copy, -2)


def timeout(copy):
    copy.begin()
    copy.check()
    expect_fenced(copy, -1)
    copy.start()
    copy.run("commit")


def killed_producer(copy):
    copy.begin()
    copy.close()
    copy.start()
    copy.run("commit")


def killed_brokers(copy):
    """Each node in turn, so that both coordinators and every leader are hit: in an open transaction, and during its end."""
    cluster = copy.cluster
    for how, is_ending in (("commit", False), ("commit", True), ("abort", True)):
        for node in cluster.nodes.ports:
            copy.begin()
            if is_ending:
                copy.end(how, meanwhile=lambda: cluster.kill(node))  # noqa: B023
            else:
                cluster.kill(node)
                copy.end(how)
            copy.run("commit", "abort")
            cluster.restart(node)


def killed_cluster(copy):
    copy.begin()
    copy.cluster.kill(*copy.cluster.nodes.ports)
    copy.cluster.restart(*copy.cluster.nodes.ports)
    copy.end("commit")
    copy.run("commit", "commit")
    if copy.committed[-1] != copy.begun:
        raise Fault(f"{copy.name} cannot commit any more")


def main():
    if len(sys.argv) < 2 or sys.argv[1].startswith("-") or not set(sys.argv[2:]) <= set(FAMILIES):
        sys.exit(__doc__)
    steps = [aborts, fencing, timeout, killed_producer, killed_brokers]
    # peer-kafka waits for each node that it starts, and a node alone has no quorum
    steps += [killed_cluster] if sys.argv[1] != "kafka" else []
    for family in sys.argv[2:] or FAMILIES:
        with running(f"faults-{family}", servers.running(sys.argv[1], 3)) as cluster, contextlib.closing(Copy(cluster, family)) as copy:
            for step in steps:
                print(f"  {family}: {step.__name__.replace('_', ' ')}", flush=True)
                step(copy)
                copy.check()
            print(f"  {copy.summary()}, {cluster.kills} brokers killed: each record was copied once", flush=True)


if __name__ == "__main__":
    main()
