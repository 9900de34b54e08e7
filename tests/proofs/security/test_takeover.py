"""Milena and Apache Kafka serve each other's ACLs, SCRAM users, delegation tokens and quotas.

  directories  one server writes a data directory, the other serves and changes it, and the first serves it again
  mixed        a broker of one forwards its clients' requests to a controller of the other
  many         Milena changes and loads 100,000 ACLs; prints CPU seconds
"""

import contextlib
import glob
import os
import signal
import subprocess

import pytest
from harness.servers import SMALL, Servers

from proofs.security.support import AUTHORIZER, Java, cpu_seconds, milena, plain, until

pytestmark = pytest.mark.section("security-takeover", "security")

HERE = os.path.dirname(os.path.abspath(__file__))
ADMIN = "SCRAM-SHA-512=[name=admin,password=admin-secret]"
SETTINGS = {
    **AUTHORIZER,
    **plain("client", node="node-secret"),
    **plain("controller", node="node-secret", admin="admin-secret", guest="guest-secret"),
    "listener.name.client.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    "listener.name.client.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    "listener.name.client.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "super.users": "User:node;User:admin",
    "delegation.token.secret.key": "token-secret",
}
# the next server must then read the records from a snapshot
SNAPSHOTS = {"metadata.log.max.record.bytes.between.snapshots": 100}
# lines that every server must answer, so that two equally broken runs do not pass
WRITTEN = [
    "own topic: 2",
    "topic denied by host: TopicAuthorizationException: Authorization failed.",
    "acl by ann: ClusterAuthorizationException",
    "above the mutation quota: ThrottlingQuotaExceededException: The throttling quota has been exceeded.",
]
SERVED = ["login of token: [ann-closed, ann-open]", "login of wrong password: SaslAuthenticationException"]
CHANGED = ["login of ann with SHA-512: SaslAuthenticationException", "login of bob: []"]


class Node(Servers):
    """One node that either server can run. `controller` makes it a broker; `is_broker=False` a controller."""

    def __init__(self, server, directory, settings, is_broker=True, controller=None):
        self.is_broker, self.controller = is_broker, controller
        listeners = {"CLIENT": "SASL_PLAINTEXT"} if is_broker else {}
        # Milena refuses the logins of a listener that it does not know
        own = {key: value for key, value in SETTINGS.items() if is_broker or not key.startswith("listener.name.client.")}
        super().__init__(server, directory, {**listeners, "CONTROLLER": "SASL_PLAINTEXT"}, {**own, **settings}, scram=[ADMIN], defaults=SMALL)

    def basics(self, node):
        basics = super().basics(node)
        if not self.is_broker:
            del basics["inter.broker.listener.name"]
            basics["process.roles"] = "controller"
        if self.controller:
            basics["process.roles"], basics["node.id"] = "broker", 2
            basics["listeners"] = f"CLIENT://{self.bootstrap('CLIENT')}"
            basics["controller.quorum.voters"] = f"1@{self.controller.bootstrap('CONTROLLER')}"
        return basics

    @contextlib.contextmanager
    def served_by(self, server):
        self.kafkas, self.binary = {1} if server == "kafka" else set(), milena()
        self.start(1)
        try:
            self.wait(1)
            yield self.processes[1].process
            self.processes[1].kill(signal.SIGTERM)
        finally:
            self.processes[1].kill()

    def has_snapshot(self):
        return any(not os.path.basename(path).startswith(("0" * 20, "bootstrap")) for path in glob.glob(f"{self.directory}/1/__cluster_metadata-0/*.checkpoint"))


class Client:
    """Takeover.java, in one process for all commands."""

    def __init__(self):
        argv = [*Java().command, "-Dpeer.level=off", "-Dfile.encoding=UTF-8", f"{HERE}/Takeover.java"]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", errors="replace")

    def ask(self, node, command, *arguments):
        controller = (node.controller or node).bootstrap("CONTROLLER")
        print(command, node.bootstrap("CLIENT"), controller, *arguments, file=self.process.stdin, flush=True)
        lines = []
        while (line := self.process.stdout.readline()) != "end\n":
            if not line:
                raise RuntimeError(f"the client has ended in `{command}`, after {lines}")
            lines.append(line.rstrip())
        return lines

    def close(self):
        self.process.kill()
        self.process.wait()


def name(server):
    return "Apache Kafka" if server == "kafka" else "Milena"


def same(what, expected, seen, required=()):
    differences = [f"  expected {one}\n  seen     {other}" for one, other in zip(expected, seen, strict=True) if one != other]
    differences += [f"  missing  {line}" for line in required if line not in seen]
    if differences:
        raise RuntimeError("\n".join([what, *differences, "all answers:", *seen]))
    print(f"ok: {what} ({len(seen)} answers)", flush=True)


def without_tokens(lines):
    return [line for line in lines if not line.startswith("tokens:")]


def directories(client, directory):
    answers = []
    for first, second in ("kafka", milena()), (milena(), "kafka"):
        node = Node(first, directory, SNAPSHOTS)
        with node.served_by(first):
            written, stored = client.ask(node, "write"), client.ask(node, "look")
            until("a snapshot", node.has_snapshot)
        with node.served_by(second):
            same(f"{name(second)} serves what {name(first)} stored", stored, client.ask(node, "look"), SERVED)
            changes, changed = client.ask(node, "change"), client.ask(node, "look")
        with node.served_by(first):
            same(f"{name(first)} serves what {name(second)} changed", changed, client.ask(node, "look"), CHANGED)
        if "-secret" in node.log():
            raise RuntimeError("the log contains a password or the key of the tokens")
        answers.append(written + changes + without_tokens(stored + changed))
    same("both give the same answers to the same changes", *answers, WRITTEN + ["renewal: done"])


def mixed(client, directory):
    answers = []
    for of_controller, of_broker in ("kafka", milena()), (milena(), "kafka"):
        controller = Node(of_controller, directory, {}, is_broker=False)
        broker = Node(of_broker, directory, {}, controller=controller)
        with controller.served_by(of_controller), broker.served_by(of_broker):
            answers.append(without_tokens([line for command in ("write", "look", "change", "look") for line in client.ask(broker, command)]))
    same("a broker of each forwards to a controller of the other", *answers, WRITTEN + SERVED + CHANGED)


def many(client, directory):
    node = Node(milena(), directory, {})
    with node.served_by(milena()) as server:

        def measure(what, *command):
            before = cpu_seconds(server.pid)
            client.ask(node, *command)
            print(f"{what}: {cpu_seconds(server.pid) - before:.2f} CPU seconds", flush=True)

        measure("the first 10,000 ACLs", "many", 0, 10_000)
        measure("400 changes of one ACL among 10,000", "churn")
        measure("the next 90,000 ACLs", "many", 10_000, 100_000)
        measure("400 changes of one ACL among 100,000", "churn")
    with node.served_by(milena()) as server:
        print(f"a start with 100,000 ACLs: {cpu_seconds(server.pid):.2f} CPU seconds")
        same("Milena serves 100,000 ACLs after a restart", ["count: 100000"], client.ask(node, "count"))


@pytest.mark.parametrize("part", [directories, mixed, many])
def test_part(lab, part):
    with contextlib.closing(Client()) as client:
        part(client, lab.folder)
