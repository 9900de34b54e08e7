"""Runs the same commands of Apache Kafka's tools on two servers, and prints where their answers differ.

Numbers that differ in each run (times, ports,
random ids) are masked, spaces and the order of lines are ignored. SERVER=kafka compares Apache Kafka with itself, which must
show no difference. Needs Java and Maven.
"""

import difflib
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from harness.servers import PEER_KAFKA, running
from harness.waiting import until

from proofs.groups import clients

pytestmark = pytest.mark.section("group-tools", "groups")

TOOLS = {
    "consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "groups": "org.apache.kafka.tools.GroupsCommand",
    "share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
    "topics": "org.apache.kafka.tools.TopicCommand",
    "transactions": "org.apache.kafka.tools.TransactionsCommand",
}
PATIENCE_SECONDS = 300
MASKS = [
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UUID"),
    (r"(?<![\w-])[\w-]{21}[AQgw](?![\w-])", "UUID"),
    (r"\b\d{4}-\d\d-\d\dT[\d:.]+Z?", "TIME"),
    (r"\b1[789]\d{8,11}\b", "TIME"),
    (r"(127\.0\.0\.1|localhost):\d+", "ADDRESS"),
    (r"/tmp/[^ ,]*", "FILE"),
    (r" *\t *| {2,}", " "),
]


def masked(text, masks):
    """The lines of `text` in a comparable form, without stack traces."""
    for pattern, mask in masks:
        text = re.sub(pattern, mask, text)
    lines = [line.strip() for line in text.splitlines() if line.strip() and not re.match(r"\s+at |\s*\.\.\. \d+ more", line)]
    return sorted(lines)


class Operator:
    """Runs tools on one server, and records what they print."""

    def __init__(self, address, folder, masks):
        self.masks = masks
        self.address, self.folder, self.transcript = address, folder, []
        command = clients.java(os.path.join(clients.HERE, "Tools.java"), "error")
        self.tools = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def record(self, title, lines):
        self.transcript += [f"$ {masked(title, self.masks)[0]}", *lines, ""]

    def run(self, tool, arguments=""):
        """Runs an administration tool."""
        self.tools.stdin.write(f"{TOOLS[tool]} --bootstrap-server {self.address} {arguments}\n")
        self.tools.stdin.flush()
        printed = []
        for line in self.tools.stdout:
            printed.append(line)
            if line.startswith("== exit "):
                break
        self.record(f"kafka-{tool} {arguments}", masked("".join(printed), self.masks))

    def groups(self, *each):
        for arguments in each:
            self.run("consumer-groups", arguments)

    def start(self, tool, arguments, output):
        """Starts a tool as a process."""
        command = [PEER_KAFKA, "tool", f"kafka-{tool}", "--bootstrap-server", self.address, *arguments.split()]
        environment = {**os.environ, "TOOL_LOG": "error", "TOOL_HEAP": "128m", "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1"}
        return subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def read(self, tool, arguments):
        """Runs a tool that reads some records."""
        with tempfile.TemporaryFile(mode="w+", dir=self.folder) as output:
            status = self.start(tool, arguments, output).wait(PATIENCE_SECONDS)
            output.seek(0)
            self.record(f"kafka-{tool} {arguments}", [*events(output.read(), self.masks), f"status {status}"])

    def member(self, name, group="--group-id live --session-timeout 10000"):
        """Starts a static member. Returns its process and the file with its events."""
        path = os.path.join(self.folder, name)
        arguments = f"--topic orders --group-instance-id {name} {group}"
        with open(path, "wb") as output:
            return self.start("verifiable-consumer", arguments, output), path


def events(text, masks):
    """What a consumer prints. How many records come at once is a matter of time."""
    return [line for line in masked(text, masks) if "records_consumed" not in line and "offsets_committed" not in line]


def create(address, **topics):
    client = AdminClient({"bootstrap.servers": address, "log_level": 2})
    for created in client.create_topics([NewTopic(name, partitions, 1) for name, partitions in topics.items()]).values():
        created.result()


def write(address, topic, partition, values):
    producer = Producer({"bootstrap.servers": address, "log_level": 2})
    for value in values:
        producer.produce(topic, value, partition=partition)
    if producer.flush(PATIENCE_SECONDS):
        raise RuntimeError(f"{topic} does not accept records")


def wait_for(path, event, times):
    until(f"{event} ({times}) in {path}", lambda: Path(path).read_text("utf-8").count(f'"{event}"') >= times, pause=0.05)


def without_members(operator):
    """Reads with a group whose members have left, and administers it."""
    create(operator.address, orders=3, bills=1)
    operator.groups("--list", "--describe --group nobody", "--describe --all-groups")
    for partition in range(3):
        write(operator.address, "orders", partition, [f"order-{partition}-{number}" for number in range(10)])
    write(operator.address, "bills", 0, ["one", "two", "three"])
    all_of = "--from-beginning --formatter-property print.partition=true --formatter-property print.offset=true"
    operator.read("console-consumer", f"--topic orders --group readers --max-messages 30 {all_of}")
    operator.read("console-consumer", f"--topic bills --group readers --max-messages 2 {all_of}")
    operator.read("console-consumer", "--topic bills --group readers --max-messages 1")
    operator.read("verifiable-consumer", "--topic bills --group-id checked --max-messages 3 --verbose")
    for what in ("", "--offsets --verbose", "--members", "--members --verbose", "--state", "--state --verbose"):
        operator.groups(f"--describe --group readers {what}")
    operator.groups("--describe --group nobody --state", "--describe --group nobody --members")


def resets(operator):
    reset = "--reset-offsets --group readers"
    plan = os.path.join(operator.folder, "plan.csv")
    operator.groups(
        f"{reset} --topic orders --to-earliest",
        f"{reset} --topic orders:0,1 --to-offset 2 --execute",
        f"{reset} --topic orders --to-offset 1000 --dry-run",
        f"{reset} --topic bills --shift-by -2 --execute",
        f"{reset} --all-topics --to-current --execute",
        f"{reset} --topic orders --to-datetime 2020-01-01T00:00:00.000 --dry-run",
        f"{reset} --topic orders --by-duration PT0S --dry-run",
        f"{reset} --topic nowhere --to-earliest --execute",
        f"{reset} --topic orders:7 --to-earliest --execute",
        "--reset-offsets --group fresh --topic orders --to-latest --execute",
        "--describe --group fresh",
    )
    with open(plan, "w", encoding="ascii") as file:
        file.write("orders,2,1\nbills,0,0\n")
    operator.groups(f"{reset} --from-file {plan} --execute", f"{reset} --all-topics --to-current --export --dry-run")


def with_members(operator):
    """Administers a group while it has two members."""
    first, first_events = operator.member("first")
    wait_for(first_events, "partitions_assigned", 1)
    second, second_events = operator.member("second")
    try:
        wait_for(second_events, "partitions_assigned", 1)
        wait_for(first_events, "partitions_assigned", 2)
        for what in ("", "--offsets --verbose", "--members", "--members --verbose", "--state"):
            operator.groups(f"--describe --group live {what}")
        operator.groups(
            "--list", "--list --state", "--list --state stable", "--list --state empty,dead", "--list --type",
            "--list --type classic", "--list --type consumer", "--describe --all-groups --state",
            "--reset-offsets --group live --topic orders --to-earliest --execute",
            "--delete-offsets --group live --topic orders", "--delete --group live",
        )  # fmt: skip
        for what in ("", "--consumer", "--group-type classic", "--group-type consumer", "--protocol consumer", "--protocol connect", "--share"):
            operator.run("groups", f"--list {what}")
    finally:
        for process in (second, first):
            process.terminate()
            process.wait()
    for path in (first_events, second_events):
        with open(path, encoding="utf-8") as file:
            operator.record(f"events of {os.path.basename(path)}", events(file.read(), operator.masks))


def with_consumer_protocol(operator):
    """Administers a group of the consumer protocol (KIP-848). With `range`, both servers must give out the same partitions."""
    group = "--group-id modern --group-protocol consumer --group-remote-assignor range"
    first, first_events = operator.member("left", group)
    wait_for(first_events, "offsets_committed", 1)
    second, second_events = operator.member("right", group)
    try:
        wait_for(second_events, "partition", 1)
        for what in ("", "--offsets --verbose", "--members", "--members --verbose", "--state", "--state --verbose"):
            operator.groups(f"--describe --group modern {what}")
        operator.groups(
            "--list --type consumer", "--list --type --state stable", "--reset-offsets --group modern --topic orders --to-earliest --execute",
            "--delete-offsets --group modern --topic orders", "--delete --group modern",
        )  # fmt: skip
        operator.run("groups", "--list --group-type consumer")
    finally:
        for process in (second, first):
            process.terminate()
            process.wait()


def deletions(operator):
    operator.groups(
        "--delete-offsets --group readers --topic bills",
        "--delete-offsets --group readers --topic nowhere",
        "--delete-offsets --group nobody --topic bills",
        "--describe --group readers",
        "--delete --group readers --group nobody",
        "--delete --all-groups",
        "--list",
    )


def transcript(server, parts, masks):
    with running(server) as cluster:
        operator = Operator(cluster.bootstrap(), cluster.directory, [*MASKS, *masks])
        with operator.tools:
            for part in parts:
                part(operator)
    return operator.transcript


def compare(server, parts, masks=()):
    expected, got = transcript("kafka", parts, masks), transcript(server, parts, masks)
    assert got == expected, "\n".join(difflib.unified_diff(expected, got, "kafka", server, lineterm="", n=4))


def test_the_answers_are_those_of_kafka(server):
    compare(server, (without_members, resets, with_members, deletions, with_consumer_protocol))
