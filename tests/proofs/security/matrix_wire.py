"""A client for raw requests of every API and version, encoded by the definitions in Apache Kafka's kafka-clients jar.

Messages are dictionaries with the field names of the definitions. Missing fields get their defaults, and fields that a
version does not have are left out.
"""

import functools
import glob
import io
import json
import re
import socket
import struct
import zipfile

from harness import programs

from proofs.growth.wire import crc32c, text, varint

NUMBERS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "int64": "q", "float64": "d"}
NO_ID = bytes(16)


@functools.cache
def jar():
    return zipfile.ZipFile(glob.glob(f"{programs.kafka_jars()}/kafka-clients-*[0-9].jar")[0])


@functools.cache
def definition(api, kind):
    text = jar().read(f"common/message/{api}{kind}.json").decode()
    return json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.M))


@functools.cache
def has(versions, version):
    """Whether a range such as `3+`, `0-2` or `none` includes the version."""
    if versions == "none":
        return False
    first, _, last = versions.rstrip("+").partition("-")
    return int(first) <= version and (versions.endswith("+") or version <= int(last or first))


def read_varint(source):
    byte = source.read(1)[0]
    return byte if byte < 128 else byte & 127 | read_varint(source) << 7


class Codec:
    def __init__(self, api, kind, version):
        self.top, self.version = definition(api, kind), version
        self.is_flexible = has(self.top["flexibleVersions"], version)
        self.common = {one["name"]: one["fields"] for one in self.top.get("commonStructs", [])}

    def split(self, fields):
        """The fields of this version: those without a tag, and the others by tag."""
        fields = [field for field in fields if has(field["versions"], self.version)]
        return [field for field in fields if "tag" not in field], {int(field["tag"]): field for field in fields if "tag" in field}

    def is_nullable(self, field):
        return has(field.get("nullableVersions", "none"), self.version)

    def default(self, field):
        kind, text = field["type"], str(field.get("default", ""))
        if kind in NUMBERS:
            return text == "true" if kind == "bool" else int(text or "0", 0)
        if text == "null":
            return None if self.is_nullable(field) else ""
        return [] if kind.startswith("[]") else {"string": text, "bytes": b"", "records": b"", "uuid": NO_ID}.get(kind, {})

    def encode(self, message, fields=None):
        plain, tagged = self.split(fields or self.top["fields"])
        data = b"".join(self.encode_value(field, field["type"], message[field["name"]] if field["name"] in message else self.default(field)) for field in plain)
        if not self.is_flexible:
            return data
        tags = {tag: self.encode_value(field, field["type"], message[field["name"]]) for tag, field in sorted(tagged.items()) if field["name"] in message}
        return data + varint(len(tags)) + b"".join(varint(tag) + varint(len(value)) + value for tag, value in tags.items())

    def encode_value(self, field, kind, value):
        if kind in NUMBERS:
            return struct.pack(">" + NUMBERS[kind], value)
        if kind == "uuid":
            return value
        if kind in ("string", "bytes", "records") or kind.startswith("[]"):
            value = value.encode() if isinstance(value, str) else value
            size = -1 if value is None else len(value)
            prefix = varint(size + 1) if self.is_flexible else struct.pack(">h" if kind == "string" else ">i", size)
            return prefix + (b"".join(self.encode_value(field, kind[2:], one) for one in value or []) if kind.startswith("[]") else value or b"")
        presence = b"" if kind != field["type"] or not self.is_nullable(field) else b"\xff" if value is None else b"\x01"
        return presence + (b"" if value is None else self.encode(value, field.get("fields") or self.common[kind]))

    def decode(self, source, fields=None):
        plain, tagged = self.split(fields or self.top["fields"])
        message = {field["name"]: self.decode_value(field, field["type"], source) for field in plain}
        for _ in range(read_varint(source) if self.is_flexible else 0):
            tag, value = read_varint(source), io.BytesIO(source.read(read_varint(source)))
            if tag in tagged:
                message[tagged[tag]["name"]] = self.decode_value(tagged[tag], tagged[tag]["type"], value)
        return message

    def decode_value(self, field, kind, source):
        def number(code):
            return struct.unpack(">" + code, source.read(struct.calcsize(">" + code)))[0]

        if kind in NUMBERS:
            return number(NUMBERS[kind])
        if kind == "uuid":
            return source.read(16)
        if kind in ("string", "bytes", "records") or kind.startswith("[]"):
            size = read_varint(source) - 1 if self.is_flexible else number("h" if kind == "string" else "i")
            if size < 0:
                return None
            if kind.startswith("[]"):
                return [self.decode_value(field, kind[2:], source) for _ in range(size)]
            return source.read(size).decode() if kind == "string" else source.read(size)
        if kind == field["type"] and self.is_nullable(field) and number("b") < 0:
            return None
        return self.decode(source, field.get("fields") or self.common[kind])


class Client:
    """One user's connection, with SASL/PLAIN. The password is the name. It connects again after it was closed."""

    def __init__(self, port, user, client_id="matrix", source="127.0.0.1"):
        self.client_id, self.source = client_id, source
        self.port, self.user, self.socket = port, user, None

    def log_in(self):
        self.socket = socket.create_connection(("127.0.0.1", self.port), timeout=120, source_address=(self.source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.ask("SaslHandshake", 1, Mechanism="PLAIN")
        login = self.ask("SaslAuthenticate", 2, AuthBytes=f"\0{self.user}\0{self.user}".encode())
        assert login["ErrorCode"] == 0, login

    def send(self, api, version, **message):
        if self.socket is None:
            self.log_in()
        codec = Codec(api, "Request", version)
        frame = struct.pack(">hhi", codec.top["apiKey"], version, 1) + text(self.client_id) + bytes(codec.is_flexible) + codec.encode(message)
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        return len(frame)

    def receive(self, api, version):
        """The response, or `{"Closed": True}`."""
        size = self.read(4)
        if not size:
            self.socket.close()
            self.socket = None
            return {"Closed": True}
        source, codec = io.BytesIO(self.read(struct.unpack(">i", size)[0])), Codec(api, "Response", version)
        source.read(5 if codec.is_flexible and api != "ApiVersions" else 4)
        response = codec.decode(source)
        assert not source.read(), f"bytes after the response to {api} {version}"
        return response

    def read(self, size):
        data = b""
        while len(data) < size and (part := self.socket.recv(size - len(data))):
            data += part
        return data

    def ask(self, api, version, **message):
        self.send(api, version, **message)
        return self.receive(api, version)


@functools.cache
def batch(producer=-1):
    """A batch with one record. With a producer id it is transactional."""
    record = bytes([14, 0, 0, 0, 1, 2, ord("x"), 0])
    epoch = -1 if producer < 0 else 0
    checked = struct.pack(">hiqqqhii", 0 if producer < 0 else 16, 0, -1, -1, producer, epoch, epoch, 1) + record
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
