package node;

import kafka.log.LogManager;
import scala.jdk.javaapi.CollectionConverters;

/** The part of a broker whose types differ between the releases. Here the log manager is in Scala. */
public class BrokerLogs {
    protected final Node node;

    public BrokerLogs(Node node) {
        this.node = node;
    }

    public LogManager logManager() {
        return View.of(LogManager.class)
            .on("liveLogDirs", call -> CollectionConverters.asScala(ReplicaViews.directories(node)).toList())
            .on("getLog", call -> ReplicaViews.getLog(node, call))
            .build();
    }
}
