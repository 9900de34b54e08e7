"""MinIO on 127.0.0.1, and nodes that use it. Leaving a `TieredLab` ends all of its processes."""

import contextlib
import json
import re
import urllib.request
from pathlib import Path
from typing import Any

import harness.minio
from harness.minio import SECRET_KEY, sign
from harness.usage import cpu_seconds
from harness.waiting import until

from proofs.diagnose.nodes import Lab, Process, Settings, check

__all__ = ["BUCKET", "KAFKA", "SECRET_KEY", "Minio", "Process", "Settings", "TieredLab", "check", "cpu_seconds", "sign", "until"]

BUCKET = "tier"
KAFKA = str(Path(__file__).parents[2] / "harness/peer-kafka/kafka")


class Minio(harness.minio.Minio):
    """A running server with the empty bucket BUCKET."""

    def __init__(self, lab: Lab, data: Path | None = None) -> None:
        super().__init__(lab, data)
        self.create_bucket(BUCKET)

    def settings(self) -> Settings:
        return self.tier(BUCKET)

    def request(self, method: str, key: str, body: bytes = b"") -> bytes:
        return self.call(method, f"/{BUCKET}/{key}", body=body)

    def objects(self) -> dict[str, int]:
        return self.sizes(BUCKET)


class TieredLab(Lab):
    def format(self, node: int, settings: Settings, *options: str) -> None:
        """Every node serves metrics, and acts within a second where the defaults take minutes."""
        own: Settings = {
            "http.listeners": f"metrics://{self.address(f'metrics{node}')}",
            "remote.log.manager.task.interval.ms": 500,
            "remote.log.manager.task.retry.backoff.max.ms": 2000,
            "log.retention.check.interval.ms": 500,
            "log.initial.task.delay.ms": 0,
            "log.segment.delete.delay.ms": 0,
        }
        super().format(node, own | settings, *options)

    def kill(self, node: int) -> None:
        self.nodes[node].kill()
        self.nodes[node].wait()

    def create_tiered(self, topic: str, partitions: int, replicas: int, settings: Settings) -> None:
        options = [f"--set={key}={value}" for key, value in ({"remote.storage.enable": "true"} | settings).items()]
        self.milena("topic", "create", topic, "-p", str(partitions), "-r", str(replicas), *options)

    def partitions(self, topic: str) -> list[dict[str, Any]]:
        """The partitions as `milena topic describe` shows them; none if the command fails."""
        described = json.loads(self.run("topic", "describe", topic, "--json").stdout or "[]")
        return [partition for one in described for partition in one["partitions"]]

    def offsets(self, topic: str, name: str) -> list[int | None]:
        """One of the tiered offsets of each partition, such as `last_tiered`."""
        return [partition.get("tiers", {}).get(name) for partition in self.partitions(topic)]

    def store_config(self) -> list[str]:
        """The options with which a command gets the endpoint and the keys of the store."""
        return ["--store-config", str(self.folder / "node1.properties")]

    def bytes_on_disk(self, node: int, topic: str) -> int:
        size = 0
        for segment in (self.folder / f"data{node}").glob(f"{topic}-*/*.log"):
            # Retention may delete it at any moment.
            with contextlib.suppress(FileNotFoundError):
                size += segment.stat().st_size
        return size

    def metric(self, node: int, name: str) -> float:
        """The sum of the series whose name matches the pattern `name`."""
        with urllib.request.urlopen(f"http://{self.address(f'metrics{node}')}/metrics") as answer:
            lines = answer.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if re.match(f"(?:{name})[ {{]", line))
