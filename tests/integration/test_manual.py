"""The quotations of "How Kafka works" are current, and the manual builds as a site."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness import programs
from harness.programs import ROOT


def run_tool(name: str, *arguments: str, **variables: str) -> None:
    command = [sys.executable, "-B", str(ROOT / "docs/tools" / name), *arguments]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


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


@pytest.mark.parametrize(("verb", "exit_code"), [("run", 0), ("replay", 1)])
def test_the_simulator_prints_what_the_readme_shows(verb: str, exit_code: int) -> None:
    readme = (ROOT / "README.md").read_text("utf-8")
    [(arguments, shown)] = re.findall(rf"\$ cargo sim ({verb} .*?)\n(.*?)```", readme, re.DOTALL)

    command = [os.environ["MILENA_SIM"], *arguments.split()]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)

    assert done.returncode == exit_code, done.stdout + done.stderr
    # Any change of the product's timing changes the counts and times of a run.
    pattern = re.sub(r"\d+", r"\\d+", re.escape(shown)).replace("…", ".*")
    assert re.search(pattern, done.stdout + done.stderr)


def test_the_site_builds_without_dead_links(tmp_path: Path) -> None:
    run_tool("book.py", CARGO_TARGET_DIR=str(tmp_path), PATH=str(programs.mdbook()))

    [index] = (tmp_path / "manual").glob("searchindex*.js")
    assert "concepts/replication.html#the-high-watermark" in index.read_text("utf-8")
