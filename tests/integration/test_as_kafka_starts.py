"""Files and directories with which Apache Kafka and Milena could differ at the start."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from harness.cluster import CLUSTER_ID, replication
from harness.container import with_memory_limit
from harness.lab import Process
from harness.link import Link, errors, request
from harness.schema import Message
from harness.servers import Servers, running
from harness.waiting import PATIENCE_SECONDS, until

PLAIN_FILES = [".gitkeep", ".DS_Store", "starts.txt"]
ENV_PROVIDER = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
MIB = 1 << 20
COORDINATOR_NOT_AVAILABLE = 15
INVALID_REPLICATION_FACTOR = 38


@pytest.fixture
def node(server: str) -> Iterator[Servers]:
    """Formatted, and not started."""
    servers = Servers(server)
    with servers.lab:
        yield servers


def configure(node: Servers, lines: str) -> None:
    with Path(node.file(1)).open("a") as file:
        file.write(f"{lines}\n")


def emptied(node: Servers) -> Path:
    data = Path(node.directory, "1")
    shutil.rmtree(data)
    data.mkdir()
    return data


def started(node: Servers) -> Message:
    """The node's first answer to Metadata."""
    node.start(1)
    node.wait(1)
    with closing(Link(node.ports[1])) as link:
        return link.exchange(request("Metadata", 12, Topics=[]))


def refusal(node: Servers) -> str:
    ended = subprocess.run(node.command(1), env=node.env, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    assert ended.returncode != 0
    return ended.stdout + ended.stderr


def test_a_node_starts_beside_plain_files_and_with_a_harmless_misspelling(node: Servers) -> None:
    data = emptied(node)
    for name in PLAIN_FILES:
        (data / name).write_text("mine")
    configure(node, "num.network.thread=3")

    node.format(1)

    assert started(node)["ClusterId"] == CLUSTER_ID
    assert [(data / name).read_text() for name in PLAIN_FILES] == ["mine"] * len(PLAIN_FILES)
    until("the log says so", lambda: node.kafkas or "did you mean `num.network.threads`?" in node.log())


def test_doubtful_settings_cost_only_the_topics_that_need_them(node: Servers) -> None:
    configure(node, "default.replication.factor=0\nbroker.heartbeat.interval.ms=9000\nbroker.session.timeout.ms=9000")
    started(node)

    with closing(Link(node.ports[1])) as link:
        for factor, expected in [(1, set[int]()), (-1, {INVALID_REPLICATION_FACTOR})]:
            topic = {"Name": f"with{factor}", "NumPartitions": 1, "ReplicationFactor": factor}
            assert errors(link.exchange(request("CreateTopics", Topics=[topic], timeoutMs=30_000))) == expected
    until("the log says so", lambda: node.kafkas or "should be larger than broker.heartbeat.interval.ms" in node.log())


def test_a_provider_that_no_value_needs_gets_a_warning(node: Servers) -> None:
    configure(node, "config.providers=vault\nconfig.providers.vault.class=com.example.Vault")

    if node.kafkas:
        assert "com.example.Vault" in refusal(node)
    else:
        started(node)
        until("the log says so", lambda: "config.providers.vault.class is not loaded" in node.log())


def test_a_lone_node_has_groups_and_queues_with_the_default_factors(server: str) -> None:
    lone = Servers(server, settings=dict.fromkeys(replication(1))) if server == "kafka" else running(server)
    with lone, closing(Link(lone.ports[1])) as link:

        def found() -> list[set[int]]:
            keys = [(0, "g"), (2, f"g:{CLUSTER_ID}:0")]
            return [errors(link.exchange(request("FindCoordinator", KeyType=kind, CoordinatorKeys=[key]))) for kind, key in keys]

        if lone.kafkas:
            for _ in range(10):
                assert found() == [{COORDINATOR_NOT_AVAILABLE}] * 2
                time.sleep(1)
        else:
            until("both have a coordinator", lambda: not any(found()))


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        ("log.retention.hour=9000", "did you mean `log.retention.hours`?"),
        ("min.insync.replica=2", "did you mean `min.insync.replicas`?"),
        ("authoriser.class.name=any", "did you mean `authorizer.class.name`?"),
        ("ssl.client.auth=required", "no listener uses TLS"),
        ("listener.name.plaintext.ssl.client.auth=required", "would have no effect"),
        (f"{ENV_PROVIDER}\ndelegation.token.secret.key=${{env:NO_SUCH_SECRET}}", "NO_SUCH_SECRET is not set"),
    ],
)
def test_a_setting_that_would_fail_later_on_kafka_is_named_at_the_start(node: Servers, lines: str, reason: str) -> None:
    configure(node, lines)

    if node.kafkas:
        assert started(node)["ClusterId"] == CLUSTER_ID
    else:
        assert reason in refusal(node)


@pytest.mark.parametrize("left", ["orders-0/00000000000000000000.log", ".kafka_cleanshutdown"])
def test_data_without_meta_properties_stops_the_start(node: Servers, left: str) -> None:
    file = emptied(node) / left
    file.parent.mkdir(exist_ok=True)
    file.write_text("kept")

    assert "meta.properties" in refusal(node)
    assert file.read_text() == "kept"


def test_a_single_node_without_its_volume_does_not_pass_for_the_old_cluster(node: Servers) -> None:
    data = emptied(node)
    (data / ".gitkeep").touch()

    if node.kafkas:
        assert "meta.properties" in refusal(node)
    else:
        assert started(node)["ClusterId"] != CLUSTER_ID


def test_a_wildcard_without_an_advertised_address_is_named(node: Servers) -> None:
    # Formatting reads the same file, and opens no port to other machines.
    emptied(node)
    configure(node, f"listeners=PLAINTEXT://0.0.0.0:{node.ports[1]},CONTROLLER://{node.bootstrap('CONTROLLER')}")

    if node.kafkas:
        assert "advertised.listeners" in refusal(node)
    else:
        command = [node.binary, "format", f"--cluster-id={CLUSTER_ID}", "--config", node.file(1)]
        formatted = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=True)
        assert "set advertised.listeners" in formatted.stderr


@pytest.mark.parametrize("is_size_set", [False, True])
def test_a_small_container_takes_a_huge_request_if_its_size_is_set(node: Servers, is_size_set: bool) -> None:
    if is_size_set:
        configure(node, f"socket.request.max.bytes={100 * MIB}")
    command = node.command(1) if node.kafkas else with_memory_limit(node.command(1), 256 * MIB)
    node.processes[1] = Process(node.lab, "1", command, env={**node.env, "TOOL_HEAP": "256m"})
    node.wait(1)

    topic = {"Name": "missing", "PartitionData": [{"Index": 0, "Records": bytes(65 * MIB)}]}
    produce = request("Produce", 9, Acks=1, TimeoutMs=1000, TopicData=[topic])
    with closing(Link(node.ports[1])) as link:
        if is_size_set or node.kafkas:
            assert errors(link.exchange(produce))
        else:
            with pytest.raises(ConnectionError):
                link.exchange(produce)
            until("the log says so", lambda: "lowers socket.request.max.bytes" in node.log())
