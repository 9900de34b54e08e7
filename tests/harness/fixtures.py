"""The harness as a plugin of pytest. Each test has servers of its own, which it may kill or reconfigure."""

import os
from collections.abc import Generator, Iterator
from pathlib import Path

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


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab() as lab:
        yield lab


@pytest.fixture(scope="module")
def shared_lab() -> Iterator[Lab]:
    with Lab() as lab:
        yield lab


@pytest.fixture
def cluster(lab: Lab) -> Cluster:
    return Cluster(lab)


@pytest.fixture(scope="session")
def server() -> str:
    """What `harness.servers` starts. With SERVER=kafka, the same test shows how its user fares on Apache Kafka."""
    return "kafka" if os.environ.get("SERVER") == "kafka" else programs.milena()


@pytest.fixture(params=["milena", "kafka"])
def each_server(request: pytest.FixtureRequest) -> str:
    return "kafka" if request.param == "kafka" else programs.milena()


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


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--binaries", type=Path, metavar="FOLDER", help="test the `milena` and the `sim` in this folder")
    parser.addoption("--optimised", action="store_true", help="build the programs that are not given, instead of using target/debug")


def pytest_configure(config: pytest.Config) -> None:
    for variable, program in [("MILENA", "milena"), ("MILENA_SIM", "sim")]:
        if config.option.binaries:
            os.environ[variable] = str(config.option.binaries.absolute() / program)
        elif not config.option.optimised:
            os.environ.setdefault(variable, str(programs.TARGET / "debug" / program))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function, call: pytest.CallInfo[None]) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Skips a test that lacks a program, and adds the servers' logs to a failure."""
    report = yield

    error = call.excinfo.value if call.excinfo else None
    if isinstance(error, programs.MissingProgram) and os.environ.get("MILENA_REQUIRE_PROGRAMS") != "1":
        report.outcome = "skipped"
        report.longrepr = (str(item.path), 0, str(error))

    if report.failed:
        report.sections += [(f"logs of {lab.folder}", lab.note_failure()) for lab in Lab.unfinished]
    return report
