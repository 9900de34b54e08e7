package node;

import java.io.File;
import java.util.List;
import kafka.cluster.Partition;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.server.HostedPartition;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.ProducerStateManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.mockito.invocation.InvocationOnMock;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** Views of a broker's partitions and logs. */
public final class ReplicaViews {
    public static ReplicaManager replicaManager(Node node) {
        return View.of(ReplicaManager.class)
            .on("getPartition", call -> hosted(partition(node, call.getArgument(0))))
            .on("onlinePartition", call -> partition(node, call.getArgument(0)))
            .on("getPartitionOrException", call -> partition(node, call.getArgument(0)).get())
            .on("getLog", call -> log(node, call.getArgument(0)))
            .on("localLog", call -> log(node, call.getArgument(0)))
            .on("localLogOrException", call -> log(node, call.getArgument(0)).get())
            .on("metadataCache", call -> ServerViews.metadataCache(node))
            .on("logManager", call -> new BrokerLogs(node).logManager())
            .build();
    }

    static List<File> directories(Node node) {
        return node.config.logDirs().stream().map(File::new).map(File::getAbsoluteFile).toList();
    }

    /** Answers the log manager's method of this name. */
    static Option<UnifiedLog> getLog(Node node, InvocationOnMock call) {
        boolean isFuture = call.getArguments().length > 1 && call.<Boolean>getArgument(1);
        if (isFuture) {
            throw View.missing("the future log of a replica");
        }
        return log(node, call.getArgument(0));
    }

    private static HostedPartition<Partition> hosted(Option<Partition> partition) {
        return partition.isEmpty() ? new HostedPartition.None<>() : new HostedPartition.Online<>(partition.get());
    }

    private static Option<Partition> partition(Node node, TopicPartition id) {
        var state = node.metadata().getLeaderAndIsr(id.topic(), id.partition()).orElse(null);
        var log = log(node, id);
        if (state == null || log.isEmpty()) {
            return Option.empty();
        }

        boolean leads = node.isAlive() && state.leader() == node.config.nodeId();
        return Option.apply(View.of(Partition.class)
            .on("isLeader", call -> leads)
            .on("leaderIdIfLocal", call -> leads ? Option.apply(state.leader()) : Option.empty())
            .on("leaderLogIfLocal", call -> leads ? log : Option.empty())
            .on("log", call -> log)
            .on("localLogOrException", call -> log.get())
            .on("getLeaderEpoch", call -> state.leaderEpoch())
            .on("leaderReplicaIdOpt", call -> Option.apply(state.leader()))
            .on("inSyncReplicaIds", call -> CollectionConverters.asScala(state.isr()).toSet())
            .build());
    }

    private static Option<UnifiedLog> log(Node node, TopicPartition id) {
        for (String parent : node.config.logDirs()) {
            var directory = new File(parent, id.toString()).getAbsoluteFile();
            if (directory.exists()) {
                return Option.apply(log(node, id, directory));
            }
        }
        return Option.empty();
    }

    private static UnifiedLog log(Node node, TopicPartition id, File directory) {
        var replica = new ReplicaClient(node, id);
        return View.of(UnifiedLog.class)
            .on("dir", call -> directory)
            .on("parentDir", call -> directory.getParent())
            .on("logStartOffset", call -> replica.startOffset())
            .on("logEndOffset", call -> LogFiles.endOffset(directory).orElseGet(replica::endOffset))
            .on("highWatermark", call -> replica.highWatermark())
            .on("producerStateManager", call -> producers(replica))
            // This shows that a setting was stored, not that it took effect.
            .on("config", call -> LogConfig.fromProps(node.config.extractLogConfigMap(), node.metadata().topicConfig(id.topic())))
            .build();
    }

    private static ProducerStateManager producers(ReplicaClient replica) {
        return View.of(ProducerStateManager.class).on("activeProducers", call -> replica.producers()).build();
    }
}
