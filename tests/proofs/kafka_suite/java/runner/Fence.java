package runner;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.Permission;
import java.util.regex.Pattern;
import node.Ports;

/**
 * Lets this JVM connect only to its own servers on loopback. Some tests name addresses such as
 * localhost:9092, where somebody's real cluster may listen.
 */
@SuppressWarnings("removal")
final class Fence extends SecurityManager {
    private static final int NAME_LOOKUP = -1;

    static void install() {
        System.setSecurityManager(new Fence());
    }

    @Override
    public void checkConnect(String host, int port) {
        boolean isLoopback = host.equals("localhost") || host.equals("127.0.0.1");
        boolean isAllowed = isLoopback && (port == NAME_LOOKUP || Ports.isOurs(port) || listensAt(port));
        if (!isAllowed) {
            throw new SecurityException("fenced off: " + host + ":" + port);
        }
    }

    @Override
    public void checkPermission(Permission permission) {}

    @Override
    public void checkPermission(Permission permission, Object context) {}

    /** The inherited method would build a permission for each file, only to have it granted. */
    @Override
    public void checkRead(String file) {}

    /** Whether this JVM itself listens at a port. Connect's workers let the system choose theirs. */
    private static boolean listensAt(int port) {
        // The local address, the remote one, the state LISTEN, five other columns, and the inode.
        var row = Pattern.compile("0100007F:%04X \\S+ 0A(?: +\\S+){5} +(\\d+)".formatted(port));
        try {
            var listener = row.matcher(Files.readString(Path.of("/proc/self/net/tcp")));
            return listener.find() && hasOpen("socket:[" + listener.group(1) + "]");
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static boolean hasOpen(String target) throws IOException {
        for (File descriptor : new File("/proc/self/fd").listFiles()) {
            try {
                if (Files.readSymbolicLink(descriptor.toPath()).toString().equals(target)) {
                    return true;
                }
            } catch (NoSuchFileException closed) {
                // Another thread has closed it meanwhile.
            }
        }
        return false;
    }
}
