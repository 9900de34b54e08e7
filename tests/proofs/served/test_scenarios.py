"""Stock clients run a group and transactions through each named scenario of a served cluster.

Numbers flow into the topic `in` all the time. For each family of clients two applications read them:

- two members of the group `members`, which print each record and then commit (../groups/history.py);
- a pipeline, started with BOOTSTRAP TIMEOUT_MS, which copies them to `out` in transactions. Its group, transactional id and
  client id are `pipeline`. It ends at any error.

An application that ends is started again. After each scenario the members have processed every number, `out` has each exactly
once, and the cluster's report agrees with both. The logs stay in target/groups/served-FAMILY.
"""

import collections
import json
import os
import shutil
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from harness import programs
from harness.waiting import until

from proofs.groups import clients

pytestmark = pytest.mark.section("served-scenarios")

PARTITIONS = 3
PATIENCE_SECONDS = 120
FEED_INTERVAL_SECONDS = 0.1
TRANSACTION_TIMEOUT_MS = 8000
PIPELINES: dict[str, Callable[[], list[str]]] = {
    "java": lambda: clients.java(str(HERE / "pipelines/Pipeline.java")),
    "librdkafka": lambda: [sys.executable, str(HERE / "pipelines/pipeline.py")],
    "kafkajs": lambda: ["node", str(HERE / "pipelines/pipeline.js")],
    "franz-go": lambda: clients.franz_go(str(HERE / "pipelines/pipeline.go")),
}


@contextmanager
def repeated(step: Callable[[], None], interval: float) -> Iterator[None]:
    """Does `step` again and again in a thread."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(interval):
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class Application:
    """A process that is started again when it has ended."""

    def __init__(self, command: list[str], environment: dict[str, str], output: Path, log: Path) -> None:
        self.command = command
        self.environment = {**os.environ, **environment}
        self.output = output
        self.log = log
        self.restarts = 0
        self.process = self.start()

    def start(self) -> subprocess.Popen[bytes]:
        with self.output.open("ab") as output, self.log.open("ab") as log:
            return subprocess.Popen(self.command, env=self.environment, stdin=subprocess.DEVNULL, stdout=output, stderr=log)

    def supervise(self) -> None:
        if self.process.poll() is not None:
            self.restarts += 1
            self.process = self.start()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Journey:
    """A cluster with the applications of one family."""

    def __init__(self, stack: ExitStack, program: str, family: str) -> None:
        self.folder = Path(clients.TARGET) / f"served-{family}"
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        member, environment = clients.FAMILIES[family]()
        pipeline = PIPELINES[family]()

        bootstrap = self.start_cluster(stack, program)
        settings = {"bootstrap.servers": bootstrap, "client.id": "judge", "log_level": 2, "reconnect.backoff.max.ms": 1000}
        self.producer = Producer({**settings, "enable.idempotence": True, "sticky.partitioning.linger.ms": 0})
        self.sent = 0
        self.reader = Consumer({**settings, "group.id": "judge", "enable.auto.commit": False})
        self.reader.assign([TopicPartition("out", partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
        stack.callback(self.reader.close)
        self.copies: collections.Counter[int] = collections.Counter()

        self.history = self.folder / "history"
        log = self.folder / "pipeline.log"
        self.applications = [Application([*pipeline, bootstrap, str(TRANSACTION_TIMEOUT_MS)], environment, log, log)]
        for name in ["m1", "m2"]:
            command = [*member, name, bootstrap, "in", "members"]
            self.applications.append(Application(command, environment, self.history, self.folder / f"{name}.log"))
        for application in self.applications:
            stack.callback(application.kill)
            stack.enter_context(repeated(application.supervise, 0.5))

    def start_cluster(self, stack: ExitStack, program: str) -> str:
        command = [program, "serve", "--port=0", "--api-port=0", f"--topic=in:{PARTITIONS}", f"--topic=out:{PARTITIONS}"]
        log = stack.enter_context((self.folder / "cluster.log").open("w"))
        cluster = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True))
        stack.callback(cluster.terminate)

        assert cluster.stdout
        bootstrap = cluster.stdout.readline().strip().removeprefix("bootstrap.servers=")
        self.api = cluster.stdout.readline().strip().removeprefix("api=")
        assert self.api, "the cluster has not started"
        stack.callback(lambda: (self.folder / "timeline.html").write_bytes(self.call("GET", "/timeline")))
        return bootstrap

    def call(self, method: str, path: str) -> bytes:
        request = urllib.request.Request(self.api + path, headers={"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
                return bytes(response.read())
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{method} {path}: {error.read().decode()}") from None

    def json(self, method: str, path: str) -> Any:
        return json.loads(self.call(method, path))

    def feed(self) -> None:
        self.producer.produce("in", str(self.sent).encode())
        self.sent += 1

    def processed(self) -> list[tuple[str, int, int]]:
        """The partition, offset and number of each record that a member has printed."""
        lines = [line.split() for line in self.history.read_text().split("\n")[:-1]]
        return [(f"in-{words[2]}", int(words[3]), int(words[4])) for words in lines if words[1] == "record"]

    def read_copies(self) -> collections.Counter[int]:
        for record in self.reader.consume(1000, 0.05):
            if not record.error():
                self.copies[int(record.value() or b"")] += 1
        return self.copies

    def catch_up(self) -> None:
        """Sends some more numbers, and waits until both applications are done with all."""
        for _ in range(2 * PARTITIONS):
            self.feed()
        assert self.producer.flush(PATIENCE_SECONDS) == 0, "the numbers were not written"

        numbers = set(range(self.sent))
        until("the members process every number", lambda: {number for _, _, number in self.processed()} == numbers)
        until("the pipeline copies every number", lambda: self.read_copies().keys() == numbers)
        until("no transaction is open", lambda: not self.json("GET", "/report")["open_transactions"])

    def repeats(self) -> list[tuple[str, int]]:
        """The partition and offset of each record that members have processed again, once for each repetition."""
        counts = collections.Counter((partition, offset) for partition, offset, _ in self.processed())
        return list((counts - collections.Counter(counts.keys())).elements())

    def restarts(self) -> int:
        return sum(application.restarts for application in self.applications)

    def play(self, scenario: str) -> str:
        repeats_before = len(self.repeats())
        restarts_before = self.restarts()
        with repeated(self.feed, FEED_INTERVAL_SECONDS):
            steps = self.json("POST", f"/scenarios/{scenario}")["steps"]
        self.catch_up()
        self.check_outcome()

        repeats = len(self.repeats()) - repeats_before
        if scenario == "duplicated-delivery":
            assert repeats > 0, f"no record was processed again after {steps}"
        if scenario == "expired-transaction":
            assert any("Abort" in step for step in steps), f"no transaction was aborted in {steps}"
        return f"{self.sent} numbers so far, {repeats} processed again, {self.restarts() - restarts_before} restarts"

    def check_outcome(self) -> None:
        twice = [number for number, count in self.read_copies().items() if count > 1]
        assert not twice, f"`out` has these numbers more than once: {twice}"

        report = self.json("GET", "/report")
        for kind in ["duplicates", "skipped", "incomplete"]:
            assert not report[kind], f"the report has {kind}: {report[kind]}"

        redelivered = set()
        for stretch in report["redelivered"]:
            if stretch["group"] == "members":
                redelivered |= {(stretch["partition"], offset) for offset in range(stretch["first"], stretch["last"] + 1)}
        unreported = set(self.repeats()) - redelivered
        assert not unreported, f"the report lacks these redeliveries: {unreported}"


@pytest.mark.parametrize("family", PIPELINES)
def test_each_scenario(lab: ExitStack, family: str) -> None:
    journey = Journey(lab, programs.simulator(), family)
    journey.catch_up()
    for scenario in journey.json("GET", "/scenarios")["scenarios"]:
        print(f"{scenario['name']}: ", end="", flush=True)
        print(journey.play(scenario["name"]), flush=True)
