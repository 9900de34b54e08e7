package node;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.OptionalLong;

/** A client of a node's /readyz and /metrics. */
record MetricsListener(int port) {
    boolean isReady() {
        return get("/readyz").startsWith("HTTP/1.1 200");
    }

    /** The value of a series. Empty if the node does not answer, or has no such series. */
    OptionalLong value(String series) {
        String page = get("/metrics");
        String prefix = "\n" + series + " ";
        int line = page.indexOf(prefix);
        if (line < 0) {
            return OptionalLong.empty();
        }

        String value = page.substring(line + prefix.length(), page.indexOf('\n', line + 1));
        return OptionalLong.of((long) Double.parseDouble(value));
    }

    /** Uses a plain socket, since Java's HTTP clients leave threads behind, which fails Kafka's tests. */
    private String get(String path) {
        String request = "GET " + path + " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
        try (var socket = new Socket("127.0.0.1", port)) {
            socket.setSoTimeout(10_000);
            socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException notListening) {
            return "";
        }
    }
}
