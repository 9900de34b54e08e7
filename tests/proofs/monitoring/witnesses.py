"""What can be known about a node without its metrics: from its connections, its files and /proc."""

import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from io import BytesIO
from pathlib import Path
from typing import NamedTuple

from harness import codec
from harness.link import Link, request
from harness.schema import Message, layout

from proofs.monitoring.dashboards import Event, Watched
from proofs.monitoring.prometheus import Labels

APIS = {0: "Produce", 1: "Fetch", 3: "Metadata", 8: "OffsetCommit", 18: "ApiVersions"}
# The API, its version, and the length of the client id.
REQUEST_HEADER = struct.Struct(">hh4xh")
# The offset, the length, the latest timestamp, and the number of records.
BATCH_HEADER = struct.Struct(">qi23xq14xi")


@dataclass
class Traffic:
    requests: list[Event] = field(default_factory=list)
    connections: dict[socket.socket, Labels] = field(default_factory=dict)


class Tap:
    """Passes the connections to `port` on to a listener at `target`, and notes them and their requests."""

    def __init__(self, port: int, target: int, labels: Labels, traffic: Traffic) -> None:
        self.target = target
        self.labels = labels
        self.traffic = traffic
        self.server = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self.server.accept()
                threading.Thread(target=self._pass_requests, args=[client], daemon=True).start()

    def _pass_requests(self, client: socket.socket) -> None:
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target)) as node:
            connection = {**self.labels, "client_software_name": "unknown", "client_software_version": "unknown"}
            self.traffic.connections[client] = connection
            threading.Thread(target=self._pass_replies, args=[node, client], daemon=True).start()

            with suppress(OSError), client.makefile("rb") as reader:
                while size := reader.read(4):
                    frame = reader.read(int.from_bytes(size, "big"))
                    self._note(BytesIO(frame), connection)
                    node.sendall(size + frame)

            del self.traffic.connections[client]
            node.shutdown(socket.SHUT_RDWR)

    def _pass_replies(self, node: socket.socket, client: socket.socket) -> None:
        with suppress(OSError):
            while data := node.recv(65536):
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)

    def _note(self, frame: BytesIO, connection: Labels) -> None:
        key, version, id_length = REQUEST_HEADER.unpack(frame.read(REQUEST_HEADER.size))
        api = APIS.get(key, "other")
        self._count(api)
        if api not in ("Fetch", "ApiVersions"):
            return

        shape = layout(api + "Request", version)
        frame.read(max(id_length, 0) + shape.is_flexible)
        body = codec.read(shape, frame)
        if api == "Fetch":
            # Kafka counts each fetch under a second name too.
            replica = body.get("ReplicaState", body).get("ReplicaId", -1)
            self._count("FetchFollower" if replica >= 0 else "FetchConsumer")
        elif "ClientSoftwareName" in body:
            connection["client_software_name"] = body["ClientSoftwareName"]
            connection["client_software_version"] = body["ClientSoftwareVersion"]

    def _count(self, name: str) -> None:
        self.traffic.requests.append(Event(time.time(), {**self.labels, "request": name}))


class Batch(NamedTuple):
    time: float
    size: int
    records: int


def batches(cluster: Watched, node: int, topic: str, partition: int) -> Iterator[Batch]:
    for file in cluster.lab.folder.glob(f"node{node}/{topic}-{partition}/*.log"):
        data = file.read_bytes()
        position = 0
        while position + BATCH_HEADER.size <= len(data):
            _, length, millis, records = BATCH_HEADER.unpack_from(data, position)
            size = codec.BATCH_FRAME.size + length
            yield Batch(millis / 1000, size, records)
            position += size


def partitions(cluster: Watched) -> dict[tuple[str, int], Message]:
    """All partitions, as node 1 describes them to a client."""
    with closing(Link(cluster.port(1))) as link:
        topics = link.exchange(request("Metadata", Topics=None))["Topics"]
    return {(topic["Name"], partition["PartitionIndex"]): partition for topic in topics for partition in topic["Partitions"]}


def disk_bytes(pid: int, direction: str) -> int:
    counts = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counts[f"{direction}_bytes"])


@contextmanager
def repeated(step: Callable[[], None], pause: float) -> Iterator[None]:
    """Repeats `step` in the background."""
    stopped = threading.Event()

    def repeat() -> None:
        while not stopped.wait(pause):
            step()

    with ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            stopped.set()
            running.result()


@contextmanager
def growth(cluster: Watched, total_of: Callable[[int], float]) -> Iterator[list[Event]]:
    """Notes how a total grows in the process of each node."""
    events: list[Event] = []
    totals = {node: total_of(cluster.nodes[node].process.pid) for node in cluster.ids}

    def sample() -> None:
        for node, before in totals.items():
            totals[node] = total_of(cluster.nodes[node].process.pid)
            events.append(Event(time.time(), {"instance": str(node)}, totals[node] - before))

    with repeated(sample, 0.1):
        yield events
