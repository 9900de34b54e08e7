"""Messages and record batches, to bytes and back."""

import time
from io import BytesIO
from struct import Struct
from typing import Any
from uuid import UUID

from .schema import Field, Message

NUMBERS = {
    "bool": Struct(">?"),
    "int8": Struct(">b"),
    "int16": Struct(">h"),
    "uint16": Struct(">H"),
    "int32": Struct(">i"),
    "int64": Struct(">q"),
    "float64": Struct(">d"),
}
# The type of the length, before flexible versions.
LENGTHS = {"string": "int16", "bytes": "int32", "records": "int32"}
NULL_STRUCT = b"\xff"

# The three parts of a batch's header: up to its length, up to its checksum, and the rest.
BATCH_FRAME = Struct(">qi")
BATCH_UNCHECKED = Struct(">ibI")
BATCH_CHECKED = Struct(">hiqqqhii")
COMPRESSED = 0x07
TRANSACTIONAL = 0x10
CONTROL = 0x20
MARKER_TYPE_AT = 8


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def write(field: Field, value: Any) -> bytes:
    """Fields that the version lacks are left out, so that one message serves for all versions."""
    if value is None and not field.is_nullable:
        value = field.default

    if field.is_array:
        return _write_length(field, value, "int32") + b"".join(_write_one(field, item) for item in value or [])
    if field.fields and field.is_nullable:
        return NULL_STRUCT if value is None else b"\1" + _write_one(field, value)
    return _write_one(field, value)


def _write_one(field: Field, value: Any) -> bytes:
    if field.kind in NUMBERS:
        return NUMBERS[field.kind].pack(value)
    if field.kind == "uuid":
        return bytes(value.bytes)
    if field.kind in LENGTHS:
        data = value.encode() if isinstance(value, str) else value
        return _write_length(field, data, LENGTHS[field.kind]) + (data or b"")

    body = b"".join(write(inner, value.get(inner.name, inner.default)) for inner in field.fields if inner.tag is None)
    if not field.is_flexible:
        return body

    tagged = {inner.tag: write(inner, value[inner.name]) for inner in field.fields if inner.tag is not None and inner.name in value}
    return body + varint(len(tagged)) + b"".join(varint(tag) + varint(len(data)) + data for tag, data in sorted(tagged.items()))


def _write_length(field: Field, value: Any, kind: str) -> bytes:
    length = -1 if value is None else len(value)
    return varint(length + 1) if field.is_flexible else NUMBERS[kind].pack(length)


def read(field: Field, source: BytesIO) -> Any:
    if field.is_array:
        length = _read_length(field, source, "int32")
        return None if length < 0 else [_read_one(field, source) for _ in range(length)]
    if field.fields and field.is_nullable and source.read(1) == NULL_STRUCT:
        return None
    return _read_one(field, source)


def _read_one(field: Field, source: BytesIO) -> Any:
    if field.kind in NUMBERS:
        return _unpack(NUMBERS[field.kind], source)[0]
    if field.kind == "uuid":
        return UUID(bytes=source.read(16))
    if field.kind in LENGTHS:
        length = _read_length(field, source, LENGTHS[field.kind])
        if length < 0:
            return None
        data = source.read(length)
        if field.kind == "records":
            return read_batches(data)
        return data.decode() if field.kind == "string" else data

    message = {inner.name: read(inner, source) if inner.tag is None else inner.default for inner in field.fields}
    for _ in range(_read_varint(source) if field.is_flexible else 0):
        tag = _read_varint(source)
        content = BytesIO(source.read(_read_varint(source)))
        message |= {inner.name: read(inner, content) for inner in field.fields if inner.tag == tag}
    return message


def _read_length(field: Field, source: BytesIO, kind: str) -> int:
    return _read_varint(source) - 1 if field.is_flexible else int(_unpack(NUMBERS[kind], source)[0])


def _read_varint(source: BytesIO) -> int:
    [byte] = source.read(1)
    return byte if byte < 128 else byte - 128 + (_read_varint(source) << 7)


def _unpack(numbers: Struct, source: BytesIO) -> tuple[Any, ...]:
    return numbers.unpack(source.read(numbers.size))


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


def batch(times: list[int], producer: int = -1, epoch: int = -1, sequence: int = -1, flags: int = 0, value: bytes | None = None) -> bytes:
    """A batch with one record for each timestamp. With a `value`, they have no key."""
    key_and_value = b"\2k\2v" if value is None else _signed(-1) + _signed(len(value)) + value
    checked = BATCH_CHECKED.pack(flags, len(times) - 1, times[0], max(times), producer, epoch, sequence, len(times))
    for index, timestamp in enumerate(times):
        # No attributes, and no headers.
        record = b"\0" + _signed(timestamp - times[0]) + _signed(index) + key_and_value + b"\0"
        checked += _signed(len(record)) + record

    content = BATCH_UNCHECKED.pack(-1, 2, crc32c(checked)) + checked
    return BATCH_FRAME.pack(0, len(content)) + content


def record_batch(value: bytes) -> bytes:
    """A batch of one new record."""
    return batch([int(time.time() * 1000)], value=value)


def _signed(number: int) -> bytes:
    return varint((number << 1) ^ (number >> 63))


def read_batches(data: bytes) -> list[Message]:
    """The whole batches. Kafka may send the beginning of one more."""
    batches = []
    source = BytesIO(data)
    while source.tell() + BATCH_FRAME.size <= len(data):
        offset, length = _unpack(BATCH_FRAME, source)
        end = source.tell() + length
        if end > len(data):
            break

        leader_epoch, _, _ = _unpack(BATCH_UNCHECKED, source)
        flags, _, _, newest, producer, epoch, sequence, count = _unpack(BATCH_CHECKED, source)
        records = source.read(end - source.tell())
        if flags & CONTROL:
            content = "commit" if records[MARKER_TYPE_AT] else "abort"
        else:
            content = "compressed" if flags & COMPRESSED else records.hex()

        batches.append(
            {
                "FirstOffset": offset,
                "Count": count,
                "Flags": flags,
                "Timestamp": newest,
                "LeaderEpoch": leader_epoch,
                "ProducerId": producer,
                "ProducerEpoch": epoch,
                "Sequence": sequence,
                "Content": content,
            }
        )
    return batches
