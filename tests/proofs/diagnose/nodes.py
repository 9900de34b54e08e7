"""Nodes and clients on this machine for `test_faults.py`. Leaving a `Lab` ends all of its processes."""

import json
import os
import subprocess
import time
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import harness.lab
from harness.cluster import CLUSTER_ID, replication
from harness.waiting import until

__all__ = ["CLUSTER_ID", "Lab", "Process", "Settings", "check", "until"]

PATIENCE_SECONDS = 90

Process = subprocess.Popen[bytes]
Settings = dict[str, object]


def check(is_so: object, sentence: str) -> None:
    assert is_so, f"{sentence}"
    print(f"ok: {sentence}", flush=True)


class Lab(harness.lab.Lab):
    def __init__(self, binary: str, parent: Path | None = None) -> None:
        super().__init__(parent)
        self.binary = binary
        self.bootstrap = ""
        self.login: list[str] = []
        self.nodes: dict[int, Process] = {}
        self.ports: dict[str, int] = defaultdict(harness.lab.free_port)

    def address(self, name: str) -> str:
        return f"127.0.0.1:{self.ports[name]}"

    def spawn(self, name: str, command: Sequence[str]) -> Process:
        (self.folder / f"{name}.log").unlink(missing_ok=True)
        return harness.lab.Process(self, name, command, stdin=subprocess.PIPE).process

    def format(self, node: int, settings: Settings, *options: str) -> None:
        defaults: Settings = {"node.id": node, "log.dirs": self.folder / f"data{node}"}
        file = self.properties(f"node{node}", defaults | settings)
        harness.lab.run([self.binary, "format", "--config", file, "--cluster-id", CLUSTER_ID, *options])

    def start(self, node: int, *settings: str, under: Sequence[str] = ()) -> None:
        """Starts a node with further settings, as the argument of the command `under`."""
        command = [*under, self.binary, "serve", "--config", str(self.folder / f"node{node}.properties")]
        self.nodes[node] = self.spawn(f"node{node}", command + [f"--set={setting}" for setting in settings])

    def until_serving(self, node: int) -> None:
        log = self.folder / f"node{node}.log"
        until(f"node {node} starts", lambda: "listening on" in log.read_text() or self.nodes[node].poll())
        assert not self.nodes[node].poll(), f"node {node} has ended: {log.read_text()}"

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
            "transaction.state.log.num.partitions": 1,
            "share.coordinator.state.topic.num.partitions": 1,
        }
        self.format(1, replication(1) | own | settings, "--standalone", *options)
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
        assert done.returncode == 0, f"milena {' '.join(arguments)}: {done.stderr}"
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
        raise AssertionError(f"{command} has no {code} with {words}:\n{done.stdout}{done.stderr}")

    def is_healthy(self, command: str) -> bool:
        report = self.report(command)
        return bool(report) and not report["findings"] and not report["unknown"]

    def expect_healthy(self, *commands: str) -> None:
        for command in commands:
            if not self.is_healthy(command):
                done = self.run(*command.split())
                raise AssertionError(f"{command} on a healthy cluster:\n{done.stdout}{done.stderr}")
            print(f"ok: {command}: nothing", flush=True)
