"""Compares the worker with Apache Kafka's: the same requests get the same answers, and each continues the connectors of the other.

Further parts run a worker of one's own and the command line. $EXAMPLE_WORKER names a build of examples/worker.rs.
"""

import json
import os
import signal
import subprocess
import time

import pytest
from harness.lab import Process, free_port
from harness.programs import milena
from harness.servers import running
from harness.waiting import until

from proofs.connect.support import HERE, Broker, Stock, Worker, expect

pytestmark = pytest.mark.section("connect-stock")

STRING = "org.apache.kafka.connect.storage.StringConverter"
VALIDATE_SOURCE, VALIDATE_SINK = (f"/connector-plugins/FileStream{kind}/config/validate" for kind in ("Source", "Sink"))
BROKER_FLAGS = ["--set", "group.initial.rebalance.delay.ms=0"]
SETTINGS = {"exactly_once_source_support": "enabled", "offset_storage_partitions": 5, "value_converter": STRING}


def is_ready(worker):
    return worker.call("GET", "/health")[0] == 200


def has_states(worker, name, connector, tasks):
    status, body = worker.call("GET", f"/connectors/{name}/status")
    return status == 200 and (body["connector"]["state"], [task["state"] for task in body["tasks"]]) == (connector, tasks)


def comparable(body):
    """Without what names the process or its version. Of a validation, only the errors count."""
    if isinstance(body, list):
        return sorted((comparable(item) for item in body), key=json.dumps)
    if not isinstance(body, dict):
        return body
    if "error_count" in body:
        return {one["value"]["name"]: one["value"]["errors"] for one in body["configs"] if one["value"]["errors"]}
    return {key: comparable(body[key]) for key in sorted(body) if key not in ("version", "commit", "kafka_cluster_id", "worker_id", "task.class")}


def conversation(worker, folder):
    """Yields each request with its answer."""

    def ask(method, path, body=None, without=None):
        status, answer = worker.call(method, path, body)
        if without:
            answer.pop(without, None)
        return f"{method} {path} {body or ''}", (status, comparable(answer))

    def settle(name, connector, *tasks):
        until(f"{name} is {connector} in {worker.name}", lambda: has_states(worker, name, connector, list(tasks)))

    def offsets(partition, offset):
        return {"offsets": [{"partition": partition, "offset": offset}]}

    source = {"connector.class": "FileStreamSource", "file": f"{folder}/in.txt", "topic": "lines"}
    sink = {"connector.class": "FileStreamSink", "file": f"{folder}/out.txt", "topics": "lines", "tasks.max": 1}
    yield from (ask("GET", path) for path in ("/", "/health", "/connectors", "/connector-plugins/x/config", "/x"))
    for wrong in ({"name": None}, {"tasks.max": "0"}, {"errors.log.enable": "2"}, {"x": None}):
        yield ask("PUT", VALIDATE_SOURCE, {key: value for key, value in {**source, "name": "n", **wrong}.items() if value or key == "x"})
    for wrong in ({"topics": ""}, {"topics.regex": "a"}, {"errors.deadletterqueue.topic.name": "lines"}, source):
        yield ask("PUT", VALIDATE_SINK, {**sink, "name": "n", **wrong})
    yield from (ask("POST", "/connectors", body) for body in ({"config": source}, {"name": "a", "config": {**source, "name": "b"}}))
    # Kafka Connect answers before it has made the tasks
    yield ask("POST", "/connectors", {"name": "in", "config": source}, without="tasks")
    settle("in", "RUNNING", "RUNNING")
    yield ask("POST", "/connectors", {"name": "in", "config": source})
    yield ask("PUT", "/connectors/out/config", sink, without="tasks")
    until("the sink commits", lambda: "kafka_offset" in json.dumps(worker.call("GET", "/connectors/out/offsets")))
    for rest in ("", "?expand=status&expand=info", "/in/tasks/0/status", "/in/tasks/5/status", "/in/x", "/out/topics"):
        yield ask("GET", f"/connectors{rest}")
    for rest in ("", "/config", "/status", "/tasks", "/topics", "/offsets"):
        yield from (ask("GET", f"/connectors/{name}{rest}") for name in ("in", "no"))
    for request in ("DELETE no", "PUT no/pause", "PUT no/stop", "PUT no/resume", "POST no/restart", "POST no/tasks/0/restart", "POST in/tasks/7/restart",
                    "DELETE no/offsets", "DELETE in/offsets", "POST in/status", "PUT out/topics/reset", "POST in/restart", "POST in/tasks/0/restart"):  # fmt: skip
        yield ask(*request.replace(" ", " /connectors/").split())
        settle("in", "RUNNING", "RUNNING")
    yield ask("POST", "/connectors/in/restart?includeTasks=true&onlyFailed=true")
    yield ask("PATCH", "/connectors/no/config", {})
    for name, action, states in [("in", "pause", ["PAUSED"] * 2), ("in", "stop", ["STOPPED"]), ("out", "stop", ["STOPPED"])]:
        yield ask("PUT", f"/connectors/{name}/{action}")
        settle(name, *states)
    yield ask("PATCH", "/connectors/in/config", {"batch.size": "5", "x": None})
    settle("in", "STOPPED")
    for name, body in [("in", {"offsets": []}), ("in", offsets({"filename": source["file"]}, {"position": 2})),
                       ("out", offsets({"kafka_topic": "lines", "kafka_partition": 0}, {"kafka_offset": 1})),
                       ("out", offsets({"a": 1}, {"kafka_offset": 1})), ("in", None), ("out", None)]:  # fmt: skip
        yield ask("PATCH" if body else "DELETE", f"/connectors/{name}/offsets", body)
        yield ask("GET", f"/connectors/{name}/offsets")
    yield ask("PUT", "/connectors/in/resume")
    settle("in", "RUNNING", "RUNNING")
    yield ask("POST", "/connectors", {"name": "new", "config": source, "initial_state": "STOPPED"})
    settle("new", "STOPPED")
    yield ask("DELETE", "/connectors/new")


def test_compare_answers(lab):
    with open(f"{lab.folder}/in.txt", "w", encoding="ascii") as file:
        file.write("a\nb\n")
    answers = []
    for kind in (Worker, Stock):
        worker = kind(Broker(lab, *BROKER_FLAGS), **SETTINGS)
        until(f"{worker.name} starts", lambda: is_ready(worker))
        answers.append(list(conversation(worker, lab.folder)))
        worker.kill()
    differences = [f"{request}\n  Milena: {ours}\n  Kafka:  {theirs}" for (request, ours), (_, theirs) in zip(*answers) if ours != theirs]
    if differences:
        raise AssertionError("\n".join(differences))
    print(f"{len(answers[0])} requests got the same answers")


def test_hand_over(lab):
    """The source copies each line once, although it changes the worker three times, twice after a kill."""
    broker, path, lines = Broker(lab, *BROKER_FLAGS), f"{lab.folder}/in.txt", []
    source = {"connector.class": "FileStreamSource", "file": path, "topic": "lines"}
    sink = {"connector.class": "FileStreamSink", "file": f"{lab.folder}/out.txt", "topics": "lines", "consumer.override.session.timeout.ms": 10000}

    def copied():
        return set(open(sink["file"], encoding="ascii").read().split()) if os.path.exists(sink["file"]) else set()

    for turn, (kind, how) in enumerate([(Stock, signal.SIGKILL), (Worker, signal.SIGKILL), (Stock, signal.SIGTERM), (Worker, signal.SIGTERM)]):
        new = [f"line-{turn}-{number}" for number in range(1000)]
        lines += new
        with open(path, "a", encoding="ascii") as file:
            file.writelines(f"{line}\n" for line in new)
        worker = kind(broker, **SETTINGS)
        until(f"{worker.name} starts", lambda: is_ready(worker))
        if turn == 0:
            worker.put("in", source)
            worker.put("out", sink)
        if turn == 1:
            worker.put("in", {**source, "batch.size": "7000"})
            expect("a paused connector", worker.call("POST", "/connectors", {"name": "paused", "config": source, "initial_state": "PAUSED"})[0], 201)
        until(f"{worker.name} copies", lambda: worker.check("in", "out") and copied() == set(lines))
        until("the topic has all lines", lambda: len(broker.read("lines")) >= len(lines))
        expect("the topic", [record["value"] for record in broker.read("lines")], lines)
        if turn > 1:
            expect("the changed key", worker.call("GET", "/connectors/in/tasks")[1][0]["config"]["batch.size"], "7000")
            until("it stays paused", lambda: "PAUSED" in json.dumps(worker.call("GET", "/connectors/paused/status")))
        worker.kill(how)
        until("its session expires", lambda: "Empty" in subprocess.check_output([milena(), "group", "describe", "connect", "-b", broker.address], text=True))
    print(f"{len(lines)} lines were copied once each by the two kinds of worker in turn")


class Kafka(Broker):
    def __init__(self, lab):
        self.lab = lab
        self.address = self.bootstrap = lab.enter_context(running("kafka")).bootstrap()


def test_beside_kafka(lab):
    """Two workers on Apache Kafka's broker. The one with the source's task is frozen for longer than its session, twice."""
    broker, path, lines = Kafka(lab), f"{lab.folder}/in.txt", []
    workers = [Worker(broker, session_timeout_ms=6000, heartbeat_interval_ms=1000, **SETTINGS) for _ in range(2)]
    workers[0].put("in", {"connector.class": "FileStreamSource", "file": path, "topic": "lines"})

    def owner(asked):
        body = asked.call("GET", "/connectors/in/tasks/0/status")[1] or {}
        return next((worker for worker in workers if body.get("state") == "RUNNING" and worker.url.endswith(body["worker_id"])), None)

    def add_lines():
        new = [f"line-{len(lines) + number}" for number in range(100)]
        lines.extend(new)
        with open(path, "a", encoding="ascii") as file:
            file.writelines(f"{line}\n" for line in new)
        return True

    for _ in range(2):
        old = until("both agree on the owner", lambda: add_lines() and all(map(is_ready, workers)) and owner(workers[0]) is owner(workers[1]) and owner(workers[0]))
        (other,) = (worker for worker in workers if worker is not old)
        old.process.send_signal(signal.SIGSTOP)
        until("the task moves", lambda: add_lines() and owner(other) is other)
        old.process.send_signal(signal.SIGCONT)
    add_lines()
    until("the topic has all lines", lambda: broker.read("lines")[-1]["value"] == lines[-1])
    expect("the topic", [record["value"] for record in broker.read("lines")], lines)
    print(f"{len(lines)} lines were copied once each to Apache Kafka, by workers that were frozen in turn")


def command(worker, *words):
    return subprocess.check_output([milena(), "connector", "--connect", worker.url, *words], text=True)


class Example(Process):
    """examples/worker.rs"""

    call = Worker.call

    def __init__(self, lab, broker):
        root, self.port = os.path.join(HERE, "..", "..", ".."), free_port()
        self.url, program = f"http://127.0.0.1:{self.port}", os.environ.get("EXAMPLE_WORKER")
        if not program:
            subprocess.run(["cargo", "build", "--quiet", "-p", "milena-connect", "--example", "worker"], cwd=root, check=True)
            program = os.path.join(os.environ.get("CARGO_TARGET_DIR", f"{root}/target"), "debug", "examples", "worker")
        super().__init__(lab, "example", [program, f"bootstrap.servers={broker.address}", f"listeners={self.url}"])


def test_own_worker(lab):
    """The commands in the header of the example work, and its source goes on counting after a kill."""
    broker = Broker(lab, *BROKER_FLAGS)
    worker, numbers = Example(lab, broker), lambda: [record["value"]["payload"] for record in broker.read("numbers")]
    until("the example starts", lambda: is_ready(worker))
    command(worker, "create", "--set", "name=numbers", "--set", "connector.class=Counter", "--set", "topic=numbers")
    until("it counts", lambda: len(numbers()) >= 2)
    worker.kill()
    before = len(numbers())
    worker.start()
    until("it goes on", lambda: len(numbers()) >= before + 3)
    found = numbers()
    expect("the numbers", found, list(range(len(found))))
    print(f"a worker of one's own wrote {len(found)} numbers once each, across a kill")


def append(path, text):
    with open(path, "a", encoding="ascii") as file:
        file.write(text)


def test_topic_pattern(lab):
    """The pattern matches whole names, and also topics that appear later."""
    broker, path = Broker(lab, *BROKER_FLAGS), f"{lab.folder}/out.txt"
    worker, lines = Worker(broker, **SETTINGS), lambda: sorted(open(path, encoding="ascii").read().split())
    append(path, "")
    worker.put("out", {"connector.class": "FileStreamSink", "file": path, "topics.regex": r"log-\d"})
    for topics, expected in ((["log-1x", "a-log-1", "log-1"], ["log-1"]), (["log-2"], ["log-1", "log-2"])):
        for topic in topics:
            expect("kcat", broker.kcat("-P", "-t", topic, input=topic.encode()).returncode, 0)
        until(f"the file has {topics[-1]}", lambda: worker.check("out") and topics[-1] in lines())
        expect("the file", lines(), expected)
    print("a sink read the topics that match its pattern")


def test_administration(lab):
    """The command line controls a source that has its own topic for offsets."""
    broker, path = Broker(lab, *BROKER_FLAGS), f"{lab.folder}/in.txt"
    worker, lines = Worker(broker, **SETTINGS), lambda: "".join(record["value"] for record in broker.read("lines"))
    starts = lambda: command(worker, "logs", "in").count("started")

    def order(action, *states):
        command(worker, action, "in")
        until(f"in is {states}", lambda: has_states(worker, "in", states[0], list(states[1:])))

    def has(expected):
        until(f"the topic has {expected}", lambda: worker.check("in") and len(lines()) >= len(expected))
        expect("the topic", lines(), expected)

    append(path, "a\nb\n")
    worker.put("in", {"connector.class": "FileStreamSource", "file": path, "topic": "lines", "offsets.storage.topic": "own"})
    has("ab")
    stored = lambda topic: [record["value"]["position"] for record in broker.read(topic) if record["value"]][-1:]
    until("both topics have the offset", lambda: stored("own") == stored("connect-offset") == [4])
    order("pause", "PAUSED", "PAUSED")
    append(path, "c\n")
    time.sleep(3)
    has("ab")
    order("resume", "RUNNING", "RUNNING")
    has("abc")
    for flags in ([], ["--task", "0"]):
        before = starts()
        command(worker, "restart", "in", *flags)
        until("the task starts again", lambda: starts() > before)
    order("stop", "STOPPED")
    offsets = json.loads(command(worker, "offsets", "in", "--json"))
    offsets["offsets"][0]["offset"]["position"] = 2
    append(f"{lab.folder}/offsets.json", json.dumps(offsets))
    expect("the altered offsets", json.loads(command(worker, "offsets", "in", "--json", "--alter", f"{lab.folder}/offsets.json")), offsets)
    expect("the connector's topic", stored("own"), [2])
    order("resume", "RUNNING", "RUNNING")
    has("abcbc")
    order("stop", "STOPPED")
    command(worker, "offsets", "in", "--reset")
    order("resume", "RUNNING", "RUNNING")
    has("abcbcabc")
    print("the command line paused, resumed and restarted a source with its own offsets topic, and altered and reset its offsets")
