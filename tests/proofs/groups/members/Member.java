// A member of a consumer group with Apache Kafka's client: Member NAME BOOTSTRAP TOPIC GROUP. ../history.py describes what it prints.
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Member {
    static volatile boolean stopped;

    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = new HashMap<>(Map.of(
            "client.id", args[0], "bootstrap.servers", args[1], "group.id", args[3], "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "max.poll.records", 50));
        settings.putAll("consumer".equals(System.getenv("GROUP_PROTOCOL"))
            ? Map.of("group.protocol", "consumer")
            : Map.of("session.timeout.ms", 6000, "heartbeat.interval.ms", 1000, "partition.assignment.strategy", RangeAssignor.class.getName()));
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopped = true;
            try {
                main.join();
            } catch (InterruptedException impossible) {
                throw new IllegalStateException(impossible);
            }
        }));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (!stopped) {
                var records = consumer.poll(Duration.ofMillis(200));
                for (var record : records) {
                    say(args[0] + " record " + record.partition() + " " + record.offset() + " " + record.value());
                    Thread.sleep(5);
                }
                try {
                    consumer.commitSync(records.nextOffsets());
                } catch (CommitFailedException failed) {
                    // the partitions now belong to other members, which read these records again
                    System.err.println(args[0] + ": " + failed);
                    continue;
                }
                records.nextOffsets().forEach((of, next) -> say(args[0] + " committed " + of.partition() + " " + next.offset()));
            }
        }
        say(args[0] + " left");
    }

    // one write for each line, since all members share the file
    static void say(String line) {
        System.out.print(line + "\n");
        System.out.flush();
    }
}
