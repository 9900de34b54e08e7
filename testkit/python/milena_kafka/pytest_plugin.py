"""Fixtures that give each test a server of its own. pytest finds them through the wheel's entry point."""

# Every pytest in the environment loads this file, and those before version 7 have no `pytest.Config`.
from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from typing import TypeVar

import pytest

from ._servers import Broker, BrokerWithCompanions, Cluster

S = TypeVar("S", Broker, BrokerWithCompanions, Cluster)


@pytest.fixture
def milena_broker(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A Kafka broker at `.bootstrap`."""
    yield from _serve(Broker, request)


@pytest.fixture
def milena_with_companions(request: pytest.FixtureRequest) -> Iterator[BrokerWithCompanions]:
    """A Kafka broker at `.bootstrap`, with `.registry`, `.connect`, `.sql` and `.console`."""
    yield from _serve(BrokerWithCompanions, request)


@pytest.fixture
def milena_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A simulated Kafka cluster at `.bootstrap`, with `.registry`, `.fault()`, `.heal()` and `.call()`."""
    yield from _serve(Cluster, request)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "milena(topics, settings, nodes, seed): the options of a milena_ fixture")


def _serve(start: Callable[..., S], request: pytest.FixtureRequest) -> Iterator[S]:
    marker = request.node.get_closest_marker("milena") or pytest.mark.milena
    with start(*marker.args, **marker.kwargs) as server:
        yield server

    # pytest shows this only if the test has failed.
    sys.stderr.write(server.log)
