"""Confluent's Python client and serialisers, unchanged. Producers use one instance and consumers another."""

import json
import os
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import programs

programs.python_packages("registry", "confluent-kafka[avro,protobuf,json,schemaregistry,rules]==2.16.2")

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.schema_registry.rule_registry import RuleRegistry
from confluent_kafka.schema_registry.rules.encryption.encrypt_executor import FieldEncryptionExecutor
from confluent_kafka.schema_registry.rules.encryption.localkms.local_driver import LocalKmsDriver
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2
from harness.lab import Lab, free_port
from harness.servers import running
from harness.standalone import Companion, DefaultNode

BESIDE_KAFKA = os.environ.get("BROKER") == "kafka"
USERS = ("--set", "milena.http.users=ann:secret")
LATEST = {"auto.register.schemas": False, "use.latest.version": True}
LOOK_UP = {"auto.register.schemas": False}


def setUpModule():
    global BOOTSTRAP, FIRST, SECOND
    lab = unittest.enterModuleContext(Lab())
    if BESIDE_KAFKA:
        BOOTSTRAP = lab.enter_context(running("kafka")).bootstrap()
        FIRST = Companion(lab, "registry", BOOTSTRAP, *USERS).port
    else:
        FIRST = free_port()
        node = DefaultNode(lab, "--set", f"http.listeners=registry://127.0.0.1:{FIRST}", *USERS)
        node.until_printed("registry at")
        BOOTSTRAP = node.address
    SECOND = Companion(lab, "registry", BOOTSTRAP, *USERS).port


def client(port=None, path="", user="ann:secret"):
    """A new client, so that no answer comes from a cache."""
    return SchemaRegistryClient({"url": f"http://127.0.0.1:{port or FIRST}{path}", "basic.auth.user.info": user, "max.retries": 0})


def context(topic, headers=None):
    return SerializationContext(topic, MessageField.VALUE, headers)


def produce(topic, value, **more):
    """The error, and the message with its offset."""
    results, producer = [], Producer({"bootstrap.servers": BOOTSTRAP, "compression.type": "zstd"})
    producer.produce(topic, value, on_delivery=lambda *result: results.append(result), **more)
    producer.flush(120)
    return results[0]


def through(topic, serializer, value, deserializer):
    """`value` after its way through the broker."""
    headers = []
    error, sent = produce(topic, serializer(value, context(topic, headers)), headers=headers)
    assert error is None, error
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, sent.partition(), sent.offset())])
    message = consumer.poll(120)
    consumer.close()
    return deserializer(message.value(), context(topic, message.headers()))


def record(*more, name="Order"):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": "id", "type": "int"}, *more]}, indent=2)


def order_class(*more):
    """A class as protoc would generate it, with an own import and a built-in one."""
    pool, file = descriptor_pool.DescriptorPool(), descriptor_pb2.FileDescriptorProto
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)

    def add(name, fields, imports=()):
        fields = [{"number": number, "label": "LABEL_OPTIONAL", **field} for number, field in enumerate(fields, 1)]
        messages = [{"name": name, "field": fields}]
        pool.Add(file(name=f"shop/{name}.proto", package="shop", syntax="proto3", dependency=imports, message_type=messages))

    add("Item", [{"name": "name", "type": "TYPE_STRING"}])
    item = {"name": "item", "type": "TYPE_MESSAGE", "type_name": ".shop.Item"}
    at = {"name": "at", "type": "TYPE_MESSAGE", "type_name": ".google.protobuf.Timestamp"}
    add("Order", [item, at, *more], ["shop/Item.proto", "google/protobuf/timestamp.proto"])
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


class OfficialClient(unittest.TestCase):
    def refused(self, code, words, call, *arguments):
        with self.assertRaises(SchemaRegistryError) as caught:
            call(*arguments)
        error = caught.exception
        self.assertEqual((error.http_status_code, error.error_code), (int(str(code)[:3]), code), error)
        self.assertIn(words, error.error_message)

    def test_avro(self):
        old, new = record(), record({"name": "note", "type": "string", "default": "é"})
        reader = AvroDeserializer(client(SECOND), new)
        self.assertEqual(through("avro", AvroSerializer(client(), old), {"id": 1}, reader), {"id": 1, "note": "é"})
        # the deserialiser refuses fewer than 6 bytes, even if the id is in a header
        value = {"id": 2, "note": "fragile"}
        for conf in ({}, LOOK_UP, LATEST, {"schema.id.serializer": header_schema_id_serializer}):
            self.assertEqual(through("avro", AvroSerializer(client(), new, conf=conf), value, reader), value)
        broken = AvroSerializer(client(), record({"name": "price", "type": "int"}))
        self.refused(40901, "price", broken, {"id": 3, "price": 1}, context("avro"))
        self.assertEqual(client(SECOND).get_versions("avro-value"), [1, 2])

    def test_json_schema(self):
        def serializer(conf=None, **types):
            properties = {name: {"type": kind} for name, kind in types.items()}
            schema = {"title": "Order", "type": "object", "properties": properties, "additionalProperties": False}
            return JSONSerializer(json.dumps(schema), client(), conf=conf)

        reader, value = JSONDeserializer(None, schema_registry_client=client(SECOND)), {"id": 2, "note": "é"}
        self.assertEqual(through("json", serializer(id="integer"), {"id": 1}, reader), {"id": 1})
        for conf in ({}, LOOK_UP, LATEST):
            self.assertEqual(through("json", serializer(conf, id="integer", note="string"), value, reader), value)
        self.refused(40901, "note", serializer(id="integer", note="boolean"), {"id": 3}, context("json"))
        self.assertEqual(client(SECOND).get_versions("json-value"), [1, 2])

    def test_protobuf(self):
        old, new = order_class(), order_class({"name": "note", "type": "TYPE_STRING"})
        reader, fields = ProtobufDeserializer(new, {}, client(SECOND)), {"item": {"name": "é"}, "at": {"seconds": 5}}
        self.assertEqual(through("proto", ProtobufSerializer(old, client()), old(**fields), reader), new(**fields))
        value = new(note="b", **fields)
        for conf in ({}, LOOK_UP, LATEST):
            self.assertEqual(through("proto", ProtobufSerializer(new, client(), conf), value, reader), value)
        broken = order_class({"name": "note", "type": "TYPE_DOUBLE"})
        self.refused(40901, "note", ProtobufSerializer(broken, client()), broken(), context("proto"))
        self.assertEqual(len(client().get_referenced_by("shop/Item.proto", 1)), 2)
        self.assertIn("string note = 3;", client().get_latest_version("proto-value").schema.schema_str)

    def test_field_encryption(self):
        def rules():
            registry = RuleRegistry()
            registry.register_executor(FieldEncryptionExecutor())
            return {"rule_registry": registry, "rule_conf": {"secret": "local"}}

        LocalKmsDriver.register()
        params = {"encrypt.kek.name": "kek", "encrypt.kms.type": "local-kms", "encrypt.kms.key.id": "key"}
        rule = {"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT", "tags": ["PII"], "params": params}
        text = record({"name": "card", "type": "string", "confluent:tags": ["PII"]})
        client().register_schema("cards-value", Schema.from_dict({"schema": text, "ruleSet": {"domainRules": [rule]}}))
        writer, value = AvroSerializer(client(), conf=LATEST, **rules()), {"id": 1, "card": "1234-5678"}
        self.assertNotIn(b"1234-5678", writer(dict(value), context("cards")))
        self.assertEqual(through("cards", writer, dict(value), AvroDeserializer(client(SECOND), **rules())), value)

    def test_administration(self):
        self.refused(401, "password", client(user="ann:wrong").get_subjects)
        self.refused(42201, "nothing", client().register_schema, "s", Schema('"nothing"'))
        team = lambda: client(path="/contexts/.team")
        self.assertEqual(team().register_schema("s", Schema('{"type": "string"}')), 1)
        self.assertEqual(team().get_schema(1).schema_str, '"string"')
        self.assertEqual((team().get_subjects(), client().get_contexts()), ([":.team:s"], [".", ".team"]))
        self.assertFalse(team().test_compatibility("s", Schema('"int"')))
        team().set_compatibility("s", "NONE")
        self.assertEqual(team().get_compatibility("s"), "NONE")
        self.assertTrue(team().test_compatibility_all_versions("s", Schema('"int"')))
        self.assertEqual(team().update_mode("s", "READONLY"), "READONLY")
        self.refused(42205, "read-only", team().delete_subject, "s")
        team().delete_mode("s")
        self.assertEqual(team().delete_version("s", 1), 1)
        self.assertEqual(team().get_versions("s", deleted=True), [1])
        self.assertEqual(team().delete_subject("s", permanent=True), [1])
        self.refused(40403, "not found", team().get_schema, 1)

    def test_instances_that_compete_never_share_an_id(self):
        clients = [client(FIRST), client(SECOND)]
        register = lambda n: clients[n % 2].register_schema(f"race{n}", Schema(record(name=f"R{n}")))
        with ThreadPoolExecutor(8) as pool:
            ids = list(pool.map(register, range(200)))
        with Lab() as lab:
            fresh = client(Companion(lab, "registry", BOOTSTRAP).port)
            names = [json.loads(fresh.get_schema(one).schema_str)["name"] for one in ids]
        self.assertEqual(names, [f"R{n}" for n in range(200)])

    @unittest.skipIf(BESIDE_KAFKA, "Apache Kafka does not validate")
    def test_validation_in_the_broker(self):
        admin, strategy = AdminClient({"bootstrap.servers": BOOTSTRAP}), "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"
        config = {"confluent.value.schema.validation": "true", "confluent.key.schema.validation": "true"}
        topic = NewTopic("guarded", 1, config={**config, "confluent.key.subject.name.strategy": strategy})
        admin.create_topics([topic])["guarded"].result()
        key = b"\0" + client().register_schema("guarded-Part", Schema(record(name="Part"))).to_bytes(4, "big")
        # the broker computes the GUID itself, so the schema has everything that goes into one
        rule = {"name": "r", "doc": "d", "type": "CEL", "tags": ["b", "a"], "params": {"k": "v"}, "expr": "true", "disabled": True}
        schema = {
            "schema": record({"name": "part", "type": "Part"}),
            "references": [{"name": "Part", "subject": "guarded-Part", "version": 1}],
            "metadata": {"tags": {"Order.id": ["T"]}, "properties": {"b": "1", "a": "2"}, "sensitive": ["a"]},
            "ruleSet": {"domainRules": [rule], "enableAt": "ALL"},
        }
        wire = b"\0" + client().register_schema("guarded-value", Schema.from_dict(schema)).to_bytes(4, "big")
        value = {"id": 1_000_000, "part": {"id": 2_000_000}}
        for conf in (LATEST, {**LATEST, "schema.id.serializer": header_schema_id_serializer}):
            self.assertEqual(through("guarded", AvroSerializer(client(), conf=conf), value, AvroDeserializer(client())), value)
        self.assertIsNone(produce("guarded", None, key=key)[0])
        unknown_guid = {"headers": {"__value_schema_id": b"\1" * 17}}
        for bad, more in [(b"text" * 999, {}), (b"", {}), (key, {}), (wire, {"key": b"\0\0\1\0\0"}), (wire, unknown_guid)]:
            self.assertEqual(produce("guarded", bad, **more)[0].code(), KafkaError.INVALID_RECORD)
        client().delete_subject("guarded-value")
        self.assertIsNone(produce("guarded", wire)[0])
        client().delete_subject("guarded-value", permanent=True)
        self.assertTrue(any(produce("guarded", wire)[0] or time.sleep(0.5) for _ in range(120)))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
