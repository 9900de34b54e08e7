"""Writing by HTTP: the REST proxy of a node, with Confluent's client for Node.js and with plain requests."""

import base64
import json
import os
import re
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer
from harness import programs, web
from harness.cluster import CLUSTER_ID, Cluster
from harness.lab import Lab, Process
from harness.secured import SecuredCluster, password_of
from proofs.groups import clients

STOCK_CLIENT = "kafka-rest@0.0.5"
JSON_V2 = "application/vnd.kafka.json.v2+json"
BINARY_V2 = "application/vnd.kafka.binary.v2+json"
ONE_RECORD = '{"records": [{"value": 1}]}'

Answer = dict[str, Any]


def send(cluster: Cluster, method: str, path: str, headers: dict[str, str], body: str = "") -> web.Response:
    port = int(cluster.addresses["rest"].rpartition(":")[2])
    return web.send(port, method, path, headers, body.encode())


def post_v2(cluster: Cluster, path: str, body: str = ONE_RECORD, headers: dict[str, str] | None = None) -> tuple[int, Answer]:
    response = send(cluster, "POST", f"/topics/{path}", {"Content-Type": JSON_V2, **(headers or {})}, body)
    return response.status, json.loads(response.body)


def post_v3(cluster: Cluster, topic: str, *records: object, headers: dict[str, str] | None = None) -> tuple[int, list[Answer]]:
    path = f"/v3/clusters/{CLUSTER_ID}/topics/{topic}/records"
    response = send(cluster, "POST", path, {"Content-Type": "application/json", **(headers or {})}, "".join(map(json.dumps, records)))
    return response.status, [json.loads(line) for line in response.body.splitlines()]


def text(data: str) -> dict[str, str]:
    return {"type": "STRING", "data": data}


def login(user: str, password: str | None = None) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password or password_of(user)}".encode()).decode()}


@pytest.fixture(scope="module")
def node(shared_lab: Lab) -> Cluster:
    return Cluster(shared_lab, services=("rest",))


@pytest.mark.parametrize("content_type", ["", BINARY_V2], ids=["its own version", "version 2"])
def test_every_success_of_a_stock_client_survives_kills(lab: Lab, content_type: str) -> None:
    install = ["npm", "install", "--silent", "--no-save", "--ignore-scripts", STOCK_CLIENT, "--prefix"]
    command = [programs.node(), str(Path(__file__).with_name("rest_writer.js"))]
    packages = clients.once(STOCK_CLIENT, lambda folder: clients.run(*install, folder))

    cluster = Cluster(lab, services=("rest",))
    cluster.milena("topic", "create", "numbers", "--partitions", "3")
    environment = os.environ | {"NODE_PATH": f"{packages}/node_modules"}
    writer = Process(lab, "writer", [*command, cluster.url("rest"), "numbers", content_type], env=environment)

    def written() -> list[tuple[str, str, str]]:
        return re.findall(r"^written (\d+) (\d+) (\d+)\n", writer.output(), re.MULTILINE)

    def write_more() -> None:
        goal = len(written()) + 500
        writer.until("writes", lambda: len(written()) >= goal)

    def kill_and_restart() -> None:
        failures = writer.output().count("failed")
        cluster.nodes[1].kill()
        writer.until("notices the kill", lambda: writer.output().count("failed") > failures)
        cluster.nodes[1].start()

    for _ in range(3):
        write_more()
        kill_and_restart()
    write_more()
    writer.kill()

    records = cluster.records("numbers")
    stored = {(record["value"], str(record["partition"]), str(record["offset"])) for record in records}
    assert set(written()) <= stored
    # The client sends no record twice.
    assert len({record["value"] for record in records}) == len(records)


def test_version_2_keeps_json_and_fails_records_one_by_one(node: Cluster) -> None:
    node.milena("topic", "create", "two", "--partitions", "2", "--set", "max.message.bytes=1000")
    exact = '{"z":12345678901234567890123.10,"a":[1E400]}'
    body = f'{{"records": [{{"key": "k", "value": {exact}}}, {{"value": "{"x" * 2000}"}}, {{"partition": 2}}, {{"key": 1}}]}}'

    status, answer = post_v2(node, "two/partitions/1", body)

    results = [(entry["partition"], entry["offset"], entry["error_code"]) for entry in answer["offsets"]]
    assert (status, results) == (200, [(1, 0, None), (None, None, 50002), (None, None, 40402), (1, 1, None)])
    assert [(record["key"], record["value"]) for record in node.records("two")] == [('"k"', exact), ("1", None)]


def test_version_3_writes_each_valid_record_of_a_body(node: Cluster) -> None:
    node.milena("topic", "create", "three", "--partitions", "2")
    full = {
        "partition_id": 1,
        "timestamp": "2026-03-31T09:30:15.250Z",
        "headers": [{"name": "source", "value": "c2hvcA=="}],
        "key": {"type": "BINARY", "data": "/wA="},
        "value": {"type": "JSON", "data": {"id": 2}},
    }

    status, reports = post_v3(node, "three", full, {"value": {"type": "AVRO", "data": 1}}, {"partition_id": 1, "value": text("é")})

    assert (status, [report["error_code"] for report in reports]) == (200, [200, 400, 200])
    assert (reports[0]["cluster_id"], reports[0]["timestamp"], reports[2]["offset"]) == (CLUSTER_ID, full["timestamp"], 1)
    assert "no formats with schemas" in reports[1]["message"]

    first, second = node.records("three")
    assert (first["key"], first["value"], first["timestamp"]) == ({"hex": "ff00"}, '{"id":2}', 1774949415250)
    assert (first["headers"], second["value"]) == ([{"key": "source", "value": "shop"}], "é")

    assert json.loads(send(node, "GET", "/v3/clusters", {}).body)["data"][0]["cluster_id"] == CLUSTER_ID
    assert re.search(rb'milena_rest_records_total\{result="failed"\} [1-9]', send(node, "GET", "/metrics", {}).body)


def test_keys_go_where_the_hash_of_java_puts_them(node: Cluster) -> None:
    node.milena("topic", "create", "keyed", "--partitions", "7")
    keys = [f"key-{number}" for number in range(50)]
    producer = Producer({"bootstrap.servers": node.bootstrap, "partitioner": "murmur2"})
    for key in keys:
        producer.produce("keyed", key=key)
    producer.flush()
    expected = {record["key"]: record["partition"] for record in node.records("keyed")}

    _, reports = post_v3(node, "keyed", *({"key": text(key)} for key in keys))

    assert [report["partition_id"] for report in reports] == [expected[key] for key in keys]


def test_a_record_that_the_broker_refuses_takes_no_other_with_it(node: Cluster) -> None:
    node.milena("topic", "create", "compacted", "--set", "cleanup.policy=compact")
    records = [{"key": "a", "value": 1}, {"value": "no key"}, {"key": "b", "value": 2}]
    _, answer = post_v2(node, "compacted", json.dumps({"records": records}))

    assert [offset["error_code"] for offset in answer["offsets"]] == [None, 50002, None]
    assert sorted(record["value"] for record in node.records("compacted")) == ["1", "2"]


def test_a_refused_request_says_why_and_writes_nothing(node: Cluster) -> None:
    node.milena("topic", "create", "empty")
    for path, body, headers, code, words in [
        ("empty", '{"records": [{"value": 1}, {"val', {}, 400, "not JSON"),
        ("empty", '{"records": [{"value": 1}, {"vaule": 1}]}', {}, 422, "records[1]"),
        ("empty", "[" * 1_000_000, {}, 400, "200 levels"),
        ("empty", json.dumps({"records": [{}] * 10_001}), {}, 413, "10000 records"),
        # The refusal does not wait for the body, which never comes.
        ("empty", "", {"Content-Length": str(1 << 40)}, 413, "4194304 bytes"),
        ("empty", ONE_RECORD, {"Content-Type": "application/vnd.kafka.avro.v2+json"}, 415, "schemas"),
        ("empty", ONE_RECORD, {"Content-Type": "text/plain"}, 415, JSON_V2),
        ("empty", ONE_RECORD, {"Origin": "https://other.test"}, 403, "other sites"),
        ("empty", ONE_RECORD, {"Host": "other.test"}, 403, "host name"),
        ("empty/partitions/1", ONE_RECORD, {}, 40402, "no partition 1"),
        ("missing", ONE_RECORD, {}, 40401, "no topic missing"),
        ("a%20b", ONE_RECORD, {}, 400, "illegal"),
    ]:
        status, answer = post_v2(node, path, body, headers)
        assert (status, answer["error_code"]) == (int(str(code)[:3]), code), answer
        assert words in answer["message"]

    assert node.records("empty") == []
    assert "missing" not in node.milena("topic", "list").split()


def test_no_success_without_the_acknowledgement_of_the_brokers(lab: Lab) -> None:
    cluster = Cluster(lab, nodes=3, services=("rest",), settings={"milena.http.timeout.ms": 9000})
    cluster.milena("topic", "create", "strict", "--replication-factor", "3", "--set", "min.insync.replicas=3")
    cluster.nodes[1].until("writes", lambda: post_v3(cluster, "strict", {})[1][0]["error_code"] == 200)

    cluster.nodes[3].kill()

    def answer_for_a_record() -> Answer | None:
        status, [report] = post_v3(cluster, "strict", {})
        assert report["error_code"] == {200: 50003, 503: 503}[status], report
        return report if status == 200 else None

    cluster.nodes[1].until("answers for the record", answer_for_a_record)


def test_a_user_writes_only_where_the_acls_allow_it(lab: Lab) -> None:
    worker = lab.properties("etl", {"offset.storage.topic": "etl-positions"})
    elsewhere = {"milena.connect.config": worker, "milena.registry.topic": "types"}
    cluster = SecuredCluster(lab, services=("rest",), settings={"milena.http.users": "script:secret", **elsewhere})
    for topic in ("hers", "other", "_schemas", "connect-configs", "etl-positions", "types"):
        cluster.milena("topic", "create", topic)
    cluster.milena("acl", "allow", "ann", "--topic", "hers", "--topic", "new", "-o", "write")
    cluster.milena("acl", "allow", "ann", "--topic", "other", "-o", "read")

    ann, script = login("ann"), login("script", "secret")
    for headers, topic, status in [
        ({}, "hers", 401),
        (login("ann", "wrong"), "hers", 401),
        (ann, "hers", 200),
        (ann, "other", 403),
        (ann, "missing", 403),
        (ann, "new", 404),
        (script, "hers", 200),
        (script, "_schemas", 403),
        (script, "connect-configs", 403),
        (script, "etl-positions", 403),
        (script, "types", 403),
    ]:
        assert post_v2(cluster, topic, headers=headers)[0] == status, topic
        assert post_v3(cluster, topic, {}, headers=headers)[0] == status, topic
    assert send(cluster, "GET", "/metrics", ann).status == 403

    cluster.milena("acl", "deny", "ann", "--topic", "hers", "-o", "write")
    assert post_v2(cluster, "hers", headers=ann)[1]["error_code"] == 40301

    counts = [len(cluster.records(topic)) for topic in ("hers", "other", "new", "_schemas", "connect-configs")]
    assert counts == [4, 0, 0, 0, 0]
