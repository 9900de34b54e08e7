"""What a node tells its operator about clients: their requests under Confluent's names, and the versions that it refuses."""

import json
import re
import socket
import struct
from contextlib import closing

from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port, run
from harness.link import Link, request
from harness.waiting import PATIENCE_SECONDS, until, until_equal
from harness.web import send

PRODUCE = 0
FETCH = 1
SASL_HANDSHAKE = 17
API_VERSIONS = 18
REQUESTS = "kafka_network_requestmetrics"


class Node(Cluster):
    def __init__(self, lab: Lab, settings: Settings) -> None:
        self.metrics_port = free_port()
        self.sasl_port = free_port()
        super().__init__(lab, settings=settings, settings_of=lambda *_: self.listeners())
        self.port = int(self.bootstrap.split(":")[1])

    def listeners(self) -> Settings:
        addresses = {"PLAINTEXT": self.bootstrap, "SASL_PLAINTEXT": f"127.0.0.1:{self.sasl_port}", "CONTROLLER": self.addresses["controller1"]}
        return {
            "listeners": ",".join(f"{name}://{address}" for name, address in addresses.items()),
            "sasl.enabled.mechanisms": "SCRAM-SHA-256",
            "http.listeners": f"metrics://127.0.0.1:{self.metrics_port}",
            "milena.metrics.allow.anonymous": "true",
        }

    def scrape(self) -> dict[str, float]:
        """The value of each series."""
        body = until("a scrape", lambda: response.body if (response := send(self.metrics_port, "GET", "/metrics", {})).status == 200 else None)
        lines = [line.rsplit(" ", 1) for line in body.decode().split("\n") if line and not line.startswith("#")]
        values = {series: float(value) for series, value in lines}
        assert len(values) == len(lines), "a series appears twice"
        return values

    def values(self, name: str, **labels: str) -> list[float]:
        found = {series: value for series, value in self.scrape().items() if series.split("{")[0] == name}
        return [value for series, value in found.items() if all(f'{key}="{wanted}"' in series for key, wanted in labels.items())]

    def until_value(self, name: str, value: float, **labels: str) -> None:
        until_equal(name, lambda: self.values(name, **labels), [value])

    def answers(self, client_id: str, api: int, version: int, port: int | None = None) -> bool:
        """Sends a request without a body."""
        with socket.create_connection(("127.0.0.1", port or self.port), PATIENCE_SECONDS) as connection:
            header = struct.pack(">hhih", api, version, 1, len(client_id)) + client_id.encode() + b"\0"
            connection.sendall(struct.pack(">i", len(header)) + header)
            return bool(connection.recv(1))

    def refused_clients(self) -> list[tuple[str, str]]:
        checkup = json.loads(run([programs.milena(), "doctor", "--json", "-b", self.bootstrap], check=False))
        return [(finding["code"], finding["what"]) for finding in checkup["findings"] if finding["code"].startswith("client-")]


def test_a_refused_version_names_its_client(lab: Lab) -> None:
    node = Node(lab, {})
    assert node.answers("negotiates", API_VERSIONS, 99)
    assert not node.answers("billing", PRODUCE, 2)
    assert not node.answers("billing", FETCH, 3)
    assert not node.answers("future\n", FETCH, 99)
    assert not node.answers("login", SASL_HANDSHAKE, 2, node.sasl_port)

    process = node.nodes[1]
    process.until("names the old client", lambda: re.search("billing.* Produce version 2,.* upgrade the client", process.output()))
    process.until("names the new client", lambda: re.search("future.* Fetch version 99,.* upgrade Milena", process.output()))
    expected = [
        ("client-too-old", 'broker 1 has recently refused Fetch version 3, Produce version 2 of client "billing" at 127.0.0.1'),
        ("client-too-new", r'broker 1 has recently refused Fetch version 99 of client "future\n" at 127.0.0.1'),
        ("client-too-new", 'broker 1 has recently refused SaslHandshake version 2 of client "login" at 127.0.0.1'),
    ]
    until_equal("the findings", node.refused_clients, expected)

    # A client that retries takes one place, and neither many ids nor long ones take more than their share.
    for _ in range(40):
        assert not node.answers("billing", PRODUCE, 2)
    until_equal("the findings", node.refused_clients, expected)
    for number in range(40):
        assert not node.answers(f"{number}-" + "x" * 30_000, PRODUCE, 2)
    until("the last client is named", lambda: any('"39-x' in what for _, what in node.refused_clients()))
    findings = until("the findings", node.refused_clients)
    assert len(findings) == 32 + 1, "each listener has its own limit"
    assert any(f'"39-{"x" * 125}"' in what for _, what in findings)
    process.until_printed("39-x")
    assert "x" * 129 not in process.output()
    process.until("counts the retries", lambda: re.search(r"billing.* Produce version 2,.* repeated=\d+", process.output()))

    assert not [series for series in node.scrape() if re.search("persec|timems|clientid|xxx", series)]


def test_confluents_names_have_true_values(lab: Lab) -> None:
    node = Node(lab, {"milena.metrics.confluent.names": "true"})
    node.milena("topic", "create", "orders", "--partitions", "1")
    node.milena("produce", "orders", stdin="record\n" * 7)

    with closing(Link(node.port)) as link:
        link.exchange(request("DeleteRecords", Topics=[{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "Offset": 2}]}]))
        node.until_value("kafka_log_log_logstartoffset", 2, topic="orders")
        node.until_value("kafka_log_log_logendoffset", 7, topic="orders")

        # A fetch at the end waits for records, and the request behind it waits for its start.
        topics = [{"Topic": "orders", "Partitions": [{"Partition": 0, "FetchOffset": 7, "PartitionMaxBytes": 1000}]}]
        link.send(request("Fetch", 11, MaxWaitMs=300, MinBytes=1, SessionEpoch=0, Topics=topics), request("ListGroups"))
        link.receive()
        link.receive()

        # These are lower bounds, which hold on any machine.
        node.until_value(f"{REQUESTS}_requestspersec", 1, request="FetchConsumer")
        for step, api in (("total", "FetchConsumer"), ("total", "Fetch"), ("requestqueue", "ListGroups")):
            name = f"{REQUESTS}_{step}timems"
            [millis] = until(name, lambda name=name, api=api: node.values(name, request=api, quantile="0.50"))
            assert millis > 280

        link.send(request("ApiVersions", 3, ClientSoftwareName="shop", ClientSoftwareVersion="1.2"))
        node.until_value("kafka_server_socketservermetrics_connections", 1, client_software_name="shop", client_software_version="1.2")
    until_equal("the connections", lambda: node.values("kafka_server_socketservermetrics_connections", client_software_name="shop"), [])

    node.until_value("kafka_server_brokertopicmetrics_messagesin_total", 7, topic="orders")
    node.until_value("kafka_server_brokertopicmetrics_messagesinpersec", 7, topic="orders")
    node.until_value("kafka_server_replicafetchermanager_maxlag", 0, clientId="Replica", clientid="Replica")
    node.until_value("kafka_server_fetchsessioncache_numincrementalfetchsessions", 1)
    node.until_value("kafka_network_requestchannel_responsequeuesize", 0)
    node.until_value("kafka_server_kafkaserver_brokerstate", 3)
