"""The faults of a node. Each lasts as long as its `with` block. Most need root."""

import contextlib
import os
import signal
import socket
import struct
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

from harness import programs
from harness.lab import Command, Lab, Process, run
from harness.waiting import until

SYNCS = "fsync,fdatasync,syncfs"


class Disk:
    """A small ext4 of its own."""

    def __init__(self, lab: Lab, name: str, size: str = "300M") -> None:
        self.path = lab.folder / name
        self.path.mkdir()

        # In memory, its speed does not depend on what else the machine writes.
        image = Path("/dev/shm") / f"{lab.folder.name}-{name}"
        try:
            run([programs.as_root("mkfs.ext4", "e2fsprogs"), "-q", "-b", "4096", "-m", "0", image, size])
            run(["mount", "-o", "loop", image, self.path])
        finally:
            image.unlink(missing_ok=True)
        lab.callback(run, ["umount", "--lazy", self.path])

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        assert self.path.is_mount()
        run(["fsfreeze", "--freeze", self.path])
        try:
            yield
        finally:
            run(["fsfreeze", "--unfreeze", self.path])

    @contextlib.contextmanager
    def full(self) -> Iterator[None]:
        assert self.path.is_mount()
        filler = self.path / "filler"
        with filler.open("wb") as file, contextlib.suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, 1 << 30)
        yield
        filler.unlink()

    def throttled(self, node: Process, bytes_per_second: int) -> contextlib.AbstractContextManager[None]:
        """Limits what `node` writes to this disk, as a cloud does."""
        number = self.path.stat().st_dev
        device = f"{os.major(number)}:{os.minor(number)}"
        return _control_group("blkio", "throttle.write_bps_device", f"{device} {bytes_per_second}", [node])


def limited_processors(nodes: list[Process], cores: float) -> contextlib.AbstractContextManager[None]:
    return _control_group("cpu", "cfs_quota_us", str(round(cores * 100_000)), nodes)


@contextlib.contextmanager
def _control_group(controller: str, key: str, value: str, nodes: list[Process]) -> Iterator[None]:
    """Keeps `nodes` in a new control group of version 1, below the one that they are in."""
    lines = [line.split(":") for line in Path("/proc/self/cgroup").read_text().splitlines()]
    paths = [path for _, controllers, path in lines if controller in controllers.split(",")]
    assert paths, f"this needs the controller {controller} of control groups in version 1"
    parent = Path(f"/sys/fs/cgroup/{controller}{paths[0]}")

    group = parent / f"milena-test-{nodes[0].process.pid}"
    group.mkdir()
    try:
        (group / f"{controller}.{key}").write_text(value)
        for node in nodes:
            (group / "cgroup.procs").write_text(str(node.process.pid))
        yield
    finally:
        for pid in (group / "cgroup.procs").read_text().split():
            (parent / "cgroup.procs").write_text(pid)
        group.rmdir()


@contextlib.contextmanager
def slow_syncs(node: Process, seconds: float) -> Iterator[None]:
    pid = node.process.pid
    delay = f"inject={SYNCS}:delay_enter={round(seconds * 1000)}ms"
    strace = [programs.as_root("strace", "strace"), "-f", "-qq", "-o", os.devnull, "-e", f"trace={SYNCS}", "-e", delay]

    with subprocess.Popen([*strace, "-p", str(pid)]) as tracer:
        try:
            until("strace attaches", lambda: "TracerPid:\t0" not in Path(f"/proc/{pid}/status").read_text())
            yield
        finally:
            tracer.kill()


@contextlib.contextmanager
def paused(node: Process) -> Iterator[None]:
    node.freeze()
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def killed(node: Process) -> Iterator[None]:
    node.kill()
    yield
    node.start()


class Names:
    """The host names that one process knows. It asks no name server."""

    def __init__(self, lab: Lab, name: str, addresses: dict[str, str]) -> None:
        self._addresses = addresses
        self._hosts = lab.folder / f"{name}.hosts"
        self._sources = lab.folder / f"{name}.nsswitch"
        self._sources.write_text("hosts: files\n")
        self._write(addresses)

    def wrapper(self) -> Command:
        """The words in front of the command of that process."""
        script = f'mount --bind {self._hosts} /etc/hosts && mount --bind {self._sources} /etc/nsswitch.conf && exec "$@"'
        return [programs.as_root("unshare", "util-linux"), "--mount", "sh", "-c", script, "sh"]

    @contextlib.contextmanager
    def gone(self) -> Iterator[None]:
        self._write({})
        try:
            yield
        finally:
            self._write(self._addresses)

    def _write(self, addresses: dict[str, str]) -> None:
        lines = [f"{address} {name}\n" for name, address in addresses.items()]
        self._hosts.write_text("".join([f"127.0.0.1 localhost {socket.gethostname()}\n", *lines]))


@contextlib.contextmanager
def cut_off_uploads(address: str, count: int) -> Iterator[None]:
    """So many clients send the first 20 kB of a request of 1 MB, and then nothing."""
    host, port = address.split(":")
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            client = stack.enter_context(socket.create_connection((host, int(port))))
            client.sendall(struct.pack(">ihhih", 1_000_000, 0, 7, 0, 0) + bytes(20_000))
        yield


class Link:
    """Passes connections from a loopback address to the same port of 127.0.0.1."""

    def __init__(self, lab: Lab, address: str, port: int) -> None:
        self.address = address
        self._port = port
        self._is_open = threading.Event()
        self._is_open.set()

        self._listen()
        lab.callback(self._stop_listening)

    @contextlib.contextmanager
    def silent(self) -> Iterator[None]:
        self._is_open.clear()
        try:
            yield
        finally:
            self._is_open.set()

    @contextlib.contextmanager
    def refusing(self) -> Iterator[None]:
        """The open connections go on working."""
        self._stop_listening()
        try:
            yield
        finally:
            self._listen()

    def _listen(self) -> None:
        self._server = socket.create_server((self.address, self._port))
        threading.Thread(target=self._accept, args=[self._server], daemon=True).start()

    def _stop_listening(self) -> None:
        self._server.shutdown(socket.SHUT_RDWR)
        self._server.close()

    def _accept(self, server: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = server.accept()
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self._port)) as server:
            threading.Thread(target=self._copy, args=[server, client], daemon=True).start()
            self._copy(client, server)

    def _copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self._is_open.wait()
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
