"""A record passes through `consume`, `produce`, SQL and the console, and stays what it was."""

import json
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest
from confluent_kafka import Producer
from harness.browser import Browser, expect
from harness.lab import Lab
from harness.user import EVERYTHING, User
from harness.waiting import PATIENCE_SECONDS, until

MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("console", "registry", "sql"))


def record(name: str, **fields: object) -> object:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": of} for field, of in fields.items()]}


def framed(schema_id: int, payload: bytes) -> bytes:
    return schema_id.to_bytes(5, "big") + payload


def test_input_with_two_readings_is_refused(user: User) -> None:
    schema_id = user.register("pay", record("Pay", amount=MONEY))
    for typed, refusal in [
        ('{"amount":"19.90"}', "the number 19.90 or as the bytes of 2114127281.12"),
        ('{"amount":1,"amount":2}', "`amount` occurs twice"),
    ]:
        assert refusal in user.run("produce", "pay", *user.registry, stdin=typed, code=1).stderr

    user.run("produce", "pay", *user.registry, stdin='{"amount":19.90}')
    assert user.values("pay") == [framed(schema_id, b"\x04\x07\xc6")]


def test_a_copy_keeps_the_branch_of_a_union(user: User) -> None:
    schema_id = user.register("entries", ["null", record("Deposit", cents="long"), record("Withdrawal", cents="long")])
    typed = '{"Withdrawal":{"cents":5}}\nnull\n'
    user.run("produce", "entries", *user.registry, stdin=typed)

    assert user.run("consume", "entries", *EVERYTHING, *user.registry).stdout == typed
    assert "Withdrawal" in user.sql("PRINT entries FROM BEGINNING LIMIT 1;").stdout
    assert user.sql("SELECT cents FROM entries LIMIT 1;").stdout.lower() == '{"cents":5}\n'
    user.assert_copies_have("entries", [framed(schema_id, b"\x04\x0a"), framed(schema_id, b"\0")])

    foreign = "belongs to entries-value"
    assert foreign in user.get("records?name=entries0")
    assert foreign in user.sql("SELECT * FROM entries0;").stderr


def test_an_unknown_any_hides_no_other_field(user: User) -> None:
    schema = """syntax = "proto3"; import "google/protobuf/any.proto";
        message Envelope { string sender = 1; google.protobuf.Any body = 2; }"""
    value = framed(user.register("mail", schema), b"\0\x0a\x03ann\x12\x08\x0a\x03x/F\x12\x01a")
    user.run("produce", "mail", "--json", stdin=json.dumps({"value": {"hex": value.hex()}}))

    consumed = user.run("consume", "mail", *EVERYTHING, *user.registry)
    assert consumed.stdout == '{"sender":"ann","body":{"@type":"x/F","@bytes":"YQ=="}}\n'
    selected = user.sql("SELECT sender FROM mail;")
    assert selected.stdout.lower() == '{"sender":"ann"}\n'
    user.assert_copies_have("mail", [value])

    printed = user.sql("PRINT mail FROM BEGINNING LIMIT 1;")
    for said in consumed.stderr, selected.stderr, printed.stderr, user.get("records?name=mail"):
        assert "the schema does not define" in said


def test_a_copy_keeps_the_message_that_a_header_names(user: User) -> None:
    schema = 'syntax = "proto3"; message On { int32 n = 1; } message Off { int32 n = 1; }'
    name = framed(user.register("lamps", schema), b"\x02\x02")
    line = {"value": {"hex": "0807"}, "headers": {"__value_schema_id": {"hex": name.hex()}}}
    user.run("produce", "lamps", "--json", stdin=json.dumps(line))

    user.assert_copies_have("lamps", [name + b"\x08\x07"])
    assert user.run("consume", "lamps0", *EVERYTHING, *user.registry).stdout == '{"n":7}\n'


def test_a_message_that_may_be_the_wrong_one_is_warned_of(user: User) -> None:
    schema_id = user.register("doors", 'syntax = "proto3"; message Open { int32 n = 1; bool wide = 2; } message Shut { int32 n = 1; }')

    def said(line: object, *options: str) -> str:
        return user.run("produce", "doors", *user.registry, *options, stdin=f"{json.dumps(line)}\n" * 2).stderr

    assert said({"n": 1}).count("also fits Shut is sent as Open") == 1
    assert "warning" not in said({"wide": True})
    assert "warning" not in said({"n": 1}, "--message=Open")

    copied = {"value": {"n": 1}, "value_schema_id": schema_id}
    assert "warning" not in said(copied, "--json")
    assert "turns Open into Shut" in said(copied, "--json", "--message=Shut")
    assert f"schema 999 is encoded with schema {schema_id}" in said(copied | {"value_schema_id": 999}, "--json")


def test_a_decoded_line_whose_value_was_set_to_null_deletes_its_key(user: User) -> None:
    schema_id = user.register("people", record("Person", city="string"))
    line = json.dumps({"key": "ann", "value": None, "value_schema_id": schema_id})
    user.run("produce", "people", "--json", stdin=line)
    user.run("produce", "people", "--json", *user.registry, stdin=line)
    assert [each["value"] for each in user.cluster.records("people")] == [None, None]


def test_a_string_is_not_encoded_twice(user: User) -> None:
    user.register("names", {"type": "string"})
    user.run("produce", "names", *user.registry, stdin='"ann"')
    undecoded = user.run("consume", "names", *EVERYTHING, "--json").stdout
    assert "not decoded" in user.run("produce", "names", "--json", *user.registry, stdin=undecoded, code=1).stderr


def test_a_struct_rounds_no_integer(user: User) -> None:
    user.register("notes", 'syntax = "proto3"; import "google/protobuf/struct.proto"; message N { google.protobuf.Struct s = 1; }')
    user.run("produce", "notes", *user.registry, stdin=json.dumps({"s": {"kept": [-7, 0.1, 2**63, 10**23]}}))
    refused = user.run("produce", "notes", *user.registry, stdin='{"s":{"id":9007199254740993}}', code=1)
    assert "would round 9007199254740993" in refused.stderr


def test_a_copy_has_no_aborted_records(user: User) -> None:
    user.run("topic", "create", "a")
    producer = Producer({"bootstrap.servers": user.cluster.bootstrap, "transactional.id": "t"})
    producer.init_transactions(PATIENCE_SECONDS)
    for value, finish in ("undone", producer.abort_transaction), ("kept", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("a", value)
        producer.flush()
        finish()
    until("the commit is visible", lambda: user.cluster.records("a"))

    [example] = [line for line in user.run("produce", "--help").stdout.splitlines() if "milena consume a" in line]
    printed = user.run(*example.split("|")[0].split()[1:])
    user.run("produce", "b", "--json", stdin=printed.stdout)
    assert (user.values("b"), printed.stderr) == ([b"kept"], "")
    assert user.get("download?name=a&form=record") == printed.stdout
    assert "aborted" in user.run("consume", "a", *EVERYTHING).stderr
    assert "aborted" in user.run("consume", "a", *EVERYTHING, "--group=all").stderr
    assert "aborted" not in user.run("consume", "a", *EVERYTHING, "--group=careful", "--read-committed").stderr

    producer.begin_transaction()
    producer.produce("a", "open")
    producer.flush()
    assert "an open transaction" in user.get("download?name=a&form=record")
    assert "open transactions" in user.run("consume", "a", "--count=1", "--group=all").stderr
    producer.abort_transaction()


def test_a_search_sees_through_escapes(user: User) -> None:
    escaped = json.dumps({"city": "Zürich 😀"})
    lines = [
        {"value": escaped},
        {"value": '{"city": "Zürich 😀"}'},
        {"value": '{"city": "Bern"}'},
        {"value": json.dumps({"payload": escaped})},
        {"value": "", "key": escaped},
        {"value": "", "headers": {"to": escaped}},
    ]
    user.run("produce", "cities", "--json", stdin="\n".join(map(json.dumps, lines)))

    found = json.loads(user.get(f"records?name=cities&from=oldest&any={quote('Zürich 😀')}"))
    assert [each["offset"] for each in found["records"]] == [0, 1, 3, 4, 5]


def test_sql_keeps_the_unit_of_a_timestamp(user: User) -> None:
    schema_id = user.register("ticks", record("Tick", seen={"type": "long", "logicalType": "timestamp-micros"}))
    user.run("produce", "ticks", *user.registry, stdin='{"seen":1767225600123456}')
    assert user.sql("SELECT seen FROM ticks;").stdout.lower() == '{"seen":1767225600123456}\n'

    user.sql("CREATE STREAM declared (seen TIMESTAMP) WITH (kafka_topic='ticks', value_format='AVRO');")
    assert user.sql("SELECT seen FROM declared;").stdout == '{"SEEN":"2026-01-01T00:00:00.123"}\n'

    user.sql(f"""SET 'auto.offset.reset' = 'earliest';
        CREATE STREAM tocks WITH (kafka_topic='tocks', value_schema_id={schema_id}) AS SELECT seen FROM declared;""")
    until("the query writes", lambda: user.cluster.records("tocks"))
    assert user.run("consume", "tocks", *EVERYTHING, *user.registry).stdout == '{"seen":1767225600123000}\n'


def test_a_field_that_fits_no_column_hides_no_other(user: User) -> None:
    user.register("hashes", 'syntax = "proto3"; message H { uint64 hash = 1; string name = 2; }')
    user.run("produce", "hashes", *user.registry, stdin='{"hash":18446744073709551615,"name":"a"}')

    selected = user.sql("SELECT hash, name FROM hashes;")
    assert selected.stdout.lower() == '{"hash":null,"name":"a"}\n'
    assert "18446744073709551615" in selected.stderr


def test_the_console_shows_all_digits_and_warnings(user: User, browser: Browser) -> None:
    lines = '{"n":12345678901234567890.10,"o":{"id":9007199254740993}}\n{"n":1.50}\n{"n":'
    user.run("produce", "sums", stdin=lines)

    page = browser.open(user.cluster.url("console"))
    page.goto("#/sql")
    page.get_by_role("textbox", name="Statement").fill("SELECT n, o FROM sums;")
    page.get_by_role("button", name="Run", exact=True).click()
    expect(page.locator("td.number")).to_have_text(["12345678901234567890.10", "1.50", "null"])
    expect(page.locator("td.value").first).to_have_text('{"id":9007199254740993}')
    expect(page.get_by_text("offset 2 does not parse")).to_be_visible()

    page.goto("#/topic?name=sums&from=oldest")
    with page.expect_download() as download:
        page.get_by_role("link", name="Download").click()
    assert Path(download.value.path()).read_text() == user.run("consume", "sums", *EVERYTHING, "--json").stdout
