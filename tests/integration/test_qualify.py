"""Tests `cargo xtask qualify --resume` and `--status`, with the real conftest.py and a few dummy proofs."""

import os
import shutil
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from harness.programs import ROOT
from harness.progress import XTASK_ARGUMENTS

# A variable with the name of a proof says how that proof ends.
PROOFS = """
import os, pathlib, signal
import pytest

@pytest.mark.parametrize("name", [pytest.param(name, marks=pytest.mark.section(name[0])) for name in ["a1", "a2", "b1", "c1"]])
def test_it(name, request):
    print(f"\\nran {name}", flush=True)
    match os.environ.get(name):
        case "fail": pytest.fail("wrong")
        case "fail-teardown": request.addfinalizer(lambda: 1 / 0)
        case "skip": pytest.skip("no root")
        case "interrupt": raise KeyboardInterrupt
        case "kill": os.kill(os.getpid(), signal.SIGKILL)
        case "edit": pathlib.Path("source").write_text("edited")
"""

# These two are options of harness.fixtures, which is slow to import.
PLUGIN = """
import pathlib

def pytest_addoption(parser):
    parser.addoption("--binaries", type=pathlib.Path)
    parser.addoption("--optimised", action="store_true")
"""

ALL = ["a1", "a2", "b1", "c1"]


@dataclass
class Run:
    status: int
    lines: list[str]

    def after(self, prefix: str) -> list[str]:
        return [line.removeprefix(prefix) for line in self.lines if line.startswith(prefix)]

    @property
    def proofs(self) -> list[str]:
        return self.after("ran ")

    @property
    def totals(self) -> list[str]:
        return self.after("Total: ")


class Checkout:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.record = root / "target/qualify/results.jsonl"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(root)}

        (root / "tests/proofs").mkdir(parents=True)
        shutil.copy(ROOT / "tests/proofs/conftest.py", root / "tests/proofs")
        (root / "tests/proofs/test_dummies.py").write_text(PROOFS)
        (root / "options.py").write_text(PLUGIN)
        (root / ".gitignore").write_text("target\n")
        self.git("init")
        self.first_commit = self.commit("first")

    def git(self, *arguments: str) -> str:
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments]
        return subprocess.run(command, cwd=self.root, env=self.environment, capture_output=True, text=True, check=True).stdout

    def commit(self, source: str) -> str:
        (self.root / "source").write_text(source)
        self.git("add", ".")
        self.git("commit", "--message", source)
        return self.git("rev-parse", "HEAD")[:10]

    def qualify(self, *arguments: str, **variables: str) -> Run:
        return self.pytest(*XTASK_ARGUMENTS, *arguments, **variables)

    def pytest(self, *arguments: str, **variables: str) -> Run:
        command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "no:cacheprovider", "-p", "options", "--rootdir=."]
        environment = self.environment | variables
        environment |= {"PYTHONPATH": str(ROOT / "tests"), "CARGO_TARGET_DIR": str(self.root / "target")}
        # The environment has no bytecode, and compiling pytest again would take most of the time.
        environment["PYTHONPYCACHEPREFIX"] = str(self.root.parent / "bytecode")

        done = subprocess.run([*command, *arguments], cwd=self.root, env=environment, capture_output=True, text=True, check=False)
        output = done.stdout + done.stderr
        print(output)
        return Run(done.returncode, [" ".join(line.split()) for line in output.splitlines() if line])


@pytest.fixture
def checkout(tmp_path: Path) -> Checkout:
    return Checkout(tmp_path)


def test_resume_runs_all_that_have_not_passed(checkout: Checkout) -> None:
    stopped = checkout.qualify(a2="fail", b1="skip", c1="interrupt")
    assert stopped.status == pytest.ExitCode.INTERRUPTED
    assert stopped.lines[-6:] == [
        "section passed failed skipped left",
        "a 1 1 - -",
        "b - - 1 -",
        "c - - - 1",
        "Total: 1 passed, 1 failed, 1 skipped, 1 left.",
        "To run all that have not passed: cargo xtask qualify --resume",
    ]

    status = checkout.qualify("--status")
    assert (status.status, status.proofs, status.totals) == (0, [], stopped.totals)

    resumed = checkout.qualify("--resume")
    assert (resumed.status, resumed.proofs) == (0, ["a2", "b1", "c1"])
    assert resumed.totals == [*stopped.totals, "4 passed, 0 failed, 0 skipped, 0 left."]

    finished = checkout.qualify("--resume")
    assert (finished.status, finished.proofs, finished.after("To run")) == (0, [], [])


def test_a_kill_loses_only_the_running_proof(checkout: Checkout) -> None:
    assert checkout.qualify(b1="kill").status == -signal.SIGKILL
    with checkout.record.open("a") as record:
        record.write('{"outcome": "pas')

    assert checkout.qualify("--resume").proofs == ["b1", "c1"]
    assert checkout.qualify("--status").totals == ["4 passed, 0 failed, 0 skipped, 0 left."]


def test_a_failed_teardown_is_no_pass(checkout: Checkout) -> None:
    assert checkout.qualify(a1="fail-teardown").totals == ["3 passed, 1 failed, 0 skipped, 0 left."]
    assert checkout.qualify("--resume").proofs == ["a1"]


def test_a_new_run_forgets_the_passes_of_its_own_proofs_only(checkout: Checkout) -> None:
    checkout.qualify()
    checkout.qualify("--section=a", a1="interrupt")
    assert checkout.qualify("--resume").proofs == ["a1", "a2"]


def test_a_part_keeps_its_proofs(checkout: Checkout) -> None:
    stopped = checkout.qualify("--part=0/2", c1="kill")
    assert stopped.after("If this run stops: ") == ["cargo xtask qualify --resume --part=0/2"]
    assert checkout.qualify("--resume", "--part=0/2").proofs == ["c1"]


def test_a_pass_of_another_commit_is_kept_and_labelled(checkout: Checkout) -> None:
    checkout.qualify(a2="fail")
    checkout.commit("fix")

    resumed = checkout.qualify("--resume")
    assert resumed.proofs == ["a2"]
    assert resumed.after("a ")[-1] == f"2 - - - 1 passed at {checkout.first_commit}"
    assert resumed.totals[-1] == "4 passed, 0 failed, 0 skipped, 0 left; 3 of the passes tested other code."


@pytest.mark.parametrize(("file", "label"), [("source", "dirty"), ("untracked", "dirty"), ("target/milena", "binaries")])
def test_a_change_without_a_commit_is_other_code(checkout: Checkout, file: str, label: str) -> None:
    options = ["--binaries=target"] if label == "binaries" else []
    (checkout.root / "target").mkdir()
    (checkout.root / file).write_text("one change")
    assert checkout.qualify(*options).after("c ") == ["1 - - -"]

    (checkout.root / file).write_text("another change")
    [row] = checkout.qualify("--status", *options).after("c ")
    assert row.startswith(f"1 - - - 1 passed at {checkout.first_commit} ({label} ")


def test_an_edit_during_the_run_is_labelled(checkout: Checkout) -> None:
    run = checkout.qualify(b1="edit")
    assert run.after("a ") == ["2 - - -"]
    assert run.after("c ") == [f"1 - - - 1 passed at {checkout.first_commit}, changed during the run"]


def test_a_pass_counts_only_for_its_settings(checkout: Checkout) -> None:
    stopped = checkout.qualify("--from=7", "--section=a", SEEDS="1-2", a2="interrupt")
    assert stopped.lines[-1].endswith(": SEEDS=1-2 cargo xtask qualify --resume --from=7 a")

    assert checkout.qualify("--resume", "--from=7").proofs == ALL
    other_seed = checkout.qualify("--resume", SEEDS="1-2")
    assert other_seed.proofs == ALL
    assert "Not counted, since the run had SEEDS=1-2 --from=7: 1 passed, 1 left." in other_seed.lines

    assert checkout.qualify("--resume", "--from=7", "--section=a", SEEDS="1-2").proofs == ["a2"]


def test_only_a_real_run_of_qualify_is_recorded(checkout: Checkout) -> None:
    assert checkout.pytest("tests/proofs", "--capture=no").proofs == ALL
    assert checkout.pytest("tests/proofs", "--status").status == pytest.ExitCode.USAGE_ERROR
    assert checkout.qualify("--collect-only").status == 0
    assert checkout.qualify("--setup-only").status == 0

    (checkout.root / "tests/proofs/test_broken.py").write_text("import missing")
    assert checkout.qualify().status == pytest.ExitCode.INTERRUPTED
    assert not checkout.record.exists()


@pytest.mark.parametrize("line", [b"\xff\0", b'{"outcome": "fine", "code": "", "settings": "", "proofs": []}'], ids=["bytes", "field"])
def test_a_damaged_record_gets_one_sentence(checkout: Checkout, line: bytes) -> None:
    checkout.record.parent.mkdir(parents=True)
    checkout.record.write_bytes(line + b"\n")

    run = checkout.qualify("--resume")
    assert run.status == pytest.ExitCode.USAGE_ERROR
    assert run.lines == [f"ERROR: line 1 of {checkout.record} is damaged: repair it, or delete the file to forget all results"]
