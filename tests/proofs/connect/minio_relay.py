"""A relay in front of MinIO that can delay writes."""

import http.server
import threading
from typing import Any

from harness.minio import Minio
from harness.web import send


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
