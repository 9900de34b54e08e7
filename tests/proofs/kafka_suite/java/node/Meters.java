package node;

import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.util.Locale;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Shows counters of /metrics in the JVM's registry, where tests look for the meters of all Java nodes. */
final class Meters {
    /** Runs at each start of a node, because tests empty the registry. */
    static void register() throws ReflectiveOperationException {
        register("kafka.controller", "ControllerStats", "UncleanLeaderElections");
        register("kafka.server", "BrokerTopicMetrics", "InvalidMessageCrcRecords");
    }

    private static void register(String group, String type, String events) throws ReflectiveOperationException {
        String series = String.join("_", group.replace('.', '_'), type, events, "total").toLowerCase(Locale.ROOT);
        var meter = View.of(Meter.class)
            .on("count", call -> sum(series))
            .on("processWith", call -> null)
            .on("stop", call -> null)
            .build();

        // The public methods of the registry only add meters of its own making.
        var add = MetricsRegistry.class.getDeclaredMethod("getOrAdd", MetricName.class, Metric.class);
        add.setAccessible(true);
        add.invoke(KafkaYammerMetrics.defaultRegistry(), KafkaYammerMetrics.getMetricName(group, type, events + "PerSec"), meter);
    }

    private static long sum(String series) {
        return Node.running().stream()
            .flatMapToLong(node -> node.metrics.value(series).stream())
            .reduce(Long::sum)
            .orElseThrow(() -> new IllegalStateException("no running node reports " + series));
    }
}
