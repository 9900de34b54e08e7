"""What a container engine gives a pod: an address, a name, and a read-only root with its volumes.

An image is this machine's /usr and one binary. All names are in one /etc/hosts.
"""

import ipaddress
import os
import shlex
import signal
import subprocess
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from harness.lab import run

SUBNET = ipaddress.ip_network("10.79.0.0/16")
GATEWAY = SUBNET[1]
# Lines of one length can be replaced while others are read.
HOSTS_LINE_BYTES = 128


class Network:
    def __init__(self, folder: Path) -> None:
        self.hosts = folder / "hosts"
        self._lock = threading.Lock()
        self._last = 1

        self.hosts.touch()
        self.publish(0, "127.0.0.1 localhost")
        self.publish(1, "")
        run(["mount", "--bind", self.hosts, "/etc/hosts"])
        run(["mount", "-t", "tmpfs", "tmpfs", "/run"])

        # Without an address of its own, a bridge changes it as pods come and go.
        run(["ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge"])
        run(["ip", "address", "add", f"{GATEWAY}/16", "dev", "pods"])

    def add_line(self, line: str) -> int:
        """Adds a line to the names, and returns its number."""
        with self._lock:
            self._last += 1
            self.publish(self._last, line)
            return self._last

    def attach(self) -> int:
        """Makes the network of a pod, and returns its number. No address is used twice."""
        number = self.add_line("")
        with self._lock:
            run(["ip", "netns", "add", f"pod{number}"])

        name = f"pod{number}"
        run(["ip", "link", "add", name, "master", "pods", "up", "type", "veth", "peer", "name", "eth0", "netns", name])
        steps = ["link set lo up", "link set eth0 up", f"address add {SUBNET[number]}/16 dev eth0", f"route add default via {GATEWAY}"]
        run(["ip", "-n", name, "-batch", "-"], stdin="\n".join(steps))
        return number

    def detach(self, number: int) -> None:
        self.publish(number, "")
        run(["ip", "link", "delete", f"pod{number}"])

    def publish(self, number: int, line: str) -> None:
        assert len(line) < HOSTS_LINE_BYTES
        with self.hosts.open("r+b") as file:
            os.pwrite(file.fileno(), f"{line:{HOSTS_LINE_BYTES - 1}}\n".encode(), number * HOSTS_LINE_BYTES)


class Sandbox:
    def __init__(self, network: Network, folder: Path, name: str, user: str) -> None:
        self.number = network.attach()
        self.address = str(SUBNET[self.number])
        self.log = folder / "log"
        self.variables: dict[str, str] = {}
        self._process: subprocess.Popen[bytes] | None = None
        self._network = network
        self._name = name
        self._root = folder / "root"
        self._as_user = ["chroot", f"--userspec={user}", str(self._root)]

        self.log.touch()
        (self._root / "etc").mkdir(parents=True)
        (self._root / "etc/nsswitch.conf").write_text("hosts: files\n")
        (self._root / "proc").mkdir()
        for link in ["bin", "lib", "lib64"]:
            (self._root / link).symlink_to(f"usr/{link}")

    def start(self, binary: Path, mounts: Mapping[str, Path], command: Sequence[str]) -> subprocess.Popen[bytes]:
        image = {"/usr": Path("/usr"), "/dev": Path("/dev"), "/etc/hosts": self._network.hosts, "/opt/milena": binary}
        root = str(self._root)

        steps = [["hostname", self._name], ["mount", "--bind", "-o", "ro", root, root]]
        for path, source in {**image, **mounts}.items():
            target = Path(root + path)
            (target if source.is_dir() else target.parent).mkdir(parents=True, exist_ok=True)
            target.touch()
            steps.append(["mount", "--bind", str(source), str(target)])
        steps.append(["mount", "-t", "proc", "proc", f"{root}/proc"])
        script = "\n".join([*map(shlex.join, steps), 'exec "$@"'])

        isolate = ["nsenter", f"--net=/run/netns/pod{self.number}", "unshare", "--mount", "--uts", "--pid", "--kill-child"]
        with self.log.open("ab") as log:
            whole = [*isolate, "sh", "-ec", script, "sh", *self._inside(command)]
            self._process = subprocess.Popen(whole, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self._process

    def execute(self, command: Sequence[str], seconds: float, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a further command in the container."""
        for first in self._first_process():
            enter = ["nsenter", "--net", "--mount", "--uts", "--pid", f"--target={first}"]
            whole = [*enter, *self._inside(["timeout", str(seconds), *command])]
            return subprocess.run(whole, input=stdin, capture_output=True, text=True, check=False)
        return subprocess.CompletedProcess(command, 1, "", "the container does not run")

    def signal(self, how: signal.Signals) -> None:
        for first in self._first_process():
            with suppress(ProcessLookupError):
                os.kill(int(first), how)

    def _first_process(self) -> list[str]:
        return run(["pgrep", "--parent", str(self._process.pid)], check=False).split() if self._process else []

    def _inside(self, command: Sequence[str]) -> list[str]:
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        return [*self._as_user, "/usr/bin/env", "-i", "PATH=/opt:/usr/bin", *variables, *command]
