import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Invoices [BUG]: invoices.py with Apache Kafka's client. */
final class Invoices {
    public static void main(String[] arguments) throws Exception {
        String bug = arguments.length > 0 ? arguments[0] : "";
        String brokers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");

        Map<String, Object> writing = Map.of("bootstrap.servers", brokers, "acks", bug.equals("acks-1") ? "1" : "all");
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", brokers,
                "group.id", "invoices",
                "enable.auto.commit", false,
                "auto.offset.reset", "earliest",
                "isolation.level", "read_committed");
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());

        consumer.subscribe(List.of("orders"));
        while (true) {
            var orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }

            if (bug.equals("commit-first")) {
                consumer.commitSync();
            }

            List<Future<?>> deliveries = new ArrayList<>();
            for (var order : orders) {
                deliveries.add(producer.send(new ProducerRecord<>("invoices", order.key(), order.value())));
            }
            producer.flush();
            if (!bug.equals("ignore-errors")) {
                for (Future<?> delivery : deliveries) {
                    delivery.get();
                }
            }

            consumer.commitSync();
        }
    }
}
