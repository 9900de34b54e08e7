package node;

import java.io.File;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.config.types.Password;

/** The properties of a Milena process: those of the test, and what a Java node gets in other ways. */
public final class Settings {
    private static final Pattern LISTENER = Pattern.compile("(\\w+)://[^,]*");
    private static final String JAAS_FILE = "java.security.auth.login.config";

    private static volatile String test = "";

    /** Names the test that runs next. A few need one of Kafka's defaults where Milena's differs. */
    public static void prepareFor(String name) {
        test = name;
    }

    /** Includes the dynamic settings only for the tests that wait for them, since reading them is slow. */
    public static KafkaConfig current(Node node) {
        if (!test.contains(".DynamicBrokerReconfigurationTest#") && !test.endsWith("#testUpdateBrokerConfigNotAffectedByInvalidConfig")) {
            return node.config;
        }

        var settings = new HashMap<Object, Object>(node.config.originals());
        for (String broker : List.of("", Integer.toString(node.config.nodeId()))) {
            settings.putAll(node.metadata().config(new ConfigResource(ConfigResource.Type.BROKER, broker)));
        }
        return new KafkaConfig(settings, false);
    }

    static Map<String, String> environment() {
        // This test expects the level of the log4j file in its jar.
        return test.endsWith("#testBrokerLoggerConfigUpdate") ? Map.of("RUST_LOG", "error") : Map.of();
    }

    static Properties of(Node node) throws Exception {
        var settings = new Properties();
        // Tests rely on Kafka's default.
        settings.put("broker.session.timeout.ms", "9000");
        if (test.contains(".EligibleLeaderReplicasIntegrationTest#")) {
            // A broker that syncs every record would stay eligible after a crash.
            settings.put("log.flush.interval.messages", Long.toString(Long.MAX_VALUE));
        }

        node.config.originals().forEach((key, value) -> {
            if (value != null) {
                settings.put(key, text(value));
            }
        });
        putAddresses(node, settings);

        if (!node.isBroker()) {
            settings.putIfAbsent("log.dirs", node.config.metadataLogDir());
        }

        // Milena always stores the state of share groups, so it needs a topic that one broker can hold.
        if ("".equals(settings.get("group.share.persister.class.name"))) {
            for (String key : List.of("replication.factor", "min.isr", "num.partitions")) {
                settings.putIfAbsent("share.coordinator.state.topic." + key, "1");
            }
        }

        // The property may be left over from an earlier test, which has deleted its file.
        String jaasFile = System.getProperty(JAAS_FILE);
        if (jaasFile != null && new File(jaasFile).exists()) {
            settings.put(JAAS_FILE, jaasFile);
        }
        return settings;
    }

    private static void putAddresses(Node node, Properties settings) throws Exception {
        var ports = node.ports();
        for (String key : List.of("listeners", "advertised.listeners")) {
            if (settings.containsKey(key)) {
                settings.put(key, LISTENER.matcher(settings.getProperty(key))
                    .replaceAll(match -> "$1://localhost:" + ports.get(match.group(1).toUpperCase(Locale.ROOT))));
            }
        }

        var voters = new ArrayList<String>();
        node.shared.controllerQuorumVotersFuture().get()
            .forEach((id, address) -> voters.add(id + "@localhost:" + address.getPort()));
        if (!voters.isEmpty()) {
            settings.put("controller.quorum.voters", text(voters));
        }

        settings.put("http.listeners", "metrics://127.0.0.1:" + node.metrics.port());
        settings.put("milena.metrics.allow.anonymous", "true");
    }

    private static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> list) {
            return list.stream().map(Settings::text).collect(Collectors.joining(","));
        }
        return value.toString();
    }
}
