"""How the Kafka modules of Testcontainers start an image, and a test of each sequence.

The variables, commands and awaited lines are those of Java 2.0.5, Go of August 2026, Python 4.15.0,
Node 12.2.0 and Rust 0.15.0. Each module starts a shell that waits for a script.
"""

import time
from dataclasses import dataclass

from proofs.dist import stock_client
from proofs.dist.engine import Container, Engine, wait_until

HOST = "4f2a9c01be77"
MAPPED_PORT = 29092
BOOTSTRAP = f"localhost:{MAPPED_PORT}"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
CONFLUENT = "/etc/confluent/docker"
RUNNING = "Transitioning from RECOVERY to RUNNING"


@dataclass
class Module:
    name: str
    port: int
    variables: dict[str, str]
    script_path: str
    script_mode: int | None  # None: the container's user writes the script itself
    runner: str  # what comes before the script's path in the command
    steps: list[str]
    awaited: str | None  # None: it waits for the port


def settings(clients: int, brokers: int, kraft: bool = True, **more: str) -> dict[str, str]:
    listeners = f"PLAINTEXT://0.0.0.0:{clients},BROKER://0.0.0.0:{brokers}"
    protocols = "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT"
    variables = {"KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER"}
    variables["KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"] = "1"

    if kraft:
        listeners += ",CONTROLLER://0.0.0.0:9094"
        protocols += ",CONTROLLER:PLAINTEXT"
        variables["KAFKA_PROCESS_ROLES"] = "broker,controller"
        variables["KAFKA_CONTROLLER_LISTENER_NAMES"] = "CONTROLLER"
        variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = "1@localhost:9094"

    variables["KAFKA_LISTENERS"] = listeners
    variables["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] = protocols
    return variables | more


def advertise(broker: str, clients: str = BOOTSTRAP) -> str:
    return f"export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{clients},BROKER://{broker}"


def format_when_configured(cluster_id: str) -> list[str]:
    call = f"kafka-storage format --ignore-formatted -t {cluster_id} -c /etc/kafka/kafka.properties"
    return [
        f"sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' {CONFLUENT}/configure",
        f"echo '{call}' >> {CONFLUENT}/configure",
    ]


QUICK = {
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
}
TRANSACTIONS = {
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
}
BOTH_IDS = {"KAFKA_NODE_ID": "1", "KAFKA_BROKER_ID": "1"}
PYTHON = QUICK | {"KAFKA_BROKER_ID": "1", "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": "10000000"}
JAVA = settings(9092, 9093, KAFKA_NODE_ID="1", CLUSTER_ID=CLUSTER_ID) | QUICK | TRANSACTIONS
LAUNCH = [f". {CONFLUENT}/bash-config", f"{CONFLUENT}/configure", f"{CONFLUENT}/launch"]

MODULES = [
    Module(
        name="Java, KafkaContainer",
        port=9092,
        variables=JAVA,
        script_path="/tmp/testcontainers_start.sh",
        script_mode=0o777,
        runner="",
        steps=[advertise(f"{HOST}:9093"), "/etc/kafka/docker/run"],
        awaited=RUNNING,
    ),
    Module(
        name="Java, ConfluentKafkaContainer",
        port=9092,
        variables=JAVA,
        script_path="/tmp/testcontainers_start.sh",
        script_mode=0o777,
        runner="",
        steps=[advertise(f"{HOST}:9093"), f"{CONFLUENT}/run"],
        awaited=RUNNING,
    ),
    Module(
        name="Go",
        port=9093,
        variables=settings(9093, 9092, KAFKA_REST_BOOTSTRAP_SERVERS="PLAINTEXT://0.0.0.0:9093")
        | BOTH_IDS
        | QUICK
        | TRANSACTIONS,
        script_path="/usr/sbin/testcontainers_start.sh",
        script_mode=0o755,
        runner="bash",
        steps=[
            advertise(f"{HOST}:9092"),
            *format_when_configured('"$(kafka-storage random-uuid)"'),
            f"echo '' > {CONFLUENT}/ensure",
            *LAUNCH,
        ],
        awaited=RUNNING,
    ),
    Module(
        name="Python, with_kraft",
        port=9093,
        variables=settings(9093, 9092, CLUSTER_ID="MkU3OEVBNTcwNTJENDM2Qk") | BOTH_IDS | PYTHON,
        script_path="/tc-start.sh",
        script_mode=0o644,
        runner="sh",
        steps=[
            *format_when_configured("MkU3OEVBNTcwNTJENDM2Qk"),
            advertise("$(hostname -i):9092"),
            *LAUNCH,
        ],
        awaited="Kafka Server started",
    ),
    Module(
        name="Python, by default",
        port=9093,
        variables=settings(9093, 9092, kraft=False) | PYTHON,
        script_path="/tc-start.sh",
        script_mode=0o644,
        runner="sh",
        steps=[
            "echo 'clientPort=2181' > zookeeper.properties",
            "zookeeper-server-start zookeeper.properties &",
            "export KAFKA_ZOOKEEPER_CONNECT='localhost:2181'",
            advertise("$(hostname -i):9092"),
            *LAUNCH,
        ],
        awaited="[KafkaServer id=1] started",
    ),
    Module(
        name="Node, with a tag of 8.0.0",
        port=9093,
        variables=settings(
            9093,
            9092,
            CLUSTER_ID=CLUSTER_ID,
            KAFKA_ADVERTISED_LISTENERS="BROKER://localhost:9092",
            KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE="false",
            KAFKA_TRANSACTION_STATE_LOG_MIN_ISR="1",
        )
        | BOTH_IDS
        | QUICK,
        script_path="/tmp/testcontainers_start.sh",
        script_mode=0o777,
        runner="",
        steps=[advertise(f"{HOST}:9092"), f"{CONFLUENT}/run"],
        awaited=None,
    ),
    Module(
        name="Rust, apache",
        port=9092,
        variables=settings(
            9092,
            9093,
            CLUSTER_ID="5L6g3nShT-eMCtK--X86sw",
            KAFKA_BROKER_ID="1",
            KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:9092,BROKER://localhost:9092",
        ),
        script_path="/opt/kafka/testcontainers_start.sh",
        script_mode=None,
        runner="chmod 755 /opt/kafka/testcontainers_start.sh &&",
        steps=[advertise("localhost:9093", f"127.0.0.1:{MAPPED_PORT}"), "/etc/kafka/docker/run"],
        awaited="Kafka Server started",
    ),
]


def check(engine: Engine, module: Module) -> float:
    """Returns the seconds from the start of the container to an acknowledged record."""
    path = module.script_path
    script = "\n".join(["#!/usr/bin/env bash", *module.steps, ""])
    waiting = f"echo waiting; while [ ! -f {path} ]; do sleep 0.1; done; {module.runner} {path}"

    with Container(engine, HOST, read_only=False) as container:
        container.publish(MAPPED_PORT, module.port)
        began = time.monotonic()
        container.start(module.variables, ["sh", "-c", waiting])

        container.wait_for_log("waiting")
        if module.script_mode:
            container.write(path, script, module.script_mode)
        else:
            container.execute("sh", "-c", f"echo '{script}' > {path}")

        if module.awaited:
            container.wait_for_log(module.awaited)
        else:
            probe = f"if (</dev/tcp/localhost/{module.port}); then echo open; fi"
            wait_until("the port", lambda: container.execute("/bin/bash", "-c", probe))

        stock_client.write(BOOTSTRAP, module.name)
        seconds = time.monotonic() - began

        stock_client.read_in_group(BOOTSTRAP, module.name)
        for trouble in ["not found", "denied", "No such file"]:
            assert trouble not in container.log()
        return seconds
