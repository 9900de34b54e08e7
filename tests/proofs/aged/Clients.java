// What the clients of an ageing cluster do: java Clients STEP ADDRESS. age.py runs the steps in order.

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

public class Clients {
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4");
    static final String FORMAT = "message.format.version";

    static String address;
    static Admin admin;

    public static void main(String[] arguments) throws Exception {
        String step = arguments[0];
        address = arguments[1];
        try (Admin opened = Admin.create(Map.<String, Object>of("bootstrap.servers", address))) {
            admin = opened;
            switch (step) {
                case "0.10" -> useOldFormats();
                case "2.8" -> useAllFeatures();
                case "show" -> show();
                default -> work(step);
            }
        }
    }

    /** The broker has the formats of Kafka 0.10, also in __consumer_offsets. */
    static void useOldFormats() throws Exception {
        create("v0", Map.of(FORMAT, "0.9.0", "segment.bytes", "1000"));
        create("v1", Map.of(FORMAT, "0.10.2", "message.timestamp.type", "LogAppendTime"));
        create("trimmed", Map.of(FORMAT, "0.10.2"));
        create("mixed", Map.of(FORMAT, "0.9.0"));
        create("compacted", Map.of("cleanup.policy", "compact", "segment.bytes", "600", "min.cleanable.dirty.ratio", "0.01"));
        create("deleted", Map.of());
        for (String topic : List.of("v0", "v1", "trimmed", "mixed", "compacted", "compacted", "deleted")) {
            write(topic, "0.10");
        }
        consume("oldest", "v1", 7);
    }

    static void useAllFeatures() throws Exception {
        // Old formats can also follow format v2: operators went back for the sake of old consumers.
        for (String format : List.of("0.10.2", "2.8", "0.10.2", "2.8")) {
            set(ConfigResource.Type.TOPIC, "mixed", Map.of(FORMAT, format));
            Thread.sleep(2000);
            write("mixed", format);
        }

        // The offset lies inside a compressed wrapper.
        admin.deleteRecords(Map.of(new TopicPartition("trimmed", 0), RecordsToDelete.beforeOffset(7))).all().get();
        admin.deleteTopics(List.of("deleted")).all().get();

        create("payments", Map.of(
            "message.timestamp.difference.max.ms", "86400000",
            "message.downconversion.enable", "false",
            "leader.replication.throttled.replicas", "",
            "segment.index.bytes", "1000"));
        set(ConfigResource.Type.BROKER, "", Map.of(
            "log.message.timestamp.difference.max.ms", "172800000",
            "log.message.downconversion.enable", "true",
            "message.max.bytes", "2000000"));
        set(ConfigResource.Type.BROKER, "1", Map.of("num.io.threads", "6", "leader.replication.throttled.rate", "50000000"));

        var ledgers = new ResourcePattern(ResourceType.TOPIC, "ledger-", PatternType.PREFIXED);
        admin.createAcls(List.of(
            new AclBinding(ledgers, new AccessControlEntry("User:alice", "*", AclOperation.ALL, AclPermissionType.ALLOW)),
            new AclBinding(ledgers, new AccessControlEntry("User:bob", "*", AclOperation.READ, AclPermissionType.DENY)))).all().get();
        admin.alterUserScramCredentials(List.of(
            new UserScramCredentialUpsertion("alice", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), "alice-secret"),
            new UserScramCredentialUpsertion("bob", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), "bob-secret"))).all().get();
        limit(Map.of("user", "alice"), "producer_byte_rate", 5000000);
        limit(Map.of("user", "bob", "client-id", "reports"), "request_percentage", 50);
        limit(Collections.singletonMap("client-id", null), "consumer_byte_rate", 90000000);
        limit(Map.of("ip", "127.0.0.9"), "connection_creation_rate", 100);

        work("2.8");

        // Kafka 4.3 does not start with a smaller value.
        for (String topic : List.of("v0", "compacted")) {
            set(ConfigResource.Type.TOPIC, topic, Map.of("segment.bytes", "1048576"));
        }
    }

    /** Records, a committed and an aborted transaction, and a group, all named after the era. */
    static void work(String era) throws Exception {
        write("mixed", era);
        write("compacted", era);
        try (var producer = producer(Map.of("transactional.id", "till"))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("payments", era, "aborted")).get();
            producer.abortTransaction();

            producer.beginTransaction();
            producer.send(new ProducerRecord<>("payments", era, "committed"));
            var offsets = Map.of(new TopicPartition("v0", 0), new OffsetAndMetadata(3));
            producer.sendOffsetsToTransaction(offsets, new ConsumerGroupMetadata("till-" + era));
            producer.commitTransaction();
        }
        consume("readers-" + era, "mixed", 12);
    }

    /** Prints all state but the records, in a fixed order. */
    static void show() throws Exception {
        var lines = new TreeSet<String>();
        var resources = new ArrayList<ConfigResource>();
        resources.add(new ConfigResource(ConfigResource.Type.BROKER, "1"));
        for (var topic : admin.listTopics().listings().get()) {
            lines.add("topic " + topic.name() + " " + topic.topicId());
            resources.add(new ConfigResource(ConfigResource.Type.TOPIC, topic.name()));
        }
        admin.describeConfigs(resources).all().get().forEach((resource, config) -> {
            for (var entry : config.entries()) {
                if (entry.source().name().startsWith("DYNAMIC") && entry.value() != null) {
                    lines.add("setting " + resource.name() + " " + entry.name() + "=" + entry.value());
                }
            }
        });

        for (var group : admin.listConsumerGroups().all().get()) {
            var offsets = admin.listConsumerGroupOffsets(group.groupId()).partitionsToOffsetAndMetadata().get();
            offsets.forEach((partition, offset) -> lines.add("offset " + group.groupId() + " " + partition + " " + offset.offset()));
        }
        admin.listTransactions().all().get().forEach(transaction -> lines.add("transaction " + transaction));
        admin.describeAcls(AclBindingFilter.ANY).values().get().forEach(acl -> lines.add("acl " + acl));
        admin.describeUserScramCredentials().all().get().values().forEach(user -> lines.add("user " + user));
        admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get()
            .forEach((entity, quotas) -> lines.add("quota " + new TreeMap<>(entity.entries()) + " " + quotas));
        admin.describeFeatures().featureMetadata().get().finalizedFeatures()
            .forEach((name, range) -> lines.add("feature " + name + " " + range.maxVersionLevel()));
        lines.forEach(System.out::println);
    }

    static void create(String topic, Map<String, String> settings) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1).configs(settings))).all().get();
    }

    static void set(ConfigResource.Type type, String name, Map<String, String> settings) throws Exception {
        var changes = new ArrayList<AlterConfigOp>();
        settings.forEach((key, value) -> changes.add(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET)));
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), changes)).all().get();
    }

    static void limit(Map<String, String> entity, String quota, double value) throws Exception {
        var change = new ClientQuotaAlteration.Op(quota, value);
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(entity), List.of(change)))).all().get();
    }

    /** A batch of five records in each codec. Three of its keys occur in every batch. */
    static void write(String topic, String era) throws Exception {
        for (String codec : CODECS) {
            try (var producer = producer(Map.of("compression.type", codec, "enable.idempotence", "false", "linger.ms", "5000"))) {
                var results = new ArrayList<java.util.concurrent.Future<RecordMetadata>>();
                for (int index = 0; index < 5; index++) {
                    String value = era + "-" + codec + "-" + index;
                    String key = index % 2 == 0 ? "shared-" + index : value;
                    results.add(producer.send(new ProducerRecord<>(topic, key, value)));
                }

                producer.flush();
                for (var result : results) {
                    result.get();
                }
            }
        }
    }

    static KafkaProducer<String, String> producer(Map<String, String> more) {
        var settings = new HashMap<String, Object>(more);
        settings.put("bootstrap.servers", address);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static void consume(String group, String topic, long committed) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", group, "enable.auto.commit", "false");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (consumer.assignment().isEmpty()) {
                consumer.poll(Duration.ofMillis(200));
            }
            consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(committed)));
        }
    }
}
