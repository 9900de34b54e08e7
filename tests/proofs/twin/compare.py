"""Compares the facts of two servers, step by step, until their states may have parted."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from .facts import Facts
from .history import History
from .known import Known, Scene


@dataclass
class Difference:
    step: str
    path: str
    kafka: object
    milena: object
    # What else a reader needs from the reply.
    context: str = ""

    def __str__(self) -> str:
        return f"{self.step} {self.path}: kafka {self.kafka!r}, milena {self.milena!r}{self.context}"

    def kind(self) -> str:
        """What stays the same while a history shrinks."""
        kind = self.step + " " + re.sub(r"\[.*?\]", "", self.path)
        return f"{kind} {self.kafka} {self.milena}" if self.path.endswith(("ErrorCode", "State")) else kind


@dataclass
class Comparison:
    history: History
    # The facts that both servers gave, for each step before the comparison ended.
    agreed: list[Facts] = field(default_factory=list)
    listed: set[Known] = field(default_factory=set)
    unlisted: Difference | None = None
    # A difference of an earlier attempt, which did not come again.
    fleeting: Difference | None = None
    # A difference after a crash, which went away when Kafka was killed too.
    forgotten: Difference | None = None

    def reached(self) -> History:
        return self.history.first(len(self.agreed) + 1)

    def __str__(self) -> str:
        return f"{self.unlisted}\n    {self.reached()}"


def compare(history: History, kafka: Iterable[Facts], milena: Iterable[Facts], allowed: list[Known]) -> Comparison:
    result = Comparison(history)
    for step, expected, actual in zip(history.steps, kafka, milena, strict=True):
        for difference in differences(step.name, expected, actual):
            scene = Scene(str(difference), str(result.reached()), difference.path, expected, actual, result.agreed)
            known = next((known for known in allowed if known.explains(scene)), None)
            if known is None:
                result.unlisted = difference
                return result

            result.listed.add(known)
            if known.parts:
                return result

        result.agreed.append({path: value for path, value in expected.items() if (path, value) in actual.items()})
    return result


def differences(step: str, kafka: Facts, milena: Facts) -> Iterator[Difference]:
    """Replies come before the state, and error codes before the values that they hide.

    A path that only one server has is skipped: the list or the struct that contains it differs, too.
    """
    paths = [path for path in kafka if path in milena and kafka[path] != milena[path]]
    paths.sort(key=lambda path: (path.startswith("state"), not path.endswith(("ErrorCode", "Failure"))))

    if any("TargetAssignment" in path for path in paths) and _assigned(kafka) == _assigned(milena):
        yield Difference(step, "Owners", "some members", "others")

    hidden: list[str] = []
    for path in paths:
        if path.startswith(tuple(hidden)):
            continue

        parent = path.rpartition(".")[0] + "."
        if path.endswith("ErrorCode"):
            hidden.append(parent)
            appended_at = max(facts.get(parent + "BaseOffset", -1) for facts in (kafka, milena))
            context = f" at offset {appended_at}" if appended_at >= 0 else ""
        else:
            error = kafka.get(parent + "ErrorCode")
            context = f" beside error {error}" if error else ""
        yield Difference(step, path, kafka[path], milena[path], context)


def _assigned(facts: Facts) -> tuple[object, list[tuple[str, int]]]:
    """The members of the group and the partitions or tasks in their targets, but not who has which."""
    partitions = []
    for path, indexes in facts.items():
        if kind := re.search(r"TargetAssignment(.*)\.Partitions$", path):
            partitions += [(kind[1], index) for index in indexes]
    members = [facts.get(f"state.{view}.Groups[g].Members") for view in ("Consumer", "Streams")]
    return members, sorted(partitions)
