"""Each client library reads exactly the expected records from each shape of log.

MATRIX=all runs all pairs. Otherwise a number chooses one library and half of the shapes, and 16 numbers in a row
cover all pairs. That number is MATRIX, or else the number of commits.
"""

import os
from collections.abc import Iterator

import pytest
from harness import programs
from harness.lab import Lab, run
from harness.servers import Servers
from proofs.logs import shapes
from proofs.logs.libraries import LIBRARIES, expected_records, read
from proofs.logs.model import assert_same
from proofs.logs.topic import SETTINGS, Topic


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    libraries = LIBRARIES
    builders = [*shapes.COMMON, *shapes.ONLY_MILENA]

    part = os.environ.get("MATRIX") or run(["git", "rev-list", "--count", "HEAD"], check=False, cwd=programs.ROOT) or "0"
    if part != "all":
        # One library, since its installation takes longer than its reads.
        lap, position = divmod(int(part), len(LIBRARIES))
        libraries = [LIBRARIES[position]]
        builders = builders[(lap + position) % 2 :: 2]

    metafunc.parametrize("log", builders, indirect=True, scope="module")
    metafunc.parametrize("library", libraries)


@pytest.fixture(scope="module")
def servers(server: str) -> Iterator[Servers]:
    with Servers(server, settings=SETTINGS) as started:
        yield started


@pytest.fixture(scope="module")
def log(request: pytest.FixtureRequest, server: str, servers: Servers) -> Iterator[tuple[Topic, Lab]]:
    """Each shape is built once, for all libraries."""
    build = request.param
    if build in shapes.COMMON:
        yield build(servers), servers.lab
    elif server == "kafka":
        pytest.skip("only Milena makes this shape")
    else:
        with Lab() as lab:
            yield build(lab), lab


def test_reads(log: tuple[Topic, Lab], library: str) -> None:
    topic, lab = log
    expected = expected_records(library, topic)
    # A reader stops after the expected number of records, so it would miss a surplus record behind them.
    assert expected[-1].offset == topic.model.end - 1

    try:
        assert_same(library, read(library, topic, len(expected)), expected)
    except AssertionError:
        print(lab.logs())
        raise
