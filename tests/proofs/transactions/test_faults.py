"""Copies records in transactions of stock clients on three nodes, with aborts, timeouts, fenced producers and killed brokers.

copying.py has the rules.
Needs Java, Maven, pip and Go for the clients.
"""

import contextlib
import re

import pytest

from proofs.transactions.copying import FAMILIES, Copy
from proofs.transactions.support import running, servers

SHORT_TIMEOUT_MS = 10_000


def expect_fenced(copy, index):
    copy.send("commit", index)
    answer = copy.answer(index)
    assert re.search("fenced|epoch", answer, re.IGNORECASE), f"{copy.name}: the commit of an aborted transaction was answered with: {answer}"


def aborts(copy):
    copy.start()
    copy.run("abort", "commit", "commit", "abort", "abort", "commit")
    copy.check()
    copy.begin()
    assert not copy.cluster.is_stable(copy.output), "the last stable offset has passed an open transaction"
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
    assert copy.committed[-1] == copy.begun, f"{copy.name} cannot commit any more"


@pytest.mark.parametrize("family", FAMILIES)
def test_each_record_is_copied_once(server, family):
    with running(servers.running(server, 3)) as cluster, contextlib.closing(Copy(cluster, family)) as copy:
        for step in (aborts, fencing, timeout, killed_producer, killed_brokers, killed_cluster):
            step(copy)
            copy.check()
