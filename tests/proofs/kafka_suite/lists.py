"""Reads the lists in this folder, and chooses tests by them."""

import math
import re

from .build import HERE
from .verdicts import Difference, parse_expected

# Aims at two minutes on two cores: a test takes about a CPU second, and the start of a JVM ten.
TESTS_PER_PART = 80


def expected() -> dict[str, Difference]:
    return parse_expected(_lines("expected.txt"))


def runnable(known: list[str]) -> set[str]:
    """The tests that are not left out. The other lists may name only these."""
    left_out = re.compile("|".join(_lines("left-out.txt")))
    tests = {test for test in known if not left_out.search(test)}

    if unknown := {*expected(), *_lines("rotation.txt")} - tests:
        raise ValueError(f"listed, but unknown or left out: {sorted(unknown)}")
    return tests


def part(number: int) -> set[str]:
    """Consecutive numbers cover the whole rotation, and each part has tests of many classes."""
    rotation = _lines("rotation.txt")
    parts = math.ceil(len(rotation) / TESTS_PER_PART)
    return set(rotation[number % parts :: parts])


def batches(catalog: list[list[str]], tests: set[str]) -> list[list[str]]:
    """The largest batches come first, so that the JVMs finish at about the same time."""
    narrowed = [[test for test in batch if test in tests] for batch in catalog]
    return sorted((batch for batch in narrowed if batch), key=len, reverse=True)


def _lines(name: str) -> list[str]:
    return [line for line in (HERE / name).read_text().splitlines() if line and not line.startswith("#")]
