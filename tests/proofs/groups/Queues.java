// Uses share groups with Apache Kafka's KafkaShareConsumer, and checks every delivery. share_journeys.py runs it.
// The arguments are the address of a broker, and the names of journeys. Each journey has a topic and a group of its name.
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Queues {
    static final Duration POLL = Duration.ofMillis(200);
    static final long PATIENCE_MS = 120_000;
    static final String EXPLICIT = "share.acknowledgement.mode=explicit";
    static final String RECORD_LIMIT = "share.acquire.mode=record_limit";

    static String bootstrap;
    static Admin admin;
    static String name;

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        admin = Admin.create(settings());
        for (String journey : List.of(arguments).subList(1, arguments.length)) {
            name = journey;
            Queues.class.getDeclaredMethod(journey).invoke(null);
            System.out.println("  " + journey + ": as expected");
        }
        admin.close();
    }

    static void implicit() throws Exception {
        create();
        send(5000);
        var expected = new ArrayList<String>();
        for (int offset = 0; offset < 5000; offset++) {
            expected.add(offset + "#1");
        }

        try (var consumer = consumer()) {
            var got = new ArrayList<String>();
            while (got.size() < expected.size()) {
                got.addAll(deliveries(poll(consumer)));
            }
            expect(got, expected);
            commit(consumer);
        }
        awaitNoLag();
    }

    static void explicit() throws Exception {
        create("share.delivery.count.limit=3");
        send(3);
        try (var consumer = consumer(EXPLICIT)) {
            var types = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT);
            expect(work(consumer, record -> types.get((int) record.offset())), List.of("0#1", "1#1", "2#1"));
            expect(work(consumer, record -> AcknowledgeType.RELEASE), List.of("1#2"));
            expect(work(consumer, record -> AcknowledgeType.RELEASE), List.of("1#3"));
        }
        awaitNoLag();
    }

    static void recordLimit() throws Exception {
        create();
        send(5);
        try (var first = consumer(EXPLICIT, RECORD_LIMIT, "max.poll.records=2"); var second = consumer(EXPLICIT, RECORD_LIMIT)) {
            expect(deliveries(poll(first)), List.of("0#1", "1#1"));
            expect(work(second, record -> AcknowledgeType.ACCEPT), List.of("2#1", "3#1", "4#1"));
            first.close();
            expect(work(second, record -> AcknowledgeType.ACCEPT), List.of("0#2", "1#2"));
        }
        awaitNoLag();
    }

    static void renew() throws Exception {
        create("share.record.lock.duration.ms=4000");
        send(1);
        try (var consumer = consumer(EXPLICIT)) {
            // Together, the renewals last longer than one lock.
            for (int renewals = 0; renewals < 6; renewals++) {
                expect(work(consumer, record -> AcknowledgeType.RENEW), List.of("0#1"));
                Thread.sleep(1000);
            }
            expect(consumer.acquisitionLockTimeoutMs(), Optional.of(4000));
            expect(work(consumer, record -> AcknowledgeType.ACCEPT), List.of("0#1"));
        }
        awaitNoLag();
    }

    static void expiredLock() throws Exception {
        create("share.record.lock.duration.ms=4000");
        send(1);
        try (var slow = consumer(EXPLICIT); var other = consumer(EXPLICIT)) {
            var late = poll(slow).get(0);
            var again = poll(other);
            expect(deliveries(again), List.of("0#2"));

            slow.acknowledge(late);
            var outcome = slow.commitSync().values().iterator().next();
            expect(outcome.map(Object::getClass), Optional.of(InvalidRecordStateException.class));
            other.acknowledge(again.get(0));
            commit(other);
        }
        awaitNoLag();
    }

    static void readCommitted() throws Exception {
        create("share.isolation.level=read_committed");
        try (var producer = producer("transactional.id=" + name)) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name, "aborted")).get();
            producer.abortTransaction();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name, "committed"));
            producer.commitTransaction();
        }
        try (var consumer = consumer(EXPLICIT)) {
            expect(work(consumer, record -> AcknowledgeType.ACCEPT), List.of("2#1"));
        }
    }

    static void orderPerKey() throws Exception {
        create("share.key.ordering.enable=true", "share.retry.backoff.ms=100");
        send(List.of("a", "a", "b", "b", "a"));
        try (var consumer = consumer(EXPLICIT)) {
            expect(work(consumer, record -> AcknowledgeType.ACCEPT), List.of("0#1", "2#1"));
            expect(work(consumer, record -> record.offset() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT), List.of("1#1", "3#1"));
            expect(work(consumer, record -> AcknowledgeType.ACCEPT), List.of("1#2"));
            expect(work(consumer, record -> AcknowledgeType.ACCEPT), List.of("4#1"));
        }
        awaitNoLag();
    }

    static void deadLetters() throws Exception {
        var letters = new NewTopic("dlq." + name, 1, (short) 1).configs(Map.of("errors.deadletterqueue.group.enable", "true"));
        admin.createTopics(List.of(letters)).all().get();
        create("errors.deadletterqueue.topic.name=" + letters.name(), "errors.deadletterqueue.copy.record.enable=true");
        send(List.of("good", "bad"));
        try (var consumer = consumer(EXPLICIT)) {
            work(consumer, record -> record.key().equals("bad") ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
        }

        try (var reader = new KafkaConsumer<>(settings("auto.offset.reset=earliest"), new StringDeserializer(), new StringDeserializer())) {
            reader.assign(List.of(new TopicPartition(letters.name(), 0)));
            var letter = reader.poll(Duration.ofMillis(PATIENCE_MS)).iterator().next();
            var offset = new String(letter.headers().lastHeader("__dlq.errors.offset").value());
            expect(List.of(letter.key(), letter.value(), offset), List.of("bad", "job", "1"));
        }
    }

    // The next three journeys use one group, while its brokers are replaced between them.

    static void handOver() throws Exception {
        name = "take:over";
        create();
        send(4);
        try (var consumer = consumer(EXPLICIT)) {
            var types = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT, AcknowledgeType.RELEASE);
            expect(workAndClose(consumer, record -> types.get((int) record.offset())), List.of("0#1", "1#1", "2#1", "3#1"));
        }
    }

    static void takeOver() throws Exception {
        name = "take:over";
        try (var consumer = consumer(EXPLICIT)) {
            var got = workAndClose(consumer, record -> record.offset() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
            expect(got, List.of("1#2", "3#2"));
        }
    }

    static void takeBack() throws Exception {
        name = "take:over";
        try (var consumer = consumer(EXPLICIT)) {
            expect(work(consumer, record -> AcknowledgeType.ACCEPT), List.of("1#3"));
        }
        awaitNoLag();
    }

    /** A colon is allowed in the id of a group, but not in the name of a topic. */
    static String topic() {
        return name.replace(":", "");
    }

    static Map<String, Object> settings(String... lines) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
        for (String line : lines) {
            settings.put(line.split("=")[0], line.split("=")[1]);
        }
        return settings;
    }

    static void create(String... groupSettings) throws Exception {
        var changes = new ArrayList<AlterConfigOp>();
        var lines = new ArrayList<>(List.of(groupSettings));
        lines.add("share.auto.offset.reset=earliest");
        for (String line : lines) {
            changes.add(new AlterConfigOp(new ConfigEntry(line.split("=")[0], line.split("=")[1]), AlterConfigOp.OpType.SET));
        }
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), changes)).all().get();

        var replicas = (short) admin.describeCluster().nodes().get().size();
        admin.createTopics(List.of(new NewTopic(topic(), 1, replicas))).all().get();
    }

    static KafkaProducer<String, String> producer(String... lines) {
        return new KafkaProducer<>(settings(lines), new StringSerializer(), new StringSerializer());
    }

    static void send(int count) {
        send(Collections.nCopies(count, "key"));
    }

    /** A few records make one batch. */
    static void send(List<String> keys) {
        try (var producer = producer("linger.ms=10000", "compression.type=lz4")) {
            for (String key : keys) {
                producer.send(new ProducerRecord<>(topic(), key, "job"));
            }
        }
    }

    static KafkaShareConsumer<String, String> consumer(String... lines) {
        var settings = settings(lines);
        settings.put("group.id", name);
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic()));
        return consumer;
    }

    /** The next records, at least one. */
    static List<ConsumerRecord<String, String>> poll(KafkaShareConsumer<String, String> consumer) {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        var records = new ArrayList<ConsumerRecord<String, String>>();
        while (records.isEmpty()) {
            if (System.currentTimeMillis() > deadline) {
                throw new AssertionError(name + ": no record comes");
            }
            consumer.poll(POLL).forEach(records::add);
        }
        return records;
    }

    /** Acknowledges the next records as `verdict` says, and returns their deliveries. */
    static List<String> work(KafkaShareConsumer<String, String> consumer, Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) {
        var records = poll(consumer);
        records.forEach(record -> consumer.acknowledge(record, verdict.apply(record)));
        commit(consumer);
        return deliveries(records);
    }

    /** As `work`, but the acknowledgements end the session, so that a released record is not delivered again. */
    static List<String> workAndClose(KafkaShareConsumer<String, String> consumer, Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) {
        var records = poll(consumer);
        records.forEach(record -> consumer.acknowledge(record, verdict.apply(record)));
        consumer.close();
        return deliveries(records);
    }

    static void commit(KafkaShareConsumer<String, String> consumer) {
        consumer.commitSync().values().forEach(outcome -> expect(outcome, Optional.empty()));
    }

    /** Each record as OFFSET#DELIVERY_COUNT. */
    static List<String> deliveries(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(record -> record.offset() + "#" + record.deliveryCount().get()).toList();
    }

    static void awaitNoLag() throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        while (true) {
            var offsets = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(name).get();
            var lag = offsets.get(new TopicPartition(topic(), 0)).lag();
            if (lag.equals(Optional.of(0L)) || System.currentTimeMillis() > deadline) {
                expect(lag, Optional.of(0L));
                return;
            }
            Thread.sleep(POLL.toMillis());
        }
    }

    static void expect(Object got, Object expected) {
        if (!got.equals(expected)) {
            throw new AssertionError(name + ": " + got + ", expected " + expected);
        }
    }
}
