"""The three kinds of servers."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlsplit

from ._process import MilenaError, Server


class Broker(Server):
    """One broker. `topics` exist from the start: `["orders:6"]` or `{"orders": 6}`. `settings` have Kafka's keys."""

    _COMMAND: Sequence[str] = ("test-broker",)

    def __init__(
        self,
        *,
        topics: Sequence[str] | Mapping[str, int] = (),
        settings: Mapping[str, str | float] | None = None,
    ) -> None:
        super().__init__("milena", [*self._COMMAND, *_flags(topics, settings)])


class BrokerWithCompanions(Broker):
    """A broker with a Schema Registry, a Connect worker, a SQL server and the console."""

    _COMMAND = ("test-broker", "--all")

    @property
    def registry(self) -> str:
        """The URL of the Schema Registry."""
        return self._addresses["registry"]

    @property
    def connect(self) -> str:
        """The URL of Connect's REST API."""
        return self._addresses["connect"]

    @property
    def sql(self) -> str:
        """The URL of ksqlDB's REST API."""
        return self._addresses["sql"]

    @property
    def console(self) -> str:
        """The URL of the web console."""
        return self._addresses["console"]


class Cluster(Server):
    """A simulated cluster that fails on command. `topics` and `settings` are as for a `Broker`."""

    api: str
    """The URL of the HTTP API that causes faults."""

    def __init__(
        self,
        *,
        nodes: int = 3,
        seed: int = 1,
        topics: Sequence[str] | Mapping[str, int] = (),
        settings: Mapping[str, str | float] | None = None,
    ) -> None:
        command = ["serve", "--for-tests", f"--nodes={nodes}", f"--seed={seed}"]
        super().__init__("milena-sim", command + _flags(topics, settings))
        self.api = self._addresses["api"]

    @property
    def registry(self) -> str:
        """The URL of a Schema Registry, which starts at its first request."""
        return self._addresses["registry"]

    def fault(self, kind: str, node: int | str, **fields: str | float) -> None:
        """Returns once the fault has begun: `fault("kill", "leader:orders-0", down="2s")`."""
        self.call("POST", "/faults", kind=kind, node=node, **fields)

    def heal(self) -> None:
        """Ends all faults, and returns once the cluster has recovered."""
        self.call("POST", "/heal")

    def call(self, method: str, path: str, /, **fields: str | float) -> Any:
        """Sends any request of the API, and returns its JSON. Write the field `for` as `for_`."""
        body = {key.rstrip("_"): value for key, value in fields.items()}

        # Unlike urllib, this uses no proxy of the environment.
        with closing(HTTPConnection(urlsplit(self.api).netloc)) as connection:
            connection.request(method, path, json.dumps(body))
            response = connection.getresponse()
            text = response.read().decode()

        if response.status != HTTPStatus.OK:
            raise MilenaError(f"{method} {path}: {text}")
        is_json = response.headers.get_content_type() == "application/json"
        return json.loads(text) if is_json else text


def _flags(topics: Sequence[str] | Mapping[str, int], settings: Mapping[str, str | float] | None) -> list[str]:
    # A string is a sequence too, and would give a topic for each letter.
    if isinstance(topics, str):
        raise TypeError(f"topics must be a list, such as [{topics!r}]")
    if isinstance(topics, Mapping):
        topics = [f"{name}:{partitions}" for name, partitions in topics.items()]

    flags = [f"--topic={topic}" for topic in topics]
    for key, value in (settings or {}).items():
        text = value if isinstance(value, str) else json.dumps(value)
        flags.append(f"--set={key}={text}")
    return flags
