package runner;

import java.io.BufferedReader;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import node.Node;
import node.Settings;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the tests on each line of its input. It answers with a line of JSON for each run, and then
 * with "ready", or with "spent" if further tests need a new JVM.
 */
public final class Worker {
    public static void main(String[] arguments) throws Exception {
        // The tests must neither read the requests nor print among the answers.
        var requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var answers = System.out;
        System.setIn(InputStream.nullInputStream());
        System.setOut(System.err);
        Fence.install();
        ReusedKeys.install();

        var launcher = LauncherFactory.create();
        for (String line = requests.readLine(); line != null; line = requests.readLine()) {
            var tests = List.of(line.split(" "));
            var reporter = new Reporter(tests, answers);
            Settings.prepareFor(tests.get(0));
            launcher.execute(select(tests), reporter);

            Node.killAll();
            reporter.reportPanic();
            answers.println(LeakedClients.closeAll() ? "ready" : "spent");
        }
        System.exit(0);
    }

    private static LauncherDiscoveryRequest select(List<String> tests) throws ClassNotFoundException {
        var request = LauncherDiscoveryRequestBuilder.request()
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", "180s")
            // Kafka's harness reads the parameters of a test from its name.
            .configurationParameter("junit.jupiter.params.displayname.default", "{displayName}.{argumentsWithNames}");

        var type = Catalog.load(tests.get(0).split("#")[0]);
        for (var method : Catalog.testMethods(type)) {
            if (tests.contains(type.getName() + "#" + method.getName())) {
                request.selectors(DiscoverySelectors.selectMethod(type, method));
            }
        }
        return request.build();
    }
}
