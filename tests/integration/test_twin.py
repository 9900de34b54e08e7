"""Milena answers as Apache Kafka did in the recording of tests/twin."""

import copy

from harness.lab import Lab
from harness.programs import ROOT
from twin import recording
from twin.compare import Comparison, Difference
from twin.history import History, draw, parse
from twin.known import LISTED
from twin.pair import GRACES, are_steady, confirmed, shrink
from twin.servers import Server
from twin.themes import THEMES


def test_milena_gives_the_recorded_answers(lab: Lab) -> None:
    results = list(recording.replay(Server(lab), recording.load()))

    differences = [str(result) for result in results if result.unlisted]
    assert not differences, "\n".join(differences)
    assert are_steady(results), [str(result.fleeting) for result in results if result.fleeting]
    assert {result.history.theme for result in results} == set(THEMES)


def test_another_answer_fails_the_replay(lab: Lab) -> None:
    line = "offsets: begin; commit; delete; delete_group; delete_group"
    facts = copy.deepcopy(recording.load()[line])
    facts[3]["DeleteGroups.Results[g].ErrorCode"] = 69

    [result] = recording.replay(Server(lab), {line: facts})
    assert str(result.unlisted) == "delete_group DeleteGroups.Results[g].ErrorCode: kafka 69, milena 0"


def test_only_a_repeat_that_reaches_the_step_clears_a_difference() -> None:
    history = parse("log: begin; append; fetch")

    def is_cleared(step: str, steps_of_repeat: int) -> bool:
        failure = Comparison(history, agreed=[{}, {}], unlisted=Difference(step, "ErrorCode", 0, 48))
        repeat = Comparison(history, agreed=[{}] * steps_of_repeat)
        return confirmed(lambda grace: failure if grace == GRACES[0] else repeat).unlisted is None

    assert is_cleared("fetch", 3)
    assert not is_cleared("fetch", 1)
    assert not is_cleared("burst", 3)


def test_each_written_history_is_recorded_to_its_end() -> None:
    assert [line for line in map(str, recording.written()) if line not in recording.load()] == []


def test_each_allowed_difference_has_a_reason_in_the_manual() -> None:
    deviations = (ROOT / "docs/reference/deviations.toml").read_text()
    assert [known.what for known in LISTED if deviations.count(f'what = "{known.what}') != 1] == []


def test_a_printed_history_reads_back() -> None:
    for history in (draw(theme, seed) for theme in THEMES for seed in range(10)):
        assert parse(str(history)) == history


def test_a_history_shrinks_to_what_its_failure_needs() -> None:
    def fails(history: History) -> bool:
        return "acks=2" in str(history)

    history = parse("log: begin; fetch; append at=a1 acks=2; end; end; append; fetch each=1")
    assert str(shrink(history, fails)) == "log: begin; append acks=2; fetch"
