"""Builds the programs of milena-streams, and starts brokers for them."""

import os
import subprocess
import sys
import time

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(ROOT, "tests", "groups"))

from servers import bootstrap, maker, running  # noqa: E402

# a crashed instance is replaced soon, and a new group does not wait for more members
QUICK_GROUPS = (
    "group.streams.min.session.timeout.ms=6000",
    "group.streams.session.timeout.ms=6000",
    "group.streams.min.heartbeat.interval.ms=1000",
    "group.streams.heartbeat.interval.ms=1000",
    "group.streams.initial.rebalance.delay.ms=0",
)


def example(name, profile="release"):
    """The path of an example: in the directory $STREAMS_EXAMPLES, or else built now."""
    directory = os.environ.get("STREAMS_EXAMPLES")
    if not directory:
        subprocess.run(["cargo", "build", "--quiet", "--profile", profile, "-p", "milena-streams", "--example", name], cwd=ROOT, check=True)
        target = os.environ.get("CARGO_TARGET_DIR", os.path.join(ROOT, "target"))
        directory = os.path.join(target, {"dev": "debug"}.get(profile, profile), "examples")
    return os.path.join(directory, name)


def broker(server):
    """A context with one broker: `kafka`, or the path of a milena binary."""
    return running(maker(server, properties=QUICK_GROUPS))


class Commands:
    """The milena command line, on the cluster of any broker."""

    def __init__(self, milena, cluster):
        self.milena, self.address = milena, bootstrap(cluster)

    def __call__(self, *arguments, lines=()):
        text = "".join(f"{line}\n" for line in lines)
        argv = [self.milena, *map(str, arguments), "-b", self.address]
        done = subprocess.run(argv, input=text, text=True, check=False, capture_output=True)
        if done.returncode != 0:
            raise RuntimeError(f"{argv}: {done.stderr}")
        return done.stdout.splitlines()

    def create(self, partitions, *topics):
        for topic in topics:
            self("topic", "create", topic, "--partitions", partitions)


def until(expected, look, seconds=120):
    deadline = time.monotonic() + seconds
    while (seen := look()) != expected:
        if time.monotonic() > deadline:
            sys.exit(f"expected {expected}, but got {seen}")
        time.sleep(0.5)
