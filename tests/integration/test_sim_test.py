"""`milena-sim test` as a user runs it. The faults here strike at a request that the program waits for, so no speed matters.

`tests/applications/run` has all bugs and languages.
"""

import fcntl
import os
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
from harness.programs import ROOT
from harness.waiting import until

INVOICES = [sys.executable, str(ROOT / "tests/applications/invoices.py")]
PATIENT = ["--settle", "1s", "--patience", "5m"]
ONE_KILL = ["--input", "orders", "--only", "kill-after-commit"]


def sim_test(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [os.path.abspath(os.environ["MILENA_SIM"]), "test", *arguments]
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def test_a_finding_has_its_cause_its_cure_and_its_files(tmp_path: Path) -> None:
    # This program writes its last results after its last commit, and a busy machine may hold it up in between.
    done = sim_test(tmp_path, "--settle", "15s", "--patience", "5m", *ONE_KILL, "--", *INVOICES, "commit-first")

    assert done.returncode == 1, done.stdout
    for part in ("is missing from invoices", "app1 commits orders-", "`commit()`", "--round 1 --"):
        assert part in done.stdout
    [failure] = ElementTree.parse(tmp_path / "milena-test/junit.xml").iter("failure")
    assert failure.attrib["message"].startswith("early-commit: ")
    assert "`commit()`" in (tmp_path / "milena-test/round-1/timeline.html").read_text()


def test_a_right_program_survives_a_kill(tmp_path: Path) -> None:
    done = sim_test(tmp_path, *PATIENT, *ONE_KILL, "--", *INVOICES)

    assert done.returncode == 0, done.stdout
    assert "app1 is started again" in (tmp_path / "milena-test/round-1/timeline.html").read_text()


def test_results_that_vary_are_named_and_a_test_has_a_login_and_a_registry(tmp_path: Path) -> None:
    program = """
import json, os, time, urllib.request
from confluent_kafka import Producer

schema = json.dumps({"schema": '"string"'}).encode()
url = os.environ["SCHEMA_REGISTRY_URL"] + "/subjects/clock-value/versions"
request = urllib.request.Request(url, schema, {"Content-Type": "application/json"})
answer = json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request))

login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "ann", "sasl.password": "secret"}
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BROKERS"], **login})
producer.produce("clock", json.dumps({"schema": answer["id"], "now": time.time()}))
producer.flush()
"""
    done = sim_test(tmp_path, *PATIENT, "--sasl", "ann:secret", "--registry", "--", sys.executable, "-c", program)

    assert done.returncode == 2, done.stdout
    assert '"schema":1' in done.stdout
    assert "`--ignore now`" in done.stdout


@pytest.mark.parametrize(
    ("arguments", "parts"),
    [
        (["--", "./absent"], ["`./absent` cannot be started"]),
        (["--", "sh", "-c", "echo no config; exit 3"], ["ended before it connected", "| no config"]),
        (["--settle", "1s", "--patience", "2s", "--", "sleep", "600"], ["has not connected"]),
        (["--out", "my work", "--setup", "ls {dir}", "--", "true"], ['"$MILENA_ROUND_DIR"']),
        ([*PATIENT, *ONE_KILL, "--query", "echo an old row", "--", *INVOICES], ["before the program has started"]),
        (["--only", "flood", "--", "true"], ["unknown fault `flood`", "lost-leader"]),
        (["--out", ".", "--", "true"], ["files that no test has written"]),
    ],
)
def test_bad_input_is_not_judged(tmp_path: Path, arguments: list[str], parts: list[str]) -> None:
    (tmp_path / "round-1").mkdir()
    done = sim_test(tmp_path, *arguments)

    assert done.returncode == 2, done.stdout
    for part in parts:
        assert part in done.stdout
    assert (tmp_path / "round-1").exists()


@pytest.mark.skipif(not shutil.which("ps"), reason="only `ps` finds a child in another process group")
def test_no_process_outlives_sigkill(tmp_path: Path) -> None:
    # Both processes hold the lock for as long as they live, and the child leaves the process group.
    program = """
import fcntl, os, time
lock = open("lock", "w")
fcntl.flock(lock, fcntl.LOCK_EX)
if os.fork() == 0:
    os.setsid()
    open("ready", "w").close()
time.sleep(900)
"""
    command = [os.path.abspath(os.environ["MILENA_SIM"]), "test", *PATIENT, "--", sys.executable, "-c", program]
    with subprocess.Popen(command, cwd=tmp_path) as sim:
        try:
            until("the program runs", (tmp_path / "ready").exists)
        finally:
            sim.kill()

    def is_free() -> bool:
        with (tmp_path / "lock").open() as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
        return True

    until("both processes have ended", is_free)
