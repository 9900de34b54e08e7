"""MinIO on 127.0.0.1, and as much of a client for S3 as tests need."""

import hashlib
import hmac
import os
import time
import urllib.parse
from http import HTTPStatus
from pathlib import Path
from xml.etree import ElementTree

from . import programs
from .lab import Lab, Process, free_port
from .web import send

ACCESS_KEY = "milena-test"
SECRET_KEY = "only-for-this-test-7f3a"
REGION = "us-east-1"


class Minio(Process):
    """Give Milena `login` or `tier`: without explicit keys it would ask the cloud's metadata address."""

    def __init__(self, lab: Lab, data: Path | None = None) -> None:
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        home = lab.folder / f"minio-{self.port}"
        home.mkdir()

        environment = {
            "HOME": str(home),
            "PATH": os.environ["PATH"],
            "MINIO_ROOT_USER": ACCESS_KEY,
            "MINIO_ROOT_PASSWORD": SECRET_KEY,
            "MINIO_BROWSER": "off",
            "MINIO_UPDATE": "off",
            "MINIO_CALLHOME_ENABLE": "off",
        }
        arguments = ["server", "--quiet", "--address", self.address, str(data or home / "data")]
        super().__init__(lab, home.name, [programs.minio() / "minio", *arguments], env=environment)

    def is_ready(self) -> bool:
        return send(self.port, "GET", "/minio/health/cluster", {}).status == HTTPStatus.OK

    def login(self) -> dict[str, str]:
        """The keys that lead a connector here."""
        return {"store.url": f"http://{self.address}", "aws.access.key.id": ACCESS_KEY, "aws.secret.access.key": SECRET_KEY}

    def tier(self, bucket: str, prefix: str = "cluster") -> dict[str, object]:
        """The settings that lead the tiered storage of a node here."""
        return {
            "milena.remote.storage.url": f"s3://{bucket}/{prefix}",
            "milena.remote.storage.option.aws_endpoint": f"http://{self.address}",
            "milena.remote.storage.option.aws_access_key_id": ACCESS_KEY,
            "milena.remote.storage.option.aws_secret_access_key": SECRET_KEY,
        }

    def create_bucket(self, bucket: str) -> None:
        self.call("PUT", f"/{bucket}")

    def create_locked_bucket(self, bucket: str) -> None:
        """With Object Lock: nobody can delete a version of an object for a day."""
        self.call("PUT", f"/{bucket}", more={"x-amz-bucket-object-lock-enabled": "true"})
        rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
        body = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
        self.call("PUT", f"/{bucket}", "object-lock=", body.encode())

    def read(self, bucket: str, key: str) -> bytes:
        return self.call("GET", f"/{bucket}/{key}")

    def keys(self, bucket: str) -> list[str]:
        return list(self.sizes(bucket))

    def sizes(self, bucket: str) -> dict[str, int]:
        """The size of each object, in the order of the keys."""
        sizes: dict[str, int] = {}
        while True:
            after = urllib.parse.quote(max(sizes, default=""), safe="")
            page = ElementTree.fromstring(self.call("GET", f"/{bucket}", f"list-type=2&start-after={after}"))
            for entry in page.findall("{*}Contents"):
                sizes[entry.findtext("{*}Key", "")] = int(entry.findtext("{*}Size", "0"))
            if page.findtext("{*}IsTruncated") != "true":
                return sizes

    def call(self, method: str, path: str, query: str = "", body: bytes = b"", more: dict[str, str] | None = None) -> bytes:
        """Sends a request that must succeed, and returns the body of the response."""
        encoded_path = urllib.parse.quote(path)
        headers = sign(method, self.address, encoded_path, query, more)
        response = send(self.port, method, f"{encoded_path}?{query}", headers, body)
        assert response.status in (HTTPStatus.OK, HTTPStatus.NO_CONTENT), f"{method} {path}: {response}"
        return response.body


def sign(method: str, host: str, path: str, query: str, more: dict[str, str] | None = None) -> dict[str, str]:
    """The headers of a request with AWS Signature Version 4. `path` and `query` are encoded and sorted."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": host, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
    headers = dict(sorted((headers | (more or {})).items()))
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
