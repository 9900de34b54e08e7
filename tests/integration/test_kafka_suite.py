"""The rules by which tests/proofs/kafka_suite accepts a result."""

import pytest
from proofs.kafka_suite.verdicts import Run, parse_expected, surprise

EXPECTED = parse_expected(["[form] Another message.", "A#all", "A#second 2", "[race] Timing.", "A#racy", "[disabled] By Kafka.", "A#off"])


@pytest.mark.parametrize(
    ("test", "verdicts", "problem"),
    [
        ("A#unlisted", "pass pass", None),
        ("A#unlisted", "pass fail", "run 2 failed: why"),
        ("A#unlisted", "", "it did not run"),
        ("A#all", "fail fail", None),
        ("A#all", "fail pass", "run 2 passed, but is listed as `form`"),
        ("A#second", "pass fail", None),
        ("A#second", "fail fail", "run 1 failed: why"),
        ("A#racy", "pass fail", None),
        ("A#racy", "pass panic", "a node panicked"),
        ("A#off", "", None),
        ("A#off", "fail", "run 1 failed: why"),
    ],
)
def test_only_the_listed_difference_is_accepted(test: str, verdicts: str, problem: str | None) -> None:
    runs = [Run(test, number, verdict, 0, "why\nstack") for number, verdict in enumerate(verdicts.split(), 1)]
    assert surprise(runs, EXPECTED.get(test)) == problem


@pytest.mark.parametrize("lines", [["A#a"], ["[typo] Why.", "A#a"], ["[form] Why.", "A#a", "A#a 2"]])
def test_each_difference_needs_one_known_kind(lines: list[str]) -> None:
    with pytest.raises(ValueError, match="A#a"):
        parse_expected(lines)
