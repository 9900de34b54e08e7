"""A mirror between two processes: its login, ACLs, and what operators see of it."""

import json
import time
import urllib.request
from pathlib import Path

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, free_port, run
from harness.waiting import PATIENCE_SECONDS, until

SOURCE_ID = "c291cmNlLW9mLW1pcnJvcg"
PASSWORD = "only-for-the-source"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}


def get(url: str) -> str:
    with urllib.request.urlopen(url) as response:
        return str(response.read().decode())


def secured_source(lab: Lab) -> tuple[Cluster, list[str]]:
    """A cluster with a second listener for TLS and SASL, and the flags that reach it as `copier`."""
    key, certificate, store = (lab.folder / name for name in ("key.pem", "certificate.pem", "store.pem"))
    subject = ["-subj", "/CN=source", "-addext", "subjectAltName=IP:127.0.0.1"]
    run([programs.openssl(), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, *subject])
    store.write_text(key.read_text() + certificate.read_text())

    plain, secure, controller = (f"127.0.0.1:{free_port()}" for _ in range(3))
    settings = {
        "listeners": f"PLAINTEXT://{plain},SASL_SSL://{secure},CONTROLLER://{controller}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
        "controller.quorum.voters": f"1@{controller}",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_ssl.plain.sasl.jaas.config": f'{PLAIN} user_copier="{PASSWORD}";',
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": store,
    }
    source = Cluster(lab, settings=ACLS | settings, cluster_id=SOURCE_ID)
    source.bootstrap = plain

    login = {
        "security.protocol": "SASL_SSL",
        "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": f'{PLAIN} username="copier" password="{PASSWORD}";',
        "ssl.truststore.location": certificate,
    }
    return source, ["--from", secure, "--source-config", str(lab.properties("login", login))]


def test_a_mirror_logs_in_copies_acls_and_keeps_its_secret(lab: Lab) -> None:
    source, reach = secured_source(lab.enter_context(Lab()))
    target = Cluster(lab, settings=ACLS)
    source.milena("topic", "create", "orders", "--partitions", "1")
    source.milena("produce", "orders", stdin="a\nb\n")
    source.milena("acl", "allow", "copier", "--topic", "orders", "-o", "read,describe-configs")
    source.milena("acl", "allow", "copier", "--cluster", "-o", "describe")
    source.milena("acl", "allow", "ann", "--topic", "orders", "-o", "read")

    target.milena("mirror", "create", "old", "--topics", "orders.*", "--acls", *reach)
    until("the records are copied", lambda: len(target.records("orders")) == 2)
    assert "User:ann" in target.milena("acl", "list")
    with pytest.raises(AssertionError, match="read-only"):
        target.milena("produce", "orders", stdin="early\n")

    source.milena("acl", "remove", "ann", "--topic", "orders", "-o", "read")
    until("the revocation follows", lambda: "User:ann" not in target.milena("acl", "list"))

    # A topic whose settings the login may not read holds up no other.
    source.milena("topic", "create", "orders-hidden", "--partitions", "1")
    source.milena("acl", "allow", "copier", "--topic", "orders-hidden", "-o", "read")
    source.milena("topic", "add-partitions", "orders", "--total", "2")
    until("the denial is reported", lambda: "orders-hidden does not follow" in target.milena("mirror", "describe", "old", "--json"))
    until("the partition follows", lambda: len(json.loads(target.milena("mirror", "describe", "old", "--json"))["partitions"]) == 2)
    source.milena("topic", "delete", "orders-hidden")
    until("no problem is left", lambda: not json.loads(target.milena("mirror", "describe", "old", "--json"))["problems"])

    target.milena("mirror", "verify", "old", *reach)
    promoted = target.milena("mirror", "promote", "old", "--still-for", "100ms", "--json", *reach)
    target.milena("produce", "orders", "--partition", "0", stdin="c\n")
    assert [record["offset"] for record in target.records("orders")] == [0, 1, 3]
    assert PASSWORD not in promoted + target.nodes[1].output()

    # The source has not given this user Alter on the cluster.
    as_copier = [programs.milena(), "mirror", "create", "back", "-b", reach[1], "--command-config", reach[3]]
    with pytest.raises(AssertionError, match="CLUSTER_AUTHORIZATION_FAILED"):
        run([*as_copier, "--from", target.bootstrap, "--topics", "none"])


def test_a_login_in_a_file_of_the_node_goes_only_to_its_brokers(lab: Lab) -> None:
    source, reach = secured_source(lab.enter_context(Lab()))
    source.milena("produce", "orders", stdin="a\n")
    source.milena("acl", "allow", "copier", "--topic", "orders", "-o", "read,describe-configs")
    target = Cluster(lab, settings={"milena.mirror.logins.dir": lab.folder})
    login = Path(reach[3]).read_text()

    (lab.folder / "other.properties").write_text(f"{login}milena.mirror.brokers={source.bootstrap}\n")
    with pytest.raises(AssertionError, match="this login is not meant for"):
        target.milena("mirror", "create", "old", "--topics", "orders", "--node-login", "other", *reach)

    (lab.folder / "right.properties").write_text(f"{login}milena.mirror.brokers={reach[1]}\n")
    target.milena("mirror", "alter", "old", "--node-login", "right", *reach)
    until("the record is copied", lambda: target.records("orders"))
    stored = b"".join(log.read_bytes() for log in lab.folder.glob("node1/__cluster_metadata-0/*.log"))
    assert b"milena.node.login" in stored
    assert PASSWORD.encode() not in stored

    with pytest.raises(AssertionError, match="only the source has an authorizer"):
        target.milena("mirror", "promote", "old", "--dry-run", *reach)


def test_a_topic_that_would_be_open_to_all_is_not_promoted(lab: Lab) -> None:
    source = Cluster(lab.enter_context(Lab()), settings=ACLS, cluster_id=SOURCE_ID)
    target = Cluster(lab, settings=ACLS | {"allow.everyone.if.no.acl.found": "true"})
    source.milena("produce", "orders", stdin="a\n")
    source.milena("acl", "allow", "ann", "--topic", "orders", "-o", "read")
    target.milena("mirror", "create", "old", "--topics", "orders", "--from", source.bootstrap)

    with pytest.raises(AssertionError, match="everybody may use orders here"):
        target.milena("mirror", "promote", "old")
    target.milena("mirror", "promote", "old", "--still-for", "100ms", "--accept-wider-rights")


def test_a_topic_without_acls_is_promoted_only_once_it_is_protected(lab: Lab) -> None:
    source = Cluster(lab.enter_context(Lab()), settings=ACLS, cluster_id=SOURCE_ID)
    target = Cluster(lab, settings=ACLS | {"allow.everyone.if.no.acl.found": "true"})
    source.milena("produce", "salaries", stdin="secret\n")
    target.milena("mirror", "create", "old", "--topics", "salaries", "--acls", "--from", source.bootstrap)
    with pytest.raises(AssertionError, match="everybody may use salaries here"):
        target.milena("mirror", "promote", "old")

    # The lists of ACLs differ, but whoever may read a topic may describe it too.
    source.milena("acl", "allow", "ann", "--topic", "salaries", "-o", "read")
    target.milena("acl", "allow", "ann", "--topic", "salaries", "-o", "describe")
    with pytest.raises(AssertionError, match="everybody may use the cluster"):
        target.milena("mirror", "promote", "old")

    target.milena("acl", "allow", "admin", "--cluster", "-o", "alter")
    target.milena("mirror", "promote", "old", "--still-for", "100ms")


def test_a_grant_for_a_transactional_id_of_the_source_is_a_wider_right(lab: Lab) -> None:
    source = Cluster(lab.enter_context(Lab()), settings=ACLS, cluster_id=SOURCE_ID)
    target = Cluster(lab, settings=ACLS)
    source.milena("produce", "orders", stdin="a\n")
    source.milena("acl", "allow", "ann", "--transactional-id", "billing", "-o", "write")
    target.milena("acl", "allow", "bob", "--transactional-id", "local", "-o", "write")
    target.milena("mirror", "create", "old", "--topics", "orders", "--acls", "--from", source.bootstrap)
    dry_run = ["mirror", "promote", "old", "--dry-run"]
    until("nothing holds up a promotion", lambda: target.start("dry-run", *dry_run).process.wait(PATIENCE_SECONDS) == 0)

    target.milena("acl", "allow", "bob", "--transactional-id", "bill", "--prefixed", "-o", "write")
    with pytest.raises(AssertionError, match="--accept-wider-rights"):
        target.milena("mirror", "promote", "old")


def test_a_mirror_and_its_reversal_bring_no_other_topic_and_no_wider_right(lab: Lab) -> None:
    old = Cluster(lab.enter_context(Lab()), settings=ACLS, cluster_id=SOURCE_ID)
    new = Cluster(lab, settings=ACLS)
    for topic, reader in (("orders", "ann"), ("orders-secret", "bob")):
        old.milena("produce", topic, stdin="a\n")
        old.milena("acl", "allow", reader, "--topic", topic, "-o", "read")

    new.milena("mirror", "create", "old", "--topics", "orders", "--acls", "--from", old.bootstrap)
    new.milena("mirror", "promote", "old", "--still-for", "100ms")
    assert "User:ann" in new.milena("acl", "list")
    assert "orders-secret" not in new.milena("topic", "list") + new.milena("acl", "list")

    # On the old cluster, this grant would also open the secret topic.
    new.milena("acl", "allow", "eve", "--topic", "orders", "--prefixed", "-o", "read")
    reversal = old.start("reversal", "mirror", "reverse", "old", "--from", new.bootstrap)
    assert reversal.process.wait(PATIENCE_SECONDS) == 0, reversal.output()
    assert "ACLs follow only after" in reversal.output()
    assert not json.loads(old.milena("mirror", "describe", "old", "--json"))["options"]["acls"]
    assert "User:eve" not in old.milena("acl", "list")


def test_a_saved_tail_takes_old_records_and_keeps_its_denials(lab: Lab) -> None:
    settings = ACLS | {"log.message.timestamp.before.max.ms": "1"}
    old = Cluster(lab.enter_context(Lab()), settings=settings, cluster_id=SOURCE_ID)
    new = Cluster(lab, settings=ACLS)
    old.milena("topic", "create", "orders", "--set=message.timestamp.before.max.ms=3600000")
    old.milena("produce", "orders", stdin="a\n")
    old.milena("acl", "deny", "eve", "--topic", "orders", "-o", "read")
    new.milena("mirror", "create", "old", "--topics", "orders", "--from", old.bootstrap)
    new.milena("mirror", "promote", "old", "--still-for", "100ms")

    old.milena("produce", "orders", stdin="secret\n")
    old.milena("mirror", "reverse", "old", "--from", new.bootstrap)

    [tail] = [word for word in old.milena("topic", "list").split() if word.startswith("orders.tail-")]
    assert [record["value"] for record in old.records(tail)] == ["secret"]
    assert any("User:eve" in line and tail in line for line in old.milena("acl", "list").splitlines())


def test_a_tiered_copy_keeps_what_its_source_has(lab: Lab) -> None:
    source = Cluster(lab.enter_context(Lab()), settings={"log.initial.task.delay.ms": 3_600_000}, cluster_id=SOURCE_ID)
    store = lab.folder / "store"
    store.mkdir()
    tiering = {
        "remote.log.storage.system.enable": "true",
        "milena.remote.storage.url": f"file://{store}",
        "remote.log.manager.task.interval.ms": 100,
    }
    target = Cluster(lab, settings=tiering)
    source.milena("topic", "create", "orders", "--partitions", "1", "--set=retention.ms=1", "--set=segment.ms=1")
    target.milena("mirror", "create", "old", "--topics", "orders", "--from", source.bootstrap, "--set=remote.storage.enable=true")

    def has_expired_segments() -> bool:
        source.milena("produce", "orders", stdin="a\n")
        return len(list(store.rglob("*.log"))) >= 3

    until("the store has segments", has_expired_segments)
    assert target.records("orders")[0]["offset"] == 0


def test_operators_see_a_copy_that_has_stopped(lab: Lab) -> None:
    source = Cluster(lab.enter_context(Lab()), cluster_id=SOURCE_ID)
    target = Cluster(lab, services=("console", "metrics"))
    source.milena("topic", "create", "orders", "--partitions", "1")
    target.milena("mirror", "create", "old", "--topics", "orders", "--from", source.bootstrap)

    source.milena("topic", "add-partitions", "orders", "--total", "2")
    until("the partition follows", lambda: len(json.loads(target.milena("mirror", "describe", "old", "--json"))["partitions"]) == 2)

    def lag() -> float:
        series = 'milena_mirror_lag_seconds{mirror="old",topic="orders"}'
        return float(until("the lag shows", lambda: get(target.url("metrics") + "/metrics").partition(series)[2]).split()[0])

    # The metric has whole seconds, so even a growing lag is 0 at first.
    since = time.monotonic()
    until("the copy is known to be complete", lambda: time.monotonic() - since > lag() + 2)

    source.milena("topic", "delete", "orders")
    console = target.url("console")
    doctor = [programs.milena(), "doctor", "--json", "-b", target.bootstrap]
    until("the metric rises", lambda: 'milena_mirror_stopped_partitions{mirror="old"} 2' in get(target.url("metrics") + "/metrics"))
    until("the doctor reports it", lambda: "mirror-stopped" in run(doctor, check=False))
    [mirror] = until("the console shows it", lambda: json.loads(get(f"{console}/api/cluster"))["mirrors"])
    assert mirror["problems"] > 0

    target.milena("mirror", "pause", "old")
    until("the pause shows", lambda: 'milena_mirror_paused{mirror="old"} 1' in get(target.url("metrics") + "/metrics"))
    assert 'milena_mirror_lag_seconds{mirror="old",topic="orders"}' in get(target.url("metrics") + "/metrics")
