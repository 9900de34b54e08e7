package node;

import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** What helps to explain a failure of the current run: the logs of nodes, and what it asked in vain. */
public final class Evidence {
    private static final Set<String> MISSING = new TreeSet<>();
    private static final StringBuilder LOGS = new StringBuilder();
    private static String panic;

    public static synchronized String text() {
        return (MISSING.isEmpty() ? "" : "only in a Java node: " + MISSING + "\n") + LOGS;
    }

    /** Keeps a panic, which must not get lost between two runs. */
    public static synchronized void clear() {
        MISSING.clear();
        LOGS.setLength(0);
    }

    public static synchronized Optional<String> takePanic() {
        var log = Optional.ofNullable(panic);
        panic = null;
        return log;
    }

    static synchronized void addMissing(String part) {
        MISSING.add(part);
    }

    static synchronized void addLog(int nodeId, int exitStatus, String log) {
        LOGS.append("\n--- node %d, exit status %d\n%s".formatted(nodeId, exitStatus, log));
        if (log.contains("panicked")) {
            panic = log;
        }
    }
}
