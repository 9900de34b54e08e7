// Copies records in transactions with Apache Kafka's client. ../test_scenarios.py describes its arguments.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Pipeline {
    public static void main(String[] args) {
        Map<String, Object> writing = Map.of(
            "bootstrap.servers", args[0], "client.id", "pipeline", "transactional.id", "pipeline", "transaction.timeout.ms", args[1]);
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", args[0], "client.id", "pipeline", "group.id", "pipeline", "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "isolation.level", "read_committed", "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000);
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        producer.initTransactions();
        consumer.subscribe(List.of("in"));

        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }

            producer.beginTransaction();
            for (var record : records) {
                producer.send(new ProducerRecord<>("out", record.value()));
            }
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        }
    }
}
