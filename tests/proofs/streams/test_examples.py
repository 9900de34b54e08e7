"""Runs the examples of milena-streams and sim/tests/suite/streams/scenarios.rs against Milena and against Apache Kafka."""

import contextlib
import json
import subprocess
import tempfile
import time

import pytest
from harness import programs
from harness.waiting import until_equal

from proofs.streams.support import Commands, broker, example

pytestmark = pytest.mark.section("streams-examples")

# three hours ago: brokers delete records that are too old, and refuse those of the future
START = (int(time.time()) // 60 - 180) * 60_000


@contextlib.contextmanager
def application(name, milena):
    """Runs an example with an empty state directory. It must stop cleanly."""
    with tempfile.TemporaryDirectory() as state, tempfile.TemporaryFile("w+") as log:
        process = subprocess.Popen([example(name, "dev"), milena.address, f"state.dir={state}"], stderr=log)
        try:
            yield
            process.terminate()
            if process.wait(120) != 0:
                raise RuntimeError(f"{name} has failed")
        except BaseException:
            process.kill()
            process.wait()
            log.seek(0)
            print(log.read())
            raise


def send(milena, topic, *records):
    """The field `at` of each record counts from START."""
    milena("produce", topic, "-k", " ", lines=[f"{key} {json.dumps({**value, 'at': START + value['at']})}" for key, value in records])


def read(milena, topic):
    lines = milena("consume", topic, "--from", "beginning", "--exit", "--read-committed", "-k", " ")
    return [tuple(line.split(" ", 1)) for line in lines]


def test_word_count(milena):
    milena.create(3, "lines", "word-counts")
    # the second instance has to restore the counts
    for factor in (1, 2):
        with application("word_count", milena):
            milena("produce", "lines", lines=["To be or", "not to be"])
            expected = {word: str(count * factor) for word, count in {"to": 2, "be": 2, "or": 1, "not": 1}.items()}
            until_equal("word_count", lambda: dict(read(milena, "word-counts")), expected)
    # the counts so far stay in the output, and are followed by the same again
    milena("streams", "reset", "word-count")
    assert "word-count-counts-changelog" in "".join(milena("topic", "list"))
    milena("streams", "reset", "word-count", "--execute")
    before = len(read(milena, "word-counts"))
    with application("word_count", milena):
        until_equal("word_count", lambda: len(read(milena, "word-counts")) >= before + len(expected), True)
        until_equal("word_count", lambda: dict(read(milena, "word-counts")), expected)


def test_login_alerts(milena):
    milena.create(1, "logins", "alerts")

    def failed(user, *seconds):
        send(milena, "logins", *[(user, {"at": second * 1000, "ok": False}) for second in seconds])

    def alert(minute, failures):
        return "ada", json.dumps({"from": START + minute * 60_000, "failures": failures}, separators=(",", ":"))

    expected = [alert(0, 3)]
    with application("login_alerts", milena):
        failed("bob", 1, 2)
        # the last failure of the first minute comes within the grace
        failed("ada", 3, 4, 65, 59, 71)
        until_equal("login_alerts", lambda: read(milena, "alerts"), expected)
    with application("login_alerts", milena):
        # too late for the first minute
        failed("bob", 5)
        failed("ada", 80, 90, 200)
        until_equal("login_alerts", lambda: read(milena, "alerts"), [*expected, alert(1, 4)])


def test_paid_orders(milena):
    milena.create(1, "orders", "payments", "order-status")
    send(milena, "orders", *[(f"o-{number}", {"at": number, "cents": 950}) for number in (1, 2, 3, 4)])
    send(milena, "payments", ("o-1", {"at": 9000, "cents": 950}), ("o-2", {"at": 9001, "cents": 900}))
    expected = [("o-1", "paid"), ("o-2", "50 cents short")]
    with application("paid_orders", milena):
        until_equal("paid_orders", lambda: read(milena, "order-status"), expected)
    with application("paid_orders", milena):
        send(milena, "payments", ("o-3", {"at": 60_000, "cents": 950}), ("o-4", {"at": 7_200_000, "cents": 950}))
        until_equal("paid_orders", lambda: read(milena, "order-status"), [*expected, ("o-3", "paid"), ("o-4", "unpaid")])


def test_scenarios(milena):
    with tempfile.TemporaryDirectory() as state:
        done = subprocess.run([example("streams_scenarios", "dev"), milena.address, state], stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(done.stderr)


@pytest.fixture
def milena(each_server):
    with broker(each_server) as cluster:
        yield Commands(programs.milena(), cluster)
