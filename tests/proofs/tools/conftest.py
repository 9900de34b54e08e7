"""One JVM for all tests of a file."""


import pytest
from harness.lab import Lab

from .pair import Pair


@pytest.fixture(scope="module")
def shared_pair(shared_lab: Lab) -> Pair:
    return Pair(shared_lab)


@pytest.fixture
def pair(shared_pair: Pair) -> Pair:
    shared_pair.differences.clear()
    shared_pair.exit_codes.clear()
    return shared_pair
