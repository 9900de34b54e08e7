"""A client uses up a limit, and its neighbour fares as the table in docs/reference/broker.md says."""

import base64
import json
import os
import re
import socket
import threading
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlsplit

from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab
from harness.link import Link, errors, request
from harness.programs import ROOT
from harness.servers import Servers
from harness.waiting import PATIENCE_SECONDS, until

from .test_as_kafka_logs import GZIP, Node, batch
from .test_as_kafka_replication import Brokers

QUERIES_MAX = 100
HERE = "tests/integration/test_shared_limits.py"
RESOURCES = "tests/integration/test_resources.py"

# For each row of that table, in its order: words of its first cell, and the test of a neighbour.
NEIGHBOURS = [
    ("producer state", RESOURCES, "test_the_producers_of_one_user_do_not_slow_another"),
    ("queued.max.request.bytes", RESOURCES, "test_the_stalled_uploads_of_one_user_do_not_hold_up_another"),
    ("milena.group.coordinator.max.bytes", RESOURCES, "test_the_groups_of_one_user_leave_room_for_another_and_the_budget_can_grow"),
    ("group.share.max.share.sessions", RESOURCES, "test_the_share_sessions_of_one_user_leave_room_for_another"),
    ("milena.http.max.requests", "src/net/http/src/tests/stalls.rs", "the_streams_of_lines_of_one_user_leave_room_for_another"),
    ("ksql.max.concurrent.push.queries", HERE, "test_the_open_queries_of_one_user_leave_room_for_another"),
    ("milena.telemetry.max.series", "src/rules/telemetry/src/tests.rs", "the_series_of_one_user_leave_room_for_another"),
    ("fetch.session.cache.slots", HERE, "test_a_consumer_reads_although_all_fetch_sessions_are_taken"),
    ("max.connections.per.ip", "src/net/rpc/tests/connection_limits.rs", "the_limit_per_address_covers_all_listeners"),
    ("share of open files", "src/net/rpc/tests/descriptors.rs", "new_clients_are_turned_away_and_idle_ones_are_kept"),
    ("milena.http.max.connections", HERE, "test_an_open_http_connection_works_although_no_further_one_does"),
    ("decompressions", HERE, "test_a_producer_gets_its_turn_beside_batches_that_expand_much"),
    ("unwritten records", HERE, "test_a_producer_gets_its_turn_beside_a_flood_of_records"),
    ("is verifying", "src/server/broker/src/partition/verifications.rs", "the_number_of_verifications_is_limited"),
    ("creating automatically", HERE, "test_a_topic_is_served_while_too_many_others_wait_for_their_creation"),
    ("ksql.query.persistent.active.limit", HERE, "test_a_query_goes_on_when_further_ones_are_refused"),
    ("milena.sql.table.cache.bytes", HERE, "test_a_table_is_answered_beside_one_that_fills_the_cache"),
    ("tasks of Connect", HERE, "test_a_connector_goes_on_when_further_ones_are_refused"),
]


def test_each_shared_limit_has_a_test_of_a_neighbour() -> None:
    section = (ROOT / "docs/reference/broker.md").read_text().split("## Limits that users share")[1].split("\n## ")[0]
    limits = re.findall(r"^\| (.*?) \|", section, re.MULTILINE)[2:]
    for limit, (words, file, test) in zip(limits, NEIGHBOURS, strict=True):
        assert words in limit
        assert f" {test}(" in (ROOT / file).read_text()


def test_the_open_queries_of_one_user_leave_room_for_another(lab: Lab) -> None:
    cluster = Cluster(lab, services=("sql",), settings={"milena.http.users": "ann:pw,bo:pw"})
    cluster.milena("topic", "create", "t")

    def post(user: str, path: str, **body: str) -> int:
        """Returns the status, and leaves the response open."""
        connection = lab.enter_context(closing(HTTPConnection(urlsplit(cluster.url("sql")).netloc, timeout=PATIENCE_SECONDS)))
        login = base64.b64encode(f"{user}:pw".encode()).decode()
        connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json", "Authorization": f"Basic {login}"})
        return lab.enter_context(connection.getresponse()).status

    create = "CREATE STREAM s (n INT) WITH (kafka_topic='t', value_format='JSON');"
    until("the stream exists", lambda: post("ann", "/ksql", ksql=create) == HTTPStatus.OK)

    follow = "SELECT * FROM s EMIT CHANGES;"
    statuses = [post("ann", "/query-stream", sql=follow) for _ in range(QUERIES_MAX + 1)]
    assert statuses == [HTTPStatus.OK] * QUERIES_MAX + [HTTPStatus.SERVICE_UNAVAILABLE]
    assert post("bo", "/query-stream", sql=follow) == HTTPStatus.OK


def test_a_consumer_reads_although_all_fetch_sessions_are_taken() -> None:
    with Servers(programs.milena(), settings={"max.incremental.fetch.session.cache.slots": 8}) as servers, closing((node := Node(servers)).link):
        node.create("t")
        assert not node.produce("t", batch("k"))

        def begin_session() -> Any:
            return node.ask("Fetch", 11, SessionEpoch=0, Topics=[{"Topic": "t", "Partitions": [{"PartitionMaxBytes": 1000}]}])

        assert all(begin_session()["SessionId"] for _ in range(8))
        neighbour = begin_session()
        assert not neighbour["SessionId"]
        assert neighbour["Responses"][0]["Partitions"][0]["Records"]


def write_beside_flood(servers: Servers, flood: bytes, acks: int, own: bytes) -> None:
    """More connections than the node has cores send `flood` without a pause. A neighbour writes `own` ten times."""
    with closing((neighbour := Node(servers)).link):
        neighbour.create("flooded", {"retention.bytes": 1, "segment.bytes": 1 << 20, "file.delete.delay.ms": 0})
        neighbour.create("t")
        has_ended = threading.Event()
        produce = request("Produce", 7, Acks=acks, TimeoutMs=60_000, TopicData=[{"Name": "flooded", "PartitionData": [{"Records": flood}]}])

        def send() -> None:
            with closing(Link(servers.ports[1], seconds=PATIENCE_SECONDS)) as link:
                while not has_ended.is_set():
                    link.exchange(produce)

        senders = [threading.Thread(target=send) for _ in range(min(os.cpu_count() or 1, 16) + 4)]
        for sender in senders:
            sender.start()
        try:
            until("the flood has begun", lambda: neighbour.offset("flooded", -1) > len(senders))
            assert not any(neighbour.produce("t", own) for _ in range(10))
        finally:
            has_ended.set()
            for sender in senders:
                sender.join()


def test_a_producer_gets_its_turn_beside_batches_that_expand_much() -> None:
    with Servers(programs.milena()) as servers:
        write_beside_flood(servers, batch("k", size=5_000_000, flags=GZIP), -1, batch("k", size=500_000, flags=GZIP))


def test_a_producer_gets_its_turn_beside_a_flood_of_records() -> None:
    small = {"queued.max.request.bytes": 1 << 20, "socket.request.max.bytes": 1 << 20}
    with Servers(programs.milena(), settings=small) as servers:
        write_beside_flood(servers, batch("k", size=100_000), 1, batch("k"))


def test_a_topic_is_served_while_too_many_others_wait_for_their_creation() -> None:
    with Brokers(programs.milena(), nodes=2, settings={"broker.session.timeout.ms": 600_000}) as cluster:
        cluster.until_listed(1, 2)
        cluster.create([2], min_isr=1)
        cluster.write(range(1))
        cluster.processes[1].freeze()

        for hundred in range(11):
            topics = [{"Name": f"new-{hundred}-{number}"} for number in range(100)]
            assert errors(cluster.ask("Metadata", 2, Topics=topics, AllowAutoTopicCreation=True))

        assert not errors(cluster.ask("Metadata", 2, Topics=[{"Name": "t"}]))
        data = {"Name": "t", "PartitionData": [{"Records": batch("k")}]}
        with closing(Link(cluster.ports[2])) as link:
            assert not errors(link.exchange(request("Produce", 7, Acks=-1, TimeoutMs=60_000, TopicData=[data])))
        cluster.processes[1].kill()


class Service:
    """One connection to an HTTP service of a cluster."""

    def __init__(self, cluster: Cluster, service: str) -> None:
        self.connection = cluster.lab.enter_context(closing(HTTPConnection(cluster.addresses[service], timeout=PATIENCE_SECONDS)))

    def ask(self, path: str, **body: object) -> tuple[int, str]:
        self.connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        return response.status, response.read().decode()


def test_an_open_http_connection_works_although_no_further_one_does(lab: Lab) -> None:
    cluster = Cluster(lab, services=("registry",), settings={"milena.http.max.connections": 5})
    neighbour = Service(cluster, "registry")
    until("it serves", lambda: neighbour.ask("/subjects")[0] == HTTPStatus.OK)

    host, port = cluster.addresses["registry"].split(":")
    for _ in range(4):
        lab.enter_context(socket.create_connection((host, int(port))))
    assert Service(cluster, "registry").ask("/subjects")[0] == HTTPStatus.SERVICE_UNAVAILABLE
    assert neighbour.ask("/subjects")[0] == HTTPStatus.OK


def sql_server(lab: Lab, key: str, value: int) -> tuple[Cluster, Service]:
    """It has this setting, and the stream `s` on the topic `t`."""
    file = lab.properties("small-sql", {"ksql.streams.state.dir": lab.folder / "sql", key: value})
    cluster = Cluster(lab, services=("sql",), settings={"milena.sql.config": file})
    cluster.milena("topic", "create", "t")

    sql = Service(cluster, "sql")
    create = "CREATE STREAM s (n INT) WITH (kafka_topic='t', value_format='JSON');"
    until("the stream exists", lambda: sql.ask("/ksql", ksql=create)[0] == HTTPStatus.OK)
    return cluster, sql


def test_a_query_goes_on_when_further_ones_are_refused(lab: Lab) -> None:
    cluster, sql = sql_server(lab, "ksql.query.persistent.active.limit", 1)
    earliest = {"auto.offset.reset": "earliest"}
    assert sql.ask("/ksql", ksql="CREATE STREAM first AS SELECT * FROM s;", streamsProperties=earliest)[0] == HTTPStatus.OK
    assert "ksql.query.persistent.active.limit" in sql.ask("/ksql", ksql="CREATE STREAM second AS SELECT * FROM s;")[1]

    cluster.milena("produce", "t", stdin='{"n": 1}\n')
    until("the first query goes on", lambda: cluster.records("FIRST"))


def test_a_table_is_answered_beside_one_that_fills_the_cache(lab: Lab) -> None:
    cluster, sql = sql_server(lab, "milena.sql.table.cache.bytes", 10_000)
    for table, rows in ("large", 1000), ("small", 2):
        cluster.milena("produce", table, "--key-separator=|", stdin="".join(f'k{row}|{{"n": {row + 4711}}}\n' for row in range(rows)))
        create = f"CREATE SOURCE TABLE {table} (k STRING PRIMARY KEY, n INT) WITH (kafka_topic='{table}', value_format='JSON');"
        assert sql.ask("/ksql", ksql=create)[0] == HTTPStatus.OK

    for table in "small", "large", "small":
        assert "4712" in sql.ask("/query-stream", sql=f"SELECT n FROM {table} WHERE k = 'k1';")[1]


def test_a_connector_goes_on_when_further_ones_are_refused(lab: Lab) -> None:
    cluster = Cluster(lab, services=("connect",))
    cluster.milena("topic", "create", "t")
    connect = Service(cluster, "connect")

    def create(name: str, tasks: int, state: str) -> tuple[int, str]:
        config = {"connector.class": "Datagen", "kafka.topic": "t", "quickstart": "orders", "value.converter": "org.apache.kafka.connect.json.JsonConverter", "tasks.max": str(tasks)}
        return connect.ask("/connectors", name=name, config=config, initial_state=state)

    until("the neighbour exists", lambda: create("neighbour", 1, "RUNNING")[0] == HTTPStatus.CREATED)
    assert create("hoarder", 999, "STOPPED")[0] == HTTPStatus.CREATED
    assert "at most 1000 tasks" in create("further", 1, "RUNNING")[1]

    def end() -> int:
        with closing(Link(int(cluster.bootstrap.split(":")[1]))) as link:
            reply = link.exchange(request("ListOffsets", 7, ReplicaId=-1, Topics=[{"Name": "t", "Partitions": [{"Timestamp": -1}]}]))
        return int(reply["Topics"][0]["Partitions"][0]["Offset"])

    before = end()
    until("the neighbour goes on", lambda: end() > before)
