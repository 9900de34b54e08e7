import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.Map;
import java.util.Set;
import milena.junit.Milena;
import org.apache.kafka.clients.admin.Admin;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** The extension in testkit/java. tests/integration/test_testkit.py runs this. */
final class MilenaTest {
    @RegisterExtension
    static final Milena CLUSTER = Milena.cluster();

    @RegisterExtension
    final Milena broker = Milena.broker("--topic=orders");

    @RepeatedTest(2)
    void eachTestHasANewBroker() throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker.bootstrap()))) {
            assertEquals(Set.of("orders"), admin.listTopics().names().get());
            admin.deleteTopics(List.of("orders")).all().get();
        }
    }

    @RepeatedTest(2)
    void aStaticClusterServesAllTests(RepetitionInfo repetition) throws Exception {
        if (repetition.getCurrentRepetition() == 1) {
            CLUSTER.call("POST", "/faults", "{\"kind\": \"kill\", \"node\": 2, \"down\": \"1h\"}");
        }
        assertTrue(CLUSTER.call("GET", "/history", "{}").contains("kill n2"));
    }

    @Test
    void mistakesAreReported() {
        assertThrows(IllegalArgumentException.class, () -> broker.address("registry"));
        assertThrows(IOException.class, () -> CLUSTER.call("POST", "/faults", "{}"));

        Milena misconfigured = Milena.broker("--set=num.partitions=many");
        IOException failure = assertThrows(IOException.class, () -> misconfigured.beforeEach(null));
        assertTrue(failure.getMessage().contains("num.partitions"));
    }

    public static void main(String[] arguments) {
        var request = LauncherDiscoveryRequestBuilder.request().selectors(selectClass(MilenaTest.class)).build();
        var listener = new SummaryGeneratingListener();
        LauncherFactory.create().execute(request, listener);

        listener.getSummary().printFailuresTo(new PrintWriter(System.err));
        assertEquals(0, listener.getSummary().getTotalFailureCount());
        assertEquals(5, listener.getSummary().getTestsSucceededCount());
        assertEquals(0, ProcessHandle.current().children().count());
    }
}
