"""A stand-in for a container engine, made of namespaces and chroot.

The caller must be root, in network and mount namespaces of its own, which play the host. Each
container has its own address on a bridge there, its own processes, and a copy of the image.
"""

import hashlib
import itertools
import json
import os
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Self

from harness import lab
from harness.waiting import until

GATEWAY = "10.78.0.1"
PATIENCE_SECONDS = 60


def run(*command: str | Path, text: str = "") -> str:
    """Runs a command that must succeed, and returns its output."""
    return lab.run(command, text)


def wait_until(what: str, holds: Callable[[], object]) -> None:
    """Looks often, since some waits are measured."""
    until(what, holds, PATIENCE_SECONDS, pause=0.002)


class Engine:
    """The unpacked image, the bridge, and a name server for the containers."""

    def __init__(self, archive: Path, scratch: Path) -> None:
        self.scratch = scratch
        self.addresses: dict[str, str] = {}
        self.numbers = itertools.count()

        image = f"{scratch}/layout:tested"
        run("skopeo", "copy", f"oci-archive:{archive}", f"oci:{image}")
        run("umoci", "unpack", "--image", image, scratch / "bundle")
        self.rootfs = scratch / "bundle/rootfs"
        self.config = json.loads(run("skopeo", "inspect", "--config", f"oci:{image}"))["config"]

        # Otherwise the bridge takes the hardware address of a container, and changes it with them.
        run("ip", "link", "add", "bridge0", "address", "02:00:00:00:00:01", "type", "bridge")
        run("ip", "addr", "add", f"{GATEWAY}/16", "dev", "bridge0")
        run("ip", "link", "set", "bridge0", "up")

        resolver = scratch / "resolv.conf"
        resolver.write_text(f"nameserver {GATEWAY}\n")
        run("mount", "--bind", resolver, "/etc/resolv.conf")
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind((GATEWAY, 53))
        threading.Thread(target=self._serve_names, args=[server], daemon=True).start()

    def _serve_names(self, server: socket.socket) -> None:
        """Answers queries for IPv4 addresses, in the format of RFC 1035."""
        while True:
            query, client = server.recvfrom(512)

            labels = []
            position = 12
            while length := query[position]:
                labels.append(query[position + 1 : position + 1 + length].decode())
                position += 1 + length
            question = query[12 : position + 5]

            address = self.addresses.get(".".join(labels))
            answer = b""
            if address and question[-4:-2] == b"\0\1":
                answer = struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)

            flags = 0x8180 if address else 0x8183
            header = query[:2] + struct.pack("!HHHHH", flags, 1, bool(answer), 0, 0)
            server.sendto(header + question + answer, client)


class Container:
    """A container that is created, and not yet started."""

    def __init__(self, engine: Engine, name: str, read_only: bool = True) -> None:
        number = next(engine.numbers)
        self.engine = engine
        self.name = name
        self.read_only = read_only
        self.address = f"10.78.{number // 250}.{number % 250 + 2}"
        self.root = engine.scratch / f"container-{number}"
        self.log_path = engine.scratch / f"container-{number}.log"
        self.volumes: list[str] = list(engine.config["Volumes"])
        # Files and directories of the host, by their paths in the container.
        self.mounts: dict[str, Path] = {}
        self.user: str = engine.config["User"]
        self.directory: str = engine.config["WorkingDir"]
        self.published: list[socket.socket] = []
        self.process: subprocess.Popen[bytes] | None = None

        # The programs are large, and nothing changes them.
        self.root.mkdir()
        for entry in engine.rootfs.iterdir():
            run("cp", "-al" if entry.name == "usr" else "-a", entry, self.root)
        self.write("/etc/hosts", f"127.0.0.1 localhost\n{self.address} {name}\n")
        self.write("/etc/resolv.conf", f"nameserver {GATEWAY}\n")

        # A process that only sleeps holds the network, which so outlives a restart.
        self.network = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        holder = str(self.network.pid)
        own = os.readlink("/proc/self/ns/net")
        wait_until("a network", lambda: os.readlink(f"/proc/{holder}/ns/net") != own)
        self.enter_network = ["nsenter", "--net", "--target", holder]

        port = f"port{number}"
        run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", holder)
        run("ip", "link", "set", port, "master", "bridge0", "up")
        run(*self.enter_network, "ip", "addr", "add", f"{self.address}/16", "dev", "eth0")
        for device in ["lo", "eth0"]:
            run(*self.enter_network, "ip", "link", "set", device, "up")
        engine.addresses[name] = self.address

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        if failure and self.process:
            print(f"--- the log of {self.name}\n{self.log()[-3000:]}")

        for listener in self.published:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
        if self.process and self.exit_code() is None:
            # After its change of user, the first process no longer dies with its parent.
            with suppress(AssertionError, ProcessLookupError):
                os.kill(self.first_process(), signal.SIGKILL)
                self.process.wait()
        for process in [self.process, self.network]:
            if process:
                process.kill()
                process.wait()
        shutil.rmtree(self.root, ignore_errors=True)

    def write(self, path: str, content: str, mode: int = 0o644) -> None:
        """Copies a file into the container. It belongs to root."""
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)
        file.chmod(mode)

    def publish(self, host_port: int, port: int) -> None:
        listener = socket.create_server(("", host_port))
        self.published.append(listener)
        threading.Thread(target=forward, args=[listener, self.address, port], daemon=True).start()

    def start(self, variables: Mapping[str, str], command: Sequence[str] | None = None) -> None:
        root = shlex.quote(str(self.root))
        steps = [f"hostname {self.name}", f"mount --bind {root} {root}"]
        anonymous = {path: self._anonymous_volume(path) for path in self.volumes}
        for path, source in sorted((anonymous | self.mounts).items()):
            target = shlex.quote(f"{self.root}{path}")
            create = f"mkdir -p {target}" if source.is_dir() else f"install -D /dev/null {target}"
            steps += [create, f"mount --bind {shlex.quote(str(source))} {target}"]
        steps += [f"mount -t proc proc {root}/proc", f"mount --bind /dev {root}/dev"]
        if self.read_only:
            steps.append(f"mount -o remount,bind,ro {root}")
        steps.append('exec "$@"')

        isolate = ["unshare", "--mount", "--uts", "--pid", "--kill-child"]
        inside = self._inside(variables, command or self.engine.config["Cmd"])
        with self.log_path.open("w") as log:
            self.process = subprocess.Popen(
                [*self.enter_network, *isolate, "sh", "-ec", "\n".join(steps), "sh", *inside],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def execute(self, *command: str, variables: Mapping[str, str] | None = None) -> str:
        """Runs a further command in the running container."""
        enter = ["nsenter", "--all", "--target", str(self.first_process())]
        return run(*enter, *self._inside(variables or {}, command))

    def stop(self) -> None:
        """Sends SIGTERM, after which the container must end without an error."""
        assert self.process
        os.kill(self.first_process(), signal.SIGTERM)
        assert self.process.wait(PATIENCE_SECONDS) == 0

    def first_process(self) -> int:
        assert self.process
        children = ["pgrep", "--parent", str(self.process.pid)]
        return int(run(*children))

    def exit_code(self) -> int | None:
        assert self.process
        return self.process.poll()

    def log(self) -> str:
        return self.log_path.read_text()

    def wait_for_log(self, text: str) -> None:
        def is_there() -> bool:
            assert self.process and self.process.poll() is None, "the container has ended"
            return text in self.log()

        wait_until(f"`{text}` in the log", is_there)

    def _anonymous_volume(self, path: str) -> Path:
        """As in Docker, its name has 64 hexadecimal digits."""
        volume = self.engine.scratch / hashlib.sha256(f"{self.root}{path}".encode()).hexdigest()
        if not volume.exists():
            run("cp", "--archive", f"{self.root}{path}", volume)
        return volume

    def _inside(self, variables: Mapping[str, str], command: Sequence[str]) -> list[str]:
        config = self.engine.config
        given = [f"{name}={value}" for name, value in variables.items()]
        return [
            *["chroot", f"--userspec={self.user}", str(self.root)],
            *["/bin/sh", "-c", f'cd {shlex.quote(self.directory)} && exec env -i "$@"', "sh"],
            *[*config["Env"], *given, *command],
        ]


def forward(listener: socket.socket, address: str, port: int) -> None:
    """Passes the connections of `listener` on, until it is closed."""
    while True:
        try:
            client, _ = listener.accept()
        except OSError:
            return

        try:
            server = socket.create_connection((address, port))
        except OSError:
            client.close()
            continue

        for source, target in [(client, server), (server, client)]:
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=copy, args=[source, target], daemon=True).start()


def copy(source: socket.socket, target: socket.socket) -> None:
    try:
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        target.close()
