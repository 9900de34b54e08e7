package node;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;

/** The loopback ports that belong to this JVM and its nodes. */
public final class Ports {
    private static final int FIRST = Integer.getInteger("suite.ports.first");
    private static final int COUNT = Integer.getInteger("suite.ports.count");
    private static int turn;

    public static boolean isOurs(int port) {
        return port >= FIRST && port < FIRST + COUNT;
    }

    /** Ports are given out in turn, so that a stopped node finds its own still free. */
    public static synchronized int next() {
        for (int attempt = 0; attempt < COUNT; attempt++) {
            turn = (turn + 1) % COUNT;
            try (var socket = new ServerSocket(FIRST + turn, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (IOException taken) {
                // Try the next one.
            }
        }
        throw new IllegalStateException("no free port from " + FIRST);
    }
}
