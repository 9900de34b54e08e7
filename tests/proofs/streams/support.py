"""Builds the programs of milena-streams, and starts brokers for them."""

import os
import subprocess

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")

from harness.lab import run
from harness.servers import running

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
    return running(server, properties=QUICK_GROUPS)


class Commands:
    """The milena command line, on the cluster of any broker."""

    def __init__(self, milena, cluster):
        self.milena, self.address = milena, cluster.bootstrap()

    def __call__(self, *arguments, lines=()):
        text = "".join(f"{line}\n" for line in lines)
        return run([self.milena, *map(str, arguments), "-b", self.address], text).splitlines()

    def create(self, partitions, *topics):
        for topic in topics:
            self("topic", "create", topic, "--partitions", partitions)
