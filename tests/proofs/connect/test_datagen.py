"""Datagen writes each of 200,000 records once while the worker and the broker are killed.

It also checks its schema file, and that a stock Java worker runs a class that Milena refuses.
"""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest
from harness.programs import milena
from harness.waiting import until

from proofs.connect.support import JSON, Broker, Stock, Worker, expect

pytestmark = pytest.mark.section("datagen")

DATAGEN = "io.confluent.kafka.connect.datagen.DatagenConnector"
FILE_SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
PLAIN_JSON = {"value.converter": JSON, "value.converter.schemas.enable": "false", "key.converter": JSON, "key.converter.schemas.enable": "false"}
RECORDS = 200_000


def schema_file(broker: Broker, worker: Worker, allowed: Path) -> None:
    field = {"name": "n", "type": {"type": "int", "arg.properties": {"iteration": {"start": 5}}}}
    schema = json.dumps({"type": "record", "name": "r", "fields": [field]})
    inside, outside = allowed / "r.avsc", allowed.parent / "r.avsc"
    for path in (inside, outside):
        path.write_text(schema, encoding="utf-8")

    config = {"connector.class": DATAGEN, "kafka.topic": "own", "iterations": "3", "max.interval": "10", **PLAIN_JSON}
    status, body = worker.call("PUT", "/connectors/own/config", {**config, "schema.filename": str(outside)})
    expect(f"a file outside the allowed paths: {body}", (status, "allowed.paths" in str(body)), (400, True))
    _, body = worker.call("PUT", f"/connector-plugins/{DATAGEN}/config/validate", {**config, "name": "own", "schema.filename": str(allowed / "absent")})
    expect("problems with a missing file", body["error_count"], 1)

    worker.put("own", {**config, "schema.filename": str(inside)})
    until("its records", lambda: worker.check("own") and [record["value"]["n"] for record in broker.read("own")] == [5, 6, 7])


def kills(broker: Broker, worker: Worker) -> None:
    config = {"connector.class": DATAGEN, "kafka.topic": "orders", "quickstart": "orders", "max.interval": "0", "iterations": RECORDS}
    worker.put("orders", {**config, **PLAIN_JSON, "exactly.once.support": "required", "errors.retry.delay.max.ms": "1000"})

    for victim in (worker, broker, worker, broker):
        before = broker.end_offset("orders")
        until("progress", lambda before=before: broker.end_offset("orders") > before + 10_000, pause=0.05)
        end = broker.end_offset("orders")
        expect("records are left", end < RECORDS, True)
        victim.kill()
        print(f"  killed {type(victim).__name__} at offset {end}", flush=True)
        victim.start()

    def keys() -> list[int]:
        return [int(key) for key in broker.kcat("-Ce", "-t", "orders", "-f", "%k\n").stdout.split()]

    until("all records", lambda: worker.check("orders") and len(keys()) >= RECORDS, pause=3)
    expect("each record once and in order", keys() == list(range(RECORDS)), True)


def java_worker(lab: Any, broker: Broker, worker: Worker) -> None:
    """The setup of docs/use/connect.md, with a class that is switched off in Milena's worker."""
    lines, file = Path(lab.folder) / "lines.txt", Path(lab.folder) / "connector.json"
    lines.write_text("a\nb\n", encoding="utf-8")
    config = {"connector.class": FILE_SOURCE, "file": str(lines), "topic": "lines", **PLAIN_JSON}
    file.write_text(json.dumps({"name": "lines", "config": config}), encoding="utf-8")

    def command(target: Worker, *arguments: str) -> tuple[bool, str]:
        done = subprocess.run([milena(), "connector", *arguments, "--connect", target.url], capture_output=True, text=True, check=False)
        return done.returncode == 0, done.stdout + done.stderr

    is_created, answer = command(worker, "create", str(file))
    expect(f"Milena's answer {answer}", (is_created, DATAGEN in answer, "docs/use/connect.md" in answer), (False, True, True))

    topics = {f"{what}_storage_topic": f"java-connect-{what}" for what in ("config", "offset", "status")}
    java = Stock(broker, group_id="java-connect", **topics)
    until("the Java worker starts", lambda: java.call("GET", "/health")[0] == 200)
    expect("create", command(java, "create", str(file)), (True, "created lines\n"))
    until("its records", lambda: java.check("lines") and [record["value"] for record in broker.read("lines")] == ["a", "b"])
    until("the list shows it", lambda: "RUNNING" in command(java, "list")[1])


def test_datagen(lab: Any) -> None:
    allowed = Path(lab.folder) / "schemas"
    allowed.mkdir()
    broker = Broker(lab)
    limits = {"milena_connect_allowed_paths": allowed, "milena_disabled_connectors": FILE_SOURCE}
    worker = Worker(broker, session_timeout_ms=6000, heartbeat_interval_ms=1000, **limits)
    until("the worker starts", lambda: worker.call("GET", "/connectors")[0] == 200)

    schema_file(broker, worker, allowed)
    kills(broker, worker)
    java_worker(lab, broker, worker)
