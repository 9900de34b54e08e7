"""The Elasticsearch and OpenSearch sink against a real OpenSearch."""

import base64
import contextlib
import http.client
import http.server
import json
import os
import shutil
import ssl
import subprocess
import threading
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest
from harness import programs
from harness.lab import Lab, Process, free_port
from harness.waiting import until

from proofs.connect.support import JSON, Broker, Worker, expect, public_configurations

pytestmark = pytest.mark.section("search")

Config = dict[str, Any]

CONFLUENT = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"
AIVEN = "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector"
STRING = "org.apache.kafka.connect.storage.StringConverter"
DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.topic.replication.factor": "1"}


class OpenSearch(Process):
    def __init__(self, stack: Any) -> None:
        self.port, transport = free_port(), free_port()
        prefix = programs.opensearch()
        home = Path(stack.folder) / "opensearch"
        shutil.copytree(prefix / "libexec" / "opensearch", home, symlinks=False)
        (home / "plugins").mkdir(exist_ok=True)
        # The user `nobody` cannot read root's home, where it is installed.
        shutil.copytree(prefix / "lib" / "jvm", home / "jvm", ignore_dangling_symlinks=True)

        settings = {"network.host": "127.0.0.1", "http.port": self.port, "transport.port": transport, "discovery.type": "single-node"}
        settings["cluster.routing.allocation.disk.threshold_enabled"] = "false"
        argv = [str(home / "bin" / "opensearch"), *(f"-E{key}={value}" for key, value in settings.items())]
        java = {"OPENSEARCH_JAVA_HOME": str(home / "jvm"), "OPENSEARCH_JAVA_OPTS": "-Xms512m -Xmx512m -XX:TieredStopAtLevel=1"}
        options: dict[str, Any] = {"cwd": home, "env": {**os.environ, **java}}
        # It refuses to run as root.
        if os.getuid() == 0:
            subprocess.run(["chown", "-R", "nobody", home], check=True)
            options.update(user="nobody", extra_groups=[])
        super().__init__(stack, "opensearch", argv, **options)

    def is_ready(self) -> bool:
        return self.call("GET", "/_cluster/health?wait_for_status=yellow&timeout=1s")[0] == 200

    def send(self, method: str, path: str, body: bytes | None) -> tuple[int, bytes]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=100)) as connection:
            connection.request(method, path, body, {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()

    def call(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        try:
            status, text = self.send(method, path, None if body is None else json.dumps(body).encode())
        except (OSError, http.client.HTTPException):
            return 0, None
        return status, json.loads(text)

    def change(self, path: str, body: Any) -> None:
        status, reply = self.call("PUT", path, body)
        expect(f"PUT {path}: {reply}", status, 200)

    def count(self, index: str) -> int:
        self.call("POST", f"/{index}/_refresh")
        status, body = self.call("GET", f"/{index}/_count")
        return int(body["count"]) if status == 200 else 0

    def documents(self, index: str) -> dict[str, Any]:
        self.call("POST", f"/{index}/_refresh")
        found: dict[str, Any] = {}
        status, page = self.call("POST", f"/{index}/_search?scroll=1m", {"size": 10000, "sort": "_doc"})
        while status == 200 and page["hits"]["hits"]:
            found.update((hit["_id"], hit["_source"]) for hit in page["hits"]["hits"])
            scroll = {"scroll_id": page["_scroll_id"]}
            status, page = self.call("POST", "/_search/scroll?scroll=1m", scroll)
        self.call("DELETE", "/_search/scroll/_all")
        return found


class Front(http.server.BaseHTTPRequestHandler):
    """Adds TLS and a login, since this build of OpenSearch has neither. It also holds back the next bulk request if `held` is empty."""

    held: list[tuple[str, bytes]] | None = None
    refuses_reads = False
    protocol_version = "HTTP/1.1"

    def answer(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        if self.headers.get("Authorization") != "Basic " + base64.b64encode(b"ann:right").decode():
            status, reply = 401, b"Unauthorized"
        elif Front.refuses_reads and "_mget" in self.path:
            status, reply = 403, b"Forbidden"
        elif Front.held == [] and "_bulk" in self.path:
            Front.held.append((self.path, body))
            status, reply = 504, b"timed out"
        else:
            status, reply = search.send(self.command, self.path, body or None)
        self.send_response(status)
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_POST = answer

    def log_message(self, *_: Any) -> None:
        pass


def start_front() -> Config:
    """Returns the keys of Confluent's sink that reach it."""
    key, certificate = f"{stack.folder}/key.pem", f"{stack.folder}/certificate.pem"
    names = ["-subj", "/CN=front", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, *names], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Front)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return {
        "connection.url": f"https://127.0.0.1:{server.server_port}",
        "connection.username": "ann",
        "connection.password": "right",
        "elastic.security.protocol": "SSL",
        "elastic.https.ssl.truststore.location": certificate,
        "elastic.https.ssl.truststore.type": "PEM",
    }


def sink(topic: str, connector: str = CONFLUENT) -> Config:
    return {
        "connector.class": connector,
        "topics": topic,
        "connection.url": f"http://127.0.0.1:{search.port}",
        "key.converter": STRING,
        "value.converter": JSON,
        "value.converter.schemas.enable": "false",
        "schema.ignore": "true",
        "behavior.on.null.values": "delete",
        "errors.retry.delay.max.ms": "2000",
    }


def produce(topic: str, records: Iterable[tuple[str, Any]], *flags: str) -> None:
    """A value of None is a tombstone."""
    lines = "".join(f"{key}\t{'' if value is None else json.dumps(value)}\n" for key, value in records)
    expect("kcat", broker.kcat("-PZ", "-K\t", "-t", topic, "-X", "enable.idempotence=true", *flags, input=lines.encode()).returncode, 0)


def wait_for(name: str, expected: dict[str, Any]) -> None:
    """The connector and its index have the same name."""
    until(f"the documents of {name}", lambda: worker.check(name) and search.count(name) == len(expected) and search.documents(name) == expected, pause=1)


def problems(config: Config) -> str:
    status, body = worker.call("PUT", f"/connector-plugins/{config['connector.class']}/config/validate", {"name": "x", **config})
    expect("validate", status, 200)
    return " ".join(error for entry in body["configs"] for error in entry["value"]["errors"])


def expect_words(text: str, words: str) -> None:
    expect(f"`{words}` in `{text}`", words in text, True)


def test_validation() -> None:
    secure = {**sink("t"), **front}
    expect("a valid configuration", problems(secure), "")
    expect_words(problems({**secure, "connection.password": "wrong"}), "401 Unauthorized")
    untrusted = {key: value for key, value in secure.items() if "truststore" not in key}
    expect_words(problems(untrusted), "no secure connection")
    missing = {"external.resource.usage": "index", "topic.to.external.resource.mapping": "t:absent"}
    expect_words(problems({**secure, **missing}), "no such index [absent]")


def test_late_requests() -> None:
    """A request that has timed out arrives after newer records."""
    for method in ("insert", "upsert"):
        name = f"late-{method}"
        produce(name, [("a", {"n": 1}), ("b", {"n": 1}), ("c", {"n": 1})], "-p0")
        worker.put(name, {**sink(name), **front, "write.method": method})
        wait_for(name, {key: {"n": 1} for key in "abc"})

        held: list[tuple[str, bytes]] = []
        Front.held = held
        produce(name, [("a", {"n": 2}), ("b", None), ("c", {"n": 2})], "-p0")
        wait_for(name, {"a": {"n": 2}, "c": {"n": 2}})
        produce(name, [("a", {"n": 3}), ("b", {"n": 3}), ("c", None)], "-p0")
        newest = {"a": {"n": 3}, "b": {"n": 3}}
        wait_for(name, newest)

        path, body = held[0]
        expect("the late request", search.send("POST", path, body)[0], 200)
        expect("the documents after it", search.documents(name), newest)
        worker.call("DELETE", f"/connectors/{name}")


def test_rejections() -> None:
    """A mapping and an ingest pipeline each reject some documents."""
    search.change("/_ingest/pipeline/picky", {"processors": [{"fail": {"if": "ctx.n == 7", "message": "seven"}}]})
    search.change("/picky", {"settings": {"default_pipeline": "picky"}, "mappings": {"properties": {"n": {"type": "long"}}}})
    records = [(str(n), {"n": "text" if n % 100 == 50 else n}) for n in range(300)]
    produce("picky", records)

    worker.put("picky", sink("picky"))
    until("the task fails", lambda: "rejects the document" in worker.trace("picky"))
    worker.put("picky", {**sink("picky"), **DEAD_LETTERS, "errors.deadletterqueue.topic.name": "dead"})
    rejected = [7, 50, 150, 250]
    until("the dead letters", lambda: sorted({record["key"] for record in broker.read("dead")}) == rejected)
    wait_for("picky", {key: value for key, value in records if int(key) not in rejected})
    worker.call("DELETE", "/connectors/picky")


def test_blocked_index() -> None:
    """A write block, as after a full disk, only makes the task wait."""
    search.change("/blocked", {"settings": {"index.blocks.write": True}})
    produce("blocked", [("a", {"n": 1})])
    worker.put("blocked", sink("blocked"))
    until("the task waits", lambda: worker.check("blocked") and "cluster_block_exception" in worker.trace("blocked"))
    search.change("/blocked/_settings", {"index.blocks.write": False})
    wait_for("blocked", {"a": {"n": 1}})
    worker.call("DELETE", "/connectors/blocked")


def with_schema(fields: dict[str, Any], payload: Any) -> dict[str, Any]:
    described = [{"field": name, **({"type": of} if isinstance(of, str) else of)} for name, of in fields.items()]
    return {"schema": {"type": "struct", "fields": described}, "payload": payload}


def test_mappings() -> None:
    typed = {"schema.ignore": "false", "value.converter.schemas.enable": "true"}
    decimal = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}
    tags = {"type": "map", "keys": {"type": "string"}, "values": {"type": "int32"}}
    fields = {"small": "int16", "price": decimal, "at": {"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}, "tags": tags}
    produce("typed", [("a", with_schema(fields, {"small": 1, "price": "fQ==", "at": 5, "tags": {"x": 1}}))])
    worker.put("typed", {**sink("typed"), **typed})
    wait_for("typed", {"a": {"small": 1, "price": 1.25, "at": 5, "tags": {"x": 1}}})
    properties = search.call("GET", "/typed/_mapping")[1]["typed"]["mappings"]["properties"]
    expect("the types", [properties[name]["type"] for name in ("small", "price", "at")], ["short", "double", "date"])

    produce("unmappable", [("a", with_schema({"a": "int32", "a.b": "int32"}, {"a": 1, "a.b": 2}))])
    worker.put("unmappable", {**sink("unmappable"), **typed, "errors.tolerance": "all"})
    until("the task fails", lambda: "cannot make the mapping" in worker.trace("unmappable"))
    expect("its state", worker.call("GET", "/connectors/unmappable/status")[1]["tasks"][0]["state"], "FAILED")
    for name in ("typed", "unmappable"):
        worker.call("DELETE", f"/connectors/{name}")


def test_data_streams() -> None:
    search.change("/_index_template/logs", {"index_patterns": ["logs-shop-*"], "data_stream": {}})
    produce("Events", [("a", with_schema({"n": "int32"}, {"n": 1}))])
    common = {"behavior.on.null.values": "ignore", "key.ignore": "true", "schema.ignore": "false", "value.converter.schemas.enable": "true"}
    configs = {
        "logs-shop-events": {**sink("Events"), "data.stream.type": "logs", "data.stream.dataset": "shop"},
        "own-events": {**sink("Events", AIVEN), "data.stream.enabled": "true", "data.stream.prefix": "own"},
    }
    for name, config in configs.items():
        worker.put(name, {**config, **common})
        until(f"{name} has the record", lambda name=name: worker.check(name) and search.count(name) == 1)
        expect("its fields", [sorted(document) for document in search.documents(name).values()], [["@timestamp", "n"]])
        expect("the data stream", search.call("GET", f"/_data_stream/{name}")[0], 200)
        worker.call("DELETE", f"/connectors/{name}")


def test_stream_ids() -> None:
    """A data stream takes a key once, and all records if it makes the ids."""
    search.change("/_index_template/ids", {"index_patterns": ["ids-*"], "data_stream": {}})
    produce("visits", [("ann", {"n": 1}), ("ann", {"n": 2}), ("bob", {"n": 3})], "-p0")
    stream = {**sink("visits"), "behavior.on.null.values": "ignore", "data.stream.type": "ids"}
    worker.put("made", {**stream, "data.stream.dataset": "made", "use.autogenerated.ids": "true"})
    worker.put("keyed", {**stream, "data.stream.dataset": "keyed", **DEAD_LETTERS, "errors.deadletterqueue.topic.name": "repeated"})

    until("the documents", lambda: worker.check("made", "keyed") and (search.count("ids-made-visits"), search.count("ids-keyed-visits")) == (3, 2))
    expect("the length of the service's ids", {len(made) for made in search.documents("ids-made-visits")}, {20})
    until("the dead letter", lambda: broker.kcat("-Ceq", "-t", "repeated").stdout == b'{"n": 2}\n')
    for name in ("made", "keyed"):
        worker.call("DELETE", f"/connectors/{name}")


def test_upserts() -> None:
    """Behind an alias of two indices, and for a user who may not read."""
    for index, writes in (("rolled-1", False), ("rolled-2", True)):
        search.change(f"/{index}", {"settings": {"number_of_shards": 3}, "aliases": {"rolled": {"is_write_index": writes, "index_routing": "r"}}})

    for name in ("rolled", "unreadable"):
        Front.refuses_reads = name == "unreadable"
        produce(name, [(key, {"x": 1}) for key in "abc"] + [("a", {"y": 2}), ("b", None), ("c", None)], "-p0")
        worker.put(name, {**sink(name), **front, "write.method": "upsert", "batch.size": "3"})
        wait_for(name, {"a": {"x": 1, "y": 2}})
        worker.call("DELETE", f"/connectors/{name}")
    Front.refuses_reads = False


def test_kills() -> None:
    """200,000 records change 50,000 keys, and some are tombstones. Three connectors read them while each process is killed."""
    records = [(str(n * 7 % 50_000), None if n % 11 == 0 else {"n": n, f"round{n // 50_000}": True}) for n in range(200_000)]
    produce("changes", records)
    replaced: dict[str, Any] = {}
    merged: dict[str, Any] = {}
    for key, value in records:
        if value is None:
            replaced.pop(key, None)
            merged.pop(key, None)
        else:
            replaced[key] = value
            merged[key] = {**merged.get(key, {}), **value}

    configs = {"replaced": sink("changes"), "merged": {**sink("changes", AIVEN), "index.write.method": "upsert"}, "each": {**sink("changes"), "key.ignore": "true"}}
    for name, config in configs.items():
        router = {"transforms": "r", "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter", "transforms.r.regex": ".*"}
        worker.put(name, {**config, **router, "transforms.r.replacement": name, "tasks.max": "2", "consumer.override.max.partition.fetch.bytes": "100000"})

    expected = sorted(value["n"] for _, value in records if value)
    for victim in (worker, search, broker, worker):
        before = search.count("each")
        until("progress", lambda before=before: worker.check(*configs) and search.count("each") > before + 10_000, pause=0.2)
        count = search.count("each")
        expect("records are left", count < len(expected), True)
        victim.kill()
        print(f"  killed {type(victim).__name__} at {count} documents", flush=True)
        time.sleep(2)
        victim.start()

    until("each record", lambda: worker.check(*configs) and search.count("each") >= len(expected), pause=2)
    expect("each record is there once", sorted(document["n"] for document in search.documents("each").values()), expected)
    wait_for("replaced", replaced)
    wait_for("merged", merged)
    print(f"  {len(expected)} documents by offset; {len(replaced)} replaced and {len(merged)} merged ones are equal")


def public(path: str) -> None:
    """Sends Debezium's events to a sink that unwraps them, and plain JSON to another."""
    file = json.loads(Path(path).read_text(encoding="utf-8"))
    name, config = file["name"], {**file["config"], "connection.url": f"http://127.0.0.1:{search.port}"}
    topic = config["topics"].split(",")[0].strip()
    marker = Path(path).stem

    row = {"type": "struct", "optional": True, "fields": [{"field": "id", "type": "int32"}, {"field": "marker", "type": "string"}]}
    records: list[tuple[str, Any]] = []
    for n in range(100):
        value: dict[str, Any] = {"id": n, "marker": marker}
        if "ExtractNewRecordState" in str(config):
            value = with_schema({"before": row, "after": row, "op": "string"}, {"before": None, "after": value, "op": "c"})
            value["schema"]["name"] = f"{topic}.Envelope"
        records.append((json.dumps(with_schema({"id": "int32"}, {"id": n})), value))
    produce(topic, records)

    expect("validate", problems(config), "")
    worker.put(name, config)

    def has_arrived() -> bool:
        search.call("POST", "/_refresh")
        return bool(search.call("POST", "/_count", {"query": {"term": {"marker.keyword": marker}}})[1]["count"] == 100)

    until(f"the records of {name}", lambda: worker.check(name) and has_arrived())
    worker.call("DELETE", f"/connectors/{name}")


search: OpenSearch
front: Config
broker: Broker
worker: Worker
stack: Lab


@pytest.fixture(scope="module", autouse=True)
def shared_servers(shared_lab: Lab) -> None:
    global stack, search, front, broker, worker
    stack = shared_lab
    search = OpenSearch(stack)
    front = start_front()
    broker = Broker(stack, "--set", "num.partitions=4")
    worker = Worker(broker, session_timeout_ms=6000, heartbeat_interval_ms=1000)
    until("the worker starts", lambda: worker.call("GET", "/connectors")[0] == 200)


@pytest.mark.manual
@pytest.mark.parametrize("path", public_configurations())
def test_public_configuration(path: str) -> None:
    public(path)
