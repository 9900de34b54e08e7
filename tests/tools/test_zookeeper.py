"""Brokers whose variables do not tell that there are several find that out through their ZooKeeper."""

import time
from collections.abc import Iterator

import pytest
from aged_cluster import java
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port
from harness.tools import NodeOfVariables


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab() as lab:
        yield lab


def start_zookeeper(lab: Lab, port: int) -> None:
    settings = {"dataDir": lab.folder / "zookeeper", "clientPort": port, "clientPortAddress": "127.0.0.1", "tickTime": 2000}
    file = lab.properties("zookeeper", {**settings, "admin.enableServer": "false"})
    main = [*java("2.8.2", str(lab.folder / "zookeeper.log")), "org.apache.zookeeper.server.ZooKeeperServerMain"]
    Process(lab, "zookeeper", [*main, file])


def test_several_stop_and_one_goes_on(lab: Lab) -> None:
    port = free_port()
    silent = free_port()

    def broker(path: str, number: int, zookeeper: int = port) -> NodeOfVariables:
        return NodeOfVariables(lab, KAFKA_ZOOKEEPER_CONNECT=f"127.0.0.1:{zookeeper}{path}", KAFKA_BROKER_ID=str(number))

    several = [broker("", 0), broker("", 1), broker("/same-id", 1), broker("/same-id", 1)]
    for node in several:
        node.until_printed(Cluster.READY)
    start_zookeeper(lab, port)
    unsure = broker("", 2, silent)

    alone = broker("/alone", 2)
    alone.until_printed(Cluster.READY)
    alone.kill()
    alone.start()
    restarted = time.monotonic()

    for node in several:
        assert "uses the same ZooKeeper" in node.refusal()
    assert "the id 2 suggests several brokers" in unsure.refusal()
    alone.until("outlives the name of its last start", lambda: time.monotonic() > restarted + 12)
