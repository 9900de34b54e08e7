"""Nodes and clients on this machine for `faults.py`. Leaving a `Lab` ends all of its processes."""

import contextlib
import json
import os
import random
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))

from harness.waiting import until

__all__ = ["CLUSTER_ID", "Lab", "Process", "Settings", "check", "until"]

CLUSTER_ID = "ZGlhZ25vc2VkLWNsdXN0ZQ"
PATIENCE_SECONDS = 90

Process = subprocess.Popen[bytes]
Settings = dict[str, object]


def check(is_so: object, sentence: str) -> None:
    if not is_so:
        raise SystemExit(f"FAILED: {sentence}")
    print(f"ok: {sentence}", flush=True)


class Lab(contextlib.ExitStack):
    def __init__(self, binary: str, folder: Path) -> None:
        super().__init__()
        self.binary = binary
        self.folder = folder
        self.bootstrap = ""
        self.login: list[str] = []
        self.nodes: dict[int, Process] = {}
        self.ports: dict[str, int] = {}

    def port(self, name: str) -> int:
        """The free port that has this name. TEST_PORTS=LOW-HIGH chooses the range."""
        low, high = map(int, os.environ.get("TEST_PORTS", "20000-21000").split("-"))
        while name not in self.ports:
            candidate = random.randrange(low, high)
            with contextlib.suppress(OSError), socket.socket() as probe:
                probe.bind(("127.0.0.1", candidate))
                if candidate not in self.ports.values():
                    self.ports[name] = candidate
        return self.ports[name]

    def address(self, name: str) -> str:
        return f"127.0.0.1:{self.port(name)}"

    def print_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- the end of {log.name}:", *log.read_text().splitlines()[-5:], sep="\n")

    def spawn(self, name: str, command: Sequence[str]) -> Process:
        with open(self.folder / f"{name}.log", "wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def properties(self, name: str, settings: Settings) -> str:
        file = self.folder / f"{name}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return str(file)

    def format(self, node: int, settings: Settings, *options: str) -> None:
        defaults: Settings = {"node.id": node, "log.dirs": self.folder / f"data{node}"}
        file = self.properties(f"node{node}", defaults | settings)
        command = [self.binary, "format", "--config", file, "--cluster-id", CLUSTER_ID, *options]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def start(self, node: int, *settings: str, under: Sequence[str] = ()) -> None:
        """Starts a node with further settings, as the argument of the command `under`."""
        command = [*under, self.binary, "serve", "--config", str(self.folder / f"node{node}.properties")]
        self.nodes[node] = self.spawn(f"node{node}", command + [f"--set={setting}" for setting in settings])

    def until_serving(self, node: int) -> None:
        log = self.folder / f"node{node}.log"
        until(f"node {node} starts", lambda: "listening on" in log.read_text() or self.nodes[node].poll())
        if self.nodes[node].poll():
            raise SystemExit(f"FAILED: node {node} has ended: {log.read_text()}")

    def restart(self, node: int, *settings: str, under: Sequence[str] = ()) -> None:
        self.nodes[node].terminate()
        self.nodes[node].wait()
        self.start(node, *settings, under=under)
        self.until_serving(node)

    def one_node(self, settings: Settings, *options: str, protocol: str = "PLAINTEXT") -> None:
        self.bootstrap = self.address("client1")
        own: Settings = {
            "listeners": f"{protocol}://{self.bootstrap},CONTROLLER://{self.address('controller1')}",
            "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.num.partitions": 1,
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.num.partitions": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "share.coordinator.state.topic.num.partitions": 1,
            "share.coordinator.state.topic.replication.factor": 1,
            "share.coordinator.state.topic.min.isr": 1,
        }
        self.format(1, own | settings, "--standalone", *options)
        self.start(1)
        self.until_serving(1)

    def cluster(self, roles: dict[int, str], settings: Settings) -> None:
        voters = [f"{node}@{self.address(f'controller{node}')}" for node in roles if "controller" in roles[node]]
        for node, role in roles.items():
            listeners = [f"PLAINTEXT://{self.address(f'client{node}')}"] if "broker" in role else []
            if "controller" in role:
                listeners.append(f"CONTROLLER://{self.address(f'controller{node}')}")
            own: Settings = {
                "process.roles": role,
                "listeners": ",".join(listeners),
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": ",".join(voters),
            }
            self.format(node, own | settings)
            self.start(node)

        for node in roles:
            self.until_serving(node)
        self.bootstrap = self.address("client1")

    def run(self, *arguments: str, text: str = "") -> subprocess.CompletedProcess[str]:
        command = [self.binary, *arguments, "-b", self.bootstrap, *self.login]
        return subprocess.run(command, input=text, capture_output=True, text=True, check=False, timeout=120)

    def milena(self, *arguments: str, text: str = "") -> str:
        done = self.run(*arguments, text=text)
        if done.returncode != 0:
            raise SystemExit(f"FAILED: milena {' '.join(arguments)}: {done.stderr}")
        return done.stdout

    def kcat(self, name: str, *arguments: str) -> Process:
        return self.spawn(name, ["kcat", "-b", self.bootstrap, "-X", f"client.id={name}", *arguments])

    def report(self, command: str) -> dict[str, Any]:
        """The JSON of `milena doctor` or `milena explain`; empty if the command has failed."""
        report: dict[str, Any] = json.loads(self.run(*command.split(), "--json").stdout or "{}")

        # The disk of this machine may really be nearly full. A scene fills only a mount of its own.
        space = os.statvfs(self.folder)
        if report and space.f_bavail < 0.16 * space.f_blocks and not (self.folder / "disk").is_mount():
            report["findings"] = [found for found in report["findings"] if found["code"] != "disk-nearly-full"]
        return report

    def expect(self, command: str, code: str, *words: str, dated: bool = False, without: Sequence[str] = ()) -> None:
        """Waits for a finding with this code that contains all `words`. The codes `without` would mislead."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < deadline:
            findings = self.report(command).get("findings", [])
            for found in findings:
                sentences = f"{found['what']}; {found['cause']}; {found['advice']}"
                is_recent = abs((found["since"] or 0) / 1000 - time.time()) < 2 * PATIENCE_SECONDS
                if found["code"] == code and all(word in sentences for word in words) and (is_recent or not dated):
                    others = sorted({other["code"] for other in findings} - {code})
                    seen = f"{command}: {code}: {found['what']}; {found['cause'] or '-'}; also {others}"
                    check(not set(others) & set(without), seen)
                    return
            time.sleep(0.5)

        done = self.run(*command.split())
        raise SystemExit(f"FAILED: {command} has no {code} with {words}:\n{done.stdout}{done.stderr}")

    def is_healthy(self, command: str) -> bool:
        report = self.report(command)
        return bool(report) and not report["findings"] and not report["unknown"]

    def expect_healthy(self, *commands: str) -> None:
        for command in commands:
            if not self.is_healthy(command):
                done = self.run(*command.split())
                raise SystemExit(f"FAILED: {command} on a healthy cluster:\n{done.stdout}{done.stderr}")
            print(f"ok: {command}: nothing", flush=True)
