"""Two live servers: confirms their differences, and shrinks the histories that show them."""

from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass

from .compare import Comparison, compare
from .history import History, Step, play
from .known import Known
from .servers import Server

# Even Kafka differs from itself when a step looks too early. So a difference counts only if the history also fails
# with each longer grace, in seconds.
GRACES = (0.002, 0.015, 0.06)


def confirmed(attempt: Callable[[float], Comparison]) -> Comparison:
    for grace in GRACES:
        result = attempt(grace)
        if not result.unlisted:
            break
    return result


@dataclass
class Pair:
    kafka: Server
    milena: Server
    allowed: list[Known]
    repeats: int = 0

    def judge(self, history: History) -> Comparison:
        return confirmed(lambda grace: self._compare(history, grace))

    def shrink(self, found: Comparison) -> Comparison:
        assert found.unlisted
        kind = found.unlisted.kind()

        def is_same(result: Comparison) -> bool:
            return result.unlisted is not None and result.unlisted.kind() == kind

        smaller = self.judge(shrink(found.reached(), lambda history: is_same(self._compare(history, GRACES[0]))))
        return smaller if is_same(smaller) else found

    def _compare(self, history: History, grace: float) -> Comparison:
        if grace == GRACES[1]:
            self.repeats += 1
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
