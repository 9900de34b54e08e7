"""Brokers whose variables do not tell that there are several find that out through their ZooKeeper."""

import re
import time

from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port
from harness.tools import NodeOfVariables

from proofs.aged.aged_cluster import java
from proofs.mirror.source import Kafka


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
    assert "broker 2 seems to be one of several" in unsure.refusal()
    alone.until("outlives the name of its last start", lambda: time.monotonic() > restarted + 12)

    # The names of the others have gone by now.
    first = several[0]
    first.start()
    assert Cluster.READY not in first.refusal()
    del first.variables["KAFKA_ZOOKEEPER_CONNECT"]
    first.start()
    first.until_printed(Cluster.READY)

    # With the printed lines and its old volume, it would still be alone.
    first.kill()
    controller = f"127.0.0.1:{free_port()}"
    first.variables["KAFKA_LISTENERS"] += f",CONTROLLER://{controller}"
    first.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = f"0@{controller},1@127.0.0.1:{silent}"
    first.start()
    assert "give the node an empty volume" in first.refusal()


def test_a_broker_beside_one_of_kafka_stops(lab: Lab) -> None:
    Kafka(lab, "2.8.2")
    [zookeeper] = re.findall("zookeeper.connect=(.*)", (lab.folder / "kafka.properties").read_text())

    node = NodeOfVariables(lab, KAFKA_ZOOKEEPER_CONNECT=zookeeper, KAFKA_BROKER_ID="7")
    assert "another broker, with the id 1" in node.refusal()
    assert Cluster.READY not in node.output()

    del node.variables["KAFKA_ZOOKEEPER_CONNECT"]
    node.start()
    node.until_printed(Cluster.READY)
