"""A user who takes all of a limit leaves the others their share."""

import base64
import json
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from urllib.parse import urlsplit

from harness.cluster import Cluster
from harness.lab import Lab
from harness.waiting import PATIENCE_SECONDS, until

QUERIES_MAX = 100


def test_the_open_queries_of_one_user_leave_room_for_another(lab: Lab) -> None:
    cluster = Cluster(lab, services=("sql",), settings={"milena.http.users": "ann:pw,bo:pw"})
    cluster.milena("topic", "create", "t")

    def post(user: str, path: str, **body: str) -> int:
        """Returns the status, and leaves the response open."""
        connection = lab.enter_context(closing(HTTPConnection(urlsplit(cluster.url("sql")).netloc, timeout=PATIENCE_SECONDS)))
        login = base64.b64encode(f"{user}:pw".encode()).decode()
        connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json", "Authorization": f"Basic {login}"})
        return lab.enter_context(connection.getresponse()).status

    create = "CREATE STREAM s (n INT) WITH (kafka_topic='t', value_format='JSON');"
    until("the stream exists", lambda: post("ann", "/ksql", ksql=create) == HTTPStatus.OK)

    follow = "SELECT * FROM s EMIT CHANGES;"
    statuses = [post("ann", "/query-stream", sql=follow) for _ in range(QUERIES_MAX + 1)]
    assert statuses == [HTTPStatus.OK] * QUERIES_MAX + [HTTPStatus.SERVICE_UNAVAILABLE]
    assert post("bo", "/query-stream", sql=follow) == HTTPStatus.OK
