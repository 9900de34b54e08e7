"""The guards of the console's changes and of its addresses, through its API. tests/proofs/console has the pages."""

import base64
import contextlib
import http.client
import json
import os
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from confluent_kafka import Producer
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port, run
from harness.secured import SecuredCluster, password_of
from harness.waiting import PATIENCE_SECONDS, until

Body = dict[str, Any]

ACL = {
    "principal": "User:bo",
    "permission": "Allow",
    "operation": "Read",
    "resource_type": "Topic",
    "name": "kept",
    "pattern_type": "Literal",
    "host": "*",
}

# The changes that can hand out rights or passwords.
ADMINISTRATION: dict[str, Body] = {
    "add-acls": {"acls": [{**ACL, "operation": "Write"}]},
    "remove-acl": ACL,
    "set-user": {"name": "bo", "password": "secret"},
    "delete-user": {"name": "ann"},
    "set-quota": {"entity": {"user": "bo"}, "quota": "producer_byte_rate", "limit": 1024},
    "create-connector": {"name": "other", "settings": {"connector.class": "FileStreamSink", "topics": "kept"}},
    "alter-connector": {"name": "archive", "settings": {"tasks.max": "2"}},
    "delete-connector": {"name": "archive"},
}
REPAIRS: dict[str, Body] = {
    "skip-record": {"name": "kept", "topic": "kept", "partition": 0, "offset": 0},
    "delete-records": {"name": "kept", "before": "end"},
    "delete-topic": {"name": "kept"},
    "delete-group": {"name": "kept"},
    "pause-connector": {"name": "archive"},
    "register-schema": {"name": "kept-value", "source": {"schema": '"int"'}},
}


@dataclass
class Answer:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self) -> Any:
        assert self.status == 200, self.text
        return json.loads(self.text)


@dataclass
class Api:
    address: str
    user: str | None = None
    prefix: str = ""

    def send(self, path: str, body: Body | None = None, **headers: str) -> Answer:
        headers["Content-Type"] = "application/json"
        if self.user:
            headers["Authorization"] = "Basic " + base64.b64encode(f"{self.user}:{password_of(self.user)}".encode()).decode()
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=PATIENCE_SECONDS)) as connection:
            connection.request("POST" if body else "GET", self.prefix + path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            return Answer(response.status, response.headers, response.read().decode())

    def get(self, route: str) -> Answer:
        return self.send(f"/api/{route}")

    def preview(self, kind: str, body: Body) -> Answer:
        return self.send(f"/api/changes/{kind}", body)

    def apply(self, kind: str, body: Body) -> Answer:
        return self.send(f"/api/changes/{kind}?apply=true", body)

    def previewed(self, kind: str, body: Body) -> Body:
        """The request that a page applies."""
        return {**body, **self.preview(kind, body).json()["pinned"]}


@pytest.fixture(scope="module")
def secured() -> Iterator[SecuredCluster]:
    with Lab() as lab:
        settings = {"milena.http.users": f"listed:{password_of('listed')}"}
        cluster = SecuredCluster(lab, services=("console", "registry", "connect"), settings=settings)
        until("the users can log in", lambda: console(cluster, "ann").get("session").status == 200)
        for route in ("subjects", "connectors"):
            until_answered(cluster, route)
        create_topic(cluster, "quiet")
        yield cluster


def console(cluster: Cluster, user: str = "admin") -> Api:
    return Api(cluster.addresses["console"], user)


def until_answered(cluster: Cluster, route: str) -> None:
    until(f"the console has {route}", lambda: console(cluster).get(route).status == 200)


def create_topic(cluster: Cluster, name: str, *options: str) -> None:
    cluster.milena("topic", "create", name, *options)
    until_answered(cluster, f"topic?name={name}")


def add_topic_and_group(cluster: Cluster, name: str) -> None:
    create_topic(cluster, name)
    cluster.milena("produce", name, stdin="a\nb\n")
    cluster.milena("group", "reset", name, "--topic", name, "--to", "earliest", "--execute")


def add_sink(cluster: Cluster, name: str, **more: str) -> Body:
    settings = {"connector.class": "FileStreamSink", "topics": "quiet", "file": str(cluster.lab.folder / name), **more}
    report: Body = console(cluster).apply("create-connector", {"name": name, "settings": settings}).json()
    until_answered(cluster, f"connector?name={name}")
    return report


def test_each_change_needs_the_rights_of_its_user(secured: SecuredCluster) -> None:
    add_topic_and_group(secured, "kept")
    add_sink(secured, "archive")
    secured.milena("acl", "allow", "bo", "--topic", "kept", "-o", "read")
    secured.milena("acl", "allow", "ann", "--topic", "kept", "--group", "kept", "-o", "describe")
    admin, ann, listed = (console(secured, user) for user in ("admin", "ann", "listed"))
    until("the ACLs hold", lambda: ann.get("group?name=kept").status == 200)

    for route in ("problems", "acls", "users", "quotas", "verdict?principal=bo&resource_type=Cluster&operation=Alter"):
        assert (admin.get(route).status, ann.get(route).status) == (200, 403), route

    for kind, body in {**ADMINISTRATION, **REPAIRS}.items():
        if kind == "create-connector":
            body["settings"]["file"] = str(secured.lab.folder / "other")
        request = admin.previewed(kind, body)
        assert ann.apply(kind, request).status == 403, kind
        # This user acts with the console's own login. A repeated preview also shows that nothing has changed.
        assert listed.preview(kind, body).status == (403 if kind in ADMINISTRATION else 200), kind
        assert admin.previewed(kind, body) == request

    secured.milena("acl", "allow", "ann", "--topic", "kept", "--group", "kept", "-o", "delete")
    kinds = ("delete-group", "delete-topic")
    until("the ACLs hold", lambda: all(ann.preview(kind, REPAIRS[kind]).status == 200 for kind in kinds))
    for kind in kinds:
        ann.apply(kind, ann.previewed(kind, REPAIRS[kind])).json()
    assert admin.get("group?name=kept").status == 404
    until("the topic is gone", lambda: admin.get("topic?name=kept").status == 404)


def test_a_change_spares_what_its_preview_has_not_shown(secured: SecuredCluster) -> None:
    admin = console(secured)
    add_topic_and_group(secured, "growing")
    records = admin.previewed("delete-records", {"name": "growing", "before": "end"})
    topic = admin.previewed("delete-topic", {"name": "growing"})
    assert "group growing reads the topic, with a lag of 2" in admin.preview("delete-topic", topic).text
    reset = admin.previewed("reset-group", {"name": "growing", "to": "end"})

    secured.milena("produce", "growing", stdin="later\n")
    admin.apply("reset-group", reset).json()
    assert admin.get("group?name=growing").json()["lag"] == 1
    admin.apply("delete-records", records).json()
    assert [record["value"] for record in secured.records("growing")] == ["later"]

    secured.milena("topic", "delete", "growing")
    until("the topic is gone", lambda: admin.get("topic?name=growing").status == 404)
    create_topic(secured, "growing")
    secured.milena("produce", "growing", stdin="a\nb\n")
    assert admin.apply("delete-records", records).status == 409
    assert admin.apply("delete-topic", topic).status == 409
    assert admin.apply("delete-topic", {"name": "growing"}).status == 409
    assert len(secured.records("growing")) == 2


def test_records_go_back_with_the_rights_of_the_user_and_as_previewed(secured: SecuredCluster) -> None:
    def reject(offset: int) -> None:
        headers = {"__dlq.errors.topic": "work", "__dlq.errors.partition": 0, "__dlq.errors.offset": offset}
        secured.milena("produce", "dlq.work", "--json", stdin=json.dumps({"value": None, "headers": headers}))

    secured.milena("produce", "work", stdin="a\nb\n")
    reject(0)
    ann = console(secured, "ann")
    request = console(secured).previewed("send-back", {"name": "dlq.work"})
    copy = {"name": "work", "copy_of": {"name": "work", "partition": 0, "offset": 0}}

    def grant_when_missed(operation: str, kind: str, name: str) -> None:
        need = f"{operation} on {kind} {name}"
        until(need, lambda: need in ann.apply("send-back", request).text.replace('\\"', ""))
        assert ann.apply("produce", copy).status == 403
        secured.milena("acl", "allow", "ann", f"--{kind}", name, "-o", operation)

    grant_when_missed("Read", "topic", "dlq.work")
    grant_when_missed("Read", "group", "milena-dead-letters")
    grant_when_missed("Write", "topic", "work")
    grant_when_missed("Read", "topic", "work")
    until("the ACLs hold", lambda: ann.preview("produce", copy).status == 200)

    assert "The value is null" in ann.preview("produce", {**copy, "value": None}).text
    assert "no copy" in ann.preview("produce", {**copy, "copy_of": {"name": "dlq.work", "partition": 0, "offset": 0}}).text

    reject(1)
    assert [ann.apply("send-back", request).status for _ in range(2)] == [200, 409]
    assert [record["value"] for record in secured.records("work")] == ["a", "b", "a"]
    assert console(secured, "listed").preview("produce", {"name": "connect-configs", "value": "{}"}).status == 403


def test_bad_input_is_refused_with_its_reason(secured: SecuredCluster) -> None:
    create_topic(secured, "wide", "--partitions", "2")
    create_topic(secured, "guarded", "--set", "milena.deletion.protection=true")
    cases: list[tuple[str, Body, str]] = [
        ("delete-topic", {"name": "guarded"}, "protected"),
        ("delete-topic", {"name": "connect-configs"}, "internal"),
        ("delete-records", {"name": "wide", "before": "offset:1"}, "choose one"),
        ("delete-records", {"name": "wide", "partition": 0, "before": "offset:1"}, "past the end"),
        ("delete-records", {"name": "wide", "partition": 2, "before": "end"}, "no such partition"),
        ("add-acls", {"acls": [{**ACL, "name": "orders*"}]}, "stands only alone"),
        ("add-acls", {"acls": [{**ACL, "resource_type": "Cluster"}]}, "no operation Read"),
        ("remove-acl", {**ACL, "operation": "Any"}, "No ACL can have"),
        ("set-user", {"name": "ann", "password": "other"}, "exists already"),
        ("set-quota", {"entity": {"user": "bo"}, "quota": "producer_byte_rate", "limit": -1}, "INVALID_REQUEST"),
        ("create-connector", {"name": "lost", "settings": {"connector.class": "FileStreamSink"}}, "topics"),
        ("register-schema", {"name": "wide-value", "source": {"schema": '"integer"'}}, "integer"),
    ]
    for kind, body, reason in cases:
        answer = console(secured).preview(kind, body)
        assert 400 <= answer.status < 500 and reason in answer.text, (kind, answer.text)


def test_a_skip_passes_one_record_even_after_a_marker_or_if_it_is_repeated(secured: SecuredCluster) -> None:
    admin = console(secured)
    create_topic(secured, "paid")
    producer = Producer({"bootstrap.servers": secured.bootstrap, "transactional.id": "payer"})
    producer.init_transactions()
    for value in ("read", "poison", "unread"):
        producer.begin_transaction()
        producer.produce("paid", value)
        producer.commit_transaction()
    secured.milena("group", "reset", "paid", "--topic", "paid", "--to", "earliest", "--execute")
    admin.apply("reset-group", {"name": "paid", "topic": "paid", "partition": 0, "to": "offset:1"}).json()

    skip = admin.previewed("skip-record", {"name": "paid", "topic": "paid", "partition": 0, "offset": 1})
    assert [admin.apply("skip-record", skip).status for _ in range(2)] == [200, 409]
    assert admin.get("group?name=paid").json()["partitions"]["items"][0]["committed"] == 3

    secured.milena("produce", "other", stdin="poison\n")
    admin.apply("skip-record", {"name": "paid", "topic": "other", "partition": 0, "offset": 0}).json()
    admin.apply("delete-group", {"name": "paid", "topic": "paid"}).json()
    assert admin.get("group?name=paid").json()["topics"] == ["other"]


def test_a_connector_keeps_the_password_that_no_answer_shows(secured: SecuredCluster) -> None:
    admin = console(secured)
    created = add_sink(secured, "vault", password="hunter2")
    altered = admin.apply("alter-connector", {"name": "vault", "settings": {"tasks.max": "2"}}).json()
    replaced = admin.preview("alter-connector", {"name": "vault", "settings": {"password": "hunter3"}}).json()
    assert "hunter" not in str([created, altered, replaced])

    worker = Api(secured.addresses["connect"], "admin")
    until("the change is stored", lambda: worker.send("/connectors/vault/config").json().get("tasks.max") == "2")
    assert worker.send("/connectors/vault/config").json()["password"] == "hunter2"

    for settings, reason in (
        ({"connection.host": "127.0.0.1"}, "give password again"),
        ({"topics": "quiet, connect-configs"}, "passwords of connectors"),
        ({"topics": None, "topics.regex": ".*"}, "passwords of connectors"),
    ):
        assert reason in admin.preview("alter-connector", {"name": "vault", "settings": settings}).text


def test_the_problems_name_only_what_the_user_may_describe(secured: SecuredCluster) -> None:
    secured.milena("user", "create", "ops", stdin=password_of("ops"))
    for name in ("shown", "hidden-topic", "hidden-group"):
        add_topic_and_group(secured, name)
        secured.milena("topic", "delete-records", name, "--before", "end")
    create_topic(secured, "__milena_backups")
    secured.milena("produce", "__milena_backups", stdin='{"url": "file:///hidden-store"}\n')
    resources = ["--cluster", "--topic=shown", "--group=shown", "--topic=hidden-group", "--group=hidden-topic"]
    secured.milena("acl", "allow", "ops", *resources, "-o", "describe")

    def problems(user: str) -> str:
        return console(secured, user).get("problems").text

    until("the administrator sees all", lambda: all(name in problems("admin") for name in ("hidden-topic-0", "hidden-group-0", "hidden-store")))
    seen = until("the operator sees one", lambda: text if "shown-0" in (text := problems("ops")) else None)
    assert "hidden-" not in seen and "the backups: the user lacks a permission" in seen
    assert [console(secured, user).get("backups").json()["total"] for user in ("admin", "ops")] == [1, 0]

    explained = secured.milena("acl", "explain", "ops", "admin", "--topic=shown", "-o", "describe")
    assert "an ACL allows it" in explained and "super user" in explained


def test_each_cluster_below_a_base_path_has_its_own_login(secured: SecuredCluster, lab: Lab) -> None:
    environment = {**os.environ, "XDG_CONFIG_HOME": str(lab.folder)}
    for name, settings in {"open": {"bootstrap.servers": Cluster(lab).bootstrap}, "prod": secured.login("admin")}.items():
        run([programs.milena(), "profile", "create", name, "--command-config", lab.properties(name, settings)], env=environment)

    address = f"127.0.0.1:{free_port()}"
    command = [programs.milena(), "console", "--listen", address, "--cluster=open,prod", "--allow-changes"]
    for mistake in ("--read-only=prd", "--set=milena.console.base.path=/a/../b", "--cluster=open", f"--bootstrap={secured.bootstrap}"):
        assert "console at" not in run([*command, mistake], check=False, env=environment)
    options = ["--read-only=prod", "--set=milena.console.base.path=/ops/kafka/"]
    Process(lab, "console", [*command, *options], env=environment).until_printed("console at")

    site = Api(address)
    assert site.send("/").headers["Location"] == "ops/kafka/clusters/open/"
    assert site.send("/ops/kafka/clusters/prod").headers["Location"] == "prod/"
    for path in ("/api/topics", "/ops/kafka/clusters/production/", "/ops/kafka/clusters/open/../prod/api/topics"):
        assert site.send(path).status == 404, path
    assert site.send("/ops/kafka/clusters/prod/api/topics").headers["WWW-Authenticate"] == 'Basic realm="prod"'
    assert (site.send("/metrics").status, Api(address, "admin").send("/metrics").status) == (403, 200)

    unprotected = Api(address, None, "/ops/kafka/clusters/open")
    prod = Api(address, "admin", "/ops/kafka/clusters/prod")
    assert unprotected.send("/api/topics", Host="other.test").status == 403
    unprotected.apply("create-topic", {"name": "only-here"}).json()
    assert prod.get("topic?name=only-here").status == 404
    for kind, body in {**ADMINISTRATION, **REPAIRS, "send-back": {"name": "kept"}}.items():
        assert "read-only" in prod.apply(kind, body).text, kind
