"""Servers of Milena that need no properties file."""

from pathlib import Path

from . import programs
from .lab import Command, Lab, Process, free_port

# Benchmarks measure the start of these servers.
START_POLL_SECONDS = 0.002


class DefaultNode(Process):
    """`milena serve` as a new user starts it, but without the console. `program` replaces the binary."""

    poll_seconds = START_POLL_SECONDS

    def __init__(self, lab: Lab, *flags: str, data: Path | None = None, program: Command = ()) -> None:
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.data = data or lab.folder / f"node-{self.port}"

        serve = ["serve", "--set=http.listeners=", f"--data={self.data}", f"--listen={self.address}", *flags]
        super().__init__(lab, f"node-{self.port}", [*(program or [programs.milena()]), *serve])

    def is_ready(self) -> bool:
        return "milena: listening on" in self.output()


class Companion(Process):
    """`command` is `registry`, `connect` or `sql-server`."""

    poll_seconds = START_POLL_SECONDS

    def __init__(self, lab: Lab, command: str, bootstrap: str, *flags: str) -> None:
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"

        arguments = [command, "-b", bootstrap, f"--listen=127.0.0.1:{self.port}", *flags]
        super().__init__(lab, f"{command}-{self.port}", [programs.milena(), *arguments])

    def is_ready(self) -> bool:
        return f" at {self.url}" in self.output()
