// Copies records in transactions with Apache Kafka's client. ../copying.py describes its arguments and commands.
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Copier {
    public static void main(String[] args) {
        try {
            serve(args[0], args[1], args[2]);
        } catch (KafkaException error) {
            System.out.println(error + " " + error.getCause());
        }
    }

    static void serve(String bootstrap, String name, String timeout) {
        Map<String, Object> writing = Map.of("bootstrap.servers", bootstrap, "transactional.id", name, "transaction.timeout.ms", timeout);
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", bootstrap, "group.id", name, "group.instance.id", name, "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "isolation.level", "read_committed", "max.poll.records", 1, "session.timeout.ms", 240000);
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        var input = new TopicPartition(name + "-in", 0);
        producer.initTransactions();
        consumer.subscribe(List.of(input.topic()));
        System.out.println("ok");
        for (var words = new Scanner(System.in); words.hasNext(); System.out.println("ok")) {
            switch (words.next()) {
                case "copy" -> {
                    String tag = words.next();
                    var records = new ArrayList<ConsumerRecord<String, String>>();
                    while (records.size() < 6) {
                        consumer.poll(Duration.ofSeconds(1)).forEach(records::add);
                    }
                    producer.beginTransaction();
                    for (var record : records) {
                        producer.send(new ProducerRecord<>(name + "-out", Integer.parseInt(record.value()) % 3, null, record.value() + " " + tag));
                    }
                    producer.sendOffsetsToTransaction(Map.of(input, new OffsetAndMetadata(consumer.position(input))), consumer.groupMetadata());
                    producer.flush();
                }
                case "commit" -> producer.commitTransaction();
                default -> {
                    producer.abortTransaction();
                    var committed = consumer.committed(Set.of(input)).get(input);
                    consumer.seek(input, committed == null ? 0 : committed.offset());
                }
            }
        }
    }
}
