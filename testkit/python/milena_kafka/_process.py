"""Finds, starts and stops `milena test-broker` and `milena-sim serve --for-tests`."""

from __future__ import annotations

import json
import os
import subprocess
import threading
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from typing_extensions import Self


class MilenaError(Exception):
    """A server could not start, has failed, or has refused a request."""


class Server:
    """A process that serves from its construction until `stop`, or until the end of a `with` block."""

    bootstrap: str
    """The value for `bootstrap.servers`."""

    def __init__(self, program: str, arguments: list[str]) -> None:
        variable = program.upper().replace("-", "_")
        path = os.environ.get(variable) or _installed(program) or program
        try:
            self._process = subprocess.Popen(
                [path, *arguments],
                # The server ends when this pipe closes, even if this process is killed.
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                # A buffer has a lock, which another thread could hold at a fork.
                bufsize=0,
                # A SIGKILL for the runner's process group must not keep the server from removing its data.
                start_new_session=True,
            )
        except OSError as error:
            raise MilenaError(f"cannot run {program} ({error}): put it on the PATH, or set {variable}") from error

        # The workers of a process pool outlive a killed runner, and would keep the pipe open.
        assert self._process.stdin
        os.register_at_fork(after_in_child=self._process.stdin.close)

        self._program = program
        self._log = bytearray()
        self._log_reader = threading.Thread(target=self._read_log, daemon=True)
        self._log_reader.start()

        try:
            self._addresses = self._read_addresses()
        except BaseException:
            self._end()
            raise
        self.bootstrap = self._addresses["bootstrap"]

    @property
    def log(self) -> str:
        """What the server has written to its standard error so far."""
        return self._log.decode(errors="replace")

    def stop(self) -> None:
        """Ends the server and removes its data. Raises `MilenaError` if the server has failed."""
        self._end()
        if self._process.returncode != 0:
            raise self._failure()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def _read_addresses(self) -> dict[str, str]:
        assert self._process.stdout
        line = self._process.stdout.readline()
        if not line:
            self._wait()
            raise self._failure()
        return dict(json.loads(line))

    def _read_log(self) -> None:
        assert self._process.stderr
        while chunk := os.read(self._process.stderr.fileno(), 65536):
            self._log += chunk

    def _end(self) -> None:
        # Closing the pipe would not be enough: a process that C code has forked may hold a copy of it.
        # The `with` closes the pipes.
        with self._process:
            self._process.terminate()
            self._wait()

    def _wait(self) -> None:
        self._process.wait()
        self._log_reader.join()

    def _failure(self) -> MilenaError:
        return MilenaError(f"{self._program} has ended with status {self._process.returncode}:\n{self.log}")


def _installed(program: str) -> str | None:
    """The wheel's program. It is not on the PATH unless the virtual environment is activated."""
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("milena-kafka") or []:
            if file.name == program and os.path.isfile(file.locate()):
                return str(file.locate())

    # `pip install --target` moves the programs here after it has recorded their paths.
    moved = Path(__file__).parents[1] / "bin" / program
    return str(moved) if moved.is_file() else None
