"""Compares the runs of a test with the list of expected differences. No I/O."""

from dataclasses import dataclass

# The number of a result that belongs to no single run, such as a failed set-up of the class.
OUTSIDE_RUNS = 0
# expected.txt explains them.
KINDS = ("internals", "version", "deviation", "form", "behaviour", "race", "disabled")


@dataclass(frozen=True)
class Run:
    """A test method runs once for each set of its parameters. The numbers start at 1."""

    test: str
    number: int
    verdict: str  # pass, fail or panic
    seconds: float
    details: str


@dataclass(frozen=True)
class Difference:
    kind: str
    # The runs that fail. Empty if all do.
    numbers: frozenset[int]

    def covers(self, run: Run) -> bool:
        return self.kind != "disabled" and (not self.numbers or run.number in self.numbers)


def parse_expected(lines: list[str]) -> dict[str, Difference]:
    expected = {}
    kind = None
    for line in lines:
        if line.startswith("["):
            kind = line[1:].partition("]")[0]
            continue

        test, *numbers = line.split()
        if kind is None or kind not in KINDS:
            raise ValueError(f"{test} has the unknown kind {kind}")
        if test in expected:
            raise ValueError(f"{test} is listed twice")
        expected[test] = Difference(kind, frozenset(map(int, numbers)))
    return expected


def has_panic(runs: list[Run]) -> bool:
    return any(run.verdict == "panic" for run in runs)


def surprise(runs: list[Run], expected: Difference | None) -> str | None:
    """What is unexpected about the runs of one test, if anything."""
    kind = expected.kind if expected else None
    if has_panic(runs):
        return "a node panicked"
    if not runs:
        return None if kind == "disabled" else "it did not run"

    for run in runs:
        is_listed = expected is not None and expected.covers(run)
        if run.verdict == "fail" and not is_listed:
            return f"run {run.number} failed: {run.details.splitlines()[0][:300]}"
        if run.verdict == "pass" and is_listed and kind != "race":
            return f"run {run.number} passed, but is listed as `{kind}`"
    return None
