"""The drawings and quotations of "How Kafka works" are current, and the manual builds as a site."""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness import programs
from harness.programs import ROOT


def run_tool(name: str, *arguments: str, **variables: str) -> None:
    command = [sys.executable, "-B", str(ROOT / "docs/tools" / name), *arguments]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_the_drawings_show_what_the_simulator_does() -> None:
    run_tool("drawings.py", "--check")


def test_the_chapters_quote_their_scenarios() -> None:
    quoted = 0
    for chapter in (ROOT / "docs/concepts").glob("*.md"):
        text = chapter.read_text("utf-8")
        scenarios = [(ROOT / path).read_text("utf-8") for path in re.findall(r"scenarios/tour/[\w-]+\.txt", text)]
        commands = {command.strip() for scenario in scenarios for command in scenario.split("\n\n")}

        for block in re.findall(r"```text\n(.*?)\n```", text, re.DOTALL):
            for command in block.split("\n\n"):
                assert command in commands, f"no scenario of {chapter.name} has:\n{command}"
                quoted += 1

    assert quoted > 0


def test_the_plan_to_practise_on_fails_as_shown(tmp_path: Path) -> None:
    section = (ROOT / "docs/simulate/simulator.md").read_text("utf-8").partition("## Make a seed fail")[2]
    plan, failure, *_ = re.findall(r"```text\n(.*?)```", section, re.DOTALL)
    (tmp_path / "lost.plan").write_text(plan, "utf-8")

    command = [os.environ["MILENA_SIM"], "replay", "lost.plan"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert done.returncode == 1, done.stdout + done.stderr
    assert re.search(re.escape(failure).replace("…", ".*"), done.stdout)


def test_the_site_builds_without_dead_links(tmp_path: Path) -> None:
    run_tool("book.py", CARGO_TARGET_DIR=str(tmp_path), PATH=str(programs.mdbook()))

    [index] = (tmp_path / "manual").glob("searchindex*.js")
    assert "concepts/replication.html#the-high-watermark" in index.read_text("utf-8")
