"""A connector of one seed, and the records that it has written."""

import json
from http import HTTPStatus
from typing import Any

from confluent_kafka import Consumer, TopicPartition
from harness.worker import WITH_SCHEMAS, Worker

# The parsed `key`, `value` and `headers`, and the `round` in which it came.
Record = dict[str, Any]


def one_topic(topic: str) -> dict[str, str]:
    """Sends all records to one topic, which shows their order across tables. A field keeps the original topic."""
    return {
        "transforms": "note,route",
        "transforms.note.type": "org.apache.kafka.connect.transforms.InsertField$Value",
        "transforms.note.topic.field": "topic",
        "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
        "transforms.route.regex": ".*",
        "transforms.route.replacement": topic,
    }


def parsed(data: bytes | str | None) -> Any:
    return json.loads(data or "null")


class Connector:
    def __init__(self, worker: Worker, name: str, config: dict[str, str]) -> None:
        self.worker = worker
        self.name = name
        self.records: list[Record] = []
        self.failure: str | None = None
        # The number of rounds that have been read to their end.
        self.rounds = 0

        worker.cluster.milena("topic", "create", name, "--partitions", "1")
        self._consumer = Consumer({"bootstrap.servers": worker.cluster.bootstrap, "group.id": name, "enable.auto.commit": False})
        self._consumer.assign([TopicPartition(name, 0, 0)])

        defaults = {"value.converter.replace.null.with.default": "false", "poll.interval.ms": "50", "errors.max.retries": "0"}
        worker.put(name, WITH_SCHEMAS | one_topic(name) | defaults | config)

    def has_failed(self) -> bool:
        self.failure = self.failure or self.worker.failures().get(self.name)
        return self.failure is not None

    def read_round(self, number: int) -> None:
        """Reads up to the record that ends the round, or until the connector fails."""

        def is_over() -> bool:
            while self.rounds <= number and self._read_record():
                pass
            return self.rounds > number or self.has_failed()

        self.worker.until(f"writes round {number} of {self.name}", is_over)

    def _read_record(self) -> bool:
        message = self._consumer.poll(1)
        if message is None:
            return False
        assert not message.error(), message.error()

        value = parsed(message.value())
        headers = {name: data.decode() for name, data in dict(message.headers() or []).items() if isinstance(data, bytes)}
        key = parsed(message.key())
        self.records.append({"key": key, "value": value, "headers": headers, "round": self.rounds})

        if value and (row := value["payload"].get("after")) and "round" in row:
            self.rounds = row["round"] + 1
        return True

    def records_before(self, round: int) -> list[Record]:
        return [record for record in self.records if record["round"] < round]

    def stop(self) -> None:
        def is_stopped() -> bool:
            _, status = self.worker.call("GET", f"/connectors/{self.name}/status")
            return status["connector"]["state"] == "STOPPED" and not status["tasks"]

        self._request("PUT", "/stop")
        self.worker.until(f"stops {self.name}", is_stopped)

    def resume(self) -> None:
        self._request("PUT", "/resume")

    def delete(self) -> None:
        self._request("DELETE", "")
        self._consumer.close()

    def _request(self, method: str, action: str) -> None:
        """The request is repeated while the group rebalances."""
        path = f"/connectors/{self.name}{action}"
        accepted = (HTTPStatus.ACCEPTED, HTTPStatus.NO_CONTENT)
        self.worker.until(f"accepts {method} {path}", lambda: self.worker.call(method, path)[0] in accepted)
