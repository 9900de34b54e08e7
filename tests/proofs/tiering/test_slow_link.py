"""Ten uploads share a link on which each takes more than 30 s. None of them may be cut off."""

import contextlib
import socket
import subprocess
import threading
import time

import pytest
from harness import programs

from proofs.tiering.stores import Minio, TieredLab, check, until

pytestmark = pytest.mark.section("tiering-slow-link")

TOPIC = "orders"
PARTITIONS = 10
RECORDS = 8400
BYTES_PER_SECOND = 2_200_000


class SlowLink:
    """A proxy on loopback whose connections share one rate."""

    def __init__(self, target: str) -> None:
        host, port = target.split(":")
        self.target = (host, int(port))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.lock = threading.Lock()
        self.free_at = 0.0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            near, _ = self.listener.accept()
            far = socket.create_connection(self.target)
            for ends in [(near, far), (far, near)]:
                threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def carry(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                with self.lock:
                    self.free_at = max(self.free_at, time.monotonic()) + len(piece) / BYTES_PER_SECOND
                    due = self.free_at
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(piece)
            sink.shutdown(socket.SHUT_WR)


def test_no_upload_is_cut_off() -> None:
    with TieredLab(programs.milena()) as lab:
        minio = Minio(lab)
        link = SlowLink(minio.address)
        lab.one_node(minio.settings() | {"milena.remote.storage.option.aws_endpoint": link.endpoint})

        lab.milena("topic", "create", TOPIC, "-p", str(PARTITIONS), "--set=segment.bytes=8300000")
        lines = "".join(f"{number:01000}\n" for number in range(RECORDS))
        for partition in range(PARTITIONS):
            command = [programs.milena(), "produce", TOPIC, "-p", str(partition), "-b", lab.bootstrap]
            subprocess.run(command, input=lines, text=True, check=True, timeout=60)

        def copied() -> int:
            return sum(key.endswith(".rsm-manifest") for key in minio.objects())

        lab.milena("topic", "alter", TOPIC, "--set=remote.storage.enable=true")
        until("all segments are copied", lambda: copied() == PARTITIONS, 120)
        check(lab.metric(1, "milena_remote_store_errors_total") == 0, "no upload was cut off")
