"""Confluent's JavaScript and Go clients register, evolve and are refused, with Avro, JSON Schema and Protobuf. Each reads
the records of both, and so does `milena consume --decode`. Needs Node, Go and a C compiler. Uses $MILENA, or builds the release.

A client takes a JSON array of requests and prints one answer a line. A request with `data` is deserialised to `value`; any other
registers its schemas and serialises `value` to `data`. A failure has `code` and `error`.
"""

import base64
import json
import os
import subprocess

HERE = os.path.dirname(os.path.abspath(__file__))

import pytest
from harness import programs
from harness.lab import free_port
from harness.standalone import DefaultNode
from proofs.groups.clients import newest, once, run

pytestmark = pytest.mark.section("serializers")

NPM = "@confluentinc/schemaregistry@1.10.1"
GO = "github.com/confluentinc/confluent-kafka-go/v2@v2.15.0"
# the versions of each subject: the second adds `note`, and the third makes `id` a string
FIRST, EVOLVED, BROKEN = range(3)


def javascript():
    folder = once(NPM, lambda folder: run("npm", "install", "--silent", "--no-save", "--prefix", folder, NPM))
    return ["env", f"NODE_PATH={folder}/node_modules", "node", os.path.join(HERE, "client.js")]


def go():
    def install(folder):
        run("go", "mod", "init", "client", cwd=folder)
        run("go", "get", GO, cwd=folder)

    def build():
        run("cp", source, folder)
        run("go", "build", "-mod=mod", "-o", "client", ".", cwd=folder)

    folder, source = once(GO.replace("@", "-"), install), os.path.join(HERE, "client.go")
    return [newest(source, os.path.join(folder, "client"), build)]


def avro(step):
    fields = [
        {"name": "id", "type": "string" if step == BROKEN else "int"},
        {"name": "buyer", "type": "shop.Buyer"},
        {"name": "counts", "type": {"type": "map", "values": "int"}},
    ]
    if step != FIRST:
        fields.append({"name": "note", "type": ["null", "string"], "default": None})
    buyer = {"type": "record", "name": "shop.Buyer", "fields": [{"name": "name", "type": "string"}]}
    return "shop.Buyer", buyer, {"type": "record", "name": "shop.Order", "fields": fields}


def json_schema(step):
    properties = {
        "id": {"type": "string" if step == BROKEN else "integer"},
        "buyer": {"$ref": "buyer.json"},
        "counts": {"type": "object", "additionalProperties": {"type": "integer"}},
    }
    if step != FIRST:
        properties["note"] = {"type": "string"}
    buyer = {"type": "object", "properties": {"name": {"type": "string"}}}
    return "buyer.json", buyer, {"type": "object", "properties": properties, "additionalProperties": False}


def protobuf(step):
    """The descriptors that protoc would put into generated code."""

    def field(name, number, kind, **more):
        kind = {"type": "TYPE_MESSAGE", "typeName": kind} if "." in kind else {"type": f"TYPE_{kind}"}
        return {"name": name, "jsonName": name, "number": number, "label": "LABEL_OPTIONAL", **kind, **more}

    def file(name, imports, *messages):
        return {"name": name, "package": "shop", "syntax": "proto3", "dependency": imports, "messageType": messages}

    entry = {"name": "CountsEntry", "field": [field("key", 1, "STRING"), field("value", 2, "INT32")], "options": {"mapEntry": True}}
    fields = [
        field("id", 1, "STRING" if step == BROKEN else "INT32"),
        field("buyer", 2, ".shop.Buyer"),
        field("counts", 3, ".shop.Order.CountsEntry", label="LABEL_REPEATED"),
        field("at", 4, ".google.protobuf.Timestamp", oneofIndex=0),
    ]
    oneofs = [{"name": "when"}]
    if step != FIRST:
        fields.append(field("note", 5, "STRING", oneofIndex=1, proto3Optional=True))
        oneofs.append({"name": "_note"})
    order = {"name": "Order", "field": fields, "nestedType": [entry], "oneofDecl": oneofs}
    return [
        file("shop/buyer.proto", [], {"name": "Buyer", "field": [field("name", 1, "STRING")]}),
        file("shop/order.proto", ["shop/buyer.proto", "google/protobuf/timestamp.proto"], {"name": "Unused"}, order),
    ]


def request(client, kind, step):
    topic = f"{client}-{kind}"
    value = {"id": "x" if step == BROKEN else 7 + step, "buyer": {"name": "Jesenská"}, "counts": {"a": 1, "b": -2}}
    if step != FIRST:
        value["note"] = "two\nlines"
    if kind == "PROTOBUF":
        return {"type": kind, "topic": topic, "value": {**value, "at": "2001-02-03T04:05:06Z"}, "files": protobuf(step)}
    name, buyer, order = avro(step) if kind == "AVRO" else json_schema(step)
    references = [{"name": name, "subject": f"{topic}-buyer", "version": 1}]
    schemas = [
        {"subject": f"{topic}-buyer", "info": {"schemaType": kind, "schema": json.dumps(buyer)}},
        {"subject": f"{topic}-value", "info": {"schemaType": kind, "schema": json.dumps(order), "references": references}},
    ]
    return {"type": kind, "topic": topic, "value": value, "schemas": schemas}


def ask(command, requests):
    done = subprocess.run(command, input=json.dumps(requests), stdout=subprocess.PIPE, text=True, check=True, timeout=300)
    return zip(requests, map(json.loads, done.stdout.splitlines()), strict=True)


def journey(milena, clients, broker, url):
    from confluent_kafka import Producer

    records = []
    for name, command in clients.items():
        requests = [request(name, kind, step) for kind in ("AVRO", "JSON", "PROTOBUF") for step in (FIRST, EVOLVED, BROKEN)]
        for asked, answer in ask([*command, url], requests):
            if asked["value"]["id"] == "x":
                assert answer.get("code") in (409, 40901) and "/id" in answer["error"], (asked["topic"], answer)
                versions = json.loads(run(milena, "schema", "list", f"{asked['topic']}-value", "--json", "--registry", url))
                assert [each["version"] for each in versions] == [1, 2], versions
                print(f"{asked['topic']}: registered, evolved, refused")
            else:
                assert "data" in answer, (asked["topic"], answer)
                records.append({**asked, **answer})
    for name, command in clients.items():
        for asked, answer in ask([*command, url], records):
            assert answer == {"value": asked["value"]}, (name, asked["topic"], answer)
        print(f"{name} reads all {len(records)} records")
    run(milena, "topic", "create", "all", "--partitions", "1", "-b", broker)
    producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True})
    for record in records:
        producer.produce("all", base64.b64decode(record["data"]))
    assert producer.flush(60) == 0
    lines = run(milena, "consume", "all", "--from", "beginning", "--exit", "--decode", "--registry", url, "-b", broker).splitlines()
    assert [json.loads(line) for line in lines] == [record["value"] for record in records], lines
    print(f"milena consume reads all {len(records)} records")


def test_each_client_reads_the_records_of_both(lab):
    clients = {"javascript": javascript(), "go": go()}
    registry = f"127.0.0.1:{free_port()}"
    node = DefaultNode(lab, "--set", f"http.listeners=registry://{registry}")
    node.until_printed("registry at")
    journey(programs.milena(), clients, node.address, f"http://{registry}")
