"""What a newcomer types first into an installed simulator, outside a checkout."""

import json
import os
import subprocess
from pathlib import Path

from harness.programs import ROOT

PRACTICE = ROOT / "scenarios/failing/lost-records.plan"
SCENARIO = ROOT / "scenarios/tour/01-the-trail-of-one-record.txt"


def sim(folder: Path, *arguments: str | Path, status: int = 0) -> str:
    program = os.path.abspath(os.environ["MILENA_SIM"])
    command = ["milena-sim", *arguments]
    done = subprocess.run(command, executable=program, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout or done.stderr


def test_replay_repeats_a_seed_of_a_plain_run(tmp_path: Path) -> None:
    [result] = json.loads(sim(tmp_path, "run", "--from=7", "--seeds=1", "--json"))["results"]
    replayed = sim(tmp_path, "replay", "7")

    assert result["nodes"] == 3
    assert f"hash {result['hash']}" in replayed
    assert "# milena-sim replay 7 --nodes 3" in replayed


def test_the_help_calls_the_program_by_its_name(tmp_path: Path) -> None:
    assert "  milena-sim replay 42 " in sim(tmp_path, "replay", "--help")


def test_replay_judges_a_scenario(tmp_path: Path) -> None:
    events = sim(tmp_path, "replay", SCENARIO, "--kind=disk")
    assert " synced " in events
    assert "-fails " not in events

    (tmp_path / "wrong.txt").write_text("start n1\n----\nn1 sleeps\n")
    assert "`start n1` has another output" in sim(tmp_path, "replay", "wrong.txt", status=1)


def test_a_file_in_the_other_language_is_recognised(tmp_path: Path) -> None:
    assert "a plan, not a scenario" in sim(tmp_path, "scenario", PRACTICE, status=1)
    assert "a scenario, not a plan" in sim(tmp_path, "shrink", SCENARIO, status=1)


def test_the_practice_plan_loses_records_only_without_syncs(tmp_path: Path) -> None:
    failure = sim(tmp_path, "replay", PRACTICE, status=1)
    assert "acknowledged-lost broken" in failure
    assert "n3 loses power. It has not synced" in failure

    (tmp_path / "synced.plan").write_text(PRACTICE.read_text().replace(" flush.messages=1000", ""))
    assert "nothing was broken" in sim(tmp_path, "replay", "synced.plan")
