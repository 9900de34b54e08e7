"""The mode for tests, and the sources in testkit that use it. tests/proofs/dist/test_testkit.py tests the built packages."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from harness import programs, web
from harness.java import LOGGING, QUICK_START
from harness.lab import run
from harness.waiting import PATIENCE_SECONDS, until
from milena_kafka import Broker, BrokerWithCompanions, Cluster, MilenaError
from proofs.kafka_suite.build import jars

SOURCES = programs.ROOT / "testkit"
TESTS = programs.ROOT / "tests/integration/testkit"


@pytest.fixture
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder in which brokers put their data."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    return tmp_path


def write(bootstrap: str, value: bytes, partition: int = 0) -> None:
    producer = Producer({"bootstrap.servers": bootstrap})
    producer.produce("orders", value, partition=partition)
    assert producer.flush(PATIENCE_SECONDS) == 0


def read_in_a_group(bootstrap: str) -> bytes | None:
    with Consumer({"bootstrap.servers": bootstrap, "group.id": "billing", "auto.offset.reset": "earliest"}) as consumer:
        consumer.subscribe(["orders"])
        record = consumer.poll(PATIENCE_SECONDS)
        assert record is not None
        return record.value()


def processes_below(ancestor: int) -> dict[int, str]:
    """The command line of each descendant, by its id."""
    found = {}
    for line in run([programs.ps(), "-Aww", "-o", "pid=", "-o", "ppid=", "-o", "args="], errors="replace").splitlines():
        pid, parent, *command = line.split()
        if int(parent) == ancestor:
            found[int(pid)] = " ".join(command)
            found.update(processes_below(int(pid)))
    return found


def has_ended(pid: int) -> bool:
    state = run([programs.ps(), "-o", "stat=", "-p", str(pid)], check=False)
    # In a container, orphans may stay zombies.
    return state.strip()[:1] in ("", "Z")


def kill(command: str) -> None:
    """Kills the one descendant with this command."""
    [pid] = [pid for pid, line in processes_below(os.getpid()).items() if f" {command}" in line]
    os.kill(pid, signal.SIGKILL)
    until(f"the end of {command}", lambda: has_ended(pid))


@pytest.mark.milena(topics=["orders:3"], settings={"auto.create.topics.enable": False})
def test_a_group_reads_from_a_topic_of_the_marker(milena_broker: Broker) -> None:
    write(milena_broker.bootstrap, b"tea", partition=2)
    assert read_in_a_group(milena_broker.bootstrap) == b"tea"

    producer = Producer({"bootstrap.servers": milena_broker.bootstrap})
    assert producer.list_topics("other", PATIENCE_SECONDS).topics["other"].error


def test_the_variables_of_an_application_do_not_reach_a_broker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KAFKA_NUM_PARTITIONS", "many")
    monkeypatch.setenv("CLUSTER_ID", "production")
    with Broker() as broker:
        write(broker.bootstrap, b"tea")

    # Nor do its own defaults cause a warning.
    assert "--set" not in broker.log


def test_companions_know_each_other_and_keep_their_ports(milena_with_companions: BrokerWithCompanions) -> None:
    broker = milena_with_companions
    sql = [programs.milena(), "sql", "-b", broker.bootstrap, "--server", broker.sql]
    run([*sql, "CREATE STREAM orders (id INT) WITH (kafka_topic='orders', partitions=1, value_format='AVRO');"])
    run([*sql, "SHOW CONNECTORS;"])

    kill("registry --child")
    port = int(broker.registry.rpartition(":")[2])
    until("the registry", lambda: b"orders-value" in web.send(port, "GET", "/subjects", {}).body)


@pytest.mark.milena(topics=["orders"])
def test_a_cluster_fails_on_command(milena_cluster: Cluster) -> None:
    def nodes_up() -> int:
        return sum(node["up"] for node in milena_cluster.call("GET", "/cluster")["nodes"])

    write(milena_cluster.bootstrap, b"tea")
    milena_cluster.fault("kill", "leader:orders-0", down="1h")
    until("the kill", lambda: nodes_up() == 2)
    milena_cluster.fault("cut", 1, for_="1h")

    milena_cluster.heal()
    assert nodes_up() == 3
    assert read_in_a_group(milena_cluster.bootstrap) == b"tea"

    with pytest.raises(MilenaError, match="meteor"):
        milena_cluster.fault("meteor", 1)


def test_the_registry_of_a_cluster_starts_at_its_first_request(milena_cluster: Cluster) -> None:
    assert "_schemas-0" not in milena_cluster.call("GET", "/cluster")["partitions"]

    port = int(milena_cluster.registry.rpartition(":")[2])
    assert json.loads(web.send(port, "GET", "/subjects", {}).body) == []
    assert "_schemas-0" in milena_cluster.call("GET", "/cluster")["partitions"]


def test_a_failed_start_gives_its_reason_and_leaves_nothing(temporary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for key in ("log.dirs", "metadata.log.dir"):
        with pytest.raises(MilenaError, match="a test broker chooses this itself"):
            Broker(settings={key: str(temporary / "kept")})
    with pytest.raises(MilenaError, match="cannot create the topics: no blanks"):
        Broker(topics=["no blanks"])
    assert list(temporary.iterdir()) == []

    monkeypatch.setenv("MILENA", str(temporary / "missing"))
    with pytest.raises(MilenaError, match="set MILENA"):
        Broker()


@pytest.mark.parametrize("key", ["milena.connect.config", "milena.sql.config"])
def test_a_companion_cannot_join_another_cluster(milena_broker: Broker, tmp_path: Path, key: str) -> None:
    file = tmp_path / "production.properties"
    file.write_text(f"bootstrap.servers={milena_broker.bootstrap}\nsecurity.protocol=PLAINTEXT\n")

    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    with pytest.raises(MilenaError, match="must use its broker"):
        BrokerWithCompanions(settings={key: str(file), "authorizer.class.name": authorizer}).stop()


@pytest.mark.usefixtures("temporary")
def test_the_death_of_a_broker_fails_its_test() -> None:
    with pytest.raises(MilenaError, match="status -9"), Broker():
        kill("test-broker")


def test_a_killed_runner_leaves_no_process_and_no_data(temporary: Path) -> None:
    script = "from milena_kafka import *; servers = BrokerWithCompanions(), Cluster(); input('ready\\n')"
    command = [sys.executable, "-B", "-c", script]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as runner:
        assert runner.stdout and runner.stdout.readline() == b"ready\n"
        servers = processes_below(runner.pid)
        assert len(servers) == 6
        assert len(list(temporary.iterdir())) == 1
        os.killpg(runner.pid, signal.SIGKILL)

    until("the end of all servers", lambda: all(map(has_ended, servers)))
    assert list(temporary.iterdir()) == []


def test_a_fork_of_a_killed_runner_does_not_keep_the_broker(temporary: Path) -> None:
    # Both processes wait for the end of their input, which comes at the end of the `with`.
    script = "import os, milena_kafka; milena_kafka.Broker(); os.fork() and os.write(1, b'ready\\n'); os.read(0, 1)"
    with subprocess.Popen([sys.executable, "-B", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as runner:
        assert runner.stdout and runner.stdout.readline() == b"ready\n"
        assert len(list(temporary.iterdir())) == 1

        runner.kill()
        until("the removal of the data", lambda: not list(temporary.iterdir()))


def test_the_addresses_are_the_only_output() -> None:
    command = [programs.milena(), "test-broker", "--all"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as broker:
        assert broker.stdout
        addresses = json.loads(broker.stdout.readline())
        rest, _ = broker.communicate(timeout=PATIENCE_SECONDS)

    assert set(addresses) == {"bootstrap", "registry", "connect", "sql", "console"}
    assert rest == b""
    assert broker.returncode == 0


@pytest.mark.milena(topics={"orders": 6})
def test_topics_may_be_a_mapping(milena_broker: Broker) -> None:
    producer = Producer({"bootstrap.servers": milena_broker.bootstrap})
    assert len(producer.list_topics("orders", PATIENCE_SECONDS).topics["orders"].partitions) == 6


def test_a_group_that_read_nothing_learns_that_it_began_at_the_end(milena_broker: Broker) -> None:
    explain = [os.environ["MILENA"], "explain", "group", "billing", "-b", milena_broker.bootstrap]
    write(milena_broker.bootstrap, b"tea")
    with Consumer({"bootstrap.servers": milena_broker.bootstrap, "group.id": "billing"}) as consumer:
        consumer.subscribe(["orders"])
        until("the assignment", lambda: consumer.poll(0.1) is None and consumer.assignment())
        assert "begin at the end" in run(explain, check=False)
    assert "begin at the end" in run(explain, check=False)

    assert read_in_a_group(milena_broker.bootstrap) == b"tea"
    assert "a lag of 0 records; the cause" in run(explain, check=False)


@pytest.fixture
def only_on_the_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The binary is on the PATH, and neither it nor the fixtures' sources are named by a variable."""
    (tmp_path / "milena").symlink_to(Path(os.environ["MILENA"]).resolve())
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.delenv("MILENA")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "installed"))


@pytest.mark.usefixtures("only_on_the_path")
def test_pip_installs_the_fixtures_from_a_checkout(tmp_path: Path) -> None:
    run([sys.executable, "-m", "pip", "install", "--target", tmp_path / "installed", SOURCES / "python"])
    _, version = run(["milena", "-V"]).split()
    assert (tmp_path / f"installed/milena_kafka-{version}.dist-info").is_dir()

    (tmp_path / "test_it.py").write_text("def test_it(milena_broker): assert milena_broker.bootstrap")
    assert "1 passed" in run([sys.executable, "-m", "pytest", "test_it.py"], cwd=tmp_path)


@pytest.mark.usefixtures("only_on_the_path")
def test_npm_installs_the_fixtures_from_a_checkout(tmp_path: Path) -> None:
    script = "require('milena-kafka').startBroker().then((broker) => broker.stop())"
    (tmp_path / "package.json").write_text(json.dumps({"scripts": {"test": f'{programs.node()} -e "{script}" && milena -V'}}))
    run(["npm", "install", "--offline", "--no-audit", SOURCES / "node"], cwd=tmp_path)

    version = json.loads((SOURCES / "node/package.json").read_text())["version"]
    assert f"milena {version}" in run(["npm", "test"], cwd=tmp_path)


def test_the_package_for_node() -> None:
    run([programs.node(), TESTS / "servers.test.mjs"])


def test_the_package_for_go() -> None:
    run([programs.go(), "test", "-vet=off", "-count=1"], cwd=SOURCES / "go", env=os.environ | {"CGO_ENABLED": "0"})


def test_the_extension_for_junit(tmp_path: Path) -> None:
    java = programs.java()
    programs.maven()
    class_path = f"{tmp_path}:{jars()}/*"

    sources = [SOURCES / "java/milena/junit/Milena.java", TESTS / "MilenaTest.java"]
    run(["javac", *(f"-J{option}" for option in QUICK_START), "-proc:none", "-cp", class_path, "-d", tmp_path, *sources])
    run([java, *QUICK_START, LOGGING, "-cp", class_path, "MilenaTest"])
