"""A filter finds the same generated records as `milena sql`, in each format."""

import json
import random
from collections.abc import Iterator

import pytest
from harness.lab import Lab
from harness.user import EVERYTHING, User

RECORDS = 60
TEXTS = ["7", "007", "10", "9", "Zürich", "\x1b[31mZürich\x1b[0m", "a\x01b", "", "1267"]
NUMBERS = [0, -1, 7, 4711, 2**53 + 1, 2**63 - 1]
BYTES = [
    *(text.encode() for text in TEXTS),
    *(number.to_bytes(8, "big", signed=True) for number in NUMBERS),
    (4711).to_bytes(4, "big"),
    b"\x12\x67",
    "Zürich, in C\0".encode(),
    b"\x1b[31mERR",
    b"Z\xfcrich",
    b"\0\x07",
    b'{"n": 7',
    b'{"n": 7, "s": "\xff"}',
    b'{"N": 7, "s": "a\x1bb"}',
    b'{"n": 1, "n": 7}',
]

AVRO_FIELDS = {
    "s": "string",
    "n": "long",
    "d": "double",
    "raw": "bytes",
    "tags": {"type": "array", "items": "string"},
    "place": ["null", {"type": "record", "name": "Place", "fields": [{"name": "zip", "type": "string"}]}],
    "seen": {"type": "long", "logicalType": "timestamp-millis"},
}
SCHEMAS = {
    "avro": json.dumps({"type": "record", "name": "R", "fields": [{"name": name, "type": of} for name, of in AVRO_FIELDS.items()]}),
    "protobuf": """syntax = "proto3"; import "google/protobuf/timestamp.proto";
        message R { string s = 1; int64 n = 2; double d = 3; bytes raw = 4; repeated string tags = 5;
        message Place { string zip = 1; } Place place = 6; google.protobuf.Timestamp seen = 7; }""",
    "json": json.dumps({"type": "object", "properties": {"s": {"type": "string"}, "n": {"type": "integer"}, "d": {"type": "number"}}}),
}

OF_BYTES = ["{} = 4711", "{} = 1267", "{} = '7'", "{} < 0", "{} LIKE '%Zürich%'", "{} LIKE '%rich%'", "LEN({}) = 3"]
OF_FIELDS = [
    "s = '7'",
    "s < '9'",
    "s = ''",
    "s > place->zip",
    "s LIKE '%Zürich%'",
    "n = 0",
    "n = 7",
    f"n = {2**53 + 1}",
    "n / 2 BETWEEN 0 AND 3",
    "d + 0.2 > 0.3",
    "d / 2 = 3.5",
    "LEN(`raw`) > 3",
    "ARRAY_CONTAINS(`tags`, '7')",
    "place IS NULL",
    "`seen` > 1000",
    "ROWVAL LIKE '%Zürich%'",
]


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("registry",))


def fields(draw: random.Random, kind: str) -> object:
    second = draw.randrange(4)
    return {
        "s": draw.choice(TEXTS),
        "n": draw.choice(NUMBERS),
        "d": draw.choice([0, 0.1, 7, 1e30]),
        "raw": draw.choice(["", "YWJj", "YWJjZGVm"]),
        "tags": draw.sample(TEXTS, draw.randrange(4)),
        "place": draw.choice([None, {"zip": draw.choice(TEXTS)}]),
        "seen": f"1970-01-01T00:00:0{second}Z" if kind == "protobuf" else 1000 * second,
    }


def filtered(user: User, topic: str, condition: str) -> list[int]:
    printed = user.run("consume", topic, *EVERYTHING, *user.registry, "--where", condition, "-f", r"%o\n").stdout
    return [int(offset) for offset in printed.split()]


def assert_agreement(user: User, topic: str, conditions: list[str]) -> None:
    selected = {}
    for condition in conditions:
        rows = user.run("sql", "--json", *user.registry, f"SELECT ROWOFFSET AS o FROM {topic} WHERE {condition};").stdout
        selected[condition] = [json.loads(row.lower())["o"] for row in rows.splitlines()]
        assert selected[condition], f"no record has {condition}"
    assert {condition: filtered(user, topic, condition) for condition in conditions} == selected


def test_bytes_without_a_schema(user: User) -> None:
    user.produce("blobs", *({"key": {"hex": data.hex()}, "value": {"hex": data.hex()}, "headers": {"h": {"hex": data.hex()}}} for data in BYTES))
    assert_agreement(user, "blobs", [condition.format(column) for condition in OF_BYTES for column in ("ROWKEY", "ROWVAL")])

    for condition in OF_BYTES:
        assert filtered(user, "blobs", condition.format("ROWHEADERS['h']")) == filtered(user, "blobs", condition.format("ROWKEY"))
    assert [BYTES[offset] for offset in filtered(user, "blobs", "ROWHEADERS['h'] = 1267")] == [b"1267"]
    assert len(filtered(user, "blobs", "ROWVAL LIKE '%Zürich%'")) == 3
    assert len(filtered(user, "blobs", "ROWVAL LIKE '%ERR'")) == 1


def test_json_among_other_bytes(user: User) -> None:
    draw = random.Random(1)
    user.produce("mixed", *({"value": fields(draw, "json")} for _ in range(RECORDS)), *({"value": {"hex": data.hex()}} for data in BYTES))
    assert_agreement(user, "mixed", OF_FIELDS)


@pytest.mark.parametrize("kind", SCHEMAS)
def test_records_with_a_schema(user: User, kind: str) -> None:
    draw = random.Random(2)
    topic = f"of_{kind}"
    user.cluster.milena("schema", "register", f"{topic}-value", "-", "--type", kind, stdin=SCHEMAS[kind])
    user.run("produce", topic, *user.registry, stdin="\n".join(json.dumps(fields(draw, kind)) for _ in range(RECORDS)))

    second = "1000" if kind == "json" else "'1970-01-01T00:00:01'"
    assert_agreement(user, topic, [condition.replace("1000", second) for condition in OF_FIELDS])


def test_a_schema_without_fields(user: User) -> None:
    user.register("names", {"type": "string"})
    user.run("produce", "names", *user.registry, stdin="\n".join(map(json.dumps, TEXTS)))
    assert_agreement(user, "names", ["ROWVAL = 'Zürich'", "LEN(ROWVAL) = 3"])
