"""Runs a Kafka Streams application and a distributed Connect worker on three nodes that are killed in turn, and checks their output.

Shop.java is the Streams application. The worker runs Kafka's FileStreamSource with exactly-once
support. Both are killed too, and an instance of Shop comes back without its state. Needs Java, Maven and pip.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import subprocess
import threading
import time
import urllib.request
from types import SimpleNamespace

import pytest
from harness.java import RELEASE_WITH_FILE_CONNECTORS
from harness.lab import Process, free_port

from proofs.transactions.support import HERE, PATIENCE_SECONDS, clients, expect_equal, running, servers, until

RECORDS_A_SECOND = 10
BROKER_DOWN_SECONDS = 5
WINDOW_MS = 30_000
# a payment follows its order after this many other orders, so the join depends on restored state
PAYMENT_DELAY = 200


class Application:
    """Processes that turn input into the topics `outputs`. Subclasses have `launch`, `feed`, `expected_records` and `check`."""

    def __init__(self, cluster, instances):
        self.cluster, self.log, self.kills = cluster, cluster.path(f"{self.name}.log"), 0
        for topic in self.outputs:
            cluster.create(topic)
        self.processes = collections.deque(self.launch() for _ in range(instances))

    def replace_oldest(self):
        self.watch()
        oldest = self.processes.popleft()
        oldest.kill()
        oldest.wait()
        self.kills += 1
        self.processes.append(self.launch())

    def watch(self):
        for process in self.processes:
            assert process.poll() is None, f"{self.name} ended by itself with status {process.returncode}"

    def read(self, topic):
        return list(itertools.chain(*self.cluster.read(topic)))

    def position(self):
        self.watch()
        return sum(self.cluster.ends(self.outputs[-1], "read_committed"))

    def await_progress(self):
        before = self.position()
        until(f"{self.name} goes on", lambda: self.position() > before)

    def is_done(self):
        self.watch()
        return all(len(self.read(topic)) >= self.expected_records() and self.cluster.is_stable(topic) for topic in self.outputs)

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()


class Streams(Application):
    name, outputs = "streams", ["paid", "counts", "totals"]

    def __init__(self, cluster, options):
        cluster.create("orders")
        cluster.create("payments")
        self.protocol, self.producer, self.launches = options.group_protocol, cluster.producer(), itertools.count()
        self.began_ms, self.paid = int(time.time() * 1000), []
        super().__init__(cluster, 2)

    def launch(self):
        state = os.path.join(self.cluster.nodes.directory, f"state-{next(self.launches)}")
        command = [*clients.java(os.path.join(HERE, "Shop.java"), streams=True), self.cluster.bootstrap, state, self.protocol]
        with open(self.log, "ab") as log:
            return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def feed(self, number):
        timestamp = self.began_ms + number * 1000 // RECORDS_A_SECOND
        self.producer.produce("orders", f"customer-{number % 11}", str(number), timestamp=timestamp)
        order = number - PAYMENT_DELAY
        # every tenth order is never paid
        if order >= 0 and order % 10:
            amount = 1 + order % 97
            self.producer.produce("payments", str(amount), str(order), timestamp=timestamp)
            self.paid.append((order, f"customer-{order % 11}", amount, timestamp - timestamp % WINDOW_MS))
        self.producer.poll(0)

    def expected_records(self):
        return len(self.paid)

    def check(self):
        expect_equal("paid", sorted(self.read("paid")), sorted(f"{order} {customer} {amount}" for order, customer, amount, _ in self.paid))
        windows = collections.Counter(f"{customer} {window}" for _, customer, _, window in self.paid)
        counts = [f"{window} {count + 1}" for window in sorted(windows) for count in range(windows[window])]
        # the sort is stable, so the updates of a window keep their order
        expect_equal("counts", sorted(self.read("counts"), key=lambda value: value.rpartition(" ")[0]), counts)
        totals, steps = collections.Counter(), []
        for customer, total in map(str.split, self.read("totals")):
            steps.append((customer, int(total) - totals[customer]))
            totals[customer] = int(total)
        expect_equal("steps of totals", sorted(steps), sorted((customer, amount) for _, customer, amount, _ in self.paid))
        with open(self.log, encoding="utf-8") as log:
            restored = sum(map(int, re.findall(r"^restored (\d+)", log.read(), re.MULTILINE)))
        if self.kills and not restored:
            raise AssertionError("no state was restored")
        return f"{len(self.paid)} joins, counts and sums in {len(windows)} windows, {restored} records restored"


class Connect(Application):
    name, outputs = "connect", ["lines"]

    def __init__(self, cluster, _options):
        self.url, self.lines, self.is_configured = f"http://127.0.0.1:{free_port()}", 0, False
        with open(cluster.path("worker.properties"), "w", encoding="utf-8") as file:
            file.write(
                f"bootstrap.servers={cluster.bootstrap}\ngroup.id=connect\nlisteners={self.url}\nexactly.once.source.support=enabled\n"
                "plugin.discovery=service_load\nscheduled.rebalance.max.delay.ms=0\noffset.storage.partitions=3\n"
                + "".join(f"{part}.converter=org.apache.kafka.connect.storage.StringConverter\n" for part in ("key", "value"))
                + "".join(f"{what}.storage.topic=connect-{what}\n" for what in ("config", "offset", "status"))
            )
        super().__init__(cluster, 1)

    def launch(self):
        command = ["env", f"KAFKA_VERSION={RELEASE_WITH_FILE_CONNECTORS}", servers.PEER_KAFKA, "tool", "connect-distributed", self.cluster.path("worker.properties")]
        return Process(self.cluster.nodes.lab, self.name, command, env=self.cluster.nodes.env).process

    def watch(self):
        super().watch()
        if self.is_configured:
            return
        config = {"connector.class": "FileStreamSource", "file": self.cluster.path("lines.txt"), "topic": "lines", "exactly.once.support": "required"}
        request = urllib.request.Request(f"{self.url}/connectors/lines/config", json.dumps(config).encode(), {"Content-Type": "application/json"}, method="PUT")
        # fails until the worker has started
        with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=PATIENCE_SECONDS):
            self.is_configured = True

    def feed(self, number):
        with open(self.cluster.path("lines.txt"), "a", encoding="ascii") as file:
            file.write(f"{number}\n")
        self.lines += 1

    def expected_records(self):
        return self.lines

    def check(self):
        partitions = [list(map(int, values)) for values in self.cluster.read("lines")]
        for numbers in partitions:
            expect_equal("order of lines", numbers, sorted(numbers))
        expect_equal("lines", sorted(itertools.chain(*partitions)), list(range(self.lines)))
        return f"{self.lines} lines"


@contextlib.contextmanager
def feeding(applications):
    ended = threading.Event()

    def feed():
        for number in itertools.count():
            if ended.wait(1 / RECORDS_A_SECOND):
                return
            for application in applications:
                application.feed(number)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        feeder = pool.submit(feed)
        try:
            yield
        finally:
            ended.set()
            feeder.result()


def disturb(cluster, applications, options):
    """Kills brokers and instances. The applications must go on after each kill."""
    for application in applications:
        application.await_progress()
    began, replaced = time.monotonic(), 0
    for node in itertools.cycle(cluster.nodes.ports):
        elapsed = time.monotonic() - began
        if replaced < options.instance_kills and elapsed > options.seconds * (replaced + 1) / (options.instance_kills + 1):
            replaced += 1
            print(f"  {elapsed:.0f} s: killing an instance of each application", flush=True)
            for application in applications:
                application.replace_oldest()
        elif elapsed > options.seconds:
            return
        else:
            print(f"  {elapsed:.0f} s: killing node {node}", flush=True)
            cluster.kill(node)
            time.sleep(BROKER_DOWN_SECONDS)
            cluster.restart(node)
        time.sleep(options.pause)
        for application in applications:
            application.await_progress()


def prove(server, chosen, options):
    with running(servers.running(server, 3)) as cluster, contextlib.ExitStack() as stack:
        applications = [stack.enter_context(contextlib.closing(kind(cluster, options))) for kind in chosen]
        with feeding(applications):
            disturb(cluster, applications, options)
        for application in applications:
            until(f"{application.name} has written all its output", application.is_done)
            print(f"{application.name}: exactly right: {application.check()}; {cluster.kills} brokers and {application.kills} instances killed")


@pytest.mark.section("exactly-once", "streams-groups")
def test_streams_and_connect(server):
    prove(server, [Streams, Connect], SimpleNamespace(group_protocol="classic", seconds=600, pause=15, instance_kills=2))


@pytest.mark.section("streams-protocol", "streams-groups")
def test_a_streams_group(server):
    prove(server, [Streams], SimpleNamespace(group_protocol="streams", seconds=120, pause=5, instance_kills=1))
