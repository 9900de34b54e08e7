"""What Prometheus watches: three nodes under load, with the registry, Connect and SQL beside node 1, and a Postgres."""

import base64
import contextlib
import json
import subprocess
import threading
import urllib.parse
from pathlib import Path
from typing import Any

from harness.lab import Lab, Process, free_port, run
from harness.web import send

from proofs.connect.support import Postgres

CLUSTER_ID = "bW9uaXRvcmVkLWNsdXN0ZQ"
USER, PASSWORD = "prometheus", "secret"
NODES = (1, 2, 3)
SERVICES = ("registry", "connect", "sql")
DISK_MIB = 400
CONNECTIONS_MAX = 400

# Names that would break the format of metrics. Connect refuses control characters in a name.
GROUP = 'a "group"\\n\\\nkafka_brokers{a="b"} 7'
SINK = 'a "sink"\\n\\ {a="b"} 7'


class Deployment:
    def __init__(self, stack: Lab, binary: str) -> None:
        folder = stack.folder
        self.stack, self.folder, self.binary = stack, folder, binary
        self.nodes: dict[int, Process] = {}
        self.stopped = threading.Event()

        names = [f"{kind}{node}" for kind in ("client", "tls", "controller", "metrics") for node in NODES]
        self.ports = {name: free_port() for name in [*names, *SERVICES]}

        self.issue_certificate(days=365)
        (folder / "files").mkdir()
        self.configure_worker()
        stack.properties("sql", {"ksql.streams.state.dir": folder / "sql-state"})
        for node in NODES:
            self.start_on_small_disk(node)

        stack.callback(self.stopped.set)
        for service in SERVICES:
            self.nodes[1].until_printed(f"milena: {service} at")
        self.postgres = Postgres(stack)

    def address(self, name: str) -> str:
        return f"127.0.0.1:{self.ports[name]}"

    def disk(self, node: int, name: str = "data") -> Path:
        return self.folder / f"node{node}-{name}"

    def issue_certificate(self, days: int) -> None:
        request = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -days {days} -keyout - -out -"
        key_and_certificate = subprocess.run(request.split(), check=True, capture_output=True).stdout

        # A node must never see half of the file.
        new = self.folder / "new.pem"
        new.write_bytes(key_and_certificate)
        new.replace(self.folder / "node.pem")

    def configure_worker(self, disabled_classes: str = "") -> None:
        settings = {"offset.storage.partitions": 1, "status.storage.partitions": 1, "offset.flush.interval.ms": 1000}
        self.stack.properties("worker", {**settings, "milena.disabled.connectors": disabled_classes})

    def start_on_small_disk(self, node: int) -> None:
        """Each node gets a small file system of its own, so that no alert depends on the disk of this machine."""
        disk = self.disk(node)
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "tmpfs", disk], check=True)
        self.stack.callback(lambda: subprocess.run(["umount", "--lazy", disk], check=True))

        listeners = {"PLAINTEXT": "client", "SSL": "tls", "CONTROLLER": "controller"}
        http = [f"metrics://{self.address(f'metrics{node}')}"]
        if node == 1:
            http += [f"{service}://{self.address(service)}" for service in SERVICES]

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
        self.start(node, settings)

    def start(self, node: int, settings: dict[str, object]) -> None:
        file = self.stack.properties(f"node{node}", settings)
        run([self.binary, "format", "--config", file, "--cluster-id", CLUSTER_ID])
        self.nodes[node] = Process(self.stack, f"node{node}", [self.binary, "serve", "--config", file])

    def start_small_cluster(self) -> None:
        """Takes the place of the dead nodes: one voter, too few brokers for the topic of share groups, and a failing backup."""
        backup = self.folder / "backup.properties"
        self.stack.properties("backup", {"url": backup})

        for node, roles in ((1, "broker,controller"), (2, "broker")):
            listeners = f"PLAINTEXT://{self.address(f'client{node}')}"
            if "controller" in roles:
                listeners += f",CONTROLLER://{self.address('controller1')}"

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
            self.start(node, settings)

    def pid_of(self, service: str) -> int:
        """The child process of node 1 that runs `service`."""
        for children in Path(f"/proc/{self.nodes[1].process.pid}/task").glob("*/children"):
            for child in children.read_text().split():
                if service in Path(f"/proc/{child}/cmdline").read_text().split("\0")[1]:
                    return int(child)
        raise AssertionError(f"node 1 has no process for {service}")

    def milena(self, *arguments: str, stdin: str = "", check: bool = True) -> bool:
        command = [self.binary, *arguments, "-b", self.address("client1")]
        done = subprocess.run(command, input=stdin, text=True, capture_output=True, check=False)
        if check and done.returncode != 0:
            raise AssertionError(f"milena {' '.join(arguments)}: {done.stderr}")
        return done.returncode == 0

    def http(self, listener: str, method: str, path: str, body: Any = None, has_login: bool = True) -> int:
        """The status. A request with the login must succeed."""
        headers = {"Content-Type": "application/json"}
        if has_login:
            headers["Authorization"] = "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()

        response = send(self.ports[listener], method, path, headers, b"" if body is None else json.dumps(body).encode())
        assert 200 <= response.status < 300 or not has_login, f"{method} {path}: {response}"
        return response.status

    def put_connector(self, name: str, config: dict[str, str]) -> None:
        self.http("connect", "PUT", f"/connectors/{urllib.parse.quote(name, safe='')}/config", config)

    def sql(self, statements: str) -> None:
        self.http("sql", "POST", "/ksql", {"ksql": statements})

    def background(self, *command: str) -> subprocess.Popen[bytes]:
        """A process that ends with the deployment."""
        return Process(self.stack, "clients", command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL).process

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
