// Confluent's JavaScript serialisers. test_serializers.py describes the requests on standard input.
const sr = require("@confluentinc/schemaregistry");
const pb = require("@bufbuild/protobuf");
const wkt = require("@bufbuild/protobuf/wkt");

// Each request has its own client, so that no answer comes from a cache.
const connect = () => new sr.SchemaRegistryClient({ baseURLs: [process.argv[2]] });
const { VALUE } = sr.SerdeType;

function orderType(files) {
  const own = files.map((file) => pb.fromJson(wkt.FileDescriptorProtoSchema, file));
  const set = pb.create(wkt.FileDescriptorSetSchema, { file: [wkt.file_google_protobuf_timestamp.proto, ...own] });
  return pb.createFileRegistry(set).getMessage("shop.Order");
}

async function write({ type, topic, schemas, files, value }) {
  const client = connect();
  if (type === "PROTOBUF") {
    const order = orderType(files);
    // Go cannot parse the map entries in the text of a descriptor unless it is normalised.
    const serializer = new sr.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true, normalizeSchemas: true });
    serializer.registry.add(order);
    return serializer.serialize(topic, pb.fromJson(order, value));
  }
  for (const { subject, info } of schemas) await client.register(subject, info, false);
  const Serializer = type === "AVRO" ? sr.AvroSerializer : sr.JsonSerializer;
  return new Serializer(client, VALUE, { useLatestVersion: true, validate: true }).serialize(topic, value);
}

async function read({ type, topic, files, data }) {
  const Deserializer = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer, PROTOBUF: sr.ProtobufDeserializer }[type];
  const value = await new Deserializer(connect(), VALUE, { validate: true }).deserialize(topic, Buffer.from(data, "base64"));
  return type === "PROTOBUF" ? pb.toJson(orderType(files), value) : value;
}

async function main() {
  for (const request of JSON.parse(require("fs").readFileSync(0))) {
    const answer = request.data
      ? read(request).then((value) => ({ value }))
      : write(request).then((data) => ({ data: data.toString("base64") }));
    console.log(JSON.stringify(await answer.catch((error) => ({ code: error.errorCode, error: error.stack }))));
  }
}

main();
