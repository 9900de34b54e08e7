"""Connect, SQL and the registry run at both sites through a failover and the way back."""

import json
import signal
from http import HTTPStatus
from typing import Any

import pytest
from harness.cluster import Cluster
from harness.lab import Lab, free_port
from harness.waiting import until
from harness.web import send

from .applications import file_sink

pytestmark = pytest.mark.section("mirror-services")

SERVICES = ("registry", "connect", "sql")


def call(site: Cluster, service: str, method: str, path: str, body: object = None) -> Any:
    """The body of a successful response, or None."""
    port = int(site.addresses[service].split(":")[1])
    response = send(port, method, path, {"Content-Type": "application/json"}, json.dumps(body).encode() if body else b"")
    return json.loads(response.body) if response.status in (HTTPStatus.OK, HTTPStatus.CREATED) else None


def sql(site: Cluster, statement: str) -> Any:
    body = {"ksql": statement, "streamsProperties": {"auto.offset.reset": "earliest"}}
    return until(statement, lambda: call(site, "sql", "POST", "/ksql", body))


def define(site: Cluster, name: str) -> None:
    """Adds a schema and a stream."""
    schema = {"schema": json.dumps({"type": "record", "name": name, "fields": []})}
    until("the schema is stored", lambda: call(site, "registry", "POST", f"/subjects/{name}/versions", schema))
    sql(site, f"CREATE STREAM {name} (n VARCHAR) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='KAFKA');")


def test_services_wait_for_the_cut_over_and_load_again() -> None:
    with Lab() as east_lab, Lab() as west_lab:
        east = Cluster(east_lab, services=SERVICES, cluster_id="c291cmNlLW9mLW1pcnJvcg")
        east.milena("produce", "t", stdin="1\n")
        define(east, "first")
        sql(east, "CREATE STREAM echoed AS SELECT * FROM first;")
        sink = east_lab.folder / "sink"
        until("the sink is stored", lambda: call(east, "connect", "PUT", "/connectors/s/config", file_sink("t", sink)))
        until("both have worked", lambda: sink.read_text() and east.records("ECHOED"))

        west = Cluster(west_lab)
        west.milena("mirror", "create", "old", "--from", east.bootstrap, "--topics", ".*")
        west.addresses |= {service: f"127.0.0.1:{free_port()}" for service in SERVICES}
        listeners = ",".join(f"{service}://{west.addresses[service]}" for service in SERVICES)
        node = west.nodes[1]
        node.kill()
        node.command = [*node.command, "--set", f"http.listeners={listeners}"]
        node.start()
        node.until_printed("Connect waits for its topics: topic")
        node.until_printed("the SQL server waits to start: topic")
        until("the registry serves the copy", lambda: call(west, "registry", "GET", "/schemas/ids/1"))
        assert sink.read_text() == "1\n"

        # Both sites now give the same schema id and the same offset of the command topic away.
        west.milena("mirror", "failover", "old")
        define(east, "refund")
        define(west, "charge")
        east.milena("produce", "t", stdin="tail\n")
        until("the tail is delivered", lambda: "tail" in sink.read_text())
        node.until_printed("milena: connect at")

        assert "t is cut" in east.milena("mirror", "reverse", "old", "--from", west.bootstrap)
        west.milena("produce", "t", stdin="2\n")
        until("the west works", lambda: "2" in sink.read_text() and west.records("ECHOED")[-1]["value"] == "2")
        node.kill(signal.SIGTERM)
        node.command = node.command[:-2]
        node.start()
        node.until_printed(west.READY)
        delivered = sink.read_text()
        echoed = len(west.records("ECHOED"))

        east.milena("mirror", "promote", "old", "--still-for", "1s")
        east.milena("produce", "t", stdin="3\n")
        until("the east works", lambda: "3" in sink.read_text() and east.records("ECHOED")[-1]["value"] == "3")
        assert sink.read_text() == delivered + "3\n"
        assert delivered.count("2") == 1
        assert len(east.records("ECHOED")) == echoed + 1
        assert "charge" in call(east, "registry", "GET", "/schemas/ids/2")["schema"]
        assert {stream["name"] for stream in sql(east, "SHOW STREAMS;")[0]["streams"]} == {"FIRST", "ECHOED", "CHARGE"}
