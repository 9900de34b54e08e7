"""Logins, certificates, and the topics, users and ACLs of the values."""

import socket
import ssl
import struct
from contextlib import suppress

from harness import programs
from harness.lab import run
from harness.waiting import PATIENCE_SECONDS, until

from .load import login, under_load
from .release import CHART, Release, refused

ANN = {"name": "ann", "secretName": "ann"}


def open_ports(release: Release) -> list[int]:
    """The ports of pod 0 that answer DeleteTopics without a login. The request names no topic."""
    request = struct.pack("!hhihii", 20, 1, 0, -1, 0, 1000)
    ports = []
    for port in range(9092, 9097):
        address = (release.pod(0).sandbox.address, port)
        with suppress(ConnectionError), socket.create_connection(address, PATIENCE_SECONDS) as connection:
            connection.sendall(struct.pack("!i", len(request)) + request)
            if connection.recv(1):
                ports.append(port)
    return ports


def set_passwords(release: Release) -> None:
    release.set_secret("nodes", {"password": "$$e;c=r#et"})
    release.set_secret("ann", {"password": "first\n"})


def issue_certificate(release: Release) -> str:
    request = [programs.openssl(), "req", "-x509", "-newkey", "rsa:2048", "-nodes"]
    if not (release.folder / "ca.key").exists():
        run([*request, "-subj", "/CN=ca", "-keyout", "ca.key", "-out", "ca.crt"], cwd=release.folder)

    request += ["-subj", "/CN=node", "-CA", "ca.crt", "-CAkey", "ca.key", "-keyout", "tls.key", "-out", "tls.crt"]
    run([*request, "-addext", f"subjectAltName=DNS:*.{release.domain}", "-addext", "basicConstraints=CA:FALSE"], cwd=release.folder)

    files = {name: (release.folder / name).read_text() for name in ["ca.crt", "tls.key", "tls.crt"]}
    release.set_secret("tls", files)
    return files["tls.crt"]


def test_open_release_gets_logins(release: Release) -> None:
    set_passwords(release)
    release.install(nodes=4)
    assert open_ports(release) == [9092, 9093]

    with under_load(release, "anonymous"):
        with refused("Take logins.stage through"):
            release.upgrade(logins={"secretName": "nodes"})
        release.upgrade(logins={"secretName": "nodes", "stage": "offer"}, users=[ANN])

    with under_load(release, "of-ann", 9096, login("ann", "first")):
        release.upgrade(logins={"stage": "use"})
        release.upgrade(logins={"stage": "require"})
        with refused("could not reach each other"):
            release.helm("rollback", "1")
    assert open_ports(release) == []


def test_sole_voter_gets_logins(release: Release) -> None:
    """It never follows, so the voter set never learns of its new listener."""
    set_passwords(release)
    release.install(nodes=2)
    for stage in ["offer", "use", "require"]:
        release.upgrade(logins={"secretName": "nodes", "stage": stage})

    release.upgrade(nodes=3)
    assert release.voters() == [0, 1, 2]
    release.helm("test")


def test_topics_users_and_acls(release: Release) -> None:
    def write_as_ann(topic: str, password: str) -> None:
        options = [f"-X{key}={value}" for key, value in login("ann", password).items()]
        release.write(topic, password, "-b", f"milena-0.{release.domain}:9092", *options)

    set_passwords(release)
    may_write = {"principal": "ann", "producer": True, "topic": "orders", "transactionalId": "shop"}
    release.install(
        nodes=1,
        logins={"secretName": "nodes"},
        external={"type": "LoadBalancer", "host": "kafka-{id}.test"},
        authorizer=True,
        topics=[{"name": "orders", "partitions": 2, "settings": {"retention.ms": 86400000, "max.message.bytes": 4711}}, {"name": "audit"}],
        users=[ANN],
        acls=[may_write],
    )
    pod = release.pod(0)
    assert open_ports(release) == []
    assert "4711" in release.milena("topic", "settings", "orders")
    write_as_ann("orders", "first")
    with refused("AUTHORIZATION"):
        write_as_ann("audit", "first")

    with refused("pass the release's values again"):
        release.helm("upgrade", CHART, "--set=nodes=1")
    with refused("no ACL would count"):
        release.helm("upgrade", CHART, "--set=nodes=1,logins.secretName=nodes")
    with refused("acls[0]"):
        release.upgrade(acls=[{"principal": "ann", "topic": "orders", "operations": ["wirte"]}])
    with refused("its Secret is missing"):
        release.upgrade(users=[{"name": "bo", "secretName": "typo"}])

    release.set_secret("ann", {"password": "second"})
    release.milena("acl", "allow", "by-hand", "--producer", "--topic=audit")
    adopted = {"principal": "by-hand", "producer": True, "topic": "audit"}
    release.upgrade(topics=[{"name": "orders", "partitions": 3}], acls=[adopted, may_write, {**may_write, "deny": True}])
    release.write("orders", "third", "--partition=2")
    settings = release.milena("topic", "settings", "orders")
    assert "86400000" in settings and "4711" not in settings
    with refused("AUTHORIZATION"):
        write_as_ann("orders", "second")

    release.helm("rollback", "1")
    write_as_ann("orders", "second")

    release.upgrade(topics=[], users=[], acls=[])
    assert "ann" not in release.milena("user", "list") + release.milena("acl", "list")
    assert "by-hand" in release.milena("acl", "list")
    assert sorted(release.read("orders")) == ["first", "second", "third"]
    assert release.pod(0) is pod

    release.set_secret("nodes", {"password": "another"})
    release.kubectl("delete", "secret/milena-password-in-use")
    with refused("all pods at once"):
        release.upgrade()
    release.lose_pods(0)
    release.until_ready(0)
    release.upgrade(authorizer=False)


def test_certificates_everywhere(release: Release) -> None:
    issue_certificate(release)
    release.install(
        nodes=4,
        tls={"secretName": "tls", "requireClientCertificate": True},
        external={"type": "LoadBalancer", "host": f"milena-{{id}}.{release.domain}"},
        authorizer=True,
        settings={
            "milena.http.ssl.keystore.location": "/etc/tls",
            "milena.http.ssl.truststore.location": "/etc/tls/ca.crt",
            "milena.http.ssl.client.auth": "required",
            "super.users": "User:CN=node",
        },
    )
    host = f"milena-0.{release.domain}"
    release.write("orders", "outside", "-b", f"{host}:9094")

    renewed = issue_certificate(release)
    until("the renewal", lambda: all(ssl.get_server_certificate((host, port)) == renewed for port in [9092, 9093, 9094, 9404]))

    release.upgrade(nodes=3)
    assert release.read("orders") == ["outside"]

    # While one node is away, the hook of another waits until it is cut off.
    release.kubectl("scale", "statefulset/milena", "--replicas=2")
    hook = release.get("pod/milena-1")["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    until("the hook waits", lambda: release.pod(1).sandbox.execute(hook, 10).returncode == 124)


def test_logins_with_tls(release: Release) -> None:
    set_passwords(release)
    issue_certificate(release)
    https = {"milena.http.ssl.keystore.location": "/etc/tls"}
    release.install(nodes=2, tls={"secretName": "tls"}, logins={"secretName": "nodes"}, companions=["console"], settings=https)

    release.helm("test")
    until("the console demands a login", lambda: release.pod(1).status("console", "/", "HTTPS") == 401)
