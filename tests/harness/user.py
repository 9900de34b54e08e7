"""A user of the command line and of the console's API."""

import json
import subprocess

from . import programs, web
from .cluster import Cluster
from .lab import Lab, Settings
from .waiting import PATIENCE_SECONDS

EVERYTHING = ("--from", "beginning", "--exit")


class User:
    """Has the command line and the console of one cluster."""

    def __init__(self, lab: Lab, services: tuple[str, ...], settings: Settings | None = None) -> None:
        self.cluster = Cluster(lab, services=services, settings=settings)
        self.registry = ("--registry", self.cluster.url("registry"))

    def run(self, *arguments: str, stdin: str = "", code: int = 0) -> subprocess.CompletedProcess[str]:
        brokers = () if "--server" in arguments else ("-b", self.cluster.bootstrap)
        command = [programs.milena(), *arguments, *brokers]
        done = subprocess.run(command, input=stdin, encoding="utf-8", capture_output=True, timeout=PATIENCE_SECONDS, check=False)
        assert done.returncode == code, done.stderr
        return done

    def produce(self, topic: str, *records: object) -> None:
        self.run("produce", topic, "--json", stdin="".join(json.dumps(record) + "\n" for record in records))

    def sql(self, statements: str) -> subprocess.CompletedProcess[str]:
        return self.run("sql", "--json", "--server", self.cluster.url("sql"), statements)

    def get(self, route: str) -> str:
        port = int(self.cluster.addresses["console"].split(":")[1])
        return web.send(port, "GET", f"/api/{route}", {}).body.decode()

    def register(self, topic: str, schema: object) -> int:
        text = schema if isinstance(schema, str) else json.dumps(schema)
        kind = "protobuf" if isinstance(schema, str) else "avro"
        answer = self.cluster.milena("schema", "register", f"{topic}-value", "-", "--type", kind, "--json", stdin=text)
        return int(json.loads(answer)["id"])

    def values(self, topic: str) -> list[bytes]:
        lines = self.run("consume", topic, *EVERYTHING, "--format", r"%v{hex}\n").stdout.splitlines()
        return [bytes.fromhex(line) for line in lines]

    def assert_copies_have(self, topic: str, values: list[bytes]) -> None:
        """Decodes the topic in each way, and encodes it again."""
        printed = self.run("consume", topic, *EVERYTHING, "--json", *self.registry).stdout
        download = self.get(f"download?name={topic}&from=oldest&form=record")
        assert download.startswith(printed)

        for index, lines in enumerate([printed, download, self.get(f"download?name={topic}&from=oldest")]):
            copy = f"{topic}{index}"
            self.run("produce", copy, "--json", "--value-schema", f"{topic}-value", *self.registry, stdin=lines)
            assert self.values(copy) == values
