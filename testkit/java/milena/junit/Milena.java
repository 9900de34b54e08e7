package milena.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A Kafka broker for JUnit 5, with free ports and temporary data. In a static field it serves the whole class,
 * and otherwise one test.
 *
 * <pre>&#64;RegisterExtension Milena kafka = Milena.broker("--topic=orders:6");</pre>
 *
 * <p>The programs must be on the PATH, unless MILENA and MILENA_SIM name them.
 */
public final class Milena implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback {
    private final List<String> command = new ArrayList<>();
    /** The id of the class or test that started the server, and will stop it. */
    private String owner;
    private Process process;
    private FutureTask<byte[]> log;
    private String addresses;

    /** One broker, with flags of {@code milena test-broker}. {@code --all} adds the companions. */
    public static Milena broker(String... flags) {
        return new Milena(List.of(program("MILENA", "milena"), "test-broker"), flags);
    }

    /** A simulated cluster that fails on command, with flags of {@code milena-sim serve}. */
    public static Milena cluster(String... flags) {
        return new Milena(List.of(program("MILENA_SIM", "milena-sim"), "serve", "--for-tests"), flags);
    }

    private Milena(List<String> words, String[] flags) {
        command.addAll(words);
        command.addAll(List.of(flags));
    }

    /** The value for {@code bootstrap.servers}. */
    public String bootstrap() {
        return address("bootstrap");
    }

    /** The URL of {@code registry}, {@code connect}, {@code sql} or {@code console}, or a cluster's {@code api} or {@code registry}. */
    public String address(String name) {
        if (addresses == null) {
            throw new IllegalStateException("Milena runs only during the tests, and needs @RegisterExtension");
        }

        // The line is a flat object, and addresses need no escapes.
        Matcher field = Pattern.compile(Pattern.quote('"' + name + '"') + ":\"([^\"]*)\"").matcher(addresses);
        if (!field.find()) {
            throw new IllegalArgumentException(name + " is not among " + addresses);
        }
        return field.group(1);
    }

    /** Sends a request to a cluster's API, and returns its JSON: {@code call("POST", "/heal", "{}")}. */
    public String call(String method, String path, String json) throws IOException, InterruptedException {
        HttpClient client = HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).build();
        HttpRequest request = HttpRequest.newBuilder(URI.create(address("api") + path))
                .version(HttpClient.Version.HTTP_1_1)
                .method(method, HttpRequest.BodyPublishers.ofString(json))
                .build();

        HttpResponse<String> response = client.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IOException(method + " " + path + ": " + response.body());
        }
        return response.body();
    }

    @Override
    public void beforeAll(ExtensionContext context) throws Exception {
        start(context);
    }

    @Override
    public void beforeEach(ExtensionContext context) throws Exception {
        start(context);
    }

    @Override
    public void afterEach(ExtensionContext context) throws Exception {
        stop(context);
    }

    @Override
    public void afterAll(ExtensionContext context) throws Exception {
        stop(context);
    }

    private void start(ExtensionContext context) throws Exception {
        if (owner != null) {
            return;
        }

        process = new ProcessBuilder(command).start();
        log = new FutureTask<>(process.getErrorStream()::readAllBytes);
        Thread logReader = new Thread(log, "milena-log");
        logReader.setDaemon(true);
        logReader.start();

        addresses = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8)).readLine();
        if (addresses == null) {
            throw new IOException(outcome());
        }
        owner = context.getUniqueId();
    }

    private void stop(ExtensionContext context) throws Exception {
        if (!context.getUniqueId().equals(owner)) {
            return;
        }
        owner = null;
        addresses = null;

        // The server ends when this pipe closes, which also happens if the JVM is killed.
        process.getOutputStream().close();
        if (process.waitFor() != 0) {
            throw new IOException(outcome());
        }
        if (context.getExecutionException().isPresent()) {
            System.err.println(outcome());
        }
    }

    /** Waits for the server's end, and describes it with the log. */
    private String outcome() throws InterruptedException, ExecutionException {
        return command.get(0) + " has ended with status " + process.waitFor() + ":\n" + new String(log.get(), UTF_8);
    }

    private static String program(String variable, String name) {
        String path = System.getenv(variable);
        return path == null || path.isEmpty() ? name : path;
    }
}
