package kafka.server;

import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import node.Node;
import node.QuorumViews;
import node.SecurityViews;
import node.ServerViews;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.image.publisher.ControllerRegistrationsPublisher;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.KafkaConfigSchema;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import scala.Option;

/** Runs a Milena process in place of Kafka's controller. Either half of a combined node starts and stops both. */
public class ControllerServer {
    private final CompletableFuture<Integer> firstPort = new CompletableFuture<>();
    private final SharedServer shared;
    private final Node node;

    public ControllerServer(SharedServer shared, KafkaConfigSchema schema, BootstrapMetadata bootstrap) {
        this.shared = shared;
        node = Node.of(shared);
        node.bootstrapWith(bootstrap);
    }

    public void startup() throws Exception {
        // The harness makes the list of voters from these ports, and the start waits for that list.
        firstPort.complete(node.ports().values().iterator().next());
        node.start();
    }

    public void shutdown() throws Exception { node.stop(QuorumViews.STOP_PATIENCE); }
    /** The shutdown has already waited. */
    public void awaitShutdown() {}

    public SharedServer sharedServer() { return shared; }
    public KafkaConfig config() { return node.config; }
    public String clusterId() { return shared.clusterId(); }
    public CompletableFuture<Integer> socketServerFirstBoundPortFuture() { return firstPort; }

    public KafkaRaftManager<?> raftManager() { return shared.raftManager(); }
    public Controller controller() { return QuorumViews.controller(node); }
    public ControllerRegistrationsPublisher registrationsPublisher() { return QuorumViews.registrations(node); }
    public SocketServer socketServer() { return ServerViews.socketServer(node); }
    public KRaftMetadataCache metadataCache() { return ServerViews.metadataCache(node); }
    public Option<?> authorizerPlugin() { return SecurityViews.authorizer(node); }
}
