"""Runs kafka-streams-groups on two servers with the application Counter.java, and prints where their answers differ."""

import os
import subprocess

import pytest

from proofs.groups import clients
from proofs.groups import test_tools as tools

pytestmark = pytest.mark.section("streams-tools", "streams-groups")

MASKS = [
    # member and topic ids
    (r"(?<!\S)(?=\S*[a-z])(?=\S*[A-Z])[\w-]{22}(?!\S)", "ID"),
    # peer-kafka sets this in its properties, so every topic shows it
    (r"segment\.bytes=\d+,", ""),
]
VIEWS = ("", "--offsets --verbose", "--members", "--members --verbose", "--state", "--state --verbose")
RESET = "--reset-offsets --group counter"


def run(operator, *each):
    for arguments in each:
        operator.run("streams-groups", arguments)


def running_application(operator):
    tools.create(operator.address, words=2)
    for partition in range(2):
        tools.write(operator.address, "words", partition, [f"word-{number}" for number in range(10)])
    run(operator, "--list", "--describe --group missing", "--delete --group missing")
    operator.groups("--reset-offsets --group plain --topic words --to-latest --execute")
    command = [*clients.java(os.path.join(clients.HERE, "Counter.java"), "error", streams=True), operator.address, operator.folder]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as application:
        for instances in (1, 2):
            print(file=application.stdin, flush=True)
            routes = application.stdout.readline()
            if not routes:
                raise RuntimeError("the application has ended")
            operator.record(f"routes of {instances} instances", [routes.strip()])
            run(operator, *(f"--describe --group counter {view}" for view in VIEWS))
        run(operator, "--list", "--list --state", "--list --state stable", "--list --state empty", "--describe --group plain")
        run(operator, f"{RESET} --all-input-topics --to-earliest --execute", "--delete --group counter")
        run(operator, "--delete-offsets --group counter --input-topic words")
        operator.groups("--list", "--describe --group counter")
        operator.run("groups", "--list")
        operator.run("topics", "--describe --topic counter-.*")


def stopped_application(operator):
    run(
        operator,
        *(f"--describe --group counter {view}" for view in ("", "--members", "--state")),
        f"{RESET} --all-input-topics --to-earliest --dry-run",
        f"{RESET} --input-topic words:1 --shift-by -3 --execute",
        f"{RESET} --input-topic words --to-current --dry-run --export",
        "--delete-offsets --group counter --input-topic words",
        "--delete --group plain",
        "--delete --group counter --delete-all-internal-topics",
        "--list",
    )
    operator.run("topics", "--list")


def test_the_answers_are_those_of_kafka(server):
    tools.compare(server, (running_application, stopped_application), MASKS)
