"""What piles up in the Schema Registry and in Connect. Their own processes are measured."""

import json
from pathlib import Path

from harness.lab import Lab
from harness.standalone import Companion
from harness.web import send
from harness.worker import Worker

from .dimension import Dimension
from .messages import produce


class Schemas(Dimension):
    """Subjects with one schema each. The step registers one more."""

    small = 1000

    def __init__(self, lab: Lab, size: int) -> None:
        super().__init__(lab, size)
        self.measured = self.registry = Companion(self.cluster.lab, "registry", self.cluster.bootstrap)

    def register(self, number: int) -> None:
        schema = {"type": "record", "name": "Event", "fields": [{"name": f"field_{number}", "type": "int", "default": 0}]}
        body = json.dumps({"schema": json.dumps(schema)}).encode()
        path = f"/subjects/topic-{number}-value/versions"
        response = send(self.registry.port, "POST", path, {"Content-Type": "application/json"}, body)
        assert json.loads(response.body).get("id") == number + 1, response

    def build(self) -> None:
        for number in range(self.size):
            self.register(number)

    def step(self, number: int) -> None:
        self.register(self.size + number)

    def until_served(self) -> None:
        self.register(self.size - 1)


class Connectors(Dimension):
    """Sinks of an idle topic, on one worker. The step starts one more."""

    small = 30

    def __init__(self, lab: Lab, size: int) -> None:
        super().__init__(lab, size)
        converter = "org.apache.kafka.connect.storage.StringConverter"
        settings = {"key.converter": converter, "value.converter": converter, "offset.flush.interval.ms": 60_000}
        self.measured = self.worker = Worker(self.cluster, settings)

    def file(self, number: int) -> Path:
        return self.lab.folder / f"sink-{number}.txt"

    def written(self) -> list[int]:
        return [file.stat().st_size if file.exists() else 0 for file in map(self.file, range(self.size))]

    def put(self, number: int) -> None:
        self.worker.put(f"sink-{number}", {"connector.class": "FileStreamSink", "topics": "t", "file": str(self.file(number))})

    def build(self) -> None:
        for number in range(self.size):
            self.put(number)
        self.until_served()

    def step(self, number: int) -> None:
        self.put(self.size + number)

    def until_served(self) -> None:
        # The statuses would not do: after a kill, they still say RUNNING.
        before = self.written()
        self.link.exchange(produce("t"))
        self.worker.until("writes all files", lambda: all(new > old for new, old in zip(self.written(), before)))
