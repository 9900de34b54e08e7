"""Kafka's encoding, and a connection. No stock client makes 100,000 producers or groups fast enough."""

import itertools
import socket
import struct
import time
from collections.abc import Iterable
from typing import NamedTuple

from harness.waiting import PATIENCE_SECONDS, until

REQUESTS_IN_FLIGHT = 200


class Refused(Exception):
    """The node answered with an error code."""


def pack(layout: str, *values: int) -> bytes:
    return struct.pack(">" + layout, *values)


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def text(value: str | None) -> bytes:
    return pack("h", -1) if value is None else pack("h", len(value)) + value.encode()


def compact(value: str) -> bytes:
    return varint(len(value) + 1) + value.encode()


def blob(value: bytes) -> bytes:
    return pack("i", len(value)) + value


def array(items: Iterable[bytes]) -> bytes:
    listed = list(items)
    return pack("i", len(listed)) + b"".join(listed)


def crc_of_byte(value: int) -> int:
    for _ in range(8):
        value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return value


CRC_TABLE = [crc_of_byte(value) for value in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def record_batch(value: bytes) -> bytes:
    """A batch of one record without key, headers and producer id."""
    record = b"\0\0\0\1" + varint(2 * len(value)) + value + b"\0"
    now = int(time.time() * 1000)
    checked = pack("hiqqqhi", 0, 0, now, now, -1, -1, -1) + array([varint(2 * len(record)) + record])
    return pack("q", 0) + blob(pack("ibI", -1, 2, crc32c(checked)) + checked)


class Reply:
    def __init__(self, data: bytes) -> None:
        self.data = data
        self.position = 0

    def take(self, count: int) -> bytes:
        self.position += count
        return self.data[self.position - count : self.position]

    def numbers(self, layout: str) -> tuple[int, ...]:
        return struct.unpack(">" + layout, self.take(struct.calcsize(">" + layout)))

    def number(self, layout: str) -> int:
        """Reads the numbers of `layout`, and returns the last."""
        return self.numbers(layout)[-1]

    def text(self) -> str:
        return self.take(max(self.number("h"), 0)).decode()


class Request(NamedTuple):
    key: int
    version: int
    body: bytes
    error_at: int  # the position of the reply's first error code


class Link:
    """A connection. Replies are returned positioned after their first error code."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def send(self, *requests: Request) -> None:
        frames = (blob(pack("hhi", each.key, each.version, 0) + text("growth") + each.body) for each in requests)
        self.socket.sendall(b"".join(frames))

    def read(self) -> Reply:
        size = self.reader.read(4)
        if len(size) < 4:
            raise ConnectionError("the node closed the connection")
        return Reply(self.reader.read(int.from_bytes(size, "big"))[4:])

    def receive(self, request: Request) -> Reply:
        reply = self.read()
        reply.take(request.error_at)
        if code := reply.number("h"):
            raise Refused(f"error {code} for API {request.key}")
        return reply

    def call(self, request: Request) -> Reply:
        self.send(request)
        return self.receive(request)

    def call_all(self, requests: Iterable[Request]) -> list[Reply]:
        replies: list[Reply] = []
        rest = iter(requests)
        while window := list(itertools.islice(rest, REQUESTS_IN_FLIGHT)):
            self.send(*window)
            replies += [self.receive(request) for request in window]
        return replies

    def insist(self, request: Request) -> Reply:
        """Repeats a refused request, as clients do."""

        def attempt() -> Reply | None:
            try:
                return self.call(request)
            except Refused:
                return None

        return until(f"API {request.key} succeeds", attempt)
