import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Turns orders into invoices, first in a transaction that aborts. test_java_client.py checks the output. */
public class Billing {
    static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    static final List<String> ITEMS = List.of("tea", "coffee");

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0];

        try (var producer = producer(bootstrap, Map.of("compression.type", "gzip"))) {
            for (String item : ITEMS) {
                System.out.println("produced " + producer.send(new ProducerRecord<>("orders", item)).get());
            }
        }

        try (var consumer = consumer(bootstrap, "billing", "classic");
                var producer = producer(bootstrap, Map.of("transactional.id", "billing"))) {
            producer.initTransactions();
            List<String> orders = read(consumer, "orders");

            beginInvoices(producer, consumer, orders, "void");
            producer.abortTransaction();
            System.out.println("offset after the abort: " + committedOffset(consumer));

            beginInvoices(producer, consumer, orders, "paid");
            producer.commitTransaction();
            System.out.println("offset after the commit: " + committedOffset(consumer));
        }

        try (var consumer = consumer(bootstrap, "audit", "consumer")) {
            read(consumer, "invoices");
        }
    }

    static void beginInvoices(
            KafkaProducer<String, String> producer,
            KafkaConsumer<String, String> consumer,
            List<String> orders,
            String status) throws Exception {
        producer.beginTransaction();
        for (String order : orders) {
            // An abort would drop a record that is not sent yet.
            producer.send(new ProducerRecord<>("invoices", status + " " + order)).get();
        }

        var position = new OffsetAndMetadata(consumer.position(ORDERS));
        producer.sendOffsetsToTransaction(Map.of(ORDERS, position), consumer.groupMetadata());
    }

    static List<String> read(KafkaConsumer<String, String> consumer, String topic) {
        consumer.subscribe(List.of(topic));

        var values = new ArrayList<String>();
        while (values.size() < ITEMS.size()) {
            for (var record : consumer.poll(Duration.ofMillis(200))) {
                System.out.println("read " + topic + "@" + record.offset() + " " + record.value());
                values.add(record.value());
            }
        }
        return values;
    }

    static String committedOffset(KafkaConsumer<String, String> consumer) {
        OffsetAndMetadata committed = consumer.committed(Set.of(ORDERS)).get(ORDERS);
        return committed == null ? "none" : Long.toString(committed.offset());
    }

    static KafkaProducer<String, String> producer(String bootstrap, Map<String, Object> further) {
        var settings = new HashMap<>(further);
        settings.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String bootstrap, String group, String protocol) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap,
                "group.id", group,
                "group.protocol", protocol,
                "auto.offset.reset", "earliest",
                "enable.auto.commit", "false",
                "isolation.level", "read_committed");
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }
}
