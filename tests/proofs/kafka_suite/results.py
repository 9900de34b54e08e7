"""Keeps the latest runs of each test, and writes every attempt to a folder."""

from collections import Counter
from pathlib import Path

from .verdicts import OUTSIDE_RUNS, Difference, Run, surprise

PROGRESS_EVERY = 100


class Results:
    def __init__(self, folder: Path, expected: dict[str, Difference]) -> None:
        self.runs: dict[str, list[Run]] = {}
        self._folder = folder
        self._expected = expected
        (folder / "failures").mkdir()

    def add(self, test: str, runs: list[Run]) -> None:
        is_new = test not in self.runs
        self.runs[test] = runs

        with (self._folder / "runs.tsv").open("a") as table:
            for run in runs:
                print(run.verdict, test, run.number, run.seconds, sep="\t", file=table)
                if run.details:
                    with (self._folder / "failures" / test).open("a") as failures:
                        print(f"=== run {run.number}\n{run.details}", file=failures)

        if problem := self.surprise(test):
            print(f"unexpected: {test}: {problem}")
        if is_new and len(self.runs) % PROGRESS_EVERY == 0:
            print(f"{len(self.runs)} tests have run")

    def surprise(self, test: str) -> str | None:
        return surprise(self.runs[test], self._expected.get(test))

    def unexpected(self) -> list[str]:
        return sorted(test for test in self.runs if self.surprise(test))

    def summary(self) -> str:
        counts: Counter[str] = Counter()
        for test, runs in self.runs.items():
            # A failed set-up counts as one run. A failed clean-up adds none.
            for run in [run for run in runs if run.number != OUTSIDE_RUNS] or runs[:1]:
                if run.verdict == "pass":
                    counts["pass"] += 1
                else:
                    counts["unexpected" if self.surprise(test) else self._expected[test].kind] += 1

        kinds = ", ".join(f"{count} {kind}" for kind, count in counts.most_common())
        return f"{counts.total()} runs of {len(self.runs)} tests: {kinds}"
