"""MinIO on 127.0.0.1, conda-forge's or the one in $MINIO_BIN, and a relay in front of it that can delay writes."""

import hashlib
import hmac
import http.client
import http.server
import os
import subprocess
import threading
import time
import urllib.parse
from typing import Any
from xml.etree import ElementTree

from support import HERE, Process, expect, free_ports, until  # type: ignore[attr-defined]

ACCESS_KEY = "milena-test"
SECRET_KEY = "milena-secret"


def program() -> str:
    if "MINIO_BIN" in os.environ:
        return os.path.join(os.environ["MINIO_BIN"], "minio")

    prefix = os.path.realpath(os.path.join(HERE, "..", "..", "target", "servers", "minio"))
    if not os.path.exists(f"{prefix}/bin/minio"):
        subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", "minio-server"], check=True)
    return f"{prefix}/bin/minio"


def send(port: int, method: str, target: str, headers: dict[str, str], body: bytes = b"") -> tuple[int, bytes, str]:
    """The status, the body and the ETag of the answer. The status is 0 if there is none."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return response.status, response.read(), response.getheader("ETag", "")
    except (OSError, http.client.HTTPException):
        return 0, b"", ""
    finally:
        connection.close()


class Minio(Process):
    def __init__(self, stack: Any) -> None:
        self.port: int = free_ports(1)[0]
        home = os.path.join(stack.folder, f"minio-{self.port}")
        environment = {
            "HOME": home,
            "PATH": os.environ["PATH"],
            "MINIO_ROOT_USER": ACCESS_KEY,
            "MINIO_ROOT_PASSWORD": SECRET_KEY,
            "MINIO_BROWSER": "off",
            "MINIO_UPDATE": "off",
            "MINIO_CALLHOME_ENABLE": "off",
        }
        os.makedirs(f"{home}/data")
        super().__init__(stack, [program(), "server", "--quiet", "--address", f"127.0.0.1:{self.port}", f"{home}/data"], env=environment)

    def start(self) -> None:
        super().start()
        until("MinIO starts", lambda: self.call("GET", "/")[0] == 200, 0.2)

    def login(self) -> dict[str, str]:
        """The keys of a connector that lead here."""
        return {"store.url": f"http://127.0.0.1:{self.port}", "aws.access.key.id": ACCESS_KEY, "aws.secret.access.key": SECRET_KEY}

    def call(self, method: str, path: str, query: dict[str, str] | None = None) -> tuple[int, bytes]:
        """A request without a body, with Amazon's signature of version 4."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope = [now[:8], "us-east-1", "s3", "aws4_request"]
        no_body = hashlib.sha256().hexdigest()
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": no_body, "x-amz-date": now}
        names = ";".join(headers)

        path = urllib.parse.quote(path)
        parameters = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        lines = [method, path, parameters, *(f"{name}:{value}" for name, value in headers.items()), "", names, no_body]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()

        signature = f"AWS4{SECRET_KEY}".encode()
        for part in [*scope, "\n".join(["AWS4-HMAC-SHA256", now, "/".join(scope), digest])]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        credential = "/".join([ACCESS_KEY, *scope])
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, Signature={signature.hex()}"

        status, body, _ = send(self.port, method, f"{path}?{parameters}", headers)
        return status, body

    def create_bucket(self, bucket: str) -> None:
        expect(f"creating {bucket}", self.call("PUT", f"/{bucket}")[0], 200)

    def keys(self, bucket: str) -> list[str]:
        keys: list[str] = []
        while True:
            status, body = self.call("GET", f"/{bucket}", {"list-type": "2", "start-after": keys[-1] if keys else ""})
            expect(f"listing {bucket}", status, 200)
            page = ElementTree.fromstring(body)
            keys += [key.text or "" for key in page.iterfind("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return keys

    def read(self, bucket: str, key: str) -> bytes:
        status, body = self.call("GET", f"/{bucket}/{key}")
        expect(f"reading {key}", status, 200)
        return body


class Relay:
    """Passes requests to MinIO. While `delays` is set, writes wait for `release`, even if their sender dies."""

    def __init__(self, stack: Any, minio: Minio) -> None:
        self.delays = False
        self.waiting: list[str] = []
        self.late_statuses: list[int] = []
        self.release = threading.Event()
        relay = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def pass_on(self) -> None:
                body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
                is_late = relay.delays and self.command == "PUT"
                if is_late:
                    relay.waiting.append(self.path)
                    relay.release.wait()

                status, answer, tag = send(minio.port, self.command, self.path, dict(self.headers), body)
                if is_late:
                    relay.late_statuses.append(status)
                    return
                self.send_response(status or 502)
                self.send_header("ETag", tag)
                self.send_header("Content-Length", str(len(answer)))
                self.end_headers()
                self.wfile.write(answer)

            do_GET = do_PUT = pass_on

            def log_message(self, *_: Any, **__: Any) -> None:
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
