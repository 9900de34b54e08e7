"""HTTP requests to a server on 127.0.0.1, which no proxy of the environment gets."""

import http.client
from typing import NamedTuple

from .waiting import PATIENCE_SECONDS

UNREACHABLE = 0


class Response(NamedTuple):
    status: int
    body: bytes
    etag: str


def send(port: int, method: str, target: str, headers: dict[str, str], body: bytes = b"") -> Response:
    """The status is UNREACHABLE if there is no response."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_SECONDS)
    try:
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return Response(response.status, response.read(), response.getheader("ETag", ""))
    except (OSError, http.client.HTTPException):
        return Response(UNREACHABLE, b"", "")
    finally:
        connection.close()
