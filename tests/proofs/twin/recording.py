"""Kafka's answers on file, so that a check needs no JVM.

The file has only the facts on which both servers agreed. So a replay needs no pattern of a deviation, which might
hide a new fault.
"""

import functools
import json
import lzma
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from .compare import Comparison, compare
from .facts import Facts
from .history import History, for_each, parse, play
from .known import FREE
from .pair import confirmed
from .servers import Server

FILE = Path(__file__).with_name("recording.json.xz")
WRITTEN = Path(__file__).with_name("histories.txt")

# The facts of each step, by the line of the history.
Recording = dict[str, list[Facts]]


def written() -> list[History]:
    lines = WRITTEN.read_text().replace("\n  ", " ").splitlines()
    return [parse(line) for line in lines if line and not line.startswith("#")]


def save(results: list[Comparison]) -> None:
    recording = {str(result.history.first(len(result.agreed))): result.agreed for result in results}
    FILE.write_bytes(lzma.compress(json.dumps(recording, indent=0).encode()))


@functools.cache
def load() -> Recording:
    return dict(json.loads(lzma.decompress(FILE.read_bytes())))


def replay(milena: Server, recording: Recording) -> Iterator[Comparison]:
    def attempt(history: History, grace: float) -> Comparison:
        with closing(play(milena, history, grace)) as facts:
            return compare(history, recording[str(history)], facts, FREE)

    histories = [parse(line) for line in recording]
    return for_each(histories, lambda history: confirmed(functools.partial(attempt, history)), milena.is_shared)
