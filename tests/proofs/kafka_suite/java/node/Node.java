package node;

import java.io.File;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import scala.jdk.javaapi.CollectionConverters;

/** One Milena process, with the settings and the directories that a test prepared for a Java node. */
public final class Node {
    private static final Duration LONGEST_START = Duration.ofSeconds(90);
    private static final Duration LONGEST_STOP = Duration.ofSeconds(20);
    private static final Map<SharedServer, Node> NODES = new ConcurrentHashMap<>();

    public final KafkaConfig config;
    final SharedServer shared;
    final MetricsListener metrics = new MetricsListener(Ports.next());

    private final MetadataReplay replay;
    private final Map<String, Integer> ports = new LinkedHashMap<>();
    private BootstrapMetadata bootstrap;
    private volatile Process process;
    private volatile Path log;

    /** The broker and the controller of a combined node have one SharedServer, and so one process. */
    public static Node of(SharedServer shared) {
        return NODES.computeIfAbsent(shared, Node::new);
    }

    public static void killAll() throws Exception {
        for (var node : NODES.values()) {
            node.stop(Duration.ZERO);
        }
        NODES.clear();
    }

    static List<Node> running() {
        return NODES.values().stream().filter(Node::isAlive).toList();
    }

    private Node(SharedServer shared) {
        this.shared = shared;

        // Tests choose the versions of their requests by this key, and Milena serves no unstable ones.
        var given = new HashMap<>(shared.brokerConfig().originals());
        given.put("unstable.api.versions.enable", "false");
        config = new KafkaConfig(given, false);
        replay = new MetadataReplay(this);

        shared.loader_$eq(QuorumViews.loader(this));
        shared.raftManager_$eq(QuorumViews.raftManager(this));
    }

    /** Sets the first records of the cluster. Tests hand them to the controller, not to the formatter. */
    public synchronized void bootstrapWith(BootstrapMetadata records) {
        bootstrap = records;
    }

    /** Starts the process unless it runs, and waits until it is ready. */
    public void start() throws Exception {
        spawn();

        var deadline = Instant.now().plus(LONGEST_START);
        while (!metrics.isReady()) {
            if (Instant.now().isAfter(deadline) || !keepAlive()) {
                stop(Duration.ZERO);
                throw new IllegalStateException("the node did not start: " + Files.readString(log));
            }
            Thread.sleep(50);
        }
        Meters.register();
    }

    /** Sends SIGTERM, and SIGKILL after the given time. */
    public synchronized void stop(Duration patience) throws Exception {
        if (process == null) {
            return;
        }

        process.destroy();
        if (!process.waitFor(Math.min(patience.toMillis(), LONGEST_STOP.toMillis()), TimeUnit.MILLISECONDS)) {
            process.destroyForcibly().waitFor();
        }
        Evidence.addLog(config.nodeId(), process.exitValue(), Files.readString(log));
        process = null;
    }

    public boolean isAlive() {
        var current = process;
        return current != null && current.isAlive();
    }

    /** A Java broker stays in SHUTTING_DOWN after its shutdown. */
    public BrokerState state() {
        if (log == null) {
            return BrokerState.NOT_RUNNING;
        }
        return isAlive() ? BrokerState.RUNNING : BrokerState.SHUTTING_DOWN;
    }

    /** The port of each listener. The first call releases the sockets that Kafka's harness has reserved. */
    public synchronized Map<String, Integer> ports() throws IOException {
        if (ports.isEmpty()) {
            for (var endpoint : CollectionConverters.asJava(config.listeners())) {
                var address = new InetSocketAddress("localhost", endpoint.port());
                try (var reserved = shared.socketFactory().openServerSocket(endpoint.listener(), address, 1, -1)) {
                    ports.put(endpoint.listener(), reserved.socket().getLocalPort());
                }
            }
        }
        return ports;
    }

    public int port(ListenerName listener) throws IOException {
        return ports().get(listener.value());
    }

    boolean isBroker() {
        return config.getList("process.roles").contains("broker");
    }

    File metadataLog() {
        return new File(config.metadataLogDir(), "__cluster_metadata-0");
    }

    KRaftMetadataCache metadata() {
        return replay.catchUp();
    }

    private synchronized void spawn() throws Exception {
        if (isAlive()) {
            return;
        }
        // Collect the log of a process that has ended by itself.
        stop(Duration.ZERO);

        if (shared.time() != Time.SYSTEM) {
            Evidence.addMissing("a mock clock");
        }
        if (bootstrap != null) {
            Bootstrap.store(this, bootstrap);
        }

        var settings = Files.createTempFile("node", ".properties");
        try (var writer = Files.newBufferedWriter(settings)) {
            Settings.of(this).store(writer, null);
        }

        log = Files.createTempFile("node", ".log");
        var command = new ProcessBuilder(System.getProperty("suite.milena"), "serve", "--config", settings.toString());
        command.environment().putAll(Settings.environment());
        process = command.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    }

    /**
     * Whether the start can still succeed. While the JVM spawns another node, that child holds a copy
     * of our reserved socket for a moment, so a port in use is worth another attempt.
     */
    private synchronized boolean keepAlive() throws Exception {
        if (isAlive()) {
            return true;
        }

        boolean portWasInUse = Files.readString(log).contains("the port is in use");
        if (portWasInUse) {
            spawn();
        }
        return portWasInUse;
    }
}
