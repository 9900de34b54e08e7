"""web_shop.py [reply-first]: takes orders over HTTP, and writes them to a topic.

`web_shop.py call PORT` places some orders, and prints the accepted ones.
"""

import json
import os
import sys
import time
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, HTTPServer

from confluent_kafka import KafkaError, Producer

HOST = "127.0.0.1"


def call(port: int) -> None:
    for number in range(1, 31):
        with suppress(OSError, HTTPException):
            connection = HTTPConnection(HOST, port)
            connection.request("POST", f"/{number}")
            if connection.getresponse().status == 202:
                print(number)
        time.sleep(0.02)


def serve() -> None:
    producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})

    class Orders(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            errors: list[KafkaError | None] = []
            producer.produce("orders", json.dumps({"order": self.path[1:]}), on_delivery=lambda error, _: errors.append(error))
            if sys.argv[1:] != ["reply-first"]:
                producer.flush()
            self.send_response(503 if any(errors) else 202)
            self.end_headers()

    HTTPServer((HOST, int(os.environ["MILENA_APP_PORT"])), Orders).serve_forever()


if sys.argv[1:2] == ["call"]:
    call(int(sys.argv[2]))
else:
    serve()
