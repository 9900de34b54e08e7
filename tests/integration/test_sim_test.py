"""`milena-sim test` as a user runs it. The faults here strike at a request that the program waits for, so no speed matters.

`tests/proofs/applications` has all bugs and languages.
"""

import fcntl
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

import pytest
from harness.programs import ROOT
from harness.waiting import until

APPLICATIONS = ROOT / "tests/proofs/applications"
INVOICES = [sys.executable, str(APPLICATIONS / "invoices.py")]
PATIENT = ["--settle", "1s", "--patience", "5m"]
ONE_KILL = ["--input", "orders", "--only", "kill-after-commit"]


def sim_test(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [os.path.abspath(os.environ["MILENA_SIM"]), "test", *arguments]
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def app(name: str, *arguments: str) -> list[str]:
    return [sys.executable, str(APPLICATIONS / f"{name}.py"), *arguments]


ROWS = ["--input", "orders", "--query", "cat {dir}/rows"]
ROWS_AND_THAW = ["--input", "orders", "--query", "cat {dir}/rows; ls {dir} | grep thawed; true"]
RECEIPTS = ["--input", "orders", "--schema", f"orders-value={APPLICATIONS}/order.avsc", "--ignore", "amount"]
SHOP = ["--drive", shlex.join(app("web_shop", "call", "{port}"))]
# It gives the program a process group of its own, as `timeout` does.
WRAPPER = [sys.executable, "-c", "import subprocess, sys; subprocess.run(sys.argv[1:], start_new_session=True)"]

# The arguments, the exit status, and parts of the output.
VERDICTS = {
    "a jump is not blamed on the commit": (
        [*ROWS, "--only", "kill-after-commit", "--", *app("rows", "resume-late")],
        1,
        ["\nskipped-input: "],
    ),
    "an alert is no dead letter, and a topic counts beside a script": (
        [*RECEIPTS, "--check", "true", "--strike", "refused-write:mails", "--", *app("receipts", "alert")],
        1,
        ["\nfailed-write: thanks for order"],
    ),
    "a dead letter in Avro excuses its record": (
        [*RECEIPTS, "--strike", "refused-write:receipts:orders-2@9", "--", *app("receipts")],
        0,
        ["refused-write:receipts", "dead letters stand for 1 result", "120 traced"],
    ),
    "the quiet run is judged": (
        [*RECEIPTS, "--set", "message.max.bytes=20000", "--", *app("receipts", "large-mails")],
        1,
        ["\nfailed-write: ", "like 5 more", "MESSAGE_TOO_LARGE"],
    ),
    "an acknowledged write must be stored": (
        ["--output", "items", "--", "env", f"PYTHONPATH={ROOT}/tests", *app("one_sequence")],
        1,
        ["\nreused-sequence: item 1 was acknowledged", "(4 in all)", "the result of each send"],
    ),
    "doubles pass, and a fault that cannot strike does not": (
        [*ROWS, "--only", "kill-before-commit,scaling", "--", *app("jobs")],
        2,
        ["1 round passed", "\nduplicated: ", "\nnever struck: scaling"],
    ),
    "an accepted call must have its result": (
        [*SHOP, "--only", "kill-before-produce", "--", *app("web_shop", "reply-first")],
        1,
        ["\nunconfirmed-write: "],
    ),
    "a freeze reaches behind a wrapper": (
        [*ROWS_AND_THAW, "--only", "freeze-after-fetch", "--", *WRAPPER, *app("rows")],
        0,
        ["thawed is new"],
    ),
}
Runs = dict[str, Future[subprocess.CompletedProcess[str]]]


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Runs]:
    """These runs mostly wait, so they go side by side."""
    with ThreadPoolExecutor(4) as pool:
        yield {name: pool.submit(sim_test, tmp_path_factory.mktemp("sim"), *PATIENT, *case[0]) for name, case in VERDICTS.items()}


@pytest.mark.parametrize("name", VERDICTS)
def test_verdict(runs: Runs, name: str) -> None:
    _, status, parts = VERDICTS[name]
    done = runs[name].result()

    assert done.returncode == status, done.stdout
    for part in parts:
        assert part in done.stdout


def test_a_finding_has_its_cause_its_cure_and_its_files(tmp_path: Path) -> None:
    # This program writes its last results after its last commit, and a busy machine may hold it up in between.
    done = sim_test(tmp_path, "--settle", "15s", "--patience", "5m", *ONE_KILL, "--", *INVOICES, "commit-first")

    assert done.returncode == 1, done.stdout
    for part in ("is missing from invoices", "app1 commits orders-", "`commit()`", "--strike kill-after-commit:orders-2@0 --"):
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
        (["--strike", "rebalance:orders", "--", "true"], ["no place of the input"]),
        (["--input", "orders", "--schema", "orders-value", "--", "true"], ["--schema orders-value: "]),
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
