package kafka.server;

import java.io.IOException;
import java.time.Duration;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import node.BrokerLogs;
import node.Node;
import node.ReplicaViews;
import node.SecurityViews;
import node.ServerViews;
import node.Settings;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.BrokerLifecycleManager;
import scala.Option;

/** Runs a Milena process in place of Kafka's broker. A test that calls any other method fails. */
public class BrokerServer extends BrokerLogs implements KafkaBroker {
    private final SharedServer shared;

    public BrokerServer(SharedServer shared) {
        super(Node.of(shared));
        this.shared = shared;
    }

    public void startup() throws Exception { node.start(); }
    public void shutdown(Duration patience) throws Exception { node.stop(patience); }
    public void shutdown() throws Exception { node.stop(Duration.ofMinutes(1)); }
    /** The shutdown has already waited. */
    public void awaitShutdown() {}
    public boolean isShutdown() { return !node.isAlive(); }
    public BrokerState brokerState() { return node.state(); }

    public SharedServer sharedServer() { return shared; }
    public KafkaConfig config() { return Settings.current(node); }
    public String clusterId() { return shared.clusterId(); }
    public int boundPort(ListenerName listener) throws IOException { return node.port(listener); }

    public KafkaRaftManager<?> raftManager() { return shared.raftManager(); }
    public SocketServer socketServer() { return ServerViews.socketServer(node); }
    public KRaftMetadataCache metadataCache() { return ServerViews.metadataCache(node); }
    public KafkaApis dataPlaneRequestProcessor() { return ServerViews.apis(node); }
    public GroupCoordinator groupCoordinator() { return ServerViews.groupCoordinator(node); }
    public BrokerLifecycleManager lifecycleManager() { return ServerViews.lifecycleManager(node); }
    public ReplicaManager replicaManager() { return ReplicaViews.replicaManager(node); }
    public Option<?> authorizerPlugin() { return SecurityViews.authorizer(node); }
    public CredentialProvider credentialProvider() throws InterruptedException { return SecurityViews.credentials(node); }
    public DelegationTokenCache tokenCache() { return SecurityViews.tokens(node); }
}
