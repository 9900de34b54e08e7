"""Milena answers as Apache Kafka did in the recording of tests/proofs/twin."""

import copy
from contextlib import closing

from harness.lab import Lab
from harness.link import request
from harness.programs import ROOT
from proofs.twin import moving, recording
from proofs.twin.compare import Comparison, Difference, compare
from proofs.twin.facts import Facts
from proofs.twin.history import History, draw, parse, play
from proofs.twin.known import LISTED
from proofs.twin.pair import GRACES, are_steady, confirmed, shrink
from proofs.twin.servers import Node
from proofs.twin.themes import THEMES


def test_milena_gives_the_recorded_answers(lab: Lab) -> None:
    results = list(recording.replay(Node(lab), recording.load()))

    differences = [str(result) for result in results if result.unlisted]
    assert not differences, "\n".join(differences)
    assert are_steady(results), [str(result.fleeting) for result in results if result.fleeting]
    assert {result.history.theme for result in results} == set(THEMES)


def test_three_nodes_give_the_recorded_answers_while_their_leaders_move(lab: Lab) -> None:
    suitable = moving.suitable(recording.load())
    # One written history of each theme.
    lines = {history.theme: str(history) for history in recording.written() if str(history) in suitable}
    chosen = {lines[theme]: suitable[lines[theme]] for theme in ("log", "producers", "offsets", "consumer", "streams")}

    cluster = moving.MovingCluster(lab)
    results = list(recording.replay(cluster, chosen))
    assert [str(result) for result in results if result.unlisted] == []

    with closing(cluster.connect()) as link:
        [offsets] = link.exchange(request("Metadata", Topics=[{"Name": "__consumer_offsets"}]))["Topics"]
    assert offsets["Partitions"][0]["LeaderEpoch"] >= cluster.moves >= sum(map(len, chosen.values()))


def test_another_answer_fails_the_replay(lab: Lab) -> None:
    line = "offsets: begin; commit; delete; delete_group; delete_group"
    facts = copy.deepcopy(recording.load()[line])
    facts[3]["DeleteGroups.Results[g].ErrorCode"] = 69

    [result] = recording.replay(Node(lab), {line: facts})
    assert str(result.unlisted) == "delete_group DeleteGroups.Results[g].ErrorCode: kafka 69, milena 0"


def test_deviations_of_streams_groups_excuse_no_other_cause(lab: Lab) -> None:
    node = Node(lab)

    def is_excused(steps: str, kafka: Facts, milena: Facts) -> bool:
        history = parse(f"streams: begin_streams; streams_beat; {steps}")
        *earlier, last = play(node, history, GRACES[0])
        return compare(history, [*earlier, last | kafka], [*earlier, last | milena], LISTED).unlisted is None

    error = "StreamsGroupHeartbeat.ErrorCode"
    assert is_excused("streams_beat member=s; streams_beat member=s epoch=0", {error: 111}, {error: 0})
    assert not is_excused("streams_beat member=s; streams_beat member=s2", {error: 111}, {error: 0})

    # The new member must wait for a task that the first one still has.
    tasks = "StreamsGroupHeartbeat.ActiveTasks"
    stable = {"state.Streams.Groups[g].GroupState": "Stable"}
    assert not is_excused("streams_beat member=n", {tasks: []}, {tasks: ["0"], **stable})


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
