// Checks configuration values with Apache Kafka's own classes, and writes the results for src/protocol/config/tests/verdicts.rs:
//
//     java -cp "$JARS/*" Verdicts.java > verdicts.txt
//
// where $JARS is what `KAFKA_VERSION=4.4.0 tests/harness/peer-kafka/fetch` prints. Deterministic. Every key of a broker and of a
// topic gets a set of values by its type and its own limits, one at a time in an otherwise minimal configuration, as
// `new KafkaConfig` takes it at a start and the controller's validator for CreateTopics and AlterConfigs. The lines are:
//
//     base KEY=VALUE ...        the minimal configuration
//     broker TYPE KEY DEFAULT   a key; those that follow one another without a verdict between them have the same verdicts
//     running TYPE KEY DEFAULT  the same for keys that only a running broker takes, through AlterConfigs
//     topic TYPE KEY DEFAULT
//     + VALUE VALUE=TEXT ...    accepted; =TEXT where the parsed value is written in another way
//     - REASON: VALUE ...       refused; Kafka's sentence, without the key and the value that it begins with
//     also KEY=VALUE ...        accepted together, though refused alone
//     not REASON: KEY=VALUE ... refused together, though accepted alone
//
// The last two are all there are between pairs of keys at the ends of their ranges and at every legal word, and those
// of SETS; `topic.` stands before a topic's keys. Text is quoted where it is empty or has blanks, '=', ':' or quotes.

import java.lang.reflect.Field;
import java.util.*;
import kafka.server.ControllerConfigurationValidator;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.ConfigKey;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.server.config.DynamicConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

public class Verdicts {
    static {
        // must be set before Kafka's classes log anything
        System.setProperty("log4j2.level", "OFF");
    }

    static final Map<String, String> BASE = new TreeMap<>(Map.of(
        "process.roles", "broker,controller", "node.id", "1", "controller.quorum.bootstrap.servers", "localhost:9093",
        "listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093", "controller.listener.names", "CONTROLLER"));

    /** Values for keys whose valid values cannot be derived from their definition. */
    static final Map<String, List<String>> MORE = Map.ofEntries(
        Map.entry("leader.replication.throttled.replicas",
            List.of("*", "*,", "*,0:1", "0:1", "0:1, 1:2", "0:1,0:1", "0:1,", "-1:0", "0:99999999999", "0:1:2", "0:", ":1")),
        Map.entry("max.connections.per.ip.overrides",
            List.of("localhost:5", "localhost:5, 127.0.0.1:0", "::1:5", "a b:5", "localhost:x", "localhost:", "localhost:5,")),
        Map.entry("cordoned.log.dirs", List.of("*", "/tmp/kafka-logs")),
        Map.entry("early.start.listeners", List.of("CONTROLLER", "controller", "PLAINTEXT,CONTROLLER", "OTHER")),
        Map.entry("inter.broker.listener.name", List.of("PLAINTEXT", "plaintext", "CONTROLLER")),
        Map.entry("controller.quorum.voters", List.of("1@localhost:9093", "2@localhost:9093", "1@localhost:9093,1@b:1",
            "1@localhost", "x@localhost:1", "1@localhost:9093,2@b:1", "+1@localhost:9093", "-1@localhost:9093")),
        Map.entry("controller.quorum.bootstrap.servers",
            List.of("a:1,a:1", "a:1, b:2", "a:1,,b:2", "a:70000", "a:0", "a:-1", ":1", "[::1]:1", "http://a:1")),
        Map.entry("log.cleaner.dedupe.buffer.size", List.of("1048576", "1048577")),
        Map.entry("queued.max.request.bytes", List.of("104857599", "104857600")),
        Map.entry("connections.max.idle.ms", List.of("100", "101")));

    /** Combinations of more than two keys, or of topic keys and broker keys. */
    static final String[] SETS = {
        "log.retention.hours=0 log.retention.minutes=0 log.retention.ms=-1",
        "log.retention.hours=0 log.retention.minutes=0 log.retention.ms=0",
        "log.retention.hours=5 log.retention.minutes=0 log.retention.ms=5",
        "log.retention.hours=-7 log.retention.minutes=-9",
        "log.roll.hours=1 log.roll.ms=0", "log.roll.jitter.hours=1 log.roll.jitter.ms=-1",
        "replica.socket.timeout.ms=60000 replica.fetch.wait.max.ms=50000 replica.lag.time.max.ms=50000",
        "replica.socket.timeout.ms=60000 replica.fetch.wait.max.ms=50001 replica.lag.time.max.ms=50000",
        "socket.request.max.bytes=1000 queued.max.request.bytes=999", "socket.request.max.bytes=1000 queued.max.request.bytes=1000",
        "log.cleaner.threads=2 log.cleaner.dedupe.buffer.size=2097153", "log.cleaner.threads=2 log.cleaner.dedupe.buffer.size=2097154",
        "broker.id=2", "broker.id=1", "broker.id=2 node.id=2", "broker.id=02 node.id=+2", "broker.id=2 node.id=3",
        "connections.max.idle.ms=100 connection.failed.authentication.delay.ms=100",
        "connections.max.idle.ms=101 connection.failed.authentication.delay.ms=100",
        "connections.max.idle.ms=0 connection.failed.authentication.delay.ms=0",
        "connections.max.idle.ms=-1 connection.failed.authentication.delay.ms=0",
        "max.connections.per.ip=0 max.connections.per.ip.overrides=localhost:5",
        "cordoned.log.dirs=/a log.dirs=/a,/b", "cordoned.log.dirs=/c log.dirs=/a,/b", "cordoned.log.dirs=/a log.dir=/a",
        "cordoned.log.dirs=*,/a log.dirs=/a", "log.dirs=/a,/a log.dir=/b",
        "group.consumer.session.timeout.ms=50 group.consumer.min.session.timeout.ms=50 group.consumer.heartbeat.interval.ms=50 group.consumer.min.heartbeat.interval.ms=50",
        "group.consumer.session.timeout.ms=51 group.consumer.min.session.timeout.ms=50 group.consumer.heartbeat.interval.ms=50 group.consumer.min.heartbeat.interval.ms=50",
        "group.share.session.timeout.ms=50 group.share.min.session.timeout.ms=50 group.share.heartbeat.interval.ms=50 group.share.min.heartbeat.interval.ms=50",
        "group.streams.session.timeout.ms=50 group.streams.min.session.timeout.ms=50 group.streams.heartbeat.interval.ms=50 group.streams.min.heartbeat.interval.ms=50",
        "topic.min.compaction.lag.ms=5 topic.max.compaction.lag.ms=4", "topic.min.compaction.lag.ms=5 topic.max.compaction.lag.ms=5",
        "log.cleaner.min.compaction.lag.ms=5 topic.max.compaction.lag.ms=4",
        "log.cleaner.max.compaction.lag.ms=5 topic.min.compaction.lag.ms=6",
        "log.cleaner.max.compaction.lag.ms=5 topic.min.compaction.lag.ms=6 topic.max.compaction.lag.ms=7",
        "log.cleaner.min.compaction.lag.ms=5 log.cleaner.max.compaction.lag.ms=4",
        "topic.retention.ms=5 topic.local.retention.ms=6", "topic.retention.bytes=5 topic.local.retention.bytes=6",
        "topic.remote.log.copy.disable=true topic.local.retention.ms=6", "topic.segment.ms=5 topic.segment.jitter.ms=6",
    };

    public static void main(String[] none) throws Exception {
        StringJoiner base = new StringJoiner(" ");
        BASE.forEach((key, value) -> base.add(key + "=" + quoted(value)));
        System.out.println("base " + base);
        List<ConfigKey> brokers = sorted(KafkaConfig.configDef().configKeys());
        verdicts("broker", brokers);
        Map<String, ConfigKey> running = new HashMap<>(DynamicConfig.Broker.configKeys());
        running.keySet().removeAll(KafkaConfig.configDef().names());
        verdicts("running", sorted(running));
        verdicts("topic", sorted(LogConfig.configKeys()));
        pairs("", brokers);
        pairs("topic.", sorted(LogConfig.configKeys()));
        for (String set : SETS) {
            Map<String, String> settings = new LinkedHashMap<>();
            for (String one : set.split(" ")) settings.put(one.split("=", 2)[0], one.split("=", 2)[1]);
            String reason = refusal(settings);
            System.out.println((reason == null ? "also" : "not " + reason + ":") + text(settings));
        }
    }

    static List<ConfigKey> sorted(Map<String, ConfigKey> keys) {
        return new ArrayList<>(new TreeMap<>(keys).values());
    }

    /** Why Kafka refuses these settings of a broker and a topic, in addition to BASE; null if it accepts them. */
    static String refusal(Map<String, String> settings) {
        Map<String, String> broker = new HashMap<>(BASE), topic = new HashMap<>();
        Properties running = new Properties();
        settings.forEach((key, value) -> {
            if (key.startsWith("topic.")) topic.put(key.substring("topic.".length()), value);
            else if (key.startsWith("running.")) running.put(key.substring("running.".length()), value);
            else broker.put(key, value);
        });
        try {
            KafkaConfig config = broker.equals(BASE) ? MINIMAL : new KafkaConfig(broker, false);
            if (broker.containsKey("cordoned.log.dirs")) config.validateCordonedLogDirs();
            DynamicConfig.Broker.validate(running, running);
            if (!topic.isEmpty()) new ControllerConfigurationValidator(config)
                .validate(new ConfigResource(ConfigResource.Type.TOPIC, "t"), topic, Map.of());
            return null;
        } catch (Exception refused) {
            return String.valueOf(refused.getMessage()).replace("requirement failed: ", "").replace('\n', ' ');
        }
    }

    static final KafkaConfig MINIMAL = new KafkaConfig(BASE, false);

    static void verdicts(String kind, List<ConfigKey> keys) throws Exception {
        // the keys with the same results, in the order of the first one
        Map<String, StringJoiner> alike = new LinkedHashMap<>();
        for (ConfigKey key : keys) {
            StringJoiner accepted = new StringJoiner(" ", "+ ", "").setEmptyValue("");
            Map<String, StringJoiner> refused = new LinkedHashMap<>();
            for (String value : candidates(key)) {
                String name = (kind.equals("broker") ? "" : kind + ".") + key.name;
                String reason = refusal(Map.of(name, value));
                if (reason == null) accepted.add(quoted(value) + parsed(key, value));
                else refused.computeIfAbsent(bare(reason, key.name, value), any -> new StringJoiner(" ")).add(quoted(value));
            }
            StringBuilder lines = new StringBuilder(accepted.length() > 0 ? accepted + "\n" : "");
            refused.forEach((reason, values) -> lines.append("- ").append(reason).append(": ").append(values).append("\n"));
            String initial = key.hasDefault() ? shown(ConfigDef.convertToString(key.defaultValue, key.type)) : "required";
            alike.computeIfAbsent(lines.toString(), any -> new StringJoiner("\n"))
                .add(kind + " " + key.type + " " + key.name + " " + initial);
        }
        alike.forEach((lines, names) -> System.out.print("\n" + names + "\n" + lines));
        System.out.println();
    }

    static String bare(String reason, String name, String value) {
        int begin = reason.indexOf(" for configuration " + name + ": ");
        return reason.startsWith("Invalid value ") && begin > 0
            ? reason.substring(begin + " for configuration : ".length() + name.length()) : reason;
    }

    static String parsed(ConfigKey key, String value) {
        String text = ConfigDef.convertToString(ConfigDef.parseType(key.name, value, key.type), key.type);
        if (key.validator instanceof ConfigDef.ValidList)
            text = String.join(",", new LinkedHashSet<>(Arrays.asList(text.split(",", -1))));
        return text.equals(value) ? "" : "=" + quoted(text);
    }

    /** Values for the key's type, and those at its limits or from its valid words. */
    static Set<String> candidates(ConfigKey key) throws Exception {
        Set<String> values = new LinkedHashSet<>();
        List<String> words = words(key.validator);
        switch (key.type) {
            case BOOLEAN -> values.addAll(List.of("true", "false", "TRUE", " False ", "", "1", "yes"));
            case SHORT, INT, LONG -> {
                values.addAll(List.of("-2", "-1", "0", "1", "+5", " 7 ", "-0", "007", "", "abc", "1.5", "1e3", "0x10", "1_000", "5L"));
                long bits = key.type == ConfigDef.Type.SHORT ? 15 : key.type == ConfigDef.Type.INT ? 31 : 63;
                java.math.BigInteger end = java.math.BigInteger.TWO.pow((int) bits);
                values.addAll(List.of(end.subtract(java.math.BigInteger.ONE).toString(), end.toString(),
                    end.negate().toString(), end.negate().subtract(java.math.BigInteger.ONE).toString()));
                for (Number limit : limits(key.validator))
                    for (int by = -1; by <= 1; by++)
                        values.add(java.math.BigInteger.valueOf(limit.longValue()).add(java.math.BigInteger.valueOf(by)).toString());
            }
            case DOUBLE -> {
                values.addAll(List.of("-1", "-0.0", "0", "0.25", "1", "1.5", "1e3", "12345678.9", "1e-9", ".5", "1.", "+5", " 7 ", "1f",
                    "1D", "1e400", "NaN", "Infinity", "-Infinity", "inf", "infinity", "nan", "", "abc", "0x10", "0x1p3", "1,5"));
                for (Number limit : limits(key.validator))
                    for (double by : new double[] {-0.001, 0, 0.001}) values.add(String.valueOf(limit.doubleValue() + by));
            }
            case STRING, PASSWORD -> values.addAll(List.of("", " ", "abc", " a b ", "a=b:c,d"));
            case LIST -> values.addAll(List.of("", " ", "a", "a,b", " a , b ", "a,a", "a,,b", ",a", "a,", ","));
            case CLASS -> values.addAll(List.of("", " ", "abc", "java.lang.String", " java.lang.String "));
        }
        for (String word : words) {
            values.add(word);
            values.add(word.toUpperCase(Locale.ROOT));
            values.add(word.toLowerCase(Locale.ROOT));
            if (key.type == ConfigDef.Type.LIST) values.addAll(List.of(word + "," + word, word + ",abc", word + ","));
        }
        if (words.size() > 1 && key.type == ConfigDef.Type.LIST) values.add(String.join(", ", words));
        values.addAll(MORE.getOrDefault(key.name, List.of()));
        boolean isText = key.type == ConfigDef.Type.STRING || key.type == ConfigDef.Type.LIST;
        if (isText && key.hasDefault() && key.defaultValue != null) values.add(ConfigDef.convertToString(key.defaultValue, key.type));
        return values;
    }

    static Object field(Object of, String name) throws Exception {
        Field field = of.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(of);
    }

    static List<Number> limits(ConfigDef.Validator validator) throws Exception {
        List<Number> limits = new ArrayList<>();
        if (validator instanceof ConfigDef.Range)
            for (String end : List.of("min", "max")) if (field(validator, end) != null) limits.add((Number) field(validator, end));
        return limits;
    }

    static List<String> words(ConfigDef.Validator validator) throws Exception {
        if (validator instanceof ConfigDef.ValidList) return words((ConfigDef.Validator) field(validator, "validString"));
        boolean hasWords = validator instanceof ConfigDef.ValidString || validator instanceof ConfigDef.CaseInsensitiveValidString;
        List<String> words = new ArrayList<>();
        if (hasWords) for (Object word : (Collection<?>) field(validator, "validStrings")) words.add((String) word);
        Collections.sort(words);
        return words;
    }

    /** All pairs of settings whose result together differs from their results alone. */
    static void pairs(String prefix, List<ConfigKey> keys) throws Exception {
        List<Map.Entry<String, String>> settings = new ArrayList<>();
        for (ConfigKey key : keys) {
            TreeMap<Double, String> numbers = new TreeMap<>();
            for (String value : candidates(key)) {
                if (!value.equals(value.trim()) || !passes(key, value)) continue;
                boolean isNumber = key.type == ConfigDef.Type.SHORT || key.type == ConfigDef.Type.INT
                    || key.type == ConfigDef.Type.LONG || key.type == ConfigDef.Type.DOUBLE;
                if (isNumber) numbers.putIfAbsent(Double.parseDouble(value), value);
                else if (key.type == ConfigDef.Type.BOOLEAN ? value.matches("true|false") : words(key.validator).contains(value))
                    settings.add(Map.entry(prefix + key.name, value));
            }
            if (!numbers.isEmpty()) {
                settings.add(Map.entry(prefix + key.name, numbers.firstEntry().getValue()));
                settings.add(Map.entry(prefix + key.name, numbers.lastEntry().getValue()));
            }
        }
        boolean[] alone = new boolean[settings.size()];
        for (int i = 0; i < alone.length; i++) alone[i] = refusal(Map.ofEntries(settings.get(i))) == null;
        for (int i = 0; i < alone.length; i++) {
            for (int j = i + 1; j < alone.length; j++) {
                if (settings.get(i).getKey().equals(settings.get(j).getKey())) continue;
                Map<String, String> two = new LinkedHashMap<>();
                for (int k : new int[] {i, j}) two.put(settings.get(k).getKey(), settings.get(k).getValue());
                String reason = refusal(two);
                if (reason == null && !(alone[i] && alone[j])) System.out.println("also" + text(two));
                if (reason != null && alone[i] && alone[j]) System.out.println("not " + reason + ":" + text(two));
            }
        }
    }

    static boolean passes(ConfigKey key, String value) {
        try {
            Object parsed = ConfigDef.parseType(key.name, value, key.type);
            if (key.validator != null) key.validator.ensureValid(key.name, parsed);
            return true;
        } catch (RuntimeException refused) {
            return false;
        }
    }

    static String text(Map<String, String> settings) {
        StringBuilder text = new StringBuilder();
        settings.forEach((key, value) -> text.append(" ").append(key).append("=").append(quoted(value)));
        return text.toString();
    }

    static String shown(String text) {
        return text == null ? "null" : quoted(text);
    }

    static String quoted(String text) {
        return text.isEmpty() || text.matches(".*[ =:'].*") ? "'" + text + "'" : text;
    }
}
