package runner;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import node.Evidence;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** Prints the result of each run. A method runs once for each set of its parameters. */
final class Reporter implements TestExecutionListener {
    /** The number of a result that belongs to no single run, such as a failed set-up of the class. */
    private static final int OUTSIDE_RUNS = 0;

    private final List<String> tests;
    private final PrintStream answers;
    private Instant started = Instant.now();

    Reporter(List<String> tests, PrintStream answers) {
        this.tests = tests;
        this.answers = answers;
    }

    @Override
    public void executionStarted(TestIdentifier run) {
        started = Instant.now();
        Evidence.clear();
    }

    @Override
    public void executionFinished(TestIdentifier run, TestExecutionResult result) {
        int number = run.isTest() ? number(run.getUniqueId()) : OUTSIDE_RUNS;
        var concerned = tests;
        if (run.getSource().orElse(null) instanceof MethodSource method) {
            concerned = List.of(method.getClassName() + "#" + method.getMethodName());
        }

        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            var trace = new StringWriter();
            result.getThrowable().orElseThrow().printStackTrace(new PrintWriter(trace));
            String ownFrames = trace.toString().replaceAll("(?m)^\\s+at (org\\.junit|java\\.base|scala\\.).*\n", "");
            print(concerned, number, "fail", ownFrames + run.getDisplayName() + "\n" + Evidence.text());
        } else if (result.getStatus() == TestExecutionResult.Status.SUCCESSFUL && run.isTest()) {
            print(concerned, number, "pass", "");
        }
    }

    /** A test may well pass although one of its nodes has panicked. */
    void reportPanic() {
        Evidence.takePanic().ifPresent(log -> print(tests, OUTSIDE_RUNS, "panic", "a node panicked\n" + log));
    }

    /** The position of a run among those of its method, from 1. */
    static int number(String runId) {
        String segment = UniqueId.parse(runId).getLastSegment().getValue();
        return segment.startsWith("#") ? Integer.parseInt(segment.substring(1)) : 1;
    }

    private void print(List<String> concerned, int number, String verdict, String details) {
        for (String test : concerned) {
            answers.println(JsonNodeFactory.instance.objectNode()
                .put("test", test)
                .put("number", number)
                .put("verdict", verdict)
                .put("seconds", Duration.between(started, Instant.now()).toMillis() / 1000.0)
                .put("details", details));
        }
    }
}
