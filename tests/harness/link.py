"""Requests, and a connection that carries them."""

import select
import socket
import struct
from collections import deque
from enum import IntEnum
from io import BytesIO
from typing import NamedTuple

from . import codec
from .schema import Message, definition, layout, versions

PATIENCE_SECONDS = 20


class Error(IntEnum):
    """The error codes on which steps act."""

    UNKNOWN_TOPIC_OR_PARTITION = 3
    COORDINATOR_LOAD_IN_PROGRESS = 14
    COORDINATOR_NOT_AVAILABLE = 15
    NOT_COORDINATOR = 16
    UNKNOWN_MEMBER_ID = 25
    CONCURRENT_TRANSACTIONS = 51
    MEMBER_ID_REQUIRED = 79


class Request(NamedTuple):
    api: str
    version: int
    body: bytes


def request(api: str, version: int | None = None, /, **fields: object) -> Request:
    """Without a version, it has the newest."""
    if version is None:
        version = versions(api)[0]
    return Request(api, version, codec.write(layout(api + "Request", version), fields))


def produce_request(value: bytes, topic: str, partition: int = 0, version: int = 9, acks: int = -1) -> Request:
    data = [{"Name": topic, "PartitionData": [{"Index": partition, "Records": codec.record_batch(value)}]}]
    return request("Produce", version, Acks=acks, TimeoutMs=30_000, TopicData=data)


def framed(sent: Request, client_id: str, correlation_id: int = 0) -> bytes:
    name = sent.api + "Request"
    header = struct.pack(">hhih", definition(name)["apiKey"], sent.version, correlation_id, len(client_id)) + client_id.encode()
    tags = b"\0" if layout(name, sent.version).is_flexible else b""
    content = header + tags + sent.body
    return struct.pack(">i", len(content)) + content


def errors(reply: Message) -> set[int]:
    """The error codes at all levels of a reply."""
    codes = set()
    for name, value in reply.items():
        if name.endswith("ErrorCode") and value:
            codes.add(value)
        elif isinstance(value, list):
            codes.update(*(errors(item) for item in value if isinstance(item, dict)))
    return codes


class Link:
    """A connection to a loopback port, on request from another loopback address."""

    def __init__(self, port: int, client_id: str = "twin", source: str = "", seconds: float = PATIENCE_SECONDS) -> None:
        self.client_id = client_id
        self.socket = socket.create_connection(("127.0.0.1", port), seconds, (source, 0) if source else None)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation_id = 0
        self.unanswered: deque[tuple[int, Request]] = deque()

    def exchange(self, sent: Request) -> Message:
        self.send(sent)
        return self.receive()

    def log_in(self, user: str) -> None:
        """Logs in with PLAIN. The password is the name."""
        self.exchange(request("SaslHandshake", Mechanism="PLAIN"))
        login = self.exchange(request("SaslAuthenticate", AuthBytes=f"\0{user}\0{user}"))
        assert not errors(login), login

    def send(self, *requests: Request) -> None:
        """Sends all in one write."""
        frames = b""
        for sent in requests:
            self.correlation_id += 1
            self.unanswered.append((self.correlation_id, sent))
            frames += framed(sent, self.client_id, self.correlation_id)
        self.socket.sendall(frames)

    def is_answered(self, within: float) -> bool:
        readable, _, _ = select.select([self.socket], [], [], within)
        return bool(readable)

    def receive(self) -> Message:
        correlation_id, sent = self.unanswered.popleft()
        frame = BytesIO(self.read(int.from_bytes(self.read(4), "big")))
        assert frame.read(4) == struct.pack(">i", correlation_id), f"{sent.api} got the reply to another request"

        shape = layout(sent.api + "Response", sent.version)
        if shape.is_flexible and sent.api != "ApiVersions":
            frame.read(1)
        reply: Message = codec.read(shape, frame)
        assert not frame.read(), f"bytes follow the reply to {sent.api}"
        return reply

    def close(self) -> None:
        self.socket.close()

    def read(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (more := self.socket.recv(count - len(data))):
                raise ConnectionError("the server closed the connection")
            data += more
        return data
