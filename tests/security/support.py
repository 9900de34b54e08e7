"""Certificates, and secured clusters of Milena or Apache Kafka from the same properties.

    with workspace() as directory:
        ca = Authority(directory)
        settings = {**ca.issue("broker").stores(), "sasl.enabled.mechanisms": "PLAIN", **plain("client", admin="secret")}
        with Cluster(binary_or_kafka, directory, {"CLIENT": "SASL_SSL", "OPEN": "PLAINTEXT"}, settings) as cluster:
            cluster.bootstrap("CLIENT")
"""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "bench"))

from first_ack import PEER_KAFKA, cpu_seconds, free_ports  # noqa: E402, F401

# SIGTERM must also stop the servers that a script has started
signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))

PASSWORD = "store-secret"
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
CLUSTER_ID = "c2VjdXJlZC1jbHVzdGVyIQ"
QUICK_JVM = {"JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1"}


def run(*argv, stdin="", timeout=300, check=True, env=None):
    """Runs a program and returns its output and its errors as one text."""
    environment = {**os.environ, **(env or {})}
    done = subprocess.run(argv, input=stdin, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=timeout, env=environment, check=False)
    if check and done.returncode:
        raise RuntimeError(f"{' '.join(argv)} has failed:\n{done.stdout[-3000:]}")
    return done.stdout


def tool(name, *arguments, **options):
    """Runs one of Apache Kafka's tools."""
    return run(PEER_KAFKA, "tool", name, *arguments, env=QUICK_JVM, **options)


def java(source, *arguments, **options):
    """Runs a Java source file with Apache Kafka's jars."""
    jars = subprocess.check_output([os.path.join(os.path.dirname(PEER_KAFKA), "fetch")], text=True).strip()
    logging = "-Dlog4j2.configurationFile=" + os.path.join(os.path.dirname(PEER_KAFKA), "log4j2-tools.properties")
    flags = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
    return run("java", *flags, "-Dpeer.level=off", logging, "-cp", f"{jars}/*", source, *arguments, **options)


def until(what, look, seconds=120):
    """Waits until `look` returns something true, and returns that."""
    deadline = time.monotonic() + seconds
    while not (found := look()):
        if time.monotonic() > deadline:
            raise RuntimeError(f"waited {seconds} s for {what}")
        time.sleep(0.1)
    return found


@contextlib.contextmanager
def workspace():
    """A new directory. It is kept after a failure, for its logs."""
    directory = tempfile.mkdtemp(prefix="security-")
    try:
        yield directory
    except BaseException:
        print(f"the logs are in {directory}", file=sys.stderr)
        raise
    shutil.rmtree(directory, ignore_errors=True)


def write_properties(path, settings):
    with open(path, "w", encoding="ascii") as file:
        for key, value in settings.items():
            text = str(value).replace("\\", "\\\\").replace("\n", "\\n")
            text = "".join(char if char.isascii() else f"\\u{ord(char):04x}" for char in text)
            file.write(f"{key}={text}\n")
    return path


def jaas(mechanism, user, password, **more):
    """A JAAS entry for PLAIN or SCRAM."""
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    options = " ".join(f'{key}="{value}"' for key, value in {"username": user, "password": password, **more}.items())
    return f"org.apache.kafka.common.security.{module} required {options};"


def plain(listener, **users):
    """The setting for the PLAIN users of a listener. The node itself logs in as the first."""
    entry = jaas("PLAIN", *next(iter(users.items())), **{f"user_{user}": password for user, password in users.items()})
    return {f"listener.name.{listener.lower()}.plain.sasl.jaas.config": entry}


class Authority:
    """A CA. `certificate` is its PEM file."""

    def __init__(self, directory, name="ca", algorithm=("rsa:2048",)):
        self.directory, self.algorithm = directory, algorithm
        self.key, self.certificate = f"{directory}/{name}.key", f"{directory}/{name}.crt"
        run("openssl", "req", "-x509", "-newkey", *algorithm, "-nodes", "-days", "30", "-subj", f"/CN={name}", "-keyout", self.key, "-out", self.certificate)

    def trust(self):
        """Kafka's settings for trusting this CA."""
        return {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.certificate}

    def issue(self, name, subject=None, hosts="DNS:localhost,IP:127.0.0.1", days=30):
        """A key and its certificate, in files that start with `name`. Without `hosts`, OpenSSL before 3.2 writes version 1."""
        issued = Issued(self, f"{self.directory}/{name}")
        request = f"{self.directory}/{name}.csr"
        names = ["-addext", f"subjectAltName={hosts}"] if hosts else []
        run("openssl", "req", "-utf8", "-multivalue-rdn", "-newkey", *self.algorithm, "-nodes", "-subj", subject or f"/CN={name}", *names, "-keyout", issued.key, "-out", request)
        run("openssl", "x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key, "-days", str(days), "-copy_extensions", "copy", "-out", issued.certificate)
        run("openssl", "pkcs12", "-export", "-in", issued.certificate, "-inkey", issued.key, "-certfile", self.certificate, "-passout", f"pass:{PASSWORD}", "-out", issued.p12)
        with open(issued.pem, "wb") as both:
            for path in issued.key, issued.certificate:
                with open(path, "rb") as part:
                    both.write(part.read())
        return issued


class Issued:
    """The files of one key: `key` and `certificate` in PEM, both together in `pem` and in `p12`."""

    def __init__(self, authority, stem):
        self.authority = authority
        self.key, self.certificate, self.pem, self.p12 = (f"{stem}.{ending}" for ending in ("key", "crt", "pem", "p12"))

    def stores(self):
        """Kafka's settings for a server or a Java client with this key."""
        return {"ssl.keystore.type": "PKCS12", "ssl.keystore.location": self.p12, "ssl.keystore.password": PASSWORD, **self.authority.trust()}


class Cluster:
    """Combined nodes of `server`: `kafka`, or the path of a milena binary.

    `listeners` maps names to protocols. Brokers use the first among themselves, and CONTROLLER is PLAINTEXT unless it is
    named. `settings` is a dictionary, or a function from the node id to one. `scram` has arguments of --add-scram.
    """

    def __init__(self, server, directory, listeners, settings, nodes=1, scram=(), env=None):
        self.is_kafka = server == "kafka"
        self.binary = None if self.is_kafka else os.path.abspath(server)
        self.directory = tempfile.mkdtemp(prefix="kafka-" if self.is_kafka else "milena-", dir=directory)
        self.listeners = {**listeners, "CONTROLLER": listeners.get("CONTROLLER", "PLAINTEXT")}
        self.env, self.processes = {**os.environ, **(QUICK_JVM if env is None else env)}, {}
        ports = iter(free_ports(nodes * len(self.listeners)))
        self.ports = {node: {name: next(ports) for name in self.listeners} for node in range(1, nodes + 1)}
        for node in self.ports:
            write_properties(self.file(node), {**self.basics(node), **(settings(node) if callable(settings) else settings)})
            arguments = ["format", f"--cluster-id={CLUSTER_ID}", "--config", self.file(node), *[f"--add-scram={one}" for one in scram]]
            if self.is_kafka:
                tool("kafka-storage", *arguments)
            else:
                run(self.binary, *arguments)

    def basics(self, node):
        nodes = len(self.ports)
        return {
            "process.roles": "broker,controller",
            "node.id": node,
            "log.dirs": f"{self.directory}/{node}",
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in self.ports[node].items()),
            "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in self.listeners.items()),
            "inter.broker.listener.name": next(iter(self.listeners)),
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{voter}@127.0.0.1:{ports['CONTROLLER']}" for voter, ports in self.ports.items()),
            "min.insync.replicas": min(nodes, 2),
            "default.replication.factor": nodes,
            "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.replication.factor": nodes,
            "offsets.topic.num.partitions": 3,
            "transaction.state.log.replication.factor": nodes,
            "transaction.state.log.num.partitions": 3,
            "transaction.state.log.min.isr": min(nodes, 2),
        }

    def file(self, node):
        return f"{self.directory}/{node}.properties"

    def log(self, node=1):
        """Everything that the node has written."""
        with open(f"{self.directory}/{node}.log", encoding="utf-8", errors="replace") as log:
            return log.read()

    def bootstrap(self, listener):
        return ",".join(f"127.0.0.1:{ports[listener]}" for ports in self.ports.values())

    def start(self, node):
        """Starts the process; see `wait`."""
        argv = [PEER_KAFKA, "tool", "kafka-server-start", self.file(node)] if self.is_kafka else [self.binary, "serve", "--config", self.file(node)]
        with open(f"{self.directory}/{node}.log", "ab") as log:
            process = subprocess.Popen(argv, env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.processes[node] = process

    def wait(self, node, starts=1):
        """Waits until the node serves clients, for the time number `starts`."""

        def is_ready():
            if self.processes[node].poll() is not None:
                raise RuntimeError(f"node {node} has ended:\n{self.log(node)[-3000:]}")
            if not self.is_kafka:
                return self.log(node).count("milena: listening on") >= starts
            # Kafka opens its ports when it is ready
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", next(iter(self.ports[node].values())))) == 0

        until(f"node {node}", is_ready, 300)

    def kill(self, node):
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def __enter__(self):
        try:
            for node in self.ports:
                self.start(node)
            for node in self.ports:
                self.wait(node)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node)
