"""A Connect worker in a process of its own."""

import json
from collections.abc import Callable
from http import HTTPStatus
from pathlib import Path
from typing import Any

from . import programs
from .cluster import Cluster
from .lab import Command, Process, Settings, free_port
from .web import send

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
# For a connector whose records need a schema, such as a JDBC sink and its source.
WITH_SCHEMAS = {
    "key.converter": JSON_CONVERTER,
    "key.converter.schemas.enable": "true",
    "value.converter": JSON_CONVERTER,
    "value.converter.schemas.enable": "true",
}


class Worker(Process):
    """The workers of a cluster form one group. Keys and values are JSON without schemas."""

    def __init__(self, cluster: Cluster, settings: Settings | None = None) -> None:
        self.cluster = cluster
        self.port = free_port()
        name = f"worker-{self.port}"

        defaults = {
            "bootstrap.servers": cluster.bootstrap,
            "listeners": f"http://127.0.0.1:{self.port}",
            "key.converter": JSON_CONVERTER,
            "key.converter.schemas.enable": "false",
            "value.converter": JSON_CONVERTER,
            "value.converter.schemas.enable": "false",
            "exactly.once.source.support": "enabled",
            "offset.flush.interval.ms": 1000,
            "offset.storage.partitions": 1,
            "status.storage.partitions": 1,
            "config.storage.replication.factor": len(cluster.ids),
            "offset.storage.replication.factor": len(cluster.ids),
            "status.storage.replication.factor": len(cluster.ids),
        }
        file = cluster.lab.properties(name, {**defaults, **(settings or {})})
        super().__init__(cluster.lab, name, self.command_for(file))

    def command_for(self, properties: Path) -> Command:
        return [programs.milena(), "connect", "--config", properties]

    def is_ready(self) -> bool:
        return send(self.port, "GET", "/connectors", {}).status == HTTPStatus.OK

    def call(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """The status and the parsed body of a request to the REST API."""
        data = b"" if body is None else json.dumps(body).encode()
        response = send(self.port, method, path, {"Content-Type": "application/json"}, data)
        # While it starts, Apache Kafka's worker answers in HTML.
        if response.body.startswith(b"<"):
            return response.status, None
        return response.status, json.loads(response.body or "null")

    def put(self, connector: str, config: Settings) -> None:
        """Creates or replaces a connector. The request is repeated while the group rebalances."""

        def is_stored() -> bool:
            status, body = self.call("PUT", f"/connectors/{connector}/config", dict(config))
            assert status != HTTPStatus.BAD_REQUEST, f"{connector} is refused: {body}"
            return status in (HTTPStatus.OK, HTTPStatus.CREATED)

        self.until(f"stores {connector}", is_stored)

    def failures(self) -> dict[str, str]:
        """The reason for each connector that has failed, or has a failed task."""
        status, connectors = self.call("GET", "/connectors?expand=status")
        if status != HTTPStatus.OK:
            return {}

        reasons = {}
        for name, connector in connectors.items():
            for part in [connector["status"]["connector"], *connector["status"]["tasks"]]:
                if part["state"] == "FAILED":
                    reasons[name] = part["trace"]
        return reasons

    def until_done(self, what: str, look: Callable[[], object]) -> None:
        """Waits for the work of the connectors, and fails as soon as one of them has failed."""

        def checked_look() -> object:
            failures = self.failures()
            assert not failures, f"connectors have failed: {failures}"
            return look()

        self.until(what, checked_look)

    def values(self, topic: str, count: int) -> list[Any]:
        """Waits for `count` records, and returns the parsed values of all. A tombstone gives None."""
        self.until_done(f"writes {count} records to {topic}", lambda: len(self.cluster.records(topic)) >= count)
        return [json.loads(record["value"] or "null") for record in self.cluster.records(topic)]
