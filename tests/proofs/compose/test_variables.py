"""Tests that the environment variables of public Docker Compose files start the broker and serve clients on both listeners.

Each container is simulated by a network namespace with its own host name and /etc/hosts. Another namespace is the Docker host,
which forwards the published ports. Needs root, iproute2, util-linux and kcat.
"""
import json
import os
import socket
import subprocess
import sys

import pytest
from harness import programs
from harness.lab import Process
from harness.waiting import until_equal

from proofs.dist.engine import forward

HOST = "milena-compose-host"
TIMEOUT_SECONDS = 60
ONE_REPLICA = {
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
}
LISTENERS = {
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
}


class Container:
    """A node: its variables, the port of the listener between containers, and the published port."""

    def __init__(self, name, inner, published, variables):
        self.name, self.inner, self.published = name, inner, published
        self.variables = {**LISTENERS, **ONE_REPLICA, **variables}
        self.namespace = f"milena-compose-{name}"


def kafka_cluster():
    voters = ",".join(f"{i}@kafka-{i}:9093" for i in (1, 2, 3))
    return [
        Container(f"kafka-{i}", 19092, i * 10000 + 19092, {
            "KAFKA_NODE_ID": str(i),
            "KAFKA_CONTROLLER_QUORUM_VOTERS": voters,
            "KAFKA_LISTENERS": "PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092",
            "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://kafka-{i}:19092,PLAINTEXT_HOST://localhost:{i * 10000 + 19092}",
            "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
        })
        for i in (1, 2, 3)
    ]


CASES = {
    "Apache Kafka's example of one node": [Container("broker", 19092, 9092, {
        "KAFKA_NODE_ID": "1",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
        "KAFKA_LISTENERS": "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092",
        "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    })],
    "Apache Kafka's example of three nodes": kafka_cluster(),
    "Confluent's example of one node": [Container("broker", 29092, 9092, {
        "KAFKA_NODE_ID": "1",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
        "KAFKA_LISTENERS": "PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
        "KAFKA_JMX_PORT": "9101",
        "KAFKA_JMX_HOSTNAME": "localhost",
        "KAFKA_HEAP_OPTS": "-Xmx1g",
        "CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qk",
    })],
}


def run(*command, **options):
    return subprocess.run(command, check=True, **options)


def within(namespace, *command):
    return ["ip", "netns", "exec", namespace, *command]


def connect(containers):
    """Creates the namespaces, connected by a bridge in the host's namespace."""
    run("ip", "netns", "add", HOST)
    run("ip", "-n", HOST, "link", "set", "lo", "up")
    run("ip", "-n", HOST, "link", "add", "bridge0", "type", "bridge")
    run("ip", "-n", HOST, "addr", "add", "10.77.0.1/24", "dev", "bridge0")
    run("ip", "-n", HOST, "link", "set", "bridge0", "up")
    for number, container in enumerate(containers, 2):
        container.address = f"10.77.0.{number}"
        run("ip", "netns", "add", container.namespace)
        run("ip", "-n", container.namespace, "link", "set", "lo", "up")
        port = f"port{number}"
        run("ip", "-n", HOST, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", container.namespace)
        run("ip", "-n", HOST, "link", "set", port, "master", "bridge0", "up")
        run("ip", "-n", container.namespace, "addr", "add", f"{container.address}/24", "dev", "eth0")
        run("ip", "-n", container.namespace, "link", "set", "eth0", "up")


def start(container, containers, lab):
    hosts = os.path.join(lab.folder, f"{container.name}.hosts")
    with open(hosts, "w") as file:
        file.write("127.0.0.1 localhost\n")
        file.writelines(f"{other.address} {other.name}\n" for other in containers)
    setup = f'hostname {container.name} && mount --bind "{hosts}" /etc/hosts && exec "{programs.milena()}" serve'
    command = within(container.namespace, "unshare", "--mount", "--uts", "sh", "-c", setup)
    container.hosts = hosts
    variables = {"PATH": os.environ["PATH"], "KAFKA_LOG_DIRS": lab.folder / container.name, **container.variables}
    Process(lab, container.name, command, env=variables)


def kcat(namespace, hosts, *arguments, text=None):
    quoted = " ".join(f"'{argument}'" for argument in arguments)
    command = within(namespace, "unshare", "--mount", "sh", "-c", f'mount --bind "{hosts}" /etc/hosts && exec kcat {quoted}')
    return subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)


def brokers(namespace, hosts, address):
    """The brokers' addresses for a client that connects to `address`; empty if there is no response."""
    answer = kcat(namespace, hosts, "-L", "-J", "-m", "2", "-b", address)
    if answer.returncode != 0:
        return []
    return sorted(broker["name"] for broker in json.loads(answer.stdout)["brokers"])


def check(containers):
    first = containers[0]
    inner = sorted(f"{one.name}:{one.inner}" for one in containers)
    outer = sorted(f"localhost:{one.published}" for one in containers)
    for one in containers:
        until_equal(f"from a container, {one.name} names", lambda: brokers(first.namespace, first.hosts, f"{one.name}:{one.inner}"), inner)
        until_equal(f"from the host, port {one.published} names", lambda: brokers(HOST, "/etc/hosts", f"localhost:{one.published}"), outer)
    kcat(first.namespace, first.hosts, "-P", "-t", "letters", "-b", f"{first.name}:{first.inner}", text="from a container\n")
    kcat(HOST, "/etc/hosts", "-P", "-t", "letters", "-b", f"localhost:{first.published}", text="from the host\n")
    wanted = ["from a container", "from the host"]
    read = ["-C", "-t", "letters", "-o", "beginning", "-e", "-q", "-b"]
    until_equal("a container reads", lambda: sorted(kcat(first.namespace, first.hosts, *read, f"{first.name}:{first.inner}").stdout.splitlines()), wanted)
    until_equal("the host reads", lambda: sorted(kcat(HOST, "/etc/hosts", *read, f"localhost:{first.published}").stdout.splitlines()), wanted)


def clean(containers):
    for namespace in [HOST, *(container.namespace for container in containers)]:
        subprocess.run(["ip", "netns", "delete", namespace], stderr=subprocess.DEVNULL)


@pytest.mark.parametrize("containers", CASES.values(), ids=list(CASES))
def test_both_listeners_serve(lab, containers):
    lab.callback(clean, containers)
    connect(containers)
    for container in containers:
        publish = within(HOST, sys.executable, "-Bm", __name__, str(container.published), container.address)
        Process(lab, f"port-{container.published}", publish, cwd=programs.ROOT / "tests")
        start(container, containers, lab)
    check(containers)


if __name__ == "__main__":
    # publishes the port 9092 of a container
    forward(socket.create_server(("127.0.0.1", int(sys.argv[1]))), sys.argv[2], 9092)
