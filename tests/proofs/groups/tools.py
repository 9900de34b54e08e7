#!/usr/bin/env python3
"""Runs the same commands of Apache Kafka's tools on two servers, and prints where their answers differ.

    tests/proofs/groups/tools.py target/release/milena [kafka]

A server is a milena binary, the address of a new server, or `kafka`, which is also the default for the second one. Numbers that differ in each run (times, ports,
random ids) are masked, spaces and the order of lines are ignored. `tools.py kafka` compares Apache Kafka with itself, which must
show no difference. Needs Java and Maven.
"""

import difflib
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from proofs.groups import clients
from harness.servers import PEER_KAFKA, running
from harness.waiting import until

TOOLS = {
    "consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "groups": "org.apache.kafka.tools.GroupsCommand",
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


def masked(text):
    """The lines of `text` in a comparable form, without stack traces."""
    for pattern, mask in MASKS:
        text = re.sub(pattern, mask, text)
    lines = [line.strip() for line in text.splitlines() if line.strip() and not re.match(r"\s+at |\s*\.\.\. \d+ more", line)]
    return sorted(lines)


class Operator:
    """Runs tools on one server, and records what they print."""

    def __init__(self, address, folder):
        self.address, self.folder, self.transcript = address, folder, []
        command = clients.java(os.path.join(clients.HERE, "Tools.java"), "error")
        self.tools = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def record(self, title, lines):
        self.transcript += [f"$ {masked(title)[0]}", *lines, ""]

    def run(self, tool, arguments=""):
        """Runs an administration tool."""
        began = time.monotonic()
        self.tools.stdin.write(f"{TOOLS[tool]} --bootstrap-server {self.address} {arguments}\n")
        self.tools.stdin.flush()
        printed = []
        for line in self.tools.stdout:
            printed.append(line)
            if line.startswith("== exit "):
                break
        self.record(f"kafka-{tool} {arguments}", masked("".join(printed)))
        if os.environ.get("VERBOSE"):
            print(f"{time.monotonic() - began:.1f} s: {tool} {arguments}", file=sys.stderr, flush=True)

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
            self.record(f"kafka-{tool} {arguments}", [*events(output.read()), f"status {status}"])

    def member(self, name, group="--group-id live --session-timeout 10000"):
        """Starts a static member. Returns its process and the file with its events."""
        path = os.path.join(self.folder, name)
        arguments = f"--topic orders --group-instance-id {name} {group}"
        with open(path, "wb") as output:
            return self.start("verifiable-consumer", arguments, output), path


def events(text):
    """What a consumer prints. How many records come at once is a matter of time."""
    return [line for line in masked(text) if "records_consumed" not in line and "offsets_committed" not in line]


def create(address, **topics):
    from confluent_kafka.admin import AdminClient, NewTopic

    client = AdminClient({"bootstrap.servers": address, "log_level": 2})
    for created in client.create_topics([NewTopic(name, partitions, 1) for name, partitions in topics.items()]).values():
        created.result()


def write(address, topic, partition, values):
    from confluent_kafka import Producer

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
            operator.record(f"events of {os.path.basename(path)}", events(file.read()))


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


def administer(name, address, parts):
    """Runs all commands on the server at `address`, and returns what they print. Keeps it in a file, too."""
    with tempfile.TemporaryDirectory(prefix="group-tools-") as folder:
        operator = Operator(address, folder)
        for part in parts:
            print(f"{name}: {part.__name__.replace('_', ' ')}", file=sys.stderr, flush=True)
            part(operator)
        operator.tools.stdin.close()
        operator.tools.wait()
    with open(os.path.join(clients.TARGET, f"tools-{parts[0].__name__}-{os.path.basename(name)}.txt"), "w", encoding="utf-8") as file:
        file.write("\n".join(operator.transcript))
    return operator.transcript


def transcript(server, parts):
    if ":" in server:
        return administer(server, server, parts)
    with running(server) as cluster:
        return administer(server, f"127.0.0.1:{cluster.ports[1]}", parts)


def compare(usage, parts):
    if len(sys.argv) not in (2, 3) or sys.argv[1].startswith("-"):
        sys.exit(usage)
    ours, theirs = sys.argv[1], [*sys.argv, "kafka"][2]
    sys.path.insert(0, clients.librdkafka())
    expected, got = transcript(theirs, parts), transcript(ours, parts)
    commands = sum(line.startswith("$") for line in expected)
    # the whole answer of a command is shown if a line of it differs
    differences = list(difflib.unified_diff(expected, got, theirs, ours, lineterm="", n=4))
    print("\n".join(differences) if differences else f"{commands} commands have the same answers")
    sys.exit(bool(differences))


if __name__ == "__main__":
    compare(__doc__, (without_members, resets, with_members, deletions, with_consumer_protocol))
