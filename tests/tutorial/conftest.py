"""Gives each test a simulated cluster with the topic `payments`."""

from collections.abc import Iterator

import pytest
from milena_kafka import Cluster


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(topics=["payments"]) as cluster:
        yield cluster
