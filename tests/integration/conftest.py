"""The harness as fixtures. Each test has servers of its own, which it may kill or reconfigure."""

import os
import signal
from collections.abc import Generator, Iterator

import pytest
from harness import programs
from harness.browser import Browser
from harness.cluster import Cluster
from harness.java import Java
from harness.lab import Lab
from harness.minio import Minio
from harness.mysql import MySql
from harness.postgres import Postgres
from harness.worker import Worker

LAB = pytest.StashKey[Lab]()


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    with Lab() as lab:
        request.node.stash[LAB] = lab
        yield lab


@pytest.fixture
def cluster(lab: Lab) -> Cluster:
    return Cluster(lab)


@pytest.fixture(scope="session")
def server() -> str:
    """What `harness.servers` starts. With SERVER=kafka, the same test shows how its user fares on Apache Kafka."""
    return "kafka" if os.environ.get("SERVER") == "kafka" else programs.milena()


@pytest.fixture
def worker(cluster: Cluster) -> Worker:
    return Worker(cluster)


@pytest.fixture
def postgres(lab: Lab) -> Postgres:
    return Postgres(lab)


@pytest.fixture
def mysql(lab: Lab) -> MySql:
    return MySql(lab)


@pytest.fixture
def minio(lab: Lab) -> Minio:
    return Minio(lab)


@pytest.fixture
def java() -> Java:
    return Java()


@pytest.fixture
def browser(lab: Lab) -> Iterator[Browser]:
    browser = Browser(lab)
    yield browser
    assert browser.problems == []


def pytest_configure() -> None:
    # The servers have process groups of their own, so only the fixtures can end them.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Adds the servers' logs to a failure."""
    report = yield
    if report.failed and LAB in item.stash:
        report.sections.append(("logs", item.stash[LAB].logs()))
    return report
