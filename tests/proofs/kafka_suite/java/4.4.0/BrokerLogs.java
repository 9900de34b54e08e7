package node;

import org.apache.kafka.storage.internals.log.LogManager;
import scala.jdk.javaapi.OptionConverters;

/** The part of a broker whose types differ between the releases. Here the log manager is in Java. */
public class BrokerLogs {
    protected final Node node;

    public BrokerLogs(Node node) {
        this.node = node;
    }

    public LogManager logManager() {
        return View.of(LogManager.class)
            .on("liveLogDirs", call -> ReplicaViews.directories(node))
            .on("getLog", call -> OptionConverters.toJava(ReplicaViews.getLog(node, call)))
            .build();
    }
}
