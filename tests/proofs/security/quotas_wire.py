"""A client that logs in with PLAIN, reports throttle times and ignores them."""

import functools
import os
import socket
import struct
import sys
import time


from bench.first_ack import Connection, Reader, compact_string, record_batch, string  # noqa: E402

PRODUCE, FETCH, METADATA, SASL_HANDSHAKE, CREATE_TOPICS, SASL_AUTHENTICATE = 0, 1, 3, 17, 19, 36
THROTTLING_QUOTA_EXCEEDED = 89


def password(user):
    return f"{user}-secret"


@functools.cache
def batch_of(size):
    return record_batch(b"x" * size)


class Refused(Exception):
    """A response has an error code."""


def no_error(code):
    if code:
        raise Refused(f"error {code}")


class Client(Connection):
    def __init__(self, port, user, client_id, source="127.0.0.1"):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60, source_address=(source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.client_id = client_id
        no_error(self.ask(SASL_HANDSHAKE, 1, string("PLAIN")).take("h"))
        message = f"\0{user}\0{password(user)}".encode()
        no_error(self.ask(SASL_AUTHENTICATE, 1, struct.pack(">i", len(message)) + message).take("h"))

    def send(self, key, version, body):
        frame = struct.pack(">hhi", key, version, 1) + string(self.client_id) + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def ask(self, key, version, body):
        self.send(key, version, body)
        return Reader(self.read(struct.unpack(">i", self.read(4))[0])[4:])

    @staticmethod
    def produce_body(topic, size, acks):
        batch = batch_of(size)
        return struct.pack(">hhii", -1, acks, 30_000, 1) + string(topic) + struct.pack(">iii", 1, 0, len(batch)) + batch

    def produce(self, topic, size):
        """Writes one record. Returns the size of the request, and the throttle time."""
        body = self.produce_body(topic, size, 1)
        reader = self.ask(PRODUCE, 7, body)
        reader.take("i")
        reader.string()
        _, _, error, _, _, _, throttle = reader.take("iihqqqi")
        no_error(error)
        return len(body), throttle

    def produce_unanswered(self, topic, size):
        """Writes with acks=0. The request that follows shows when the broker reads on."""
        body = self.produce_body(topic, size, 0)
        self.send(PRODUCE, 7, body)
        return len(body), self.metadata()

    def fill(self, topic, size):
        """Writes one record to a topic that may not have its leader yet."""
        for _ in range(300):
            try:
                return self.produce(topic, size)
            except Refused:
                time.sleep(0.1)
        raise RuntimeError(f"{topic} takes no records")

    def fetch(self, topic, size):
        """Reads the first record. Returns the size of the records, and the throttle time."""
        body = struct.pack(">iiiibiii", -1, 0, 1, size, 0, 0, -1, 1) + string(topic) + struct.pack(">iiqqii", 1, 0, 0, -1, size, 0)
        reader = self.ask(FETCH, 7, body)
        throttle, error, _, topics = reader.take("ihii")
        no_error(error)
        if topics == 0:
            return 0, throttle
        reader.string()
        _, _, error, _, _, _, _, length = reader.take("iihqqqii")
        no_error(error)
        return length, throttle

    def metadata(self):
        """Returns the throttle time."""
        return self.ask(METADATA, 4, struct.pack(">i?", -1, False)).take("i")

    def create_topic(self, name, partitions, version=6):
        """Returns the error code and the throttle time."""
        topic = compact_string(name) + struct.pack(">ih", partitions, 1) + b"\1\1\0"
        reader = self.ask(CREATE_TOPICS, version, b"\0\2" + topic + struct.pack(">i?", 30_000, False) + b"\0")
        reader.tags()
        throttle = reader.take("i")
        reader.uvarint()
        reader.compact_string()
        return reader.take("h"), throttle
