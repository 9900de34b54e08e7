"""Two live servers: confirms their differences, and shrinks the histories that show them."""

import re
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass

from .client import NOT_YET
from .compare import Comparison, Difference, compare
from .history import History, Step, play
from .known import Known
from .servers import Server

# Even Kafka differs from itself when a step looks too early. So a history that differs is repeated with longer
# graces, in seconds.
GRACES = (0.002, 0.015, 0.06, 0.06, 0.06, 0.06)
FAILURES_THAT_CONFIRM = 3
HISTORIES_PER_FLEETING_DIFFERENCE = 20
# What refused requests leave only in memory: the sequence of a batch, and the group of a commit.
TRACE_OF_REFUSAL = re.compile(r"Produce.*ErrorCode:.* (kafka|milena) 45|^crash state.Classic.*: kafka 0, milena 69")


def confirmed(attempt: Callable[[float], Comparison]) -> Comparison:
    failures: list[Comparison] = []
    for grace in GRACES:
        result = attempt(grace)
        if result.unlisted:
            failures.append(result)
            if len(failures) == FAILURES_THAT_CONFIRM or _is_out_of_order(result.unlisted):
                break
        elif not failures:
            return result
        elif len(result.agreed) >= len(failures[-1].agreed):
            # A repeat that a random choice has ended before that step would prove nothing.
            result.fleeting = failures[-1].unlisted
            return result
    return failures[-1]


def are_steady(results: list[Comparison]) -> bool:
    """Whether few enough differences went away in a repeat."""
    return (
        sum(result.fleeting is not None for result in results) <= 1 + len(results) // HISTORIES_PER_FLEETING_DIFFERENCE
    )


def _is_out_of_order(difference: Difference) -> bool:
    """Pipelined requests that overtake each other do so only at times, and no grace explains their errors."""
    is_pipelined = difference.step.endswith("burst") and not difference.path.startswith("state")
    return (
        is_pipelined and difference.path.endswith("ErrorCode") and not NOT_YET & {difference.kafka, difference.milena}
    )


@dataclass
class Pair:
    kafka: Server
    milena: Server
    allowed: list[Known]

    def judge(self, history: History) -> Comparison:
        result = confirmed(lambda grace: self._compare(history, grace))
        has_crashed = any(step.name == "crash" for step in result.reached().steps)
        if not (result.unlisted and has_crashed and TRACE_OF_REFUSAL.search(str(result.unlisted))):
            return result

        steps = [Step("crash_both", {}) if step.name == "crash" else step for step in history.steps]
        again = self._compare(History(history.theme, steps), GRACES[-1])
        if not again.unlisted and len(again.agreed) > len(result.agreed):
            result.forgotten = result.unlisted
            result.unlisted = None
        return result

    def shrink(self, found: Comparison) -> Comparison:
        assert found.unlisted
        kind = found.unlisted.kind()

        def is_same(result: Comparison) -> bool:
            return result.unlisted is not None and result.unlisted.kind() == kind

        smaller = self.judge(shrink(found.reached(), lambda history: is_same(self._compare(history, GRACES[0]))))
        return smaller if is_same(smaller) else found

    def _compare(self, history: History, grace: float) -> Comparison:
        with closing(play(self.kafka, history, grace)) as kafka, closing(play(self.milena, history, grace)) as milena:
            return compare(history, kafka, milena, self.allowed)


def shrink(history: History, fails: Callable[[History], bool]) -> History:
    """Drops ever shorter runs of steps between the first and the last, and then makes parameters ordinary."""
    steps = history.steps
    for length in (27, 9, 3, 1):
        for end in range(len(steps) - 1, 1, -length):
            shorter = steps[: max(1, end - length)] + steps[end:]
            if fails(History(history.theme, shorter)):
                steps = shorter

    for dropped in sorted({key for step in steps for key in step.chosen}):
        plainer = [
            Step(step.name, {key: value for key, value in step.chosen.items() if key != dropped}) for step in steps
        ]
        if fails(History(history.theme, plainer)):
            steps = plainer
    return History(history.theme, steps)
