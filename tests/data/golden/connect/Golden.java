// Runs the cases of a file through Kafka's, Debezium's or Confluent's classes, and prints the file with their answers.
// The format is described at the top of cases.txt.

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.Converter;
import org.apache.kafka.connect.storage.HeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

@SuppressWarnings({"unchecked", "rawtypes"})
public class Golden {
    static final String[] PACKAGES = {
        "org.apache.kafka.connect.json.", "org.apache.kafka.connect.converters.", "org.apache.kafka.connect.storage.",
        "org.apache.kafka.connect.transforms.", "org.apache.kafka.connect.transforms.predicates.",
        "io.debezium.transforms.", "io.debezium.transforms.outbox.", "io.debezium.converters.",
        "io.confluent.connect.avro.", "io.confluent.connect.protobuf.", "io.confluent.connect.json.",
    };
    static final JsonConverter ENVELOPES = new JsonConverter();

    static class Invalid extends Exception {}

    public static void main(String[] arguments) throws Exception {
        ENVELOPES.configure(Map.of("replace.null.with.default", "false"), false);
        Map<String, String> definitions = new HashMap<>();
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            if (line.startsWith("=> ")) continue;
            System.out.println(line);
            if (line.isEmpty() || line.startsWith("#") || line.startsWith("!> ")) continue;
            String expanded = Pattern.compile("@(\\w+)").matcher(line)
                .replaceAll(name -> Matcher.quoteReplacement(definitions.get(name.group(1))));
            String[] words = expanded.split(" ", 3);
            if (words[0].equals("define")) {
                definitions.put(words[1], words[2]);
            } else {
                System.out.println("=> " + answer(words[0], words[1], (" " + words[2]).split(" \\|( |$)", -1)));
            }
        }
    }

    static String answer(String verb, String name, String[] parts) throws Exception {
        Map<String, String> config = pairs(parts[1]);
        // a mistake in a case must not pass for an answer, so the input is read first
        Callable<String> run;
        if (verb.equals("transform")) {
            ConnectRecord record = record(parts);
            run = () -> transform(name, config, record);
        } else if (verb.equals("register") || verb.equals("foreign")) {
            Registry registry = new Registry(name, config);
            SchemaAndValue data = verb.equals("register") ? data(parts[2]) : null;
            byte[] record = data == null ? registry.foreign(parts[2], bytes(parts[3])) : null;
            run = () -> registry.convert(data, record);
        } else {
            config.put("converter.type", "value");
            HeaderConverter converter = (HeaderConverter) instance(name);
            SchemaAndValue data = verb.equals("encode") ? data(parts[2]) : null;
            byte[] bytes = data == null ? bytes(parts[2]) : null;
            run = () -> {
                configure(() -> converter.configure(config));
                if (data != null) return text(converter.fromConnectHeader("t", "h", data.schema(), data.value()));
                SchemaAndValue read = converter.toConnectHeader("t", "h", bytes);
                return read == null ? "-" : envelope(read.schema(), read.value());
            };
        }
        try {
            return run.call();
        } catch (Invalid e) {
            return "invalid";
        } catch (RuntimeException e) {
            return "error";
        }
    }

    /** Confluent's converter with its registry in memory. Reflection lets the other cases run without its jars. */
    static class Registry {
        static final String BASE = "io.confluent.kafka.schemaregistry.";
        static final Map<String, String> SCHEMAS = Map.of(
            "AvroConverter", "avro.AvroSchema", "ProtobufConverter", "protobuf.ProtobufSchema", "JsonSchemaConverter", "json.JsonSchema");
        final Class<?> schemaClass;
        final Object client;
        final Converter converter;

        Registry(String name, Map<String, String> config) throws Exception {
            schemaClass = Class.forName(BASE + SCHEMAS.get(name));
            Object provider = Class.forName(schemaClass.getName() + "Provider").getConstructor().newInstance();
            client = Class.forName(BASE + "client.MockSchemaRegistryClient").getConstructor(List.class).newInstance(List.of(provider));
            Class<?> clients = Class.forName(BASE + "client.SchemaRegistryClient");
            converter = (Converter) instance(name).getClass().getConstructor(clients).newInstance(client);
            config.put("schema.registry.url", "mock://golden");
            converter.configure(config, false);
        }

        byte[] foreign(String schema, byte[] payload) throws Exception {
            Object id = client.getClass().getMethod("register", String.class, Class.forName(BASE + "ParsedSchema"))
                .invoke(client, "in-value", schemaClass.getConstructor(String.class).newInstance(schema));
            return java.nio.ByteBuffer.allocate(5 + payload.length).put((byte) 0).putInt((Integer) id).put(payload).array();
        }

        /** Writes and reads `data`, or reads and writes `record`. */
        String convert(SchemaAndValue data, byte[] record) throws Exception {
            SchemaAndValue read = data == null ? converter.toConnectData("in", record) : data;
            byte[] written = converter.fromConnectData("t", read.schema(), read.value());
            if (written == null) return "-";
            if (data != null) read = converter.toConnectData("t", written);
            Object schema = client.getClass().getMethod("getSchemaById", int.class).invoke(client, java.nio.ByteBuffer.wrap(written).getInt(1));
            List<String> subjects = new ArrayList<>((java.util.Collection<String>) client.getClass().getMethod("getAllSubjects").invoke(client));
            subjects.remove("in-value");
            return String.join(" | ", subjects.get(0), schema.toString().replaceAll("\\s+", " ").trim(),
                text(java.util.Arrays.copyOfRange(written, 5, written.length)), envelope(read.schema(), read.value()));
        }
    }

    static void configure(Runnable action) throws Invalid {
        try {
            action.run();
        } catch (RuntimeException e) {
            throw new Invalid();
        }
    }

    static String transform(String name, Map<String, String> config, ConnectRecord record) throws Exception {
        Transformation transformation = (Transformation) instance(name);
        configure(() -> transformation.configure(config));
        boolean applies = true;
        if (config.containsKey("predicate")) {
            Predicate predicate = (Predicate) instance(config.get("predicate"));
            configure(() -> predicate.configure(config));
            applies = predicate.test(record) != "true".equals(config.get("negate"));
        }
        ConnectRecord result = applies ? transformation.apply(record) : record;
        if (result == null) return "dropped";
        List<String> parts = new ArrayList<>(List.of(
            result.topic() + " " + result.kafkaPartition() + " " + result.timestamp(),
            envelope(result.keySchema(), result.key()), envelope(result.valueSchema(), result.value())));
        for (org.apache.kafka.connect.header.Header header : result.headers()) {
            parts.add(header.key() + " | " + envelope(header.schema(), header.value()));
        }
        return String.join(" | ", parts);
    }

    static ConnectRecord record(String[] parts) {
        String[] place = parts[2].split(" ");
        Integer partition = place[1].equals("null") ? null : Integer.valueOf(place[1]);
        Long time = place[2].equals("null") ? null : Long.valueOf(place[2]);
        SchemaAndValue key = data(parts[3]), value = data(parts[4]);
        ConnectRecord record = place.length > 3
            ? new SinkRecord(place[0], partition, key.schema(), key.value(), value.schema(), value.value(),
                Long.parseLong(place[3]), time, TimestampType.CREATE_TIME)
            : new SourceRecord(null, null, place[0], partition, key.schema(), key.value(), value.schema(), value.value(), time);
        for (int i = 5; i < parts.length; i += 2) record.headers().add(parts[i], data(parts[i + 1]));
        return record;
    }

    static Object instance(String name) throws Exception {
        for (String prefix : PACKAGES) {
            try {
                return Class.forName(prefix + name).getConstructor().newInstance();
            } catch (ClassNotFoundException e) {
                // the next package may have it
            }
        }
        throw new ClassNotFoundException(name);
    }

    static Map<String, String> pairs(String text) {
        Map<String, String> config = new HashMap<>();
        for (String pair : text.equals("-") ? new String[0] : text.split("; ")) {
            config.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        }
        return config;
    }

    static SchemaAndValue data(String text) {
        if (text.equals("-")) return SchemaAndValue.NULL;
        String[] parts = text.contains(" = ") ? text.split(" = ", 2) : new String[] {"null", text};
        return ENVELOPES.toConnectData("t", bytes("{\"schema\":" + parts[0] + ",\"payload\":" + parts[1] + "}"));
    }

    static String envelope(Schema schema, Object value) {
        return text(ENVELOPES.fromConnectData("t", schema, value));
    }

    static byte[] bytes(String text) {
        if (text.equals("-")) return null;
        return text.startsWith("hex:") ? HexFormat.of().parseHex(text.substring(4)) : text.getBytes(StandardCharsets.UTF_8);
    }

    static String text(byte[] bytes) {
        if (bytes == null) return "-";
        String text = new String(bytes, StandardCharsets.UTF_8);
        boolean isPlain = !text.isEmpty() && text.chars().allMatch(next -> next >= ' ' && next != 0xfffd);
        return isPlain ? text : "hex:" + HexFormat.of().formatHex(bytes);
    }
}
