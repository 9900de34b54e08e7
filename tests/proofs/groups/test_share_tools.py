"""Runs kafka-share-groups and the console share consumer on two servers, and prints where their answers differ."""

import os
import time
from pathlib import Path

import pytest

from proofs.groups import test_tools as tools

pytestmark = pytest.mark.section("share-tools", "share-groups")

MASKS = [
    # Kafka's start offset trails the last acknowledgement (deviations.toml). The lag still shows what is finished.
    (r"(?m)^(workers \w+ \d+(?: \d+)?) \d+ (\d+) ?$", r"\1 START \2"),
]
RESET = "--reset-offsets --group workers"
DESCRIBE = "--describe --group workers"


def run(operator, *each):
    for arguments in each:
        operator.run("share-groups", arguments)


def new_group(operator):
    tools.create(operator.address, jobs=2, mails=1)
    for partition in range(2):
        tools.write(operator.address, "jobs", partition, [f"job-{partition}-{number}" for number in range(5)])
    run(operator, "--list", DESCRIBE, f"{DESCRIBE} --state", "--delete --group workers", "--delete-offsets --group workers --topic jobs")
    run(operator, f"{RESET} --topic jobs --to-earliest --execute", DESCRIBE, "--list --state")


def with_a_member(operator):
    path = os.path.join(operator.folder, "worker")
    with open(path, "wb") as output:
        worker = operator.start("console-share-consumer", "--topic jobs --group workers", output)
    try:
        wait_for_jobs(path, 10)
        # the next poll acknowledges them
        time.sleep(3)
        # the epochs in verbose answers differ: a reset and an initialization each take one
        run(operator, DESCRIBE, f"{DESCRIBE} --members", f"{DESCRIBE} --state", "--list --state stable", "--list --state empty")
        run(operator, f"{RESET} --topic jobs --to-earliest --execute", "--delete-offsets --group workers --topic jobs", "--delete --group workers")
        operator.groups("--list", DESCRIBE)
        operator.run("groups", "--list")
    finally:
        worker.terminate()
        worker.wait()


def without_members(operator):
    tools.write(operator.address, "jobs", 1, ["late"])
    run(operator, f"{DESCRIBE} --offsets --verbose", f"{DESCRIBE} --members", f"{DESCRIBE} --state")
    run(operator, f"{RESET} --all-topics --to-earliest --dry-run", f"{RESET} --topic jobs:0 --to-earliest --execute", DESCRIBE)
    operator.read("console-share-consumer", "--topic jobs --group workers --max-messages 6")
    run(operator, DESCRIBE, f"{RESET} --topic mails --to-latest --execute", f"{RESET} --topic nowhere --to-latest --execute")
    run(operator, "--delete-offsets --group workers --topic jobs", "--delete-offsets --group workers --topic jobs", DESCRIBE)
    run(operator, "--delete --group workers", "--list", DESCRIBE)


def wait_for_jobs(path, count):
    tools.until(f"the worker receives {count} jobs", lambda: Path(path).read_text("utf-8").count("job-") >= count)


def test_the_answers_are_those_of_kafka(server):
    tools.compare(server, (new_group, with_a_member, without_members), MASKS)
