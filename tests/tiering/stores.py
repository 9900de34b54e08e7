"""MinIO on 127.0.0.1, and nodes that use it. Leaving a `TieredLab` ends all of its processes."""

import contextlib
import hashlib
import hmac
import http.client
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

sys.path.append(str(Path(__file__).parents[1] / "diagnose"))

from nodes import Lab, Process, Settings, check, until

__all__ = ["BUCKET", "KAFKA", "SECRET_KEY", "Minio", "Process", "Settings", "TieredLab", "check", "until"]

BUCKET = "tier"
ACCESS_KEY = "milena-test"
SECRET_KEY = "only-for-this-test-7f3a"
REGION = "us-east-1"
KAFKA = str(Path(__file__).parents[1] / "peer-kafka/kafka")


def minio_program() -> str:
    """$MINIO, or else conda-forge's build, which is installed on first use."""
    if installed := os.environ.get("MINIO"):
        return installed

    prefix = Path(os.environ.get("CARGO_TARGET_DIR", Path(__file__).parents[2] / "target")) / "minio"
    if not (prefix / "bin/minio").exists():
        command = ["micromamba", "create", "-y", "-q", "-p", str(prefix), "-c", "conda-forge", "minio-server"]
        subprocess.run(command, check=True)
    return str(prefix / "bin/minio")


def sign(method: str, host: str, path: str, query: str) -> dict[str, str]:
    """The headers of a request with AWS Signature Version 4. `path` and `query` are encoded and sorted."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": host, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
    names = ";".join(headers)
    lines = "".join(f"{name}:{value}\n" for name, value in headers.items())
    request = f"{method}\n{path}\n{query}\n{lines}\n{names}\nUNSIGNED-PAYLOAD"

    scope = f"{now[:8]}/{REGION}/s3/aws4_request"
    key = f"AWS4{SECRET_KEY}".encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    signed = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    signature = hmac.digest(key, signed.encode(), "sha256").hex()

    credential = f"Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={signature}"
    return headers | {"authorization": f"AWS4-HMAC-SHA256 {credential}"}


class Minio:
    """A running server with the empty bucket BUCKET."""

    def __init__(self, lab: Lab, data: Path | None = None) -> None:
        self.lab = lab
        self.data = data or lab.folder / "minio"
        self.address = lab.address("minio")
        self.start()
        self.request("PUT", "")

    def start(self) -> None:
        environment = [
            f"MINIO_ROOT_USER={ACCESS_KEY}",
            f"MINIO_ROOT_PASSWORD={SECRET_KEY}",
            "MINIO_UPDATE=off",
            "MINIO_CALLHOME_ENABLE=off",
            "MINIO_BROWSER=off",
        ]
        folder = self.lab.folder
        options = ["--address", self.address, "--certs-dir", str(folder / "minio-certificates")]
        command = ["env", *environment, minio_program(), "server", *options, str(self.data)]
        self.process = self.lab.spawn("minio", command)
        until("MinIO starts", self.is_ready)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{self.address}/minio/health/cluster"):
            return True
        return False

    def settings(self, prefix: str = "cluster") -> Settings:
        """What a node needs to use this server. Without explicit keys it would ask the cloud's metadata address."""
        return {
            "milena.remote.storage.url": f"s3://{BUCKET}/{prefix}",
            "milena.remote.storage.option.aws_endpoint": f"http://{self.address}",
            "milena.remote.storage.option.aws_access_key_id": ACCESS_KEY,
            "milena.remote.storage.option.aws_secret_access_key": SECRET_KEY,
        }

    def request(self, method: str, key: str, query: str = "", body: bytes = b"") -> bytes:
        """Sends a request for an object, or with an empty key for the bucket, and returns the answer."""
        path = urllib.parse.quote(f"/{BUCKET}/{key}")
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=60)) as connection:
            connection.request(method, f"{path}?{query}", body, sign(method, self.address, path, query))
            response = connection.getresponse()
            answer = response.read()
        if response.status >= 300:
            raise SystemExit(f"FAILED: {method} {path}: {response.status} {answer[:300]!r}")
        return answer

    def objects(self) -> dict[str, int]:
        """The keys and sizes of all objects."""
        sizes: dict[str, int] = {}
        while True:
            after = urllib.parse.quote(max(sizes, default=""), safe="")
            page = ElementTree.fromstring(self.request("GET", "", f"list-type=2&start-after={after}"))
            for entry in page.findall("{*}Contents"):
                sizes[entry.findtext("{*}Key", "")] = int(entry.findtext("{*}Size", "0"))
            if page.findtext("{*}IsTruncated") != "true":
                return sizes


class TieredLab(Lab):
    @staticmethod
    @contextlib.contextmanager
    def temporary(binary: str) -> Iterator["TieredLab"]:
        """A lab in a folder of its own. After a failure it prints the ends of its logs."""
        with tempfile.TemporaryDirectory() as folder, TieredLab(binary, Path(folder)) as lab:
            try:
                yield lab
            except BaseException:
                lab.print_logs()
                raise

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
