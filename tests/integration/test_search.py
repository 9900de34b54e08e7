"""The console and `milena consume` find the same records, and show them alike."""

import csv
import io
import json
import struct
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

import pytest
from confluent_kafka import Producer
from harness import programs
from harness.browser import Browser, expect
from harness.lab import Lab, run
from harness.user import EVERYTHING, User
from harness.waiting import PATIENCE_SECONDS, until

PROTO = """syntax = "proto3"; // it's a comment
package shop;
message Other { bool flag = 1; }
message Order { int32 id = 1; string item = 2; }
"""


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("console", "registry"))


def step(user: User, topic: str, **parameters: str) -> Any:
    return json.loads(user.get("records?" + urlencode({"name": topic, "from": "oldest", **parameters}, quote_via=quote)))


def search(user: User, topic: str, **parameters: str) -> Any:
    """All steps as one answer. On a slow machine, even a few records take several."""
    steps = [step(user, topic, **parameters)]
    while not steps[-1]["is_done"]:
        steps.append(step(user, topic, **parameters, cursor=steps[-1]["cursor"]))
    return {
        "records": [record for answer in steps for record in answer["records"]],
        "warning": " ".join(answer["warning"] or "" for answer in steps),
    }


def matching(user: User, topic: str, condition: str) -> list[int]:
    printed = user.run("consume", topic, *EVERYTHING, *user.registry, "--where", condition, "-f", r"%o\n").stdout
    offsets = [record["offset"] for record in search(user, topic, where=condition)["records"]]
    assert offsets == [int(line) for line in printed.split()]
    return offsets


def test_a_filter_selects_by_fields(user: User) -> None:
    user.produce(
        "orders",
        {"key": "ann", "value": {"id": 2**63 - 1, "amount": 120.5, "address": {"city": "Zürich"}}, "timestamp": "2020-01-01"},
        {"key": {"hex": "ffffffff"}, "value": {"id": 2**63 - 2, "Amount": "35", "tags": ["gift"]}, "headers": {"by": "web"}},
        {"value": "{not JSON"},
        {"key": "ann", "value": None},
    )
    for condition, offsets in {
        "amount > 30": [0, 1],
        "`amount` > 30": [0],
        f"id = {2**63 - 2}": [1],
        "address->city = 'Zürich' OR ARRAY_CONTAINS(tags, 'gift')": [0, 1],
        "where id IS NULL": [2, 3],
        "rowkey = 'ann' AND ROWVAL IS NULL": [3],
        "ROWKEY = -1 AND ROWHEADERS['by'] = 'web'": [1],
        "ROWTIME < '2020-01-02' OR ROWOFFSET = ROWPARTITION + 2": [0, 2],
    }.items():
        assert matching(user, "orders", condition) == offsets, condition

    assert user.run("consume", "orders", *EVERYTHING, "--where", "id IS NULL", "-n", "1").stdout == "{not JSON\n"
    assert step(user, "orders", where="amuont > id")["unseen_fields"] == ["amuont"]
    assert "no record has the field amuont" in user.run("consume", "orders", *EVERYTHING, "--where", "amuont > 1").stderr
    assert "ADDRESS->CITY" in step(user, "orders", where="address.city = 'x'")["error"]


def test_the_work_of_a_filter_has_a_limit(user: User) -> None:
    user.produce("sizes", {"value": {"n": 10}}, {"value": {"n": 3_000_000}}, {"value": {"n": 10}})
    costly = "LEN(LPAD('', CAST(n AS INT), 'x')) > 0"
    assert matching(user, "sizes", costly) == [0, 2]
    assert "left out; first at offset 1" in search(user, "sizes", where=costly)["warning"]
    assert "at most 8192 bytes" in step(user, "sizes", where="n=" + "1" * 9000)["error"]


@pytest.mark.parametrize(
    ("decoder", "data", "text"),
    [
        ("int", struct.pack(">h", -2), "-2"),
        ("uint", b"\xff" * 8, str(2**64 - 1)),
        ("float", struct.pack(">f", 0.1), "0.1"),
        ("timestamp", struct.pack(">q", 86_400_001), "1970-01-02T00:00:00.001Z"),
        ("uuid", bytes(range(16)), str(uuid.UUID(bytes=bytes(range(16))))),
        ("hex", b"hi", "6869"),
        ("text", b"a\xff", "a\ufffd"),
    ],
)
def test_a_decoder_shows_bytes_and_no_copy_changes_them(user: User, decoder: str, data: bytes, text: str) -> None:
    user.produce(decoder, {"value": {"hex": data.hex()}})
    assert search(user, decoder, value_as=decoder)["records"][0]["value"]["text"] == text
    assert user.run("consume", decoder, *EVERYTHING, "--value-as", decoder).stdout == text + "\n"

    download = f"download?name={decoder}&value_as={decoder}"
    for lines in [user.get(download), user.run("consume", decoder, *EVERYTHING, "--value-as", decoder, "--json").stdout]:
        assert "a chosen decoder" in user.run("produce", decoder, "--json", stdin=lines, code=1).stderr
    user.run("produce", decoder, "--json", stdin=user.get(f"{download}&form=record"))
    assert user.values(decoder) == [data, data]


def test_dates_show_as_dates(user: User) -> None:
    types = {
        "born": {"type": "int", "logicalType": "date"},
        "opens": {"type": "int", "logicalType": "time-millis"},
        "paid": ["null", {"type": "long", "logicalType": "timestamp-micros"}],
    }
    user.register("days", {"type": "record", "name": "Day", "fields": [{"name": name, "type": of} for name, of in types.items()]})
    lines = '{"born":365,"opens":3600000,"paid":-1}\n{"born":2147483647,"opens":-1,"paid":9223372036854775807}\n'
    user.run("produce", "days", *user.registry, stdin=lines)

    shown = [json.loads(record["value"]["text_with_dates"]) for record in search(user, "days")["records"]]
    assert shown[0] == {"born": "1971-01-01", "opens": "01:00:00.000", "paid": "1969-12-31T23:59:59.999999"}
    assert shown[1]["opens"] == -1
    assert matching(user, "days", "born = '1971-01-01' AND paid < '1970-01-01'") == [0]
    assert len(search(user, "days", any="1971-01")["records"]) == 1


def test_aborted_records_are_marked_and_internal_topics_are_decoded(user: User) -> None:
    user.produce("pay", {"value": "plain"})
    producer = Producer({"bootstrap.servers": user.cluster.bootstrap, "transactional.id": "till"})
    producer.init_transactions(PATIENCE_SECONDS)
    for value, end in [("lost", producer.abort_transaction), ("kept", producer.commit_transaction), ("open", producer.flush)]:
        producer.begin_transaction()
        producer.produce("pay", value)
        producer.flush(PATIENCE_SECONDS)
        end(PATIENCE_SECONDS)

    def marks(start: str) -> object:
        return [(record["value"]["text"], record.get("transaction")) for record in search(user, "pay", **{"from": start})["records"]]

    expected = [("plain", None), ("lost", "aborted"), ("kept", None), ("open", "undecided")]
    until("the marks", lambda: marks("oldest") == expected)
    assert marks("newest") == expected[::-1]

    assert "as committed ones" in user.run("produce", "pay2", "--json", stdin=user.get("download?name=pay")).stderr

    rows = list(csv.DictReader(io.StringIO(user.get("download?name=pay&form=csv&from=oldest").removeprefix("\ufeff"))))
    assert [row["value"] for row in rows[:-1]] == ["plain", "kept"]
    assert rows[-1]["topic"].startswith("incomplete: ")

    user.run("group", "reset", "audit", "--topic", "pay", "--to", "1", "--execute")
    assert len(matching(user, "__consumer_offsets", "ROWKEY['group'] = 'audit' AND offset = 1")) == 1
    assert matching(user, "__transaction_state", "ROWKEY->transactional_id = 'till' AND transaction_status = 0") != []
    for lines in [user.get("download?name=__consumer_offsets"), user.run("consume", "__consumer_offsets", *EVERYTHING, *user.registry, "--json").stdout]:
        assert "decoder" not in lines


def test_no_cell_is_a_formula(user: User) -> None:
    formulas = ["=1+1", "+1+1", "-1+1", " @SUM(A1)", "\t=1", '=A1,"x"\n=B1', "-inf"]
    user.produce("cells", *({"key": text, "value": text, "headers": {text: None}} for text in formulas), {"value": "-5"})

    printed = user.run("consume", "cells", *EVERYTHING, "--csv").stdout
    assert user.get("download?name=cells&form=csv&from=oldest") == "\ufeff" + printed
    cells = [[row["key"], row["value"], row["headers"]] for row in csv.DictReader(io.StringIO(printed))]
    assert cells == [["'" + text] * 3 for text in formulas] + [["", "-5", ""]]


def test_the_address_keeps_filter_and_decoders(user: User, browser: Browser, tmp_path: Path) -> None:
    proto = tmp_path / "shop.proto"
    proto.write_text(PROTO)
    user.produce("binary", {"key": {"hex": "0007"}, "value": "\x08\x01\x12\x03ink"}, {"key": "odd", "value": "\x08\x02\x12\x03pen"})
    printed = user.run("consume", "binary", *EVERYTHING, "--proto", str(proto), "--value-as", "protobuf:shop.Order", "--where", "id = 1")
    assert json.loads(printed.stdout) == {"id": 1, "item": "ink"}

    page = browser.open(user.cluster.url("console"))
    page.goto("#/topic?name=binary")
    page.get_by_label("Key as").select_option("int")
    expect(page.get_by_text("Keys that do not fit the decoder int")).to_be_visible()
    page.get_by_label("Value as").select_option("protobuf")
    page.get_by_label("Value message").fill("shop.Order")
    page.get_by_label("Where", exact=True).fill("item = 'ink'")
    page.get_by_label("File", exact=True).set_input_files(proto)
    expect(page.locator("td.main")).to_have_text([printed.stdout])

    other = browser.open(user.cluster.url("console"))
    other.goto(page.url)
    expect(other.locator("td.record-key, td.main")).to_have_text(["7", printed.stdout])
    with other.expect_download() as download:
        other.get_by_role("link", name="CSV").click()
    assert ',7,"{""id"":1,""item"":""ink""}"' in Path(download.value.path()).read_text()


def test_the_habits_of_kcat_and_rpk(user: User) -> None:
    user.run("topic", "create", "habits", "-c", "retention.ms=7200000")
    user.run("produce", "habits", stdin="a\nb\n")
    assert "7200000" in user.run("topic", "settings", "habits").stdout

    assert user.run("-X", "client.id=me", "consume", "habits", "-o", "1", "-e").stdout == "b\n"
    assert "add --from beginning" in user.run("consume", "habits", "-e").stderr
    assert "-X acks has no effect" in user.run("produce", "habits", "-X", "acks=0", code=1).stderr
    assert "security.protocol" in user.run("cluster", "health", "-X", "security.protocol=none", code=1).stderr


def test_an_address_in_a_property_does_not_get_the_current_profile(user: User, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    user.run("profile", "create", "secured", "--tls")
    run([programs.milena(), "profile", "use", "secured"])

    # With the profile's TLS, these would fail.
    for setting in [f"bootstrap.servers={user.cluster.bootstrap}", "security.protocol=PLAINTEXT"]:
        assert user.cluster.bootstrap in run([programs.milena(), "cluster", "brokers", "-X", setting])
