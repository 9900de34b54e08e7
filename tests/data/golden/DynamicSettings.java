// Changes the settings of a running Apache Kafka, and writes its answers for tests/binary/dynamic_settings/verdicts.rs.
// `tests/proofs/test_golden.py` starts the broker and runs this. The lines are:
//
//     fixed KEY ...                    described as read-only, and refused as keys that cannot be updated dynamically
//     changeable KEY ...               not described as read-only
//     try FOR KEY=VALUE ... -> ANSWER  IncrementalAlterConfigs that only validates
//     set FOR KEY=VALUE ... -> ANSWER  the same, and it stores; a KEY without a value is deleted, KEY+=VALUE appends
//     show FOR KEY -> ENTRY            DescribeConfigs: value, source, flags and synonyms
//
// FOR is `1` for the broker, or `all`. {client}, {controller} and {free} stand for ports.

import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.protocol.Errors;

public class DynamicSettings {
    static final String LISTENERS = "listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}";
    static final String MAP = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT";

    /** What the values of single keys do not show. */
    static final String[] STEPS = {
        "try 1 leader.replication.throttled.rate=5", "try all follower.replication.throttled.rate=-1",
        "try 1 my.plugin.key=1", "try 1 retention.ms=1", "try 1 log.cleaner.thread=1",
        "try 1 num.partitions=2 log.retention.ms=5",
        "try 1 max.connections.per.ip=0 max.connections.per.ip.overrides=127.0.0.1:100",
        "try 1 log.cleaner.threads=2 log.cleaner.dedupe.buffer.size=2097153",
        "try 1 log.retention.ms=5 log.local.retention.ms=6", "try 1 log.retention.bytes=5 log.local.retention.bytes=6",
        "try 1 log.retention.bytes=5 log.local.retention.bytes=-1",
        "try 1 group.consumer.assignment.interval.ms=15001", "try 1 cordoned.log.dirs=*", "try all cordoned.log.dirs=*",
        "try 1 listener.name.plaintext.max.connections=50", "try all listener.name.plaintext.max.connections=50",
        "try 1 listener.name.plaintext.max.connections=x", "try 1 listener.name.plaintext.max.connections=-1",
        "try all listener.name.plaintext.max.connection.creation.rate=50",
        "try 1 listener.name.plaintext.max.connection.creation.rate=0",
        "try 1 listener.name.plaintext.num.network.threads=4", "try all listener.name.plaintext.num.network.threads=4",
        "try 1 listener.name.plaintext.num.network.threads=7",
        "try 1 listener.name.other.ssl.keystore.location=/a", "try all listener.name.other.ssl.keystore.location=/a",
        "try 1 listener.name.other.ssl.client.auth=x", "try 1 listener.name.other.ssl.client.auth=required",
        "try all listener.name.other.plain.sasl.jaas.config=x",
        "try 1 " + LISTENERS + ",OTHER://127.0.0.1:{free}",
        "try 1 " + LISTENERS + ",OTHER://127.0.0.1:{free} " + MAP + ",OTHER:PLAINTEXT",
        "try 1 " + LISTENERS + ",OTHER://127.0.0.1:{client} " + MAP + ",OTHER:PLAINTEXT",
        "try 1 listeners=OTHER://127.0.0.1:{free},CONTROLLER://127.0.0.1:{controller} " + MAP + ",OTHER:PLAINTEXT",
        "try 1 listeners=PLAINTEXT://127.0.0.1:{free},CONTROLLER://127.0.0.1:{controller}",
        "try 1 listeners=PLAINTEXT://127.0.0.1:{client}",
        "try 1 listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SSL",

        "set all log.cleaner.threads=2", "show all log.cleaner.threads", "show 1 log.cleaner.threads",
        "set 1 log.cleaner.threads=4", "show 1 log.cleaner.threads", "try 1 log.cleaner.threads=1", "try 1 log.cleaner.threads",
        "set all num.io.threads=16", "set all num.io.threads=32", "try all num.io.threads", "show 1 num.io.threads",
        "set all log.retention.ms=7000", "set 1 log.retention.ms=6000", "show 1 log.retention.ms", "show 1 log.retention.hours",
        "set 1 log.retention.ms", "show 1 log.retention.ms",
        "set 1 log.cleanup.policy+=compact", "show 1 log.cleanup.policy", "try 1 num.io.threads+=1",
        "set 1 log.cleaner.io.max.bytes.per.second=1000000", "show 1 log.cleaner.io.max.bytes.per.second",
        "set 1 leader.replication.throttled.rate=5", "show 1 leader.replication.throttled.rate",
        "set all follower.replication.throttled.rate=5", "show all follower.replication.throttled.rate",
        "set 1 max.connections=900 listener.name.plaintext.max.connections=800", "show 1 listener.name.plaintext.max.connections",
        "set all listener.name.plaintext.max.connections=700", "show all listener.name.plaintext.max.connections",
        "set 1 listener.name.plaintext.num.network.threads=4", "show 1 listener.name.plaintext.num.network.threads",
        "set 1 listener.name.other.ssl.keystore.password=secret", "show 1 listener.name.other.ssl.keystore.password",
        "set 1 listener.name.other.ssl.keystore.location=/a", "show 1 listener.name.other.ssl.keystore.location",
        "set 1 listener.name.other.plain.sasl.jaas.config=secret", "show 1 listener.name.other.plain.sasl.jaas.config",
        "set 1 my.plugin.key=secret", "show 1 my.plugin.key", "set all my.other.key=secret", "show all my.other.key",
        "set 1 sasl.kerberos.min.time.before.relogin=58000", "show 1 sasl.kerberos.min.time.before.relogin",
    };

    static Admin admin;
    static final Map<String, String> PORTS = new TreeMap<>();

    public static void main(String[] arguments) throws Exception {
        int port = Integer.parseInt(arguments[0]);
        PORTS.putAll(Map.of("{client}", "" + port, "{controller}", arguments[1], "{free}", arguments[2]));
        admin = Admin.create(Map.of("bootstrap.servers", "127.0.0.1:" + port));

        List<String> fixed = new ArrayList<>();
        List<ConfigEntry> changeable = new ArrayList<>();
        for (ConfigEntry entry : describe("1").values()) {
            if (!entry.isReadOnly()) {
                changeable.add(entry);
            } else if (alter("1", true, List.of(entry.name() + "=1")).contains("Cannot update these configs dynamically")) {
                fixed.add(entry.name());
            }
        }
        list("fixed", fixed);
        list("changeable", changeable.stream().map(ConfigEntry::name).toList());

        for (ConfigEntry entry : changeable) {
            List<String> values = valuesFor(entry);
            step("try all " + entry.name() + "=" + values.get(0));
            for (String value : values) {
                step("try 1 " + entry.name() + "=" + value);
            }
        }
        for (String step : STEPS) {
            step(step);
        }
        admin.close();
    }

    /** The value in effect first, then others around it and at the ends. */
    static List<String> valuesFor(ConfigEntry entry) {
        Set<String> values = new LinkedHashSet<>();
        if (entry.value() != null) values.add(hidePorts(entry.value()));
        switch (entry.type()) {
            case INT, LONG -> {
                long now = entry.value() == null ? 1000 : Long.parseLong(entry.value());
                values.add("" + now);
                if (now > 0 && now <= 100) values.addAll(List.of("" + 2 * now, "" + (2 * now + 1), "" + (now / 2 - 1)));
                values.addAll(List.of("0", "-1"));
            }
            case DOUBLE -> values.addAll(List.of("0", "2"));
            case BOOLEAN -> values.addAll(List.of("true", "false"));
            default -> values.add("x");
        }
        return List.copyOf(values);
    }

    static void list(String mark, List<String> keys) {
        for (int from = 0; from < keys.size(); from += 3) {
            System.out.println(mark + " " + String.join(" ", keys.subList(from, Math.min(from + 3, keys.size()))));
        }
    }

    static void step(String line) throws Exception {
        List<String> words = List.of(line.split(" "));
        String target = words.get(1);
        List<String> rest = words.subList(2, words.size());
        String answer = words.get(0).equals("show")
            ? shown(describe(target).get(rest.get(0)))
            : alter(target, words.get(0).equals("try"), rest);
        System.out.println(line + " -> " + hidePorts(answer));

        // Kafka answers before the broker has applied the change.
        if (words.get(0).equals("set")) Thread.sleep(1500);
    }

    static String alter(String target, boolean validateOnly, List<String> changes) throws Exception {
        List<AlterConfigOp> operations = new ArrayList<>();
        for (String change : changes) {
            for (var port : PORTS.entrySet()) change = change.replace(port.getKey(), port.getValue());
            String[] pair = change.split("\\+?=", 2);
            OpType type = pair.length == 1 ? OpType.DELETE : change.contains("+=") ? OpType.APPEND : OpType.SET;
            operations.add(new AlterConfigOp(new ConfigEntry(pair[0], pair.length == 1 ? null : pair[1]), type));
        }

        try {
            var options = new AlterConfigsOptions().validateOnly(validateOnly);
            admin.incrementalAlterConfigs(Map.of(resource(target), operations), options).all().get();
            return "NONE";
        } catch (ExecutionException error) {
            return Errors.forException(error.getCause()).name() + " " + error.getCause().getMessage();
        }
    }

    static Map<String, ConfigEntry> describe(String target) throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true);
        Map<String, ConfigEntry> entries = new TreeMap<>();
        for (ConfigEntry entry : admin.describeConfigs(List.of(resource(target)), options).all().get().get(resource(target)).entries()) {
            entries.put(entry.name(), entry);
        }
        return entries;
    }

    static String shown(ConfigEntry entry) {
        if (entry == null) return "absent";
        String text = entry.value() + " " + entry.source();
        if (entry.isReadOnly()) text += " read-only";
        if (entry.isSensitive()) text += " sensitive";
        for (var synonym : entry.synonyms()) text += " | " + synonym.name() + "=" + synonym.value() + " " + synonym.source();
        return text;
    }

    static ConfigResource resource(String target) {
        return new ConfigResource(ConfigResource.Type.BROKER, target.equals("all") ? "" : target);
    }

    static String hidePorts(String text) {
        for (var port : PORTS.entrySet()) text = text.replace(":" + port.getValue(), ":" + port.getKey());
        return text.replace("port: " + PORTS.get("{client}"), "port: {client}");
    }
}
