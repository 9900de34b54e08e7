"""A preview counts its effect, and a cure does what it says."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from confluent_kafka import Producer
from harness import web
from harness.lab import Lab
from harness.user import User
from harness.waiting import PATIENCE_SECONDS, until


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("console", "registry", "connect"))


def preview(user: User, change: str, **body: object) -> Any:
    port = int(user.cluster.addresses["console"].split(":")[1])
    answer = web.send(port, "POST", f"/api/changes/{change}", {"Content-Type": "application/json"}, json.dumps(body).encode())
    return json.loads(answer.body)


def apply(user: User, change: str, **body: object) -> None:
    pinned = until("a preview", lambda: preview(user, change, **body).get("pinned"))
    assert preview(user, f"{change}?apply=true", **(body | pinned))["is_applied"]


def test_skipping_a_poison_record_loses_no_other(user: User) -> None:
    good = [str(number) for number in range(140)]
    user.run("produce", "payments", stdin="\n".join([*good[:137], "POISON", *good[137:]]))
    file = user.cluster.lab.folder / "payments"
    config = {
        "name": "pay",
        "connector.class": "FileStreamSink",
        "topics": "payments",
        "file": file,
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
    }
    user.cluster.milena("connector", "create", str(user.cluster.lab.properties("pay", config)))
    until("the sink fails", lambda: "offset 137 of" in user.get("connector?name=pay"))

    apply(user, "skip-record", name="connect-pay", topic="payments", partition=0, offset=137)
    user.cluster.milena("connector", "restart", "pay")
    until("the sink goes on", lambda: good[-1] in file.read_text())
    assert file.read_text().split() == good


def test_previews_count_records(user: User) -> None:
    user.run("topic", "create", "log", "-c", "retention.ms=-1")
    user.produce("log", *[{"value": "old", "timestamp": 1000}] * 6, *[{"value": "new"}] * 4)
    user.run("group", "reset", "g", "--topic", "log", "--to", "2", "--execute")

    assert "5 records (offsets 2 to 6)" in preview(user, "skip-record", name="g", topic="log", partition=0, offset=7)["summary"]
    assert preview(user, "skip-record", name="g", topic="log", partition=0, offset=2)["warnings"] == []
    assert "Up to 8 records still wait" in str(preview(user, "delete-group", name="g"))
    assert "Up to 6 records are older" in str(preview(user, "alter-topic", name="log", settings={"retention.ms": "86400000"}))
    assert "skips up to 8 records" in user.run("group", "reset", "g", "--topic", "log", "--to", "latest").stderr
    assert "up to 10 records" in user.run("topic", "delete", "log", "--dry-run").stderr
    assert "up to 8 records still wait" in user.run("group", "delete", "g", "--dry-run").stderr

    alter = ("topic", "alter", "log", "--dry-run", "--set")
    assert "up to 6 records are older" in user.run(*alter, "retention.ms=86400000").stderr
    assert "Invalid value" in user.run(*alter, "retention.ms=soon", code=1).stderr
    assert json.loads(user.run("topic", "settings", "log", "--json").stdout)["retention.ms"]["value"] == "-1"


def test_a_dry_run_promises_nothing_that_is_forbidden(user: User) -> None:
    user.run("topic", "create", "kept", "-c", "milena.deletion.protection=true")
    for command in ["delete"], ["delete-records", "--before", "end"]:
        assert "milena.deletion.protection" in user.run("topic", *command, "kept", "--dry-run", code=1).stderr


def test_a_tombstone_finds_a_key_of_librdkafka(user: User) -> None:
    user.run("topic", "create", "customers", "-p", "6", "-c", "cleanup.policy=compact")
    producer = Producer({"bootstrap.servers": user.cluster.bootstrap})
    producer.produce("customers", key="ann", value="tea")
    producer.flush(PATIENCE_SECONDS)
    [first] = user.cluster.records("customers")

    def delete_by_command() -> str:
        return user.run("produce", "customers", "-K:", "-Z", stdin="ann:").stderr

    # On a busy machine, a search may run out of time.
    until("the command warns", lambda: f"--partition {first['partition']}" in delete_by_command())
    for value in "coffee", None:
        apply(user, "produce", name="customers", key="ann", value=value)

    beside_first = [record["value"] for record in user.cluster.records("customers") if record["partition"] == first["partition"]]
    assert beside_first == ["tea", "coffee", None]
    assert "keeps its value" not in delete_by_command()


@pytest.mark.parametrize("prefix", ["kafka_dlt-original-", "kafka_original-", "x-original-", "dead-letter-"])
def test_the_letters_of_frameworks_go_to_their_own_topics(user: User, prefix: str) -> None:
    is_text = prefix == "dead-letter-"
    position = {"partition": "2", "offset": "7"} if is_text else {"partition": {"hex": f"{2:08x}"}, "offset": {"hex": f"{7:016x}"}}
    topics = [f"{prefix}orders", f"{prefix}payments"]
    for topic in topics:
        user.run("topic", "create", topic, "-p", "3")
        headers = {prefix + name: value for name, value in {"topic": topic, **position}.items()}
        user.produce(f"{prefix}DLT", {"value": topic, "headers": headers | {"x-original-host": "a"}}, {"value": None, "headers": headers})

    user.run("topic", "send-back", f"{prefix}DLT", "--to", topics[0], "--execute")
    for topic in topics:
        [record] = user.cluster.records(topic)
        assert (record["partition"], record["value"], record["headers"]) == (2, topic, [{"key": "x-original-host", "value": "a"}])


def test_a_preview_names_the_letters_of_another_topic(user: User) -> None:
    user.run("topic", "create", "orders")
    user.produce("dlq", {"value": "order"}, {"value": "refund", "headers": {"__connect.errors.topic": "refunds"}})

    warning = "of refunds, which cannot take them, go to orders instead: 1"
    assert warning in user.run("topic", "send-back", "dlq", "--to", "orders").stderr
    assert warning in str(preview(user, "send-back", name="dlq", to="orders"))
