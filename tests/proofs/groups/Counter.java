// Instances of a Kafka Streams application with group.protocol=streams and one standby: Counter BOOTSTRAP STATE_DIRECTORY. Each line of
// the input starts another instance. The answer is where interactive queries find the state, once the group is stable and has read all.
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

public class Counter {
    static final String GROUP = "counter";
    // streams_tools.py writes 20 words, and each is read again from the repartition topic
    static final long RECORDS = 40;

    static KafkaStreams start(String[] args, int number) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count(Materialized.as(Stores.inMemoryKeyValueStore("counts")));
        var settings = new Properties();
        settings.putAll(Map.of(
            "application.id", GROUP, "bootstrap.servers", args[0], "state.dir", args[1] + "/" + number, "group.protocol", "streams",
            "client.id", "instance-" + number, "application.server", "instance-" + number + ":80", "commit.interval.ms", 500,
            "repartition.purge.interval.ms", Long.MAX_VALUE,
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        return streams;
    }

    static List<String> sorted(Set<TopicPartition> partitions) {
        return partitions.stream().map(String::valueOf).sorted().toList();
    }

    static List<String> routes(KafkaStreams streams) {
        return streams.metadataForAllStreamsClients().stream()
            .map(of -> of.host() + " " + sorted(of.topicPartitions()) + " " + sorted(of.standbyTopicPartitions())).sorted().toList();
    }

    static boolean isSettled(Admin admin, List<KafkaStreams> instances) throws Exception {
        if (instances.stream().anyMatch(streams -> streams.state() != KafkaStreams.State.RUNNING)) {
            return false;
        }
        var group = admin.describeStreamsGroups(List.of(GROUP)).all().get().get(GROUP);
        var offsets = admin.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get().values();
        return group.groupState() == GroupState.STABLE && offsets.stream().mapToLong(of -> of.offset()).sum() == RECORDS;
    }

    public static void main(String[] args) throws Exception {
        var instances = new ArrayList<KafkaStreams>();
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            var standby = new AlterConfigOp(new ConfigEntry("streams.num.standby.replicas", "1"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, GROUP), List.of(standby))).all().get();
            for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
                instances.add(start(args, instances.size() + 1));
                for (int seconds = 0; !isSettled(admin, instances); seconds++) {
                    if (seconds == 300) {
                        throw new IllegalStateException("the group does not settle");
                    }
                    Thread.sleep(1000);
                }
                // the routes come with the next heartbeat
                Thread.sleep(8000);
                System.out.println(routes(instances.get(0)));
            }
        } finally {
            instances.forEach(streams -> streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP)));
        }
    }
}
