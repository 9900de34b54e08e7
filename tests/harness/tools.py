"""The binary under the names of Kafka's tools, and with the variables of Kafka's images."""

import subprocess
from collections.abc import Sequence
from typing import NamedTuple

from . import programs
from .lab import Lab, Process, free_port
from .waiting import PATIENCE_SECONDS


class Ended(NamedTuple):
    code: int
    output: str
    errors: str


def run_tool(line: Sequence[str], stdin: str = "") -> Ended:
    """The first word of `line` is the tool."""
    done = subprocess.run(
        line, executable=programs.milena(), input=stdin, text=True, capture_output=True, timeout=PATIENCE_SECONDS, check=False
    )
    return Ended(done.returncode, done.stdout, done.stderr)


class NodeOfVariables(Process):
    """A node that has no properties file."""

    def __init__(self, lab: Lab, **variables: str) -> None:
        port = free_port()
        self.bootstrap = f"127.0.0.1:{port}"
        own = {"KAFKA_LISTENERS": f"PLAINTEXT://{self.bootstrap}", "KAFKA_LOG_DIRS": str(lab.folder / str(port))}
        self.variables = own | variables
        super().__init__(lab, f"node-{port}", [programs.milena(), "serve"], env=self.variables)

    def refusal(self) -> str:
        assert self.process.wait(PATIENCE_SECONDS) == 1
        return self.output()
