"""Dead letters go back to their topics, and single records are sent again."""

import json
from collections.abc import Iterator

import pytest
from harness.browser import Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab
from harness.user import EVERYTHING, User
from harness.waiting import until


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("console", "registry", "connect"))


def letter(writer: str, topic: str, offset: int, value: str | None, partition: int = 0) -> object:
    origin = {"topic": topic, "partition": partition, "offset": offset}
    return {"value": value, "headers": {f"__{writer}.errors.{name}": text for name, text in origin.items()}}


def findings(user: User, topic: str) -> list[str]:
    return [finding["code"] for finding in json.loads(user.run("explain", "topic", topic, "--json").stdout)["findings"]]


def test_each_record_goes_back_whole_and_once(user: User) -> None:
    headers = [{"key": "trace", "value": {"hex": "ff"}}]
    user.run("topic", "create", "jobs", "-p", "3")
    user.produce("jobs", *({"value": value, "headers": headers, "partition": 2} for value in "abcd"))
    user.run("topic", "delete-records", "jobs", "-p", "2", "--before", "2")
    user.produce(
        "dlq.jobs",
        letter("dlq", "jobs", 0, None, partition=2),
        letter("dlq", "jobs", 1, "b", partition=2),
        letter("dlq", "jobs", 2, None, partition=2),
        letter("dlq", "jobs", 2, None, partition=2),
        letter("streams", "jobs", 3, "d", partition=2),
    )

    preview = user.run("topic", "send-back", "dlq.jobs")
    assert preview.stdout == "would send 3 records to jobs\n"
    for warning in ["their record is gone: 1", "the same record: 1", "deleted keys", "may lack the headers"]:
        assert warning in preview.stderr
    until("the finding", lambda: findings(user, "dlq.jobs") == ["dead-letters-waiting"])

    assert user.run("topic", "send-back", "dlq.jobs", "--execute").stdout == "sent 3 records to jobs\n"
    assert user.run("topic", "send-back", "dlq.jobs", "--execute").stdout == "sent no records\n"
    returned = [(record["partition"], record["value"], record["headers"]) for record in user.cluster.records("jobs")[2:]]
    assert returned == [(2, "b", []), (2, "c", headers), (2, "d", headers)]
    assert findings(user, "dlq.jobs") == []


def test_letters_without_headers_wait_for_a_topic(user: User) -> None:
    # More than one plan holds.
    numbers = [str(number) for number in range(10_050)]
    user.run("produce", "bare-dlq", stdin="\n".join(numbers))
    user.run("topic", "create", "bare")

    for options in [(), ("--to", "mistyped"), ("--to", "bare-dlq")]:
        assert "--to" in user.run("topic", "send-back", "bare-dlq", "--execute", *options, code=1).stderr
    user.run("topic", "send-back", "bare-dlq", "--execute", "--to", "bare")
    assert [value.decode() for value in user.values("bare")] == numbers


@pytest.mark.parametrize("topic", ["deleted", "_schemas", "connect-configs"])
def test_a_letter_for_an_unusable_topic_waits(user: User, topic: str) -> None:
    user.produce(f"dlq.{topic}", letter("connect", topic, 0, "stray"))
    assert user.run("topic", "send-back", f"dlq.{topic}", "--execute", code=1).stdout == "sent no records\n"

    user.produce("strays", {"value": "first"})
    assert user.run("topic", "send-back", f"dlq.{topic}", "--to", "strays").stdout == "would send 1 record to strays\n"


def test_a_refused_letter_keeps_waiting(user: User) -> None:
    user.run("topic", "create", "wide")
    user.run("topic", "create", "tight", "-c", "max.message.bytes=200")
    large = letter("connect", "tight", 0, "x" * 500)
    user.produce("tight-dlq", letter("connect", "wide", 0, "before"), large, letter("connect", "wide", 1, "after"))

    for sent_after in [1, 0]:
        refusal = user.run("topic", "send-back", "tight-dlq", "--execute", code=1).stderr
        assert "offset 1 of tight-dlq-0 was not sent" in refusal
        assert f"sent again: {sent_after};" in refusal
        assert user.values("wide") == [b"before", b"after"]


def test_a_user_who_may_not_store_the_progress_sends_nothing(lab: Lab) -> None:
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster = Cluster(lab, settings={"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true"})
    cluster.milena("acl", "allow", "ANONYMOUS", "--group=milena-dead-letters", "-o", "describe")
    cluster.milena("topic", "create", "jobs")
    cluster.milena("produce", "dlq.jobs", stdin="a\n")

    with pytest.raises(AssertionError, match="which letters were sent"):
        cluster.milena("topic", "send-back", "dlq.jobs", "--execute", "--to=jobs")
    assert cluster.records("jobs") == []


def test_a_record_with_a_schema_is_produced_and_sent_again(user: User, browser: Browser) -> None:
    schema_id = user.register("pay", {"type": "record", "name": "Pay", "fields": [{"name": "cents", "type": "long"}]})
    user.run("topic", "create", "pay", "-p", "5")
    page = browser.open(user.cluster.url("console"))
    page.goto("#/topic?name=pay")

    def preview(value: str, expected: str) -> None:
        page.get_by_label("Value", exact=True).fill(value)
        page.get_by_role("button", name="Preview").click()
        expect(page.locator(".outcome")).to_contain_text(expected)

    # A browser's field would change this key's line end.
    page.get_by_role("button", name="Produce").click()
    page.get_by_label("Key format").select_option("hex")
    page.get_by_label("Key", exact=True).fill("61 0d 0a")
    page.get_by_role("dialog").get_by_label("Partition").fill("4")
    page.get_by_label("Headers").fill("a=1\nb=2")
    preview('{"cents": 1}', "pay has a schema")
    page.get_by_label("Value format").select_option("schema")
    preview('{"euros": 1}', "does not fit")
    preview('{"cents": 1}', f"(schema {schema_id})")
    page.get_by_role("button", name="Apply").click()

    page.get_by_role("button", name="0", exact=True).click()
    page.get_by_role("button", name="Send again").click()
    page.get_by_label("Keep a").uncheck()
    preview('{"cents": 2}', "value, changed")
    page.get_by_role("button", name="Apply").click()
    expect(page.locator("td.main")).to_have_count(2)

    printed = user.run("consume", "pay", *EVERYTHING, "-f", r"%p %k{hex} %v{hex} %h\n").stdout
    assert printed == f"4 610d0a {schema_id:010x}02 a=1,b=2\n4 610d0a {schema_id:010x}04 b=2\n"
