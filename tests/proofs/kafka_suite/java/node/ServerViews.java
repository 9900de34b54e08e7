package node;

import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.server.KafkaApis;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.BrokerLifecycleManager;

/** Views of a node's listeners, metadata and request handlers. */
public final class ServerViews {
    public static KRaftMetadataCache metadataCache(Node node) {
        // Tests keep the object while they wait for a change, so each call has to catch up.
        return View.of(KRaftMetadataCache.class)
            .otherwise(call -> call.getMethod().invoke(node.metadata(), call.getRawArguments()));
    }

    public static SocketServer socketServer(Node node) {
        return View.of(SocketServer.class)
            .on("boundPort", call -> node.port(call.getArgument(0)))
            .on("config", call -> node.config)
            .build();
    }

    public static KafkaApis apis(Node node) {
        return View.of(KafkaApis.class)
            .on("metadataCache", call -> metadataCache(node))
            .on("brokerId", call -> node.config.nodeId())
            .on("clusterId", call -> node.shared.clusterId())
            .on("authorizerPlugin", call -> SecurityViews.authorizer(node))
            .on("isConsumerGroupProtocolEnabled", call -> hasConsumerProtocol(node))
            .build();
    }

    public static GroupCoordinator groupCoordinator(Node node) {
        // Tests create the offsets topic themselves, with these settings.
        var topic = new Properties();
        topic.put("cleanup.policy", "compact");
        topic.put("compression.type", "producer");
        topic.put("segment.bytes", node.config.getInt("offsets.topic.segment.bytes").toString());

        int partitions = node.config.getInt("offsets.topic.num.partitions");
        return View.of(GroupCoordinator.class)
            .on("groupMetadataTopicConfigs", call -> topic)
            .on("partitionFor", call -> Math.abs(call.getArgument(0).hashCode() % partitions))
            .build();
    }

    public static BrokerLifecycleManager lifecycleManager(Node node) {
        return View.of(BrokerLifecycleManager.class)
            // The start of the node has waited for this.
            .on("initialUnfenceFuture", call -> CompletableFuture.completedFuture(null))
            .on("brokerEpoch", call -> node.metadata().getAliveBrokerEpoch(node.config.nodeId()).orElse(-1L))
            .build();
    }

    private static boolean hasConsumerProtocol(Node node) {
        short level = node.metadata().features().finalizedFeatures().getOrDefault("group.version", (short) 0);
        return level > 0 && node.config.getList("group.coordinator.rebalance.protocols").contains("consumer");
    }
}
