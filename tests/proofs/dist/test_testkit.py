"""Tests the wheel and the npm packages in empty projects, with the first examples of docs/start/testing.md.

It needs npm and ps, and downloads pytest, confluent-kafka and KafkaJS.
"""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import pytest

from proofs.dist.engine import wait_until

pytestmark = pytest.mark.section("testkit")

ROOT = Path(__file__).resolve().parents[3]
TESTS = 50
AT_A_TIME = 4
MEASUREMENTS = 15

Command = Sequence[str | Path]

PYTHON_TIMER = f"""
import time
from milena_kafka import Broker
from test_0 import test_an_order_arrives
for _ in range({MEASUREMENTS}):
    start = time.monotonic()
    with Broker() as broker:
        ready = time.monotonic()
        test_an_order_arrives(broker)
        print(ready - start, time.monotonic() - start)
"""

PYTHON_HANGS = """
import time
def test_hangs(milena_with_companions, milena_cluster):
    open("ready", "w").close()
    time.sleep(600)
"""

NODE_HANGS = """
import { writeFileSync } from "node:fs";
import { startBrokerWithCompanions, startCluster } from "milena-kafka";
await Promise.all([startBrokerWithCompanions(), startCluster()]);
writeFileSync("ready", "");
setTimeout(() => {}, 600_000);
"""


class Project:
    """An empty directory outside the checkout."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.temporary = folder / "tmp"
        self.temporary.mkdir(parents=True)
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("MILENA")}
        self.environment["TMPDIR"] = str(self.temporary)

    def run(self, *command: str | Path) -> str:
        done = subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def servers(self) -> list[str]:
        """The running programs that were installed here."""
        commands = self.run("ps", "-Aww", "-o", "args=").splitlines()
        return [command for command in commands if command.startswith(str(self.folder)) and "/bin/milena" in command]

    def check_nothing_is_left(self) -> None:
        wait_until("the end of all servers", lambda: not self.servers())
        assert list(self.temporary.glob("milena-*")) == []

    def check_example(self, language: str, file_name: str, runner: Command, summary: str) -> None:
        page = (ROOT / "docs/start/testing.md").read_text()
        example = page.split(f"```{language}\n")[1].split("```")[0]
        for number in range(TESTS):
            (self.folder / file_name.format(number)).write_text(example)

        start = time.monotonic()
        assert summary in self.run(*runner)
        print(f"ok: {language}: {TESTS} tests, {AT_A_TIME} at a time, in {time.monotonic() - start:.1f} s")
        self.check_nothing_is_left()

    def check_kill(self, runner: str, file_name: str, source: str) -> None:
        (self.folder / file_name).write_text(source)
        with subprocess.Popen([runner, file_name], cwd=self.folder, env=self.environment, stdout=subprocess.DEVNULL) as process:
            try:
                wait_until("the servers", (self.folder / "ready").exists)
                # A broker, its four companions and a cluster.
                assert len(self.servers()) == 6
            finally:
                process.kill()

        self.check_nothing_is_left()
        print(f"ok: nothing is left after SIGKILL of {runner}")


def test_wheel(packages: Path, project: Project) -> None:
    project.run(sys.executable, "-m", "venv", "env")
    project.run("env/bin/pip", "install", "--no-index", "--find-links", packages, "milena-kafka")
    project.run("env/bin/pip", "install", "--no-compile", "-r", ROOT / "tests/tutorial/requirements.txt", "pytest-xdist==3.8.0")

    project.check_example("python", "test_{}.py", ["env/bin/pytest", f"-n{AT_A_TIME}"], f"{TESTS} passed")
    project.check_kill("env/bin/pytest", "hangs.py", PYTHON_HANGS)

    rows = [line.split() for line in project.run("env/bin/python", "-c", PYTHON_TIMER).splitlines()]
    ready = statistics.median(float(row[0]) for row in rows)
    consumed = statistics.median(float(row[1]) for row in rows)
    print(f"medians: {ready:.3f} s to a broker, {consumed:.3f} s to a group's first record")


def test_npm(packages: Path, project: Project) -> None:
    project.run("npm", "init", "--yes")
    project.run("npm", "install", "--no-audit", "--save-dev", "kafkajs@2.2.4", *packages.glob("milena-kafka-[0-9]*.tgz"))
    project.run("npm", "install", "--no-audit", "--save-optional", *packages.glob("milena-kafka-[a-z]*.tgz"))
    assert project.run("node_modules/.bin/milena", "-V").startswith("milena ")

    runner = ["node", "--test", f"--test-concurrency={AT_A_TIME}"]
    project.check_example("js", "{}.test.mjs", runner, f"pass {TESTS}")
    project.check_kill("node", "hangs.mjs", NODE_HANGS)


@pytest.fixture(scope="module")
def packages() -> Path:
    """The folder $PACKAGES, or else a new build."""
    if "PACKAGES" not in os.environ:
        subprocess.run(["cargo", "xtask", "dist", "--only", "wheel,npm"], cwd=ROOT, check=True)
    return ROOT / os.environ.get("PACKAGES", "target/dist")


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return Project(tmp_path / "project")
