package org.apache.kafka.server;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import node.Ports;

/** In place of Kafka's: "any port on any address" becomes one of our loopback ports. */
public interface ServerSocketFactory {
    ServerSocketFactory INSTANCE = (listener, address, backlog, bufferSize) -> {
        int port = Ports.isOurs(address.getPort()) ? address.getPort() : Ports.next();
        var channel = ServerSocketChannel.open().bind(new InetSocketAddress("127.0.0.1", port), backlog);
        channel.configureBlocking(false);
        return channel;
    };

    ServerSocketChannel openServerSocket(String listener, InetSocketAddress address, int backlog, int bufferSize) throws IOException;
}
