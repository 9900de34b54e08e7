"""Runs public ksqlDB tutorials from their .sql files, and compares every result with the one that they publish.

    tests/run-python tests/proofs/sql/tutorials.py BINARY [--folder FOLDER] [NAME...]

FOLDER is `_includes/tutorials` of a checkout of confluentinc/kafka-tutorials; the default is $KSQL_TUTORIALS. Each NAME there has
ksql/code/src/statements.sql and ksql/code/test/{input,output}.json. `all` runs every such tutorial.

`milena sql --file` sends the file unchanged to a server. librdkafka writes the inputs and reads the results, and fastavro and Google's
Protobuf decode them with the registered schemas. As in ksqlDB's test runner, the cache is off, the inputs are processed one after
another, and a record without a timestamp has the earliest one. Topics that a tutorial only reads are created for it.
"""

import argparse
import base64
import decimal
import io
import json
import os
import re
import struct
import subprocess
import sys
import time

from harness.programs import python_packages

from proofs.sql.support import PATIENCE_SECONDS, Companion, broker

python_packages("sql-tutorials", "confluent-kafka==2.*", "fastavro==1.*", "protobuf==6.*")

import fastavro
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

CHOSEN = ["joining-stream-table", "tumbling-windows", "session-windows", "multi-joins", "flatten-nested-data"]
KAFKA_NUMBERS = {"INTEGER": ">i", "BIGINT": ">q", "DOUBLE": ">d"}


def shaped(value, schema):
    """`value` with the names and types of the columns."""
    kind = schema["type"]
    if value is None:
        return None
    if kind == "STRUCT":
        given = {name.upper(): item for name, item in value.items()}
        return {field["name"]: shaped(given.get(field["name"].upper()), field["schema"]) for field in schema["fields"]}
    if kind == "ARRAY":
        return [shaped(item, schema["memberSchema"]) for item in value]
    convert = {"INTEGER": int, "BIGINT": int, "DOUBLE": float, "STRING": str, "DECIMAL": lambda it: decimal.Decimal(str(it))}
    return convert.get(kind, lambda it: it)(value)


class Part:
    """The key or the value of the records of a source."""

    def __init__(self, registry, source, is_key):
        self.registry, self.subject = registry, f"{source['topic']}-{'key' if is_key else 'value'}"
        self.format = source["keyFormat" if is_key else "valueFormat"]
        fields = [field for field in source["fields"] if (field.get("type") == "KEY") == is_key]
        is_bare = self.format == "KAFKA" or is_key and len(fields) == 1
        self.schema = (fields[0]["schema"] if fields else {"type": "STRING"}) if is_bare else {"type": "STRUCT", "fields": fields}

    def write(self, value):
        if value is None:
            return None
        if self.format == "KAFKA":
            number, value = KAFKA_NUMBERS.get(self.schema["type"]), shaped(value, self.schema)
            return struct.pack(number, value) if number else value.encode()
        if self.format == "AVRO":
            latest, out = self.registry.call(f"/subjects/{self.subject}/versions/latest"), io.BytesIO()
            fastavro.schemaless_writer(out, json.loads(latest["schema"]), shaped(value, self.schema))
            return struct.pack(">bi", 0, latest["id"]) + out.getvalue()
        return (value if self.format == "DELIMITED" else json.dumps(value)).encode()

    def read(self, data):
        if data is None:
            return None
        if self.format == "KAFKA":
            number = KAFKA_NUMBERS.get(self.schema["type"])
            return struct.unpack(number, data)[0] if number else data.decode()
        if self.format == "JSON":
            return json.loads(data)
        schema = self.registry.call(f"/schemas/ids/{struct.unpack('>i', data[1:5])[0]}?format=serialized")["schema"]
        if self.format == "AVRO":
            return fastavro.schemaless_reader(io.BytesIO(data[5:]), json.loads(schema))
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(schema))
        message = descriptor_pool.DescriptorPool().Add(file).message_types_by_name[file.message_type[0].name]
        return json_format.MessageToDict(message_factory.GetMessageClass(message).FromString(data[6:]), True, True)

    def differs(self, data, expected):
        got = self.read(data)
        if isinstance(got, dict) and isinstance(expected, dict) and {name.upper() for name in expected} - set(map(str.upper, got)):
            return True
        return shaped(got, self.schema) != shaped(expected, self.schema)


def sources_by_topic(server):
    both = server.ksql("DESCRIBE STREAMS; DESCRIBE TABLES;")
    return {source["topic"]: source for entity in both for source in entity["sourceDescriptions"]}


def until_idle(server, admin, reader):
    """Waits until every query has committed the end of every topic that it reads."""
    queries = server.ksql("SHOW QUERIES EXTENDED;")[0]["queryDescriptions"]
    deadline, last = time.monotonic() + PATIENCE_SECONDS, None
    while time.monotonic() < deadline:
        topics, ends, is_behind = admin.list_topics().topics, [], False
        for query in queries:
            group = query["consumerGroupId"]
            names = re.findall(r"Source: \S+ \(topic: (\S+)\)", query["topology"])
            wanted = [TopicPartition(name, number) for name in names if name in topics for number in topics[name].partitions]
            is_behind |= any(name not in topics for name in names)
            for at in admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group, wanted)])[group].result().topic_partitions:
                ends.append(reader.get_watermark_offsets(at)[1])
                is_behind |= max(at.offset, 0) < ends[-1]
        if not is_behind and ends == last:
            return
        last = ends
        time.sleep(0.05 if is_behind else 0)
    raise AssertionError(f"the queries do not catch up: {server.ksql('SHOW QUERIES EXTENDED;')}")


def compare(registry, source, reader, admin, expected):
    """The first difference between the records of a source and those that are expected."""
    topic, records = source["topic"], []
    partitions = [TopicPartition(topic, number, 0) for number in admin.list_topics().topics[topic].partitions]
    count = sum(reader.get_watermark_offsets(at)[1] for at in partitions)
    reader.assign(partitions)
    while len(records) < count:
        records.append(reader.poll(PATIENCE_SECONDS))
        if records[-1] is None:
            return f"cannot read {topic}"
    if count != len(expected):
        return f"{topic} has {count} records, not {len(expected)}"
    keys, values = Part(registry, source, True), Part(registry, source, False)
    # only a partition has an order, and each key has one partition
    for record in records:
        key, window = record.key(), None
        if source["windowType"]:
            size = 16 if source["windowType"] == "SESSION" else 8
            key, window = key[:-size], struct.unpack(f">{size // 8}q", key[-size:])[::-1]
        has_key = any(field.get("type") == "KEY" for field in source["fields"])
        wanted = next((it for it in expected if not has_key or not keys.differs(key, it.get("key"))), None)
        if wanted is None or values.differs(record.value(), wanted["value"]):
            return f"{topic}: {keys.read(key)} {values.read(record.value())}, expected {wanted}"
        bounds = tuple(wanted.get("window", {}).get(name) for name in ("start", "end"))
        if window and window != bounds[: len(window)] or wanted.get("timestamp", record.timestamp()[1]) != record.timestamp()[1]:
            return f"{topic}: window {window} at {record.timestamp()[1]}, expected {wanted}"
        expected.remove(wanted)
    return None


def run(milena, code):
    with open(f"{code}/test/input.json", encoding="utf-8") as one, open(f"{code}/test/output.json", encoding="utf-8") as other:
        inputs, outputs = json.load(one)["inputs"], json.load(other)["outputs"]
    settings = ("ksql.streams.cache.max.bytes.buffering=0", "ksql.streams.commit.interval.ms=20", "auto.offset.reset=earliest")
    with broker(milena) as brokers, Companion("registry", brokers) as registry:
        with Companion("sql-server", brokers, f"ksql.schema.registry.url={registry.url}", *settings) as server:
            config = {"bootstrap.servers": brokers, "log_level": 2}
            admin, producer = AdminClient(config), Producer({**config, "partitioner": "murmur2_random"})
            with open(f"{code}/src/statements.sql", encoding="utf-8") as file:
                if "partitions" not in file.read().lower():
                    [it.result() for it in admin.create_topics([NewTopic(name, 1) for name in {it["topic"] for it in inputs}]).values()]
            done = subprocess.run([milena, "sql", "-s", server.url, "--file", f"{code}/src/statements.sql"], capture_output=True, text=True, check=False)
            if done.returncode != 0:
                return done.stderr.strip()
            sources, reader = sources_by_topic(server), Consumer({**config, "group.id": "reader", "enable.auto.commit": False})
            for it in inputs:
                key, value = (Part(registry, sources[it["topic"]], name == "key").write(it.get(name)) for name in ("key", "value"))
                # for librdkafka, 0 means now
                producer.produce(it["topic"], value, key, timestamp=it.get("timestamp") or 1)
                producer.flush()
                until_idle(server, admin, reader)
            for it in outputs:
                if it.get("timestamp") == 0:
                    it["timestamp"] = 1
            topics = sorted({it["topic"] for it in outputs})
            found = [compare(registry, sources[topic], reader, admin, [it for it in outputs if it["topic"] == topic]) for topic in topics]
            reader.close()
            return next(filter(None, found), len(outputs))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("milena")
    parser.add_argument("--folder", default=os.environ.get("KSQL_TUTORIALS"), required="KSQL_TUTORIALS" not in os.environ)
    parser.add_argument("names", nargs="*", default=CHOSEN)
    asked, failed = parser.parse_intermixed_args(), 0
    every = sorted(name for name in os.listdir(asked.folder) if os.path.exists(f"{asked.folder}/{name}/ksql/code/test/output.json"))
    for name in every if asked.names == ["all"] else asked.names:
        outcome = run(asked.milena, f"{asked.folder}/{name}/ksql/code")
        failed += isinstance(outcome, str)
        print(f"FAILED {name}: {outcome}" if isinstance(outcome, str) else f"{name}: all {outcome} results are equal", flush=True)
    sys.exit(1 if failed else 0)


main()
