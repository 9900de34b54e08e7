import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.internals.SecurityUtils;

/** The Java client of ../test_sasl.py, which describes the commands. It is also the administrator and the checker. */
public class Journeys {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split("\t");
            var settings = new Properties();
            try (var file = new FileReader(words[1])) {
                settings.load(file);
                System.out.println("ok " + run(words[0], settings, List.of(words).subList(2, words.length)));
            } catch (Exception error) {
                var causes = new StringBuilder("error");
                for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                    if (!(cause instanceof ExecutionException)) {
                        causes.append(" ").append(cause.getClass().getSimpleName()).append(": ").append(cause.getMessage());
                    }
                }
                System.out.println(causes.toString().replace('\n', ' '));
            }
        }
    }

    static Object run(String verb, Properties settings, List<String> words) throws Exception {
        switch (verb) {
            case "journey": return journey(settings, words.get(0), Integer.parseInt(words.get(1)));
            case "load": return load(settings, words.get(0), Integer.parseInt(words.get(1)));
            case "read": return read(settings, words.get(0));
            default:
                try (Admin admin = Admin.create(settings)) {
                    return administer(verb, admin, words);
                }
        }
    }

    static Object administer(String verb, Admin admin, List<String> words) throws Exception {
        switch (verb) {
            case "login": return admin.describeCluster().clusterId().get();
            case "prepare": return prepare(admin, words.get(0), words.get(1));
            case "committed":
                var offsets = admin.listConsumerGroupOffsets(words.get(0)).partitionsToOffsetAndMetadata().get();
                return offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum();
            case "create-token":
                var options = new CreateDelegationTokenOptions().renewers(List.of(SecurityUtils.parseKafkaPrincipal(words.get(0))));
                if (words.size() > 1) options.owner(SecurityUtils.parseKafkaPrincipal(words.get(1)));
                return described(admin.createDelegationToken(options).delegationToken().get());
            case "tokens":
                return String.join(",", admin.describeDelegationToken().delegationTokens().get().stream().map(Journeys::described).toList());
            case "renew-token":
                var period = new RenewDelegationTokenOptions().renewTimePeriodMs(Long.parseLong(words.get(1)));
                return admin.renewDelegationToken(Base64.getDecoder().decode(words.get(0)), period).expiryTimestamp().get();
            case "expire-token": return admin.expireDelegationToken(Base64.getDecoder().decode(words.get(0))).expiryTimestamp().get();
            default: throw new IllegalArgumentException(verb);
        }
    }

    static String described(DelegationToken token) {
        var info = token.tokenInfo();
        return String.join(" ", info.tokenId(), token.hmacAsBase64String(), info.ownerAsString(), "" + info.expiryTimestamp());
    }

    /** Creates the topics of a journey, and lets only `principal` use them, its group and its transactional id. */
    static String prepare(Admin admin, String name, String principal) throws Exception {
        var entry = new AccessControlEntry(principal, "*", AclOperation.ALL, AclPermissionType.ALLOW);
        var acls = new ArrayList<AclBinding>();
        for (var type : List.of(ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)) {
            acls.add(new AclBinding(new ResourcePattern(type, name, PatternType.PREFIXED), entry));
        }
        admin.createAcls(acls).all().get();
        admin.createTopics(List.of(new NewTopic(name + "-in", 1, (short) -1), new NewTopic(name + "-out", 1, (short) -1))).all().get();
        return "";
    }

    static Properties with(Properties settings, Map<String, String> more) {
        var all = new Properties();
        all.putAll(settings);
        all.putAll(more);
        return all;
    }

    static KafkaProducer<String, String> producer(Properties settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(Properties settings, String group) {
        var more = Map.of("group.id", group, "auto.offset.reset", "earliest", "enable.auto.commit", "false", "isolation.level", "read_committed");
        return new KafkaConsumer<>(with(settings, more), new StringDeserializer(), new StringDeserializer());
    }

    static String journey(Properties settings, String name, int count) throws Exception {
        try (var producer = producer(settings)) {
            for (int number = 0; number < count; number++) producer.send(new ProducerRecord<>(name + "-in", "" + number)).get();
        }
        try (var consumer = consumer(settings, name); var producer = producer(with(settings, Map.of("transactional.id", name)))) {
            consumer.subscribe(List.of(name + "-in"));
            var values = new ArrayList<String>();
            while (values.size() < count) consumer.poll(Duration.ofMillis(200)).forEach(record -> values.add(record.value()));
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name + "-out", "aborted")).get();
            producer.abortTransaction();
            producer.beginTransaction();
            for (String value : values) producer.send(new ProducerRecord<>(name + "-out", value));
            producer.sendOffsetsToTransaction(Map.of(new TopicPartition(name + "-in", 0), new OffsetAndMetadata(count)), consumer.groupMetadata());
            producer.commitTransaction();
        }
        return "";
    }

    /** Also consumes. After the count, it prints the re-authentications and closed connections of both clients. */
    static String load(Properties settings, String name, int seconds) throws Exception {
        try (var producer = producer(settings); var consumer = consumer(settings, name)) {
            consumer.subscribe(List.of(name + "-in"));
            int sent = 0, received = 0;
            for (long end = System.nanoTime() + seconds * 1_000_000_000L; System.nanoTime() < end; ) {
                var results = new ArrayList<Future<RecordMetadata>>();
                for (int step = 0; step < 100; step++) results.add(producer.send(new ProducerRecord<>(name + "-in", "" + sent++)));
                received += consumer.poll(Duration.ofMillis(20)).count();
                for (var result : results) result.get();
            }
            while (received < sent) received += consumer.poll(Duration.ofMillis(200)).count();
            var sums = new HashMap<String, Double>();
            for (Map<MetricName, ? extends Metric> metrics : List.of(producer.metrics(), consumer.metrics())) {
                metrics.forEach((key, metric) -> {
                    if (metric.metricValue() instanceof Double value) sums.merge(key.name(), value, Double::sum);
                });
            }
            return sent + " " + sums.get("successful-reauthentication-total").intValue() + " " + sums.get("connection-close-total").intValue();
        }
    }

    /** The number of committed records, which must be 0, 1, 2 and so on. */
    static int read(Properties settings, String topic) {
        try (var consumer = consumer(with(settings, Map.of("fetch.max.wait.ms", "50")), "checker")) {
            var partition = new TopicPartition(topic, 0);
            consumer.assign(List.of(partition));
            int count = 0;
            for (long end = consumer.endOffsets(List.of(partition)).get(partition); consumer.position(partition) < end; ) {
                for (var record : consumer.poll(Duration.ofMillis(50))) {
                    if (!record.value().equals("" + count++)) throw new IllegalStateException("unexpected " + record);
                }
            }
            return count;
        }
    }
}
