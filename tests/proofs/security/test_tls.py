"""Certificates as people make them, with Java and OpenSSL clients.

A client counts as recognised if it is a super user under the name that Kafka's own classes compute for its certificate.
"""

import os
import struct
import subprocess

import pytest
from harness.servers import SMALL, Servers

from proofs.security.support import AUTHORIZER, PASSWORD, Authority, java, run, workspace, write_properties

HERE = os.path.dirname(os.path.abspath(__file__))
KEYTOOL = os.path.join(HERE, "..", "..", "data", "keytool")
RULES = r"RULE:^CN=([^,]*),OU=apps,.*$/$1/L,RULE:^.*CN=(.*?)\+UID=(.*?),.*$/$2@$1$3/U,DEFAULT"
SUBJECTS = {
    "escaped": '/C=DE/ST=By/L=M/O=A, Inc./OU=x=y/CN= #Jörg "<b>" ',
    "email": "/DC=org/street=High St/serialNumber=7/CN=a/emailAddress=a@b.example",
    "mapped": "/O=shop/OU=apps/CN=Billing",
    "multivalued": "/DC=org/CN=a+UID=bb",
}


def answers(*arguments):
    return [line[2:] for line in java(os.path.join(HERE, "Certificates.java"), *arguments).splitlines() if line.startswith("= ")]


def read(path):
    with open(path, encoding="ascii") as file:
        return file.read()


def java_cases(ca, issued, stranger, expired):
    """Name, listener, settings of the client, and the expected result."""
    keytool = {"ssl.truststore.location": f"{KEYTOOL}/trust.p12", "ssl.truststore.password": "changeit"}
    own = {"ssl.keystore.location": f"{KEYTOOL}/rsa.p12", "ssl.keystore.password": "changeit"}
    good, unchecked = issued["mapped"].stores(), {"ssl.endpoint.identification.algorithm": ""}
    return [
        *[(f"the name of the client `{name}`", "MUTUAL", one.stores(), "allowed") for name, one in issued.items()],
        ("TLS 1.2", "MUTUAL", {**issued["version-1"].stores(), "ssl.enabled.protocols": "TLSv1.2", "ssl.protocol": "TLSv1.2"}, "allowed"),
        ("ChaCha20", "MUTUAL", {**good, "ssl.cipher.suites": "TLS_CHACHA20_POLY1305_SHA256"}, "allowed"),
        ("a trusted client that is no super user", "MUTUAL", stranger.stores(), "ClusterAuthorizationException"),
        ("an expired client", "MUTUAL", expired.stores(), "SslAuthenticationException"),
        ("no client certificate", "MUTUAL", ca.trust(), "SslAuthenticationException"),
        ("a server that is not trusted", "MUTUAL", {**good, **keytool, "ssl.truststore.type": "PKCS12"}, "SslAuthenticationException"),
        ("keytool's self-signed stores on both sides", "KEYTOOL", {**keytool, **own, **unchecked}, "allowed"),
        ("an address that the certificate lacks", "KEYTOOL", {**keytool, **own}, "SslAuthenticationException"),
        ("PEM text with an encrypted key on the server", "INLINE", good, "allowed"),
        ("no certificate where one is only requested", "INLINE", ca.trust(), "ClusterAuthorizationException"),
    ]


def listener_settings(broker):
    encrypted = run("openssl", "pkcs8", "-topk8", "-v1", "PBE-SHA1-3DES", "-in", broker.key, "-passout", f"pass:{PASSWORD}")
    of_listeners = {
        "mutual": {**broker.stores(), "ssl.client.auth": "required"},
        "keytool": {
            **{"ssl.keystore.location": f"{KEYTOOL}/ec.p12", "ssl.keystore.password": "changeit", "ssl.client.auth": "required"},
            **{"ssl.truststore.location": f"{KEYTOOL}/trust.p12", "ssl.truststore.password": "changeit"},
        },
        "inline": {
            **{"ssl.keystore.type": "PEM", "ssl.keystore.key": encrypted, "ssl.key.password": PASSWORD},
            **{"ssl.keystore.certificate.chain": read(broker.certificate), "ssl.client.auth": "requested"},
            **{"ssl.truststore.type": "PEM", "ssl.truststore.certificates": read(broker.authority.certificate)},
        },
    }
    return {f"listener.name.{name}.{key}": value for name, settings in of_listeners.items() for key, value in settings.items()}


def check_key_updates(address, ca):
    """OpenSSL changes its keys, and asks the server to change its own, between requests."""
    argv = ["openssl", "s_client", "-connect", address, "-CAfile", ca.certificate, "-tls1_3", "-brief"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as client:
        try:
            for correlation in range(5):
                client.stdin.write(b"K\n")
                client.stdin.flush()
                assert any(b"KEYUPDATE" in line for line in iter(client.stderr.readline, b""))
                client.stdin.write(struct.pack(">ihhih", 10, 18, 0, correlation, -1))
                client.stdin.flush()
                (size,) = struct.unpack(">i", client.stdout.read(4))
                assert struct.unpack(">ih", client.stdout.read(size)[:6]) == (correlation, 0)
        finally:
            client.kill()


def check_kcat(address, client):
    keys = {"ca": client.authority.certificate, "key": client.key, "certificate": client.certificate}
    kcat = ["kcat", "-q", "-b", address, "-t", "book", "-Xsecurity.protocol=ssl", *[f"-Xssl.{key}.location={path}" for key, path in keys.items()]]
    lines = "".join(f"{number:0>999}\n" for number in range(20_000))
    run(*kcat, "-P", "-Xenable.idempotence=true", stdin=lines)
    assert run(*kcat, "-C", "-e") == lines


def check_start(binary, directory, ca):
    """Each mistake ends the start with its sentence, before the data directory is formatted."""
    tls = ["listeners=SSL://127.0.0.1:0", f"ssl.keystore.password={PASSWORD}"]
    for settings, reason in [
        ([*tls, f"ssl.keystore.location={KEYTOOL}/ec.jks"], "cannot be decrypted with ssl.keystore.password"),
        ([*tls, f"ssl.keystore.location={KEYTOOL}/ec.p12"], "cannot be decrypted with ssl.keystore.password"),
        ([*tls, f"ssl.keystore.location={ca.certificate}"], "has no private key"),
        (["listeners=SASL_PLAINTEXT://127.0.0.1:0"], "GSSAPI, is not supported"),
        (["listeners=PLAINTEXT://0.0.0.0:0", "milena.allow.open.listeners=false"], "without authentication"),
    ]:
        said = run(binary, "serve", "--set=http.listeners=", "--data", f"{directory}/unused", *[f"--set={one}" for one in settings], check=False, timeout=60)
        assert reason in said and PASSWORD not in said, said
        assert not os.path.exists(f"{directory}/unused/meta.properties")
        print("ok:", said.strip().splitlines()[-1])


def check_open_listener(binary, directory):
    for host, warnings in ("127.0.0.1", 0), ("0.0.0.0", 1):
        cluster = Servers(binary, directory, {"CLIENT": "PLAINTEXT"}, {}, defaults=SMALL)
        ports, basics = cluster.listener_ports[1], cluster.basics(1)
        listeners = ",".join(f"{name}://{host}:{port}" for name, port in ports.items())
        write_properties(cluster.file(1), {**basics, "listeners": listeners, "advertised.listeners": basics["listeners"]})
        with cluster:
            assert cluster.log().count("without authentication") == warnings, cluster.log()


@pytest.mark.section("tls", "security")
def test_certificates(server):
    with workspace() as directory:
        ca = Authority(directory)
        broker, stranger, expired = ca.issue("broker"), ca.issue("stranger"), ca.issue("expired", days=-1)
        issued = {name: ca.issue(name, subject) for name, subject in SUBJECTS.items()}
        issued["version-1"] = ca.issue("version-1", hosts=None)
        names = answers("names", RULES, *[one.certificate for one in issued.values()])
        print("Kafka's names:", *names, sep="\n  ")
        users = ";".join(f"User:{name}" for name in [*names, "CN=broker", "CN=localhost", "CN=controller"])
        controller = {f"listener.name.controller.{key}": value for key, value in {**ca.issue("controller").stores(), "ssl.client.auth": "required"}.items()}
        settings = {**AUTHORIZER, "super.users": users, "ssl.principal.mapping.rules": RULES, **listener_settings(broker), **controller}
        with Servers(server, directory, dict.fromkeys(["MUTUAL", "KEYTOOL", "INLINE", "CONTROLLER"], "SSL"), settings, defaults=SMALL) as cluster:
            cases, files = java_cases(ca, issued, stranger, expired), []
            for number, (_, listener, own, _) in enumerate(cases):
                client = {"bootstrap.servers": cluster.bootstrap(listener), "security.protocol": "SSL", **own}
                files.append(write_properties(f"{directory}/client-{number}.properties", client))
            for (name, _, _, expected), result in zip(cases, answers("connect", *files), strict=True):
                assert result == expected, f"{name}: {result}"
                print(f"ok: {name}: {result}")
            check_key_updates(cluster.bootstrap("INLINE"), ca)
            check_kcat(cluster.bootstrap("MUTUAL"), issued["mapped"])
            assert PASSWORD not in cluster.log() and "BEGIN" not in cluster.log()
        if server != "kafka":
            check_start(server, directory, ca)
            check_open_listener(server, directory)


@pytest.mark.section("tls-control", "security")
def test_kafka_gives_the_same_results():
    test_certificates("kafka")
