// A Kafka Streams application with exactly_once_v2: Shop BOOTSTRAP STATE_DIRECTORY GROUP_PROTOCOL. It joins orders with their payments,
// and counts and sums them for each customer. applications.py writes its input and checks its output.
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.processor.StateRestoreListener;

public class Shop {
    // no record is too late, so the output does not depend on the order in which partitions are read
    static final Duration GRACE = Duration.ofDays(1);

    static Topology topology() {
        var builder = new StreamsBuilder();
        KStream<String, String> orders = builder.stream("orders"), payments = builder.stream("payments");
        KStream<String, String> paid = orders.join(
            payments, (customer, amount) -> customer + " " + amount, JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMinutes(1), GRACE));
        paid.mapValues((order, value) -> order + " " + value).to("paid");
        var amounts = paid.map((order, value) -> KeyValue.pair(value.split(" ")[0], value.split(" ")[1])).repartition().groupByKey();
        amounts.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofSeconds(30), GRACE)).count().toStream()
            .map((at, count) -> KeyValue.pair(at.key(), at.key() + " " + at.window().start() + " " + count)).to("counts");
        amounts.reduce((sum, amount) -> String.valueOf(Long.parseLong(sum) + Long.parseLong(amount))).toStream()
            .mapValues((customer, sum) -> customer + " " + sum).to("totals");
        return builder.build();
    }

    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("application.id", "shop");
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("group.protocol", args[2]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // every update is written, so each one can be checked
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("commit.interval.ms", 500);
        settings.put("producer.transaction.timeout.ms", 30000);
        if (args[2].equals("classic")) {
            settings.put("consumer.session.timeout.ms", 15000);
        }
        var streams = new KafkaStreams(topology(), settings);
        streams.setStateListener((state, before) -> {
            System.out.println("state " + state);
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.setGlobalStateRestoreListener(new StateRestoreListener() {
            public void onRestoreStart(TopicPartition changelog, String store, long from, long to) {}

            public void onBatchRestored(TopicPartition changelog, String store, long offset, long records) {}

            public void onRestoreEnd(TopicPartition changelog, String store, long records) {
                System.out.println("restored " + records);
            }
        });
        streams.start();
    }
}
