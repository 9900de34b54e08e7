"""Three nodes with TLS and SCRAM between brokers, mutual TLS to controllers, and an authorizer.

While a producer writes, the cluster moves to another CA without a restart, is offered bad stores, and loses a node. Every
record must arrive once, and no secret may appear in a log or in DescribeConfigs.
"""

import os
import shutil
import socket
import ssl
import subprocess
import threading

import pytest
from harness import programs
from harness.servers import SMALL, Servers

from proofs.security.support import AUTHORIZER, PASSWORD, Authority, jaas, run, tool, until, write_properties

pytestmark = pytest.mark.section("tls-rotation", "security")

MECHANISM = "SCRAM-SHA-512"
USERS = {"broker": "broker-secret", "admin": "admin-secret"}
NODES = (1, 2, 3)


def replace(path, *parts):
    """Replaces the file at once, as a certificate manager does."""
    with open(f"{path}.new", "wb") as file:
        for part in parts:
            with open(part, "rb") as source:
                shutil.copyfileobj(source, file)
    os.replace(f"{path}.new", path)


class Journey:
    def __init__(self, binary, directory):
        self.directory, self.trust = directory, f"{directory}/trust.pem"
        self.cas = [Authority(directory, name, ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")) for name in ("old-ca", "new-ca")]
        self.old, self.new = ({node: ca.issue(f"{age}-{node}", f"/CN=node-{node}") for node in NODES} for ca, age in zip(self.cas, ("old", "new")))
        self.both = f"{directory}/both.pem"
        replace(self.both, *[ca.certificate for ca in self.cas])
        replace(self.trust, self.cas[0].certificate)
        for node in NODES:
            replace(self.store(node), self.old[node].p12)
        scram = [f"{MECHANISM}=[name={user},password={password}]" for user, password in USERS.items()]
        listeners = {"BROKERS": "SASL_SSL", "CLIENT": "SASL_SSL", "CONTROLLER": "SSL"}
        self.cluster = Servers(binary, directory, listeners, self.settings, nodes=3, scram=scram, defaults=SMALL)
        admin = {"security.protocol": "SASL_SSL", "sasl.mechanism": MECHANISM, "sasl.jaas.config": jaas(MECHANISM, "admin", USERS["admin"])}
        self.admin = write_properties(f"{directory}/admin.properties", {**admin, "socket.connection.setup.timeout.ms": 30000, "ssl.truststore.type": "PEM", "ssl.truststore.location": self.both})

    def store(self, node):
        return f"{self.directory}/node-{node}.jks"

    def settings(self, node):
        return {
            **AUTHORIZER,
            "super.users": "User:broker;User:admin;User:node",
            "num.partitions": 3,
            "sasl.enabled.mechanisms": MECHANISM,
            "sasl.mechanism.inter.broker.protocol": MECHANISM,
            f"listener.name.brokers.{MECHANISM.lower()}.sasl.jaas.config": jaas(MECHANISM, "broker", USERS["broker"]),
            "ssl.keystore.location": self.store(node),
            "ssl.keystore.password": PASSWORD,
            "ssl.truststore.location": self.trust,
            "ssl.client.auth": "required",
            "ssl.principal.mapping.rules": r"RULE:^CN=(node)-\d$/$1/",
            "milena.audit.log": f"{self.directory}/audit.log",
            "milena.allow.open.listeners": "false",
        }

    def kcat(self, *arguments):
        login = {"security.protocol": "sasl_ssl", "sasl.mechanism": MECHANISM, "sasl.username": "admin", "sasl.password": USERS["admin"]}
        flags = [f"-X{key}={value}" for key, value in {**login, "ssl.ca.location": self.both}.items()]
        return ["kcat", "-q", "-b", self.cluster.bootstrap("CLIENT"), *flags, *arguments]

    def configs(self, node, *arguments):
        target = ["--bootstrap-server", self.cluster.bootstrap("CLIENT"), "--command-config", self.admin, "--broker", str(node)]
        return tool("kafka-configs", *target, *arguments, check=False)

    def shows(self, node, listener, issued):
        """Whether a new connection to the listener gets the certificate `issued`."""
        context = ssl.create_default_context(cafile=self.both)
        with socket.create_connection(("127.0.0.1", self.cluster.listener_ports[node][listener])) as plain:
            with context.wrap_socket(plain, server_hostname="localhost") as secured, open(issued.certificate, encoding="ascii") as file:
                return secured.getpeercert(binary_form=True) == ssl.PEM_cert_to_DER_cert(file.read())

    def all_in_sync(self):
        lines = [line for line in run(*self.kcat("-L", "-t", "load"), check=False).splitlines() if "isrs:" in line]
        return len(lines) == 3 and all(line.split("isrs:")[1].count(",") == 2 for line in lines)

    def offer_bad_stores(self):
        key = "listener.name.brokers.ssl.keystore.location"
        for path, reason in [(self.new[1].p12, "would not accept each other"), (self.old[2].p12, "ssl.allow.dn.changes")]:
            said = self.configs(1, "--alter", "--add-config", f"{key}={path}")
            assert reason in said, said
        replace(self.store(2), self.admin)
        until("the bad file to be noticed", lambda: self.shows(2, "CLIENT", self.old[2]) and "neither PEM nor PKCS12" in self.cluster.log(2))
        assert self.shows(1, "BROKERS", self.old[1]) and self.shows(2, "CLIENT", self.old[2])

    def move_to_the_new_ca(self):
        replace(self.trust, self.both)
        keys = f"listener.name.client.ssl.keystore.location={self.new[1].p12},listener.name.client.ssl.keystore.password={PASSWORD}"
        said = self.configs(1, "--alter", "--add-config", keys)
        assert "Completed updating config" in said, said
        until("the altered store", lambda: self.shows(1, "CLIENT", self.new[1]))
        assert self.shows(1, "BROKERS", self.old[1])
        for node in NODES:
            replace(self.store(node), self.new[node].p12)
        replace(self.trust, self.cas[1].certificate)
        until("the changed files", lambda: all(self.shows(node, name, self.new[node]) for node in NODES for name in ("BROKERS", "CLIENT", "CONTROLLER")))
        # only now do the nodes make new connections to each other
        self.cluster.processes[3].kill()
        until("node 3 to leave the ISR", lambda: not self.all_in_sync())
        self.cluster.start(3)
        self.cluster.wait(3)
        until("node 3 to be in sync", self.all_in_sync)

    def write_during(self, *steps):
        argv = self.kcat("-P", "-t", "load", "-Xenable.idempotence=true", "-Xsticky.partitioning.linger.ms=0", "-E")
        done, count = threading.Event(), 0
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as producer:

            def write():
                nonlocal count
                while not done.wait(1):
                    producer.stdin.write("".join(f"{number:0>199}\n" for number in range(count, count + 200)))
                    count += 200
                producer.stdin.close()

            writer = threading.Thread(target=write)
            writer.start()
            try:
                until("three replicas in sync", self.all_in_sync)
                for step in steps:
                    step()
            except BaseException:
                producer.kill()
                raise
            finally:
                done.set()
                writer.join()
        assert sorted(map(int, run(*self.kcat("-C", "-t", "load", "-e")).split())) == list(range(count))
        print(f"ok: all {count} records arrived once")

    def check_transaction(self):
        lines = [str(number) for number in range(100)]
        run(*self.kcat("-P", "-t", "paid", "-Xtransactional.id=pay", "-Xsticky.partitioning.linger.ms=0"), stdin="\n".join(lines))
        until("the markers", lambda: sorted(run(*self.kcat("-C", "-t", "paid", "-e")).split()) == sorted(lines))

    def check_secrets(self):
        described = self.configs(1, "--describe", "--all")
        assert "listener.name.client.ssl.keystore.password=null sensitive=true" in described, described
        with open(f"{self.directory}/audit.log", encoding="utf-8") as file:
            audit = file.read()
        assert "IncrementalAlterConfigs" in audit and 'principal="User:admin"' in audit, audit
        for text in [described, audit, *map(self.cluster.log, NODES)]:
            for secret in [PASSWORD, *USERS.values()]:
                assert secret not in text, secret
        assert not any("did not authenticate" in self.cluster.log(node) for node in NODES), "a warning about a healthy cluster"


def test_the_cluster_moves_to_another_ca(lab):
    journey = Journey(programs.milena(), str(lab.folder))
    with journey.cluster:
        journey.write_during(journey.offer_bad_stores, journey.move_to_the_new_ca)
        journey.check_transaction()
        journey.check_secrets()
