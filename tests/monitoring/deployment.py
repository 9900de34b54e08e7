"""What Prometheus watches: three nodes under load, with the registry, Connect and SQL beside node 1, and a Postgres."""

import base64
import contextlib
import json
import subprocess
import sys
import threading
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).parents[1] / "connect"))

from support import Postgres, free_ports, until  # type: ignore[attr-defined]

CLUSTER_ID = "bW9uaXRvcmVkLWNsdXN0ZQ"
USER, PASSWORD = "prometheus", "secret"
NODES = (1, 2, 3)
SERVICES = ("registry", "connect", "sql")
DISK_MIB = 400
CONNECTIONS_MAX = 400

# Names that would break the format of metrics. Connect refuses control characters in a name.
GROUP = 'a "group"\\n\\\nkafka_brokers{a="b"} 7'
SINK = 'a "sink"\\n\\ {a="b"} 7'


def write_properties(file: Path, settings: dict[str, Any]) -> None:
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))


class Deployment:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, binary: str) -> None:
        self.stack, self.folder, self.binary = stack, folder, binary
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        self.stopped = threading.Event()

        names = [f"{kind}{node}" for kind in ("client", "tls", "controller", "metrics") for node in NODES]
        names += [*SERVICES, "prometheus"]
        self.ports: dict[str, int] = dict(zip(names, free_ports(len(names)), strict=True))

        self.issue_certificate(days=365)
        (folder / "files").mkdir()
        self.configure_worker()
        write_properties(folder / "sql.properties", {"ksql.streams.state.dir": folder / "sql-state"})
        for node in NODES:
            self.format(node)

        stack.callback(self.stop)
        for node in NODES:
            self.start(node)
        for service in SERVICES:
            until(f"{service} starts", lambda name=service: f"milena: {name} at" in self.log(1))
        self.postgres = Postgres(stack)

    def address(self, name: str) -> str:
        return f"127.0.0.1:{self.ports[name]}"

    def disk(self, node: int, name: str = "data") -> Path:
        return self.folder / f"node{node}-{name}"

    def log(self, node: int) -> str:
        return (self.folder / f"node{node}.log").read_text(errors="replace")

    def issue_certificate(self, days: int) -> None:
        request = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -days {days} -keyout - -out -"
        key_and_certificate = subprocess.run(request.split(), check=True, capture_output=True).stdout

        # A node must never see half of the file.
        new = self.folder / "new.pem"
        new.write_bytes(key_and_certificate)
        new.replace(self.folder / "node.pem")

    def configure_worker(self, disabled_classes: str = "") -> None:
        settings = {"offset.storage.partitions": 1, "status.storage.partitions": 1, "offset.flush.interval.ms": 1000}
        write_properties(self.folder / "worker.properties", {**settings, "milena.disabled.connectors": disabled_classes})

    def format(self, node: int) -> None:
        """Each node gets a small file system of its own, so that no alert depends on the disk of this machine."""
        disk = self.disk(node)
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "tmpfs", disk], check=True)
        self.stack.callback(lambda: subprocess.run(["umount", "--lazy", disk], check=True))

        listeners = {"PLAINTEXT": "client", "SSL": "tls", "CONTROLLER": "controller"}
        http = [f"metrics://{self.address(f'metrics{node}')}"]
        if node == 1:
            http += [f"{service}://{self.address(service)}" for service in SERVICES]

        file = self.folder / f"node{node}.properties"
        settings = {
            "node.id": node,
            "process.roles": "broker,controller",
            "metadata.log.dir": disk / "metadata",
            "log.dirs": f"{disk}/a,{disk}/b",
            "listeners": ",".join(f"{name}://{self.address(f'{kind}{node}')}" for name, kind in listeners.items()),
            "controller.quorum.voters": ",".join(f"{voter}@{self.address(f'controller{voter}')}" for voter in NODES),
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.folder / "node.pem",
            "max.connections": CONNECTIONS_MAX,
            "default.replication.factor": 3,
            "min.insync.replicas": 2,
            "offsets.topic.num.partitions": 3,
            "transaction.state.log.num.partitions": 3,
            "share.coordinator.state.topic.num.partitions": 3,
            "group.share.min.record.lock.duration.ms": 1000,
            "milena.remote.storage.url": f"file://{self.folder}/store",
            "remote.log.manager.task.interval.ms": 1000,
            "log.retention.check.interval.ms": 1000,
            "group.initial.rebalance.delay.ms": 0,
            "http.listeners": ",".join(http),
            "milena.http.users": f"{USER}:{PASSWORD}",
            "milena.connect.config": self.folder / "worker.properties",
            "milena.connect.allowed.paths": self.folder / "files",
            "milena.sql.config": self.folder / "sql.properties",
        }
        write_properties(file, settings)
        subprocess.run([self.binary, "format", "--config", file, "--cluster-id", CLUSTER_ID], check=True, stdout=subprocess.DEVNULL)

    def start(self, node: int) -> None:
        with open(self.folder / f"node{node}.log", "ab") as log:
            command = [self.binary, "serve", "--config", f"{self.folder}/node{node}.properties"]
            self.nodes[node] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start_small_cluster(self) -> None:
        """Takes the place of the dead nodes: one voter, too few brokers for the topic of share groups, and a failing backup."""
        backup = self.folder / "backup.properties"
        write_properties(backup, {"url": backup})

        for node, roles in ((1, "broker,controller"), (2, "broker")):
            listeners = f"PLAINTEXT://{self.address(f'client{node}')}"
            if "controller" in roles:
                listeners += f",CONTROLLER://{self.address('controller1')}"

            file = self.folder / f"node{node}.properties"
            settings = {
                "node.id": node,
                "process.roles": roles,
                "log.dirs": self.disk(node) / "small",
                "listeners": listeners,
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": f"1@{self.address('controller1')}",
                "offsets.topic.num.partitions": 1,
                "offsets.topic.replication.factor": 1,
                "milena.backup.config": backup,
                "http.listeners": f"metrics://{self.address(f'metrics{node}')}",
            }
            write_properties(file, settings)
            subprocess.run([self.binary, "format", "--config", file, "--cluster-id", CLUSTER_ID], check=True, stdout=subprocess.DEVNULL)
            self.start(node)

    def kill(self, node: int) -> None:
        process = self.nodes.pop(node)
        process.kill()
        process.wait()

    def stop(self) -> None:
        self.stopped.set()
        for node in list(self.nodes):
            self.kill(node)

    def pid_of(self, service: str) -> int:
        """The child process of node 1 that runs `service`."""
        for children in Path(f"/proc/{self.nodes[1].pid}/task").glob("*/children"):
            for child in children.read_text().split():
                if service in Path(f"/proc/{child}/cmdline").read_text().split("\0")[1]:
                    return int(child)
        sys.exit(f"FAILED: node 1 has no process for {service}")

    def milena(self, *arguments: str, stdin: str = "", check: bool = True) -> bool:
        command = [self.binary, *arguments, "-b", self.address("client1")]
        done = subprocess.run(command, input=stdin, text=True, capture_output=True, check=False)
        if check and done.returncode != 0:
            sys.exit(f"FAILED: milena {' '.join(arguments)}: {done.stderr}")
        return done.returncode == 0

    def http(self, listener: str, method: str, path: str, body: Any = None, has_login: bool = True) -> int:
        """The status. A request with the login must succeed."""
        headers = {"Content-Type": "application/json"}
        if has_login:
            headers["Authorization"] = "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()

        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.address(listener)}{path}", data, headers, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
                return int(response.status)
        except urllib.error.HTTPError as refusal:
            if has_login:
                sys.exit(f"FAILED: {method} {path}: {refusal.read().decode()}")
            return refusal.code

    def put_connector(self, name: str, config: dict[str, str]) -> None:
        self.http("connect", "PUT", f"/connectors/{urllib.parse.quote(name, safe='')}/config", config)

    def sql(self, statements: str) -> None:
        self.http("sql", "POST", "/ksql", {"ksql": statements})

    def background(self, *command: str) -> subprocess.Popen[bytes]:
        """A process that ends with the deployment."""
        with open(self.folder / "clients.log", "ab") as log:
            process = subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=log)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return process

    def consume(self, *arguments: str) -> subprocess.Popen[bytes]:
        return self.background(self.binary, "consume", *arguments, "-b", self.address("client1"))

    def start_load(self) -> None:
        """Keeps records flowing through every topic, two groups, an object store, two connectors and a query."""
        self.milena("topic", "create", "orders", "--partitions", "3")
        self.http("registry", "POST", "/subjects/prices-value/versions", {"schema": '"int"'})
        self.sql(
            "CREATE STREAM orders (amount INT) WITH (kafka_topic='orders', value_format='JSON');"
            "CREATE STREAM large AS SELECT * FROM orders WHERE amount > 0;"
        )

        self.postgres.sql("CREATE TABLE notes (id serial PRIMARY KEY, note text)")
        self.put_connector("changes", {**self.postgres.source("shop"), "producer.override.max.request.size": "100000"})
        sink = {
            "connector.class": "FileStreamSink",
            "topics": "orders",
            "file": str(self.folder / "files/orders.txt"),
            "key.converter": "StringConverter",
            "value.converter": "JsonConverter",
            "value.converter.schemas.enable": "false",
            "errors.tolerance": "all",
        }
        self.put_connector(SINK, sink)

        kcat = ["kcat", "-q", "-b", self.address("client1")]
        self.background(*kcat, "-X", "auto.commit.interval.ms=500", "-G", GROUP, "orders")
        orders = "".join(f'{number}:{{"amount": {number}}}\n' for number in range(1, 51))
        self.feed(self.background(*kcat, "-P", "-K:", "-t", "orders"), orders)
        self.feed(self.background(*self.postgres.psql()), "INSERT INTO notes (note) VALUES ('short');\n")

        self.consume("orders", "--share", "--group", "workers")
        tiered = ["--set=remote.storage.enable=true", "--set=segment.ms=2000", "--set=local.retention.ms=1000"]
        self.milena("topic", "create", "archive", "--partitions", "1", *tiered)
        self.feed(self.background(*kcat, "-P", "-t", "archive"), orders)

    def feed(self, process: subprocess.Popen[bytes], text: str) -> None:
        """Gives `text` to `process` twice a second, as long as it runs."""

        def write() -> None:
            assert process.stdin
            with contextlib.suppress(BrokenPipeError):
                while not self.stopped.wait(0.5):
                    process.stdin.write(text.encode())

        threading.Thread(target=write, daemon=True).start()
