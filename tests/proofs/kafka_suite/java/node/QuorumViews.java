package node;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.image.publisher.ControllerRegistrationsPublisher;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;

/** Views of a node's part in the quorum, and of its controller. */
public final class QuorumViews {
    /** A controller may wait in vain for a successor when a test stops the whole cluster. */
    public static final Duration STOP_PATIENCE = Duration.ofSeconds(5);

    public static Controller controller(Node node) {
        return View.of(QuorumController.class)
            .on("nodeId", call -> node.config.nodeId())
            .on("isActive", call -> node.metrics.value("kafka_controller_kafkacontroller_activecontrollercount").orElse(0) == 1)
            .on("findAllTopicIds", call -> CompletableFuture.completedFuture(new HashMap<>(node.metadata().topicNamesToIds())))
            .on("findTopicIds", call -> CompletableFuture.completedFuture(topicIds(node, call.getArgument(1))))
            .on("waitForReadyBrokers", call -> awaitBrokers(node, call.getArgument(0)))
            .build();
    }

    public static ControllerRegistrationsPublisher registrations(Node node) {
        return View.of(ControllerRegistrationsPublisher.class)
            .on("controllers", call -> node.metadata().getImage().cluster().controllers())
            .build();
    }

    static MetadataLoader loader(Node node) {
        // Tests wait until all loaders have caught up. A stopped Java node has none to wait for.
        return View.of(MetadataLoader.class)
            .on("lastAppliedOffset", call -> node.isAlive() ? node.metadata().getImage().offset() : Long.MAX_VALUE)
            .build();
    }

    @SuppressWarnings("unchecked")
    static <T> KafkaRaftManager<T> raftManager(Node node) {
        return View.of(KafkaRaftManager.class)
            .on("raftLog", call -> raftLog(node))
            .on("client", call -> raftClient(node))
            .on("shutdown", call -> stop(node).join())
            .build();
    }

    private static RaftLog raftLog(Node node) {
        return View.of(RaftLog.class)
            .on("endOffset", call -> new LogOffsetMetadata(LogFiles.endOffset(node.metadataLog()).orElse(0)))
            .build();
    }

    private static KafkaRaftClient<?> raftClient(Node node) {
        return View.of(KafkaRaftClient.class)
            .on("leaderAndEpoch", call -> leaderAndEpoch(node))
            .on("shutdown", call -> stop(node))
            .build();
    }

    private static LeaderAndEpoch leaderAndEpoch(Node node) {
        int leader = (int) node.metrics.value("kafka_server_raftmetrics_current_leader").orElseThrow();
        int epoch = (int) node.metrics.value("kafka_server_raftmetrics_current_epoch").orElseThrow();
        return new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), epoch);
    }

    private static Map<String, ResultOrError<Uuid>> topicIds(Node node, Collection<String> topics) {
        var metadata = node.metadata();
        return topics.stream().collect(Collectors.toMap(topic -> topic, topic -> ResultOrError.of(metadata.getTopicId(topic))));
    }

    private static CompletableFuture<Void> awaitBrokers(Node node, int count) throws InterruptedException {
        while (node.metadata().getImage().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count() < count) {
            Thread.sleep(50);
        }
        return CompletableFuture.completedFuture(null);
    }

    private static CompletableFuture<Void> stop(Node node) throws Exception {
        node.stop(STOP_PATIENCE);
        return CompletableFuture.completedFuture(null);
    }
}
