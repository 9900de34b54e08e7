"""Makes faults on purpose. `milena explain` or `milena doctor` must name the cause of each, and nothing before it.

Needs kcat, openssl, prlimit and libfaketime. The scene `full_disk` needs root, and `apache_kafka` needs Java.
"""

import glob
import os
import signal
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import programs
from harness.servers import FEW_PARTITIONS, running

from proofs.diagnose.nodes import CLUSTER_ID, Lab, Process, Settings, check, until

ROOT = Path(__file__).resolve().parents[3]
COMBINED = {node: "broker,controller" for node in (1, 2, 3)}
SEPARATE = {1: "broker", 2: "broker", 3: "broker", 9: "controller"}
RECORDS = "".join(f"{number}\n" for number in range(50))


@pytest.fixture
def lab() -> Iterator[Lab]:
    # /tmp may be in memory, which is a finding.
    (ROOT / "target/tmp").mkdir(parents=True, exist_ok=True)
    with Lab(programs.milena(), ROOT / "target/tmp") as lab:
        yield lab


def create(lab: Lab, topic: str, replicas: int, *settings: str) -> None:
    options = [f"--set={setting}" for setting in settings]
    lab.milena("topic", "create", topic, "--partitions=3", f"--replication-factor={replicas}", *options)
    lab.milena("produce", topic, "--partition=0", text=RECORDS)


def until_state(lab: Lab, subject: str, words: str) -> None:
    until(f"{subject}: {words}", lambda: words in lab.report(f"explain {subject}").get("summary", ""))


def open_transaction(lab: Lab, client: str, transactional_id: str, topic: str, timeout_ms: int = 600_000) -> Process:
    """kcat commits when its input ends, and sends only whole blocks of it before."""
    settings = ["-X", f"transactional.id={transactional_id}", "-X", f"transaction.timeout.ms={timeout_ms}"]
    producer = lab.kcat(client, "-P", "-t", topic, "-p", "0", *settings)
    assert producer.stdin
    producer.stdin.write(b"a record\n" * 1000)
    producer.stdin.flush()
    until_state(lab, f"transaction {transactional_id}", "Ongoing")
    return producer


def test_default_node(lab: Lab) -> None:
    lab.bootstrap = lab.address("client1")
    options = ["--listen", lab.bootstrap, "--data", str(lab.folder / "data"), "--set=http.listeners="]
    lab.nodes[1] = lab.spawn("node1", [lab.binary, "serve", *options])
    lab.until_serving(1)
    lab.expect_healthy("doctor", "explain broker 1")

    lab.milena("produce", "letters", text=RECORDS)
    lab.milena("consume", "letters", "--group", "readers", "--from", "beginning", "--exit")
    lab.expect_healthy("doctor", "explain topic letters", "explain group readers")


def test_busy_cluster(lab: Lab) -> None:
    """Nothing is wrong here, although there is always some lag, and often an open transaction."""
    lab.cluster(COMBINED, {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3})
    create(lab, "orders", 3, "min.insync.replicas=2")

    producer = lab.kcat("steady", "-P", "-t", "orders", "-X", "enable.idempotence=true")
    assert producer.stdin
    for group, strategy in (("billing", "range"), ("shipping", "cooperative-sticky")):
        settings = ["-X", "auto.offset.reset=earliest", "-X", f"partition.assignment.strategy={strategy}"]
        for number in (1, 2):
            lab.kcat(f"{group}{number}", "-G", group, *settings, "-X", "auto.commit.interval.ms=500", "orders")
    lab.spawn("worker", [lab.binary, "consume", "orders", "--group", "workers", "--share", "-b", lab.bootstrap])

    for partition in (1, 2):
        lab.milena("produce", "orders", f"--partition={partition}", text=RECORDS)
    for group in ("billing", "shipping"):
        until_state(lab, f"group {group}", "is Stable, with 2 members")
    commands = [f"explain group {group}" for group in ("billing", "shipping", "workers")]
    until("the groups have started", lambda: all(map(lab.is_healthy, commands)))

    for _ in range(5):
        producer.stdin.write(b"a record\n" * 1000)
        producer.stdin.flush()
        writer = open_transaction(lab, "writer", "pay", "orders")
        lab.expect_healthy("doctor", "explain topic orders", "explain transaction pay", "explain broker 2", *commands)
        writer.communicate()


def test_crashed_brokers(lab: Lab) -> None:
    lab.cluster(SEPARATE, {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1})
    create(lab, "orders", 3, "min.insync.replicas=2")
    lab.expect_healthy("explain topic orders", "explain broker 3")
    lab.expect("doctor", "single-voter", "controller 9")
    check(len(lab.report("doctor")["findings"]) == 1, "doctor finds nothing else")

    create(lab, "scratch", 1)
    create(lab, "strict", 3, "min.insync.replicas=3")
    lab.expect("doctor", "replication-factor", "scratch (1)")
    lab.expect("doctor", "min-isr-too-high", "strict")

    lab.milena("group", "reset", "audit", "--topic", "scratch", "--to", "earliest", "--execute")
    lab.nodes[3].kill()
    lab.expect("explain broker 3", "fenced", "its process ended", dated=True)
    lab.expect("explain topic orders", "under-replicated", "broker 3", "its process ended", dated=True)
    lab.expect("explain topic scratch", "no-leader", "broker 3", "its process ended", dated=True)
    lab.expect("doctor", "no-leader", "scratch")
    lab.expect("explain group audit", "no-leader", "scratch-", "milena explain topic scratch")

    lab.nodes[2].send_signal(signal.SIGSTOP)
    lab.expect("explain broker 2", "fenced", "no heartbeat", dated=True)
    lab.expect("explain topic orders", "below-min-isr", "brokers 2, 3", dated=True)

    lab.nodes[2].send_signal(signal.SIGCONT)
    lab.start(3)
    until_state(lab, "topic orders", "9 of 9")
    lab.expect_healthy("explain topic orders", "explain broker 3")

    producer = open_transaction(lab, "writer", "pay", "strict")
    until("its records arrive", lambda: "open-transaction" in str(lab.report("explain topic strict --older-than 1s")))
    lab.nodes[3].terminate()
    lab.expect("explain broker 3", "fenced", "it shuts down", dated=True)

    producer.kill()
    lab.spawn("abort", [lab.binary, "txn", "abort", "pay", "-b", lab.bootstrap])
    lab.expect("explain transaction pay", "markers-pending", "strict-0")


def test_restarts(lab: Lab) -> None:
    lab.cluster(SEPARATE, {})
    create(lab, "orders", 2)
    for _ in range(3):
        lab.restart(3)
    lab.expect("doctor", "unstable", "broker 3", "3 times", "it shuts down", dated=True)

    # One partition is on the brokers 2 and 3. Broker 2 is its last replica in sync.
    lab.nodes[3].terminate()
    lab.nodes[3].wait()
    until_state(lab, "topic orders", "4 of 6")
    lab.nodes[2].kill()
    lab.start(3)
    lab.until_serving(3)
    lab.expect("explain topic orders", "no-leader", "broker 2", "its process ended", dated=True)
    lab.milena("topic", "elect", "--unclean", "orders")
    lab.expect("explain topic orders", "unclean-election", "broker 3", "out of sync", dated=True)


def test_slow_follower(lab: Lab) -> None:
    """Broker 2 stands still for less than its session, and for more than a follower may lag."""
    lab.cluster(SEPARATE, {"replica.lag.time.max.ms": 2000, "broker.session.timeout.ms": 60_000})
    create(lab, "orders", 3)

    lab.nodes[2].send_signal(signal.SIGSTOP)
    for partition in range(3):
        lab.kcat(f"producer{partition}", "-P", "-t", "orders", "-p", str(partition), "-X", "acks=1", __file__)
    lab.expect("explain topic orders", "under-replicated", "broker 2", "replica.lag.time.max.ms", dated=True)
    lab.expect("doctor", "unreachable", "broker 2", without=["no-controller"])
    lab.nodes[2].send_signal(signal.SIGCONT)

    twin = [f"log.dirs={lab.folder / 'twin'}", f"listeners=PLAINTEXT://{lab.address('twin')}"]
    options = ["--config", str(lab.folder / "node3.properties"), *(f"--set={setting}" for setting in twin)]
    subprocess.run([lab.binary, "format", "--cluster-id", CLUSTER_ID, *options], check=True, stdout=subprocess.DEVNULL)
    lab.spawn("twin", [lab.binary, "serve", *options])
    lab.expect("doctor", "registration-refused", "node.id=3", dated=True)


def test_lost_controllers(lab: Lab) -> None:
    lab.cluster(COMBINED, {})
    create(lab, "orders", 3)
    lab.expect_healthy("doctor")

    lab.nodes[3].kill()
    lab.expect("doctor", "controller-missing", "controller 3")
    lab.expect("explain topic orders", "under-replicated", "broker 3", "fenced", dated=True)
    check("internal-topic" not in str(lab.report("doctor")), "a fenced broker still counts for new topics")
    lab.nodes[2].kill()
    lab.expect("doctor", "no-controller")
    lab.expect("explain topic orders", "no-controller")
    lab.expect("explain topic orders", "unreachable", "broker 2")


def test_wrong_addresses(lab: Lab) -> None:
    # By default, the unreachable broker would be sidelined, and never lead.
    lab.cluster(SEPARATE, {"replica.lag.time.max.ms": 3000, "milena.replica.sick.time.ms": -1})
    create(lab, "orders", 3)

    # The port is ours, and refuses connections because nothing listens on it.
    closed = lab.enter_context(socket.socket())
    closed.bind(("127.0.0.1", lab.ports["closed"]))
    lab.restart(2, f"advertised.listeners=PLAINTEXT://{lab.address('closed')}")
    lab.expect("doctor", "unreachable", "broker 2", lab.address("closed"), "refused")

    # Broker 2 must first catch up, and become a leader again.
    def has_lost_followers() -> bool:
        lab.run("topic", "elect", "orders")
        return "cannot fetch from broker 2" in lab.run("explain", "topic", "orders").stdout

    until("followers drop out", has_lost_followers)
    words = ["cannot fetch from broker 2", lab.address("closed")]
    lab.expect("explain topic orders", "under-replicated", *words, dated=True, without=["no-controller"])

    lab.restart(2, f"advertised.listeners=PLAINTEXT://{lab.address('client1')}")
    lab.expect("doctor", "wrong-address", "broker 2", "broker 1 answers")


def test_groups(lab: Lab) -> None:
    lab.one_node({"group.consumer.session.timeout.ms": 6000, "group.consumer.min.session.timeout.ms": 6000})
    create(lab, "orders", 1)
    consume = ["-G", "billing", "-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=200"]

    first = lab.kcat("first", *consume, "-X", "session.timeout.ms=20000", "orders")
    until_state(lab, "group billing", "is Stable, with 1 member and a lag of 0")
    until("the group commits", lambda: '"committed":50' in lab.milena("group", "lag", "billing", "--json"))
    lab.expect_healthy("explain group billing", "doctor")

    first.send_signal(signal.SIGSTOP)
    lab.milena("produce", "orders", "--partition=0", text=RECORDS)
    lab.expect("explain group billing --older-than 1s", "lagging", 'client "first"', dated=True)
    second = lab.kcat("second", *consume, "orders")
    lab.expect("explain group billing", "rebalancing", 'client "second"', "joined", dated=True)
    lab.expect("explain group billing", "member-removed", 'client "first"', "no heartbeat", dated=True)

    until_state(lab, "group billing", "is Stable, with 1 member and a lag of 0")
    second.terminate()
    until_state(lab, "group billing", "is Empty")
    lab.milena("produce", "orders", "--partition=0", text=RECORDS)
    lab.expect("explain group billing --older-than 1s", "no-members", "50 records", dated=True)
    check(not lab.report("doctor --older-than 1s")["findings"], "a group that was stopped is no finding of doctor")
    lab.milena("topic", "delete-records", "orders", "--before", "end")
    lab.expect("explain group billing", "offset-out-of-range", "orders-")
    lab.expect("doctor", "offset-out-of-range", "billing")

    options = ["--group", "shipping", "--group-protocol", "consumer", "-b", lab.bootstrap]
    member = lab.spawn("member", [lab.binary, "consume", "orders", *options])
    until_state(lab, "group shipping", "is Stable, with 1 member")
    member.kill()
    lab.expect("explain group shipping", "member-removed", "at 127.0.0.1", "no heartbeat", dated=True)

    # This client id would clear a terminal.
    for _ in range(7):
        flapping = ["-G", "flapping", "-X", "client.id=\x1b[2J", "-X", "auto.offset.reset=earliest", "-e", "orders"]
        lab.kcat("flapping", *flapping).wait()
    lab.expect("explain group flapping", "frequent-rebalances", "7 times", dated=True)
    printed = lab.milena("explain", "group", "flapping")
    check("\x1b" not in printed and r'client "\u{1b}[2J"' in printed, "a client id is printed with escapes")


def test_share_groups(lab: Lab) -> None:
    timeouts: Settings = {"group.share.session.timeout.ms": 8000, "group.share.min.session.timeout.ms": 8000}
    lab.one_node(timeouts)
    create(lab, "jobs", 1)
    lab.milena("group", "reset", "workers", "--share", "--topic", "jobs", "--to", "earliest", "--execute")
    lab.expect("explain group workers --older-than 1s", "no-members", "50 records", dated=True)

    worker = lab.spawn("worker", [lab.binary, "consume", "jobs", "--group", "workers", "--share", "-b", lab.bootstrap])
    until_state(lab, "group workers", "is Stable, with 1 member and a lag of 0")

    # The marker after these records is not an unfinished record.
    open_transaction(lab, "writer", "pay", "jobs").communicate()
    until_state(lab, "transaction pay", "CompleteCommit")
    until_state(lab, "group workers", "a lag of 0")
    lab.expect_healthy("explain group workers --older-than 1ms", "doctor")

    worker.send_signal(signal.SIGSTOP)
    lab.milena("produce", "jobs", "--partition=1", text="a job\n")
    lab.expect("explain group workers --older-than 1s", "lagging", "offset 0 of jobs-1", "at 127.0.0.1", dated=True)
    lab.expect("explain group workers", "member-removed", "at 127.0.0.1", "no heartbeat", dated=True)


def test_dead_letters(lab: Lab) -> None:
    lab.one_node({})
    create(lab, "jobs", 1)
    lab.milena("topic", "create", "dlq.jobs", "--set=errors.deadletterqueue.group.enable=true", "--set=max.message.bytes=100")
    lab.milena("group", "alter", "workers", "--set=share.auto.offset.reset=earliest", "--set=errors.deadletterqueue.topic.name=dlq.jobs")
    lab.milena("group", "alter", "workers", "--set=share.delivery.count.limit=2")

    # A worker that cannot print its records releases them.
    worker = [lab.binary, "consume", "jobs", "--group", "workers", "--share", "-b", lab.bootstrap]
    with open("/dev/full", "wb") as full:
        for _ in range(2):
            subprocess.run(worker, stdout=full, check=False, timeout=60)
    lab.expect("doctor", "dead-letters-failing", "broker 1")

    lab.milena("topic", "alter", "dlq.jobs", "--set=max.message.bytes=100000")
    lab.expect("doctor --older-than 1h", "dead-letters-waiting", "dlq.jobs")
    lab.milena("topic", "send-back", "dlq.jobs", "--execute")
    until("the finding ends", lambda: not lab.report("doctor --older-than 1h")["findings"])


def test_transactions(lab: Lab) -> None:
    lab.one_node({})
    create(lab, "orders", 1)
    older = open_transaction(lab, "older", "pay", "orders")
    lab.expect_healthy("doctor", "explain transaction pay", "explain topic orders")

    lab.expect("doctor --older-than 1s", "open-transaction", '"pay"', 'client "older"', dated=True)
    lab.milena("group", "reset", "audit", "--topic", "orders", "--to", "earliest", "--execute")
    lab.milena("consume", "orders", "--group", "audit", "--read-committed", "--exit")
    lab.expect("explain group audit --older-than 1s", "open-transaction", '"pay"', "orders-0", dated=True)

    newer = lab.kcat("newer", "-P", "-t", "orders", "-X", "transactional.id=pay")
    newer.communicate(b"a record\n")
    older.communicate()
    lab.expect("explain transaction pay", "producer-fenced", 'client "older"', 'then client "newer"', dated=True)

    open_transaction(lab, "slow", "report", "orders", timeout_ms=4000)
    lab.expect("explain transaction report", "timed-out", "4000 ms", dated=True)

    open_transaction(lab, "forgotten", "lost", "orders").kill()
    lab.milena("topic", "delete", "__transaction_state")
    lab.expect("doctor --older-than 1s", "hanging-transaction", "orders-0", "--start-offset", dated=True)
    lab.expect("explain topic orders --older-than 1s", "hanging-transaction", "no coordinator")


def test_machines(lab: Lab) -> None:
    lab.one_node({})
    lab.expect_healthy("doctor")

    lab.restart(1, "offsets.topic.replication.factor=3")
    lab.expect("doctor", "internal-topic", "offsets.topic.replication.factor is 3")
    lab.restart(1, under=["prlimit", "--nofile=1024:1024"])
    lab.expect("doctor", "open-files", "392 connections")

    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    check(libraries, "libfaketime is installed")
    lab.restart(1, under=["env", f"LD_PRELOAD={libraries[0]}", "FAKETIME=+10m", "DONT_FAKE_MONOTONIC=1"])
    lab.expect("doctor", "clock-skew", "broker 1", "min ahead")

    lab.restart(1, "max.connections=100")
    for _ in range(92):
        lab.enter_context(socket.create_connection(("127.0.0.1", lab.ports["client1"])))
    lab.expect("doctor", "limit", "of 100", "max.connections")


def test_full_disk(lab: Lab) -> None:
    disk = lab.folder / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", disk], check=True)
    lab.callback(lambda: subprocess.run(["umount", disk], check=True))

    lab.one_node({"log.dirs": disk / "data"})
    lab.expect("doctor", "file-system", "tmpfs")

    space = os.statvfs(disk)
    (disk / "ballast").write_bytes(bytes(space.f_bavail * space.f_frsize - (20 << 20)))
    lab.expect("doctor", "disk-nearly-full", str(disk), "10 % free")

    space = os.statvfs(disk)
    (disk / "more").write_bytes(bytes(space.f_bavail * space.f_frsize - 4096))
    lab.expect("doctor", "disk-full", str(disk))


def test_lost_directory(lab: Lab) -> None:
    first, second = lab.folder / "first", lab.folder / "second"
    lab.one_node({"log.dirs": f"{first},{second}"})
    create(lab, "orders", 1)

    # The node notices when it creates the next log there.
    second.rename(lab.folder / "elsewhere")
    second.touch()
    lab.run("topic", "create", "refunds", "--partitions=4")
    lab.expect("doctor", "directory-offline", str(second), "Not a directory", dated=True)
    lab.expect("explain topic orders", "no-leader", "Not a directory", dated=True)
    for command in ("doctor", "explain topic refunds"):
        lab.expect(command, "out-of-service", "cannot open the log of refunds-", dated=True)


def test_secured_node(lab: Lab) -> None:
    key, certificate, store = (lab.folder / name for name in ("node.key", "node.crt", "node.pem"))
    request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "10", "-subj", "/CN=node"]
    names = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", str(key), "-out", str(certificate)]
    subprocess.run(request + names, check=True, capture_output=True)
    store.write_text(key.read_text() + certificate.read_text())

    def log_in(user: str) -> None:
        settings: Settings = {
            "security.protocol": "SASL_SSL",
            "ssl.truststore.location": certificate,
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": user,
            "sasl.password": "secret",
        }
        lab.login = ["--command-config", str(lab.properties(user, settings))]

    settings: Settings = {
        "ssl.keystore.location": store,
        "ssl.truststore.location": certificate,
        "sasl.enabled.mechanisms": "SCRAM-SHA-256",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS",
    }
    users = [f"--add-scram=SCRAM-SHA-256=[name={user},password=secret]" for user in ("admin", "ann")]
    lab.one_node(settings, *users, protocol="SASL_SSL")

    log_in("admin")
    lab.expect("doctor", "certificate-expiring", "SASL_SSL", "9 days")
    create(lab, "orders", 1)
    for group in ("open", "secret"):
        lab.milena("consume", "orders", "--group", group, "--exit")
    lab.milena("acl", "allow", "ann", "--group", "open", "--operation", "describe")
    lab.milena("acl", "allow", "ann", "--topic", "orders", "--operation", "describe")

    log_in("ann")
    check(lab.report("explain group open")["history"], "Describe on a group shows its history")
    check("GROUP_AUTHORIZATION_FAILED" in lab.run("explain", "group", "secret").stderr, "another group is refused")
    broker = lab.report("explain broker 1")
    check(broker["history"] == broker["findings"] == [], "a broker's history and metrics need Describe on the cluster")
    check("CLUSTER_AUTHORIZATION_FAILED" in str(broker["unknown"]), "and the command says so")
    checkup = lab.report("doctor")
    check(not checkup["findings"] and "the voters" in str(checkup["unknown"]), f"not checked: {checkup['unknown']}")


def test_apache_kafka(lab: Lab) -> None:
    settings = [f"{key}=1" for key in FEW_PARTITIONS]
    lab.bootstrap = lab.enter_context(running("kafka", properties=settings)).bootstrap()

    create(lab, "orders", 1)
    for command in ("doctor", "explain topic orders", "explain broker 1"):
        report = lab.report(command)
        check(report["findings"] == [], f"{command}: nothing")
        unknown = report["unknown"]
        check(len(unknown) == 1 and "only Milena" in unknown[0], f"not checked: {unknown}")

    lab.milena("group", "reset", "billing", "--topic", "orders", "--to", "earliest", "--execute")
    lab.expect("explain group billing --older-than 1s", "no-members", "50 records", dated=True)

    lab.milena("group", "reset", "workers", "--share", "--topic", "orders", "--to", "earliest", "--execute")
    lab.expect("explain group workers --older-than 1s", "no-members", "50 records", dated=True)
    check("only Milena" in str(lab.report("explain group workers")["unknown"]), "the history is not checked")

    # This starts the coordinator, for which kcat would not wait long enough.
    until("the coordinator answers", lambda: "there is no" in lab.run("explain", "transaction", "pay").stderr)
    open_transaction(lab, "older", "pay", "orders")
    lab.expect("doctor --older-than 1s", "open-transaction", '"pay"', dated=True)
