package runner;

import java.time.Duration;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.internals.Sender;

/** Closes the clients that tests have left open. They would call a later cluster on the same ports. */
final class LeakedClients {
    private static final Pattern CLIENT_THREAD =
        Pattern.compile("kafka-(admin|producer|coordinator)|consumer_background|StreamThread");

    /** Whether none is left. */
    static boolean closeAll() throws InterruptedException {
        for (var thread : Thread.getAllStackTraces().keySet()) {
            if (!CLIENT_THREAD.matcher(thread.getName()).find()) {
                continue;
            }

            try {
                close(thread);
            } catch (Exception error) {
                error.printStackTrace();
            }
            thread.join(2000);
            if (thread.isAlive()) {
                System.err.println("a test has left the thread " + thread.getName());
                return false;
            }
        }
        return true;
    }

    private static void close(Thread thread) throws Exception {
        var task = field(Thread.class, "target", thread);
        if (task instanceof Sender producer) {
            producer.forceClose();
        } else if (thread.getName().startsWith("kafka-admin")) {
            // The task is an inner object of the client.
            var admin = (Admin) field(task.getClass(), "this$0", task);
            admin.close(Duration.ofMillis(1));
        } else if (thread instanceof AutoCloseable consumer) {
            consumer.close();
        }
    }

    private static Object field(Class<?> type, String name, Object owner) throws ReflectiveOperationException {
        var field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }
}
