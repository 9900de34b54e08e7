import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Tally BROKERS FOLDER: a transactional producer, a group that prints what it reads, and a Streams
 * application that counts. The files `enough` and `stop` in FOLDER end the producer and the rest.
 */
public final class Tally {
    private static final String PATIENCE_MS = "300000";

    public static void main(String[] arguments) {
        var brokers = arguments[0];
        var folder = Path.of(arguments[1]);
        var producing = settings(brokers, "transactional.id=orders", "compression.type=lz4",
            "max.block.ms=" + PATIENCE_MS, "delivery.timeout.ms=" + PATIENCE_MS, "transaction.timeout.ms=" + PATIENCE_MS);
        var reading = settings(brokers, "group.id=readers", "auto.offset.reset=earliest", "isolation.level=read_committed",
            "enable.auto.commit=false", "max.poll.interval.ms=3600000",
            "session.timeout.ms=" + PATIENCE_MS, "default.api.timeout.ms=" + PATIENCE_MS);

        try (var streams = counter(brokers, folder);
             var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            streams.start();
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));

            for (int round = 0; !Files.exists(folder.resolve("enough")); round++) {
                read(consumer);
                write(producer, folder.getFileName() + "-" + round, round % 4 != 3);
            }
            System.out.println("has written all");

            while (!Files.exists(folder.resolve("stop"))) {
                read(consumer);
            }
        }
    }

    private static void write(KafkaProducer<String, String> producer, String label, boolean commits) {
        producer.beginTransaction();
        for (int key = 0; key < 10; key++) {
            producer.send(new ProducerRecord<>("orders", "k" + key, label + "-" + key));
            producer.send(new ProducerRecord<>("latest", "k" + key, label.endsWith("" + key) ? null : label));
        }
        producer.flush();

        if (commits) {
            producer.commitTransaction();
            System.out.println("wrote " + label);
        } else {
            producer.abortTransaction();
        }
    }

    private static void read(KafkaConsumer<String, String> consumer) {
        consumer.poll(Duration.ofMillis(200)).forEach(record -> System.out.println("read " + record.value()));
        consumer.commitSync();
    }

    private static KafkaStreams counter(String brokers, Path folder) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("orders").groupByKey().count().toStream().mapValues(count -> count.toString()).to("counts");

        var text = Serdes.StringSerde.class.getName();
        var streams = new KafkaStreams(builder.build(), settings(brokers, "application.id=tally", "state.dir=" + folder,
            "processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "default.dsl.store=in_memory",
            "commit.interval.ms=500", "session.timeout.ms=10000", "default.key.serde=" + text, "default.value.serde=" + text));
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        return streams;
    }

    private static Properties settings(String brokers, String... pairs) {
        var settings = new Properties();
        settings.put("bootstrap.servers", brokers);
        for (var pair : pairs) {
            var parts = pair.split("=", 2);
            settings.put(parts[0], parts[1]);
        }
        return settings;
    }
}
